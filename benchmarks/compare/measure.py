"""Runs scenarios and returns what came of them, as dictionaries that become lines of JSON."""

import json
import os
import re
import resource
import statistics
import subprocess
import sys
import time
from pathlib import Path

import etcd_benchmark
import h2load
import processes
from cluster import MEMBERS, Cluster
from scenarios import ETCD_BENCHMARK, FIRST_KEY, GOGC_DEFAULT, H2LOAD, KEEL_BENCH, KEY_BYTES

CONNECTIONS = 6
PROCESSES = 8  # Of keel-bench on many connections (README.md, "Thousands of connections").
VALUE_BYTES = 256
WARM_UP_SECONDS = 1  # Load before what is measured of a round.
WARM_UP_REQUESTS = 200  # The same for etcd's benchmark at one client; more with more clients.
WARM_UP_SECONDS_CONNECTIONS = 4  # The same for keel-bench on many connections, some of which get one call a second.
WARM_UP_CALLS_PER_CONNECTION = 3  # The same for etcd's benchmark on many connections,
WARM_UP_SECONDS_MAX = 120  # which fails if those calls take longer.
COUNTED_SECONDS_MIN = 4  # Thousands of calls are answered in waves, of which a round must hold several.


class Failed(Exception):
    pass


def _own_children_seconds():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _calls_succeeded(cluster):
    return cluster.calls_by_code()["OK"]


def figures_of_calls(calls_by_code, seconds):
    errors = dict(calls_by_code)
    requests = errors.pop("OK", 0)
    if requests == 0:
        raise Failed(f"no call succeeded in {seconds:.1f} s; errors: {errors}")
    return {"requests": requests, "per_second": requests / seconds, "errors": sum(errors.values()),
            "errors_by_code": errors}


class _CpuMeter:
    """CPU time since its construction: of a cluster's members, and of the load (by default, of children that ended)."""

    def __init__(self, cluster, load_seconds=_own_children_seconds):
        self._pids = cluster.pids
        self._load_seconds = load_seconds
        self._begin = self._read()

    def _read(self):
        return {"server_cpu_us_per_op": sum(processes.cpu_seconds(pid) for pid in self._pids),
                "load_cpu_us_per_op": self._load_seconds()}

    def per_request(self, requests):
        return {name: 1e6 * (seconds - self._begin[name]) / requests for name, seconds in self._read().items()}


