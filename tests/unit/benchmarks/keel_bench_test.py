"""The keel-bench program, whose libraries are linked unlike those of any other client, works against real members.

Usage: keel_bench_test.py KEELD KEEL_BENCH KEEL_MEASURE
"""

import base64
import ctypes
import json
import os
import resource
import select
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import processes
from cluster import System
from measure import Bench
from scenarios import all_scenarios

KEELD, KEEL_BENCH, KEEL_MEASURE = sys.argv[1:]
LIBC = ctypes.CDLL(None)  # Portable builds of Python lack the functions for a pidfd.


class KeelBenchTest(unittest.TestCase):
    def check_round(self, system, connections=0):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        bench = Bench({"keel-bench": KEEL_BENCH}, folder, keys=100, duration=1)
        cluster = bench.start(system)
        self.addCleanup(cluster.stop)
        before = cluster.calls_by_code()
        scenario = next(s for s in all_scenarios(quick=True) if s.key == "range-serializable-100")

        result = bench.load(replace(scenario, connections=connections), cluster, [cluster])

        self.assertEqual(result["errors"], 0)
        self.assertGreater(result["requests"], 0)
        self.assertLessEqual(result["requests"], (cluster.calls_by_code() - before)["OK"])

    def test_a_round_reports_requests_that_the_members_answered(self):
        self.check_round(System("Keel", KEELD))

    def test_connections_may_exceed_the_soft_limit_of_open_files(self):
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, hard))
        self.check_round(System("Keel", KEELD), connections=800)

    def test_no_shared_library_brings_a_second_copy_of_a_static_one(self):
        defined = subprocess.check_output(["nm", "--defined-only", KEEL_BENCH], text=True).split()
        loaded = subprocess.check_output(["ldd", KEEL_BENCH], text=True)
        for library in ("libgrpc", "libgpr", "libprotobuf", "libabsl"):
            self.assertEqual(library in loaded, "grpc_init" not in defined, f"{library} in:\n{loaded}")


class ProcessesTest(unittest.TestCase):
    def start_cluster(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = Bench({"keel-bench": KEEL_BENCH}, folder, keys=1, duration=1).start(System("Keel", KEELD), False)
        self.addCleanup(cluster.stop)
        return cluster.endpoints[0]

    def silent_server(self):
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server.settimeout(30)
        return server, f"127.0.0.1:{server.getsockname()[1]}"

    def command(self, endpoint, workload="put", **changes):
        flags = {"processes": 3, "clients": 4, "conns": 4, "endpoints": endpoint, **changes}
        return [KEEL_BENCH, workload, "--json", "--sequential",
                *(f"--{name.replace('_', '-')}={value}" for name, value in flags.items())]

    def run_load(self, endpoint, **changes):
        return processes.output_of(self.command(endpoint, **changes), timeout=60)

    def start_waiting_load(self):
        """The parent, and a descriptor of each child process."""
        server, endpoint = self.silent_server()
        parent = processes.start(self.command(endpoint, timeout="10m"), stderr=subprocess.PIPE, text=True)
        self.enterContext(parent)
        self.addCleanup(processes.stop, parent)
        pids = []
        while len(pids) < 3:
            self.enterContext(server.accept()[0])
            pids = children_of(parent.pid)
        children = [LIBC.pidfd_open(pid, 0) for pid in pids]
        for child in children:
            self.addCleanup(os.close, child)
        return parent, children

    def assert_all_exit(self, children):
        for child in children:
            self.assertEqual(select.select([child], [], [], 30)[0], [child])

    def test_the_processes_write_each_key_once_and_their_figures_add_up(self):
        endpoint = self.start_cluster()

        code, out, err = self.run_load(endpoint, total=101)

        self.assertEqual(code, 0, err)
        result = json.loads(out)
        self.assertEqual(result["requests"], 101)
        self.assertTrue(0 < result["p50_us"] <= result["max_us"] <= result["seconds"] * 1e6, result)
        self.assertTrue(0 < result["mean_us"] <= result["max_us"], result)
        with urllib.request.urlopen(f"http://{endpoint}/v3/kv/range", b'{"key":"AA==","range_end":"AA=="}') as answer:
            versions = {int(base64.b64decode(kv["key"])): kv["version"] for kv in json.load(answer)["kvs"]}
        self.assertEqual(versions, dict.fromkeys(range(101), "1"))

    def test_the_failed_requests_of_all_processes_are_counted(self):
        code, out, _ = self.run_load(self.start_cluster(), total=7, value_size=1_800_000)
        self.assertEqual((code, json.loads(out)["errors_by_code"]), (1, {"INVALID_ARGUMENT": 7}))

    def test_a_failure_to_connect_is_reported(self):
        _, endpoint = self.silent_server()
        code, out, err = self.run_load(endpoint, timeout="100ms")
        self.assertEqual((code, out), (1, ""))
        self.assertIn(endpoint, err)

    def test_the_death_of_any_child_ends_the_load(self):
        parent, children = self.start_waiting_load()
        self.assertEqual(LIBC.pidfd_send_signal(children[-1], signal.SIGKILL, None, 0), 0)
        self.assertIn("a load process has died", parent.communicate(timeout=30)[1])
        self.assertEqual(parent.returncode, 1)
        self.assert_all_exit(children)

    def test_no_child_outlives_the_parent(self):
        parent, children = self.start_waiting_load()
        parent.kill()
        self.assert_all_exit(children)

    def test_a_load_that_cannot_be_split_is_refused(self):
        _, endpoint = self.silent_server()
        for change, why in (({"workload": "cas"}, "not with cas"), ({"rate": 10}, "--rate"),
                            ({"clients": 2}, "--clients, not 2"), ({"conns": 2}, "--conns, not 2"),
                            ({"total": 2}, "--total, not 2")):
            with self.subTest(change):
                code, _, err = self.run_load(endpoint, **change)
                self.assertEqual(code, 2)
                self.assertIn(why, err)


def children_of(pid):
    children = []
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # The process has ended meanwhile.
            if f"\nPPid:\t{pid}\n".encode() in (folder / "status").read_bytes():
                children.append(int(folder.name))
    return sorted(children)


class KeelMeasureTest(unittest.TestCase):
    def test_the_comparison_runs_a_subcommand(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        bench = Bench({"keel-measure": KEEL_MEASURE}, folder, keys=100, duration=1)
        scenario = next(s for s in all_scenarios(quick=True) if s.key == "lock-handover")
        self.assertGreater(bench.program(scenario, System("Keel", KEELD))["requests"], 0)

    def test_every_subcommand_of_the_comparison_exists(self):
        for name in {s.program for s in all_scenarios(quick=True) if s.program}:
            self.assertIn(f"keel-measure {name}", subprocess.check_output([KEEL_MEASURE, name, "--help"], text=True))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