class Bench:
    """What all measurements share."""

    def __init__(self, programs, folder, keys, duration):
        self.programs = programs  # Paths by name.
        self.folder = folder  # For the members' data.
        self.keys = keys
        self.duration = duration  # Seconds.

    def _keel_bench(self, cluster, arguments, connections=CONNECTIONS):
        command = [self.programs["keel-bench"], *arguments, "--json", "--endpoints", ",".join(cluster.endpoints),
                   "--conns", str(connections), "--value-size", str(VALUE_BYTES), "--key-space", str(self.keys),
                   "--server-pids", ",".join(str(pid) for pid in cluster.pids)]
        code, out, err = processes.output_of(command, timeout=600)
        if not out.strip():
            raise Failed(f"{cluster.system.name}: {' '.join(command[1:])}: {err.strip()}\n{cluster.log_tails()}")
        return json.loads(out)

    def _etcd_benchmark_arguments(self, cluster, load, total, connections=CONNECTIONS):
        return etcd_benchmark.arguments(load, cluster.endpoints, connections=connections, keys=self.keys,
                                        key_bytes=KEY_BYTES, value_bytes=VALUE_BYTES, total=total)

    def _etcd_benchmark_command(self, arguments, gogc):
        return ["env", f"GOGC={gogc}", self.programs[ETCD_BENCHMARK], *arguments]

    def _etcd_benchmark(self, cluster, load, total, gogc=GOGC_DEFAULT):
        arguments = self._etcd_benchmark_arguments(cluster, load, total)
        cpu = _CpuMeter(cluster)
        _, out, err = processes.output_of(self._etcd_benchmark_command(arguments, gogc), timeout=600)
        try:
            result = etcd_benchmark.parse(out)
        except ValueError as error:
            raise Failed(f"{cluster.system.name}: benchmark {' '.join(arguments)}: {error} {err.strip()[-500:]}\n"
                         f"{cluster.log_tails()}") from error
        return {**result, "requests": total, **cpu.per_request(total)}

    def _etcd_benchmark_once_connected(self, cluster, scenario):
        """The generator's own figures include connecting, so the members count the calls of a later interval."""
        warm = _calls_succeeded(cluster) + WARM_UP_CALLS_PER_CONNECTION * scenario.connections
        arguments = self._etcd_benchmark_arguments(cluster, scenario.arguments, 10 ** 9, scenario.connections)
        child = processes.start(self._etcd_benchmark_command(arguments, scenario.gogc), stdout=subprocess.DEVNULL,
                                stderr=subprocess.DEVNULL)

        def calls_after(seconds):
            time.sleep(seconds)
            if child.poll() is not None:
                raise Failed(f"{cluster.system.name}: benchmark {' '.join(arguments)} ended with {child.returncode}")
            return cluster.calls_by_code()

        try:
            deadline = time.monotonic() + WARM_UP_SECONDS_MAX
            while (before := calls_after(WARM_UP_SECONDS))["OK"] < warm:
                if time.monotonic() > deadline:
                    raise Failed(f"{cluster.system.name}: {scenario.title}: the warm-up is not done "
                                 f"after {WARM_UP_SECONDS_MAX} s\n{cluster.log_tails()}")
            begin = time.monotonic()
            cpu = _CpuMeter(cluster, lambda: processes.cpu_seconds(child.pid))
            calls = calls_after(max(self.duration, COUNTED_SECONDS_MIN)) - before
            result = figures_of_calls(calls, time.monotonic() - begin)
            return {**result, **cpu.per_request(result["requests"])}
        finally:
            processes.stop(child)

    def _h2load(self, cluster, scenario, seconds):
        body = Path(self.folder, "request")
        body.write_bytes(h2load.body(scenario.arguments, FIRST_KEY, VALUE_BYTES))
        before = _calls_succeeded(cluster)
        cpu = _CpuMeter(cluster)
        children = [processes.start(
            [self.programs[H2LOAD], *h2load.arguments(scenario.arguments, endpoint, body, seconds=seconds,
                                                      connections=CONNECTIONS // MEMBERS,
                                                      clients=scenario.clients // MEMBERS)],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) for endpoint in cluster.endpoints]
        try:
            requests = sum(h2load.answers(child.communicate(timeout=seconds + 60)[0]) for child in children)
        except (ValueError, subprocess.TimeoutExpired) as error:
            raise Failed(f"{cluster.system.name}: {scenario.title}: {error}\n{cluster.log_tails()}") from error
        result = {"requests": requests, "per_second": requests / seconds, **cpu.per_request(requests)}
        # h2load does not read a call's status, and abandons the calls that are open when its time is up.
        succeeded = _calls_succeeded(cluster) - before
        return {**result, "errors": max(0, requests - succeeded)}

    def _round(self, scenario, cluster):
        if scenario.generator == H2LOAD:
            self._h2load(cluster, scenario, WARM_UP_SECONDS)
            return self._h2load(cluster, scenario, self.duration)
        if scenario.generator == KEEL_BENCH:
            load, warm_up, duration = scenario.arguments, WARM_UP_SECONDS, self.duration
            if scenario.connections:
                load += ("--processes", str(PROCESSES))
                warm_up, duration = WARM_UP_SECONDS_CONNECTIONS, max(duration, COUNTED_SECONDS_MIN)
            return self._keel_bench(cluster, [*load, "--warm-up", f"{warm_up}s", "--duration", f"{duration}s"],
                                    scenario.connections or CONNECTIONS)
        if scenario.connections:
            return self._etcd_benchmark_once_connected(cluster, scenario)
        # This generator takes a number of requests, not a duration: the warm-up's rate gives the number.
        total = int(WARM_UP_REQUESTS * scenario.clients ** 0.5)
        warm_up = self._etcd_benchmark(cluster, scenario.arguments, total, scenario.gogc)
        total = max(total, int(warm_up["per_second"] * self.duration))
        return self._etcd_benchmark(cluster, scenario.arguments, total, scenario.gogc)

    def start(self, system, is_filled=True, generator=KEEL_BENCH):
        """A cluster that answers, and holds every key of the generator."""
        cluster = Cluster(system, self.folder)
        try:
            # Waits for a leader.
            self._keel_bench(cluster, ["range", "--total", "1", "--timeout", "60s"])
            if is_filled:
                # The other generators read FIRST_KEY alone.
                keys = self.keys if generator == KEEL_BENCH else 1
                self._keel_bench(cluster, ["put", "--sequential", "--total", str(keys), "--clients", "1000"])
            if is_filled and generator == ETCD_BENCHMARK:
                self._etcd_benchmark(cluster, ["put", "--sequential-keys", "--clients", "1000"], self.keys)
        except BaseException:
            cluster.stop()
            raise
        return cluster

    def load(self, scenario, cluster, clusters):
        """One round of a load scenario. `clusters` are all that run meanwhile."""
        syncs = [cluster.metrics(i) for i in range(MEMBERS)]
        pids = [pid for each in clusters for pid in each.pids]
        servers = sum(processes.cpu_seconds(pid) for pid in pids)
        busy, own, begin = processes.machine_busy_seconds(), _own_children_seconds(), time.monotonic()
        result = self._round(scenario, cluster)
        elapsed = time.monotonic() - begin
        others = (processes.machine_busy_seconds() - busy) - (_own_children_seconds() - own)
        others -= sum(processes.cpu_seconds(pid) for pid in pids) - servers
        result["others_share"] = max(0, others) / (elapsed * os.cpu_count())
        after = [cluster.metrics(i) for i in range(MEMBERS)]
        result["syncs"] = [after[i].get(_SYNCS, 0) - syncs[i].get(_SYNCS, 0) for i in range(MEMBERS)]
        result["entries"] = max(a.get(_ENTRIES, 0) - b.get(_ENTRIES, 0) for a, b in zip(after, syncs))
        return result

    def program(self, scenario, system):
        """One round of a program that starts its own cluster."""
        command = [self.programs["keel-measure"], scenario.program, *scenario.arguments, "--dir", self.folder]
        if scenario.program == "failover":
            command += [system.binary]
        else:
            command[3:3] = [system.binary]
        code, out, err = processes.output_of(command, timeout=600)
        if code != 0:
            raise Failed(f"{system.name}: {scenario.program} {' '.join(scenario.arguments)}: {err.strip()}")
        result = json.loads(out.splitlines()[-1])
        result.pop("server", None)  # A path of this machine; the run names its system.
        if "milliseconds" in result:
            result["gap_ms"] = statistics.median(result["milliseconds"])
        return result

    def memory(self, scenario, system):
        """Of members that were started for it and have all done the same."""
        cluster = self.start(system)
        try:
            result = self._keel_bench(cluster, ["put", "--total", str(2 * self.keys), "--clients",
                                                str(scenario.clients)])
            sizes = [processes.memory(pid) for pid in cluster.pids]
            for name, figure in (("mean", "resident"), ("own", "own"), ("files", "files")):
                result[f"server_rss_bytes_{name}"] = sum(getattr(size, figure) for size in sizes) / MEMBERS
            result["server_rss_bytes_peak"] = max(size.peak for size in sizes)
            return result
        finally:
            cluster.stop()

    def batches(self, scenario, system):
        """How many entries share a sync, and that nothing but the log syncs: by the metrics and by system calls."""
        cluster = self.start(system)
        try:
            before = [cluster.metrics(i) for i in range(MEMBERS)]
            tracers = [_count_sync_calls(pid) for pid in cluster.pids]
            time.sleep(0.5)  # Until they are attached; nothing is written meanwhile.
            self._keel_bench(cluster, ["put", "--clients", str(scenario.clients), "--duration", f"{self.duration}s"])
            time.sleep(0.5)  # Followers have what the leader has.
            calls = [_sync_calls(tracer) for tracer in tracers]
            after = [cluster.metrics(i) for i in range(MEMBERS)]
            return {"members": [{"entries": after[i].get(_ENTRIES, 0) - before[i].get(_ENTRIES, 0),
                                 "log_syncs": after[i].get(_SYNCS, 0) - before[i].get(_SYNCS, 0),
                                 "sync_calls": calls[i]} for i in range(MEMBERS)]}
        finally:
            cluster.stop()

    def leader(self, scenario, system):
        """Where the leader's CPU time goes: by thread, and where perf is installed by the library that runs."""
        cluster = self.start(system)
        try:
            pid = cluster.pids[cluster.leader()]
            data = os.path.join(self.folder, "perf.data")
            before = processes.cpu_seconds_by_thread(pid)
            recorder = _record(pid, data)
            result = self._keel_bench(cluster, [*scenario.arguments, "--clients", str(scenario.clients), "--duration",
                                                f"{2 * self.duration}s"])
            samples = _samples(recorder, data)
            after = processes.cpu_seconds_by_thread(pid)
            return {"requests": result["requests"], "per_second": result["per_second"],
                    "cpu_us_by_thread": {name: 1e6 * (seconds - before.get(name, 0)) / max(result["requests"], 1)
                                         for name, seconds in after.items()},
                    "samples": samples}
        finally:
            cluster.stop()


_SYNCS = "etcd_disk_wal_fsync_duration_seconds_count"
_ENTRIES = "etcd_server_proposals_committed_total"


def _perf(arguments):
    try:
        return processes.start(["perf", *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    except FileNotFoundError:
        return None


def _interrupt(child):
    """Ends perf as Ctrl-C does: it writes what it has."""
    child.send_signal(subprocess.signal.SIGINT)
    try:
        return child.communicate(timeout=60)
    finally:
        processes.stop(child)


def _count_sync_calls(pid):
    return _perf(["stat", "-x,", "-e", "syscalls:sys_enter_fdatasync,syscalls:sys_enter_fsync", "-p", str(pid)])


def _sync_calls(tracer):
    """None where perf is missing or may not count system calls."""
    if tracer is None:
        return None
    counts = re.findall(r"^(\d+),,syscalls:", _interrupt(tracer)[1], re.MULTILINE)
    return sum(int(count) for count in counts) if len(counts) == 2 else None


def _record(pid, data):
    # A clock that needs no hardware counters: virtual machines have none.
    return _perf(["record", "-q", "-F", "997", "-e", "cpu-clock", "-o", data, "-p", str(pid)])


def _samples(recorder, data):
    """Rows of (share, thread, library); None where perf is missing or may not look."""
    if recorder is None:
        return None
    _interrupt(recorder)
    code, out, err = processes.output_of(
        ["perf", "report", "-i", data, "--stdio", "-q", "--sort", "comm,dso", "-t", ";"], timeout=120)
    if os.path.exists(data):
        os.unlink(data)
    rows = re.findall(r"^\s*([\d.]+)%\s*;\s*([^;]+?)\s*;\s*([^;]+?)\s*$", out, re.MULTILINE)
    if not rows:
        print(f"bench: perf has no samples: {err.strip()}", file=sys.stderr)
        return None
    return [[float(share), thread, library] for share, thread, library in rows]
