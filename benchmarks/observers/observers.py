#!/usr/bin/env python3
"""What observers cost the voters, and what they serve: three figures, each beside the voters alone, in alternating rounds.

leader    the leader's CPU per put with observers attached to one follower, and without
watchers  puts per second with watchers on an observer, and without
reads     serializable reads per second of an observer and of a follower
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "compare"))
import processes  # type: ignore[import-not-found]
from cluster import Cluster, System, _free_ports  # type: ignore[import-not-found]

Report = dict[str, Any]
PATIENCE_SECONDS = 120


def wait_until(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not holds():
        if time.monotonic() > deadline:
            sys.exit(f"gave up waiting for {what}")
        time.sleep(0.1)


class Lab:
    """Three voters, and observers that the first follower feeds."""

    def __init__(self, options: argparse.Namespace, voters: Cluster) -> None:
        self.options = options
        self.voters = voters
        for endpoint in voters.endpoints:
            self.await_health(endpoint)
        self.leader = voters.leader()
        self.feeder, self.follower = (i for i in range(3) if i != self.leader)

    def program(self, path: str) -> str:
        return os.path.join(self.options.build, path)

    def keelctl(self, endpoint: str, *arguments: str) -> tuple[int, str, str]:
        result: tuple[int, str, str] = processes.output_of(
            [self.program("tools/keelctl/keelctl"), "--endpoints", endpoint, *arguments], PATIENCE_SECONDS)
        return result

    def change_members(self, *arguments: str) -> str:
        code, out, err = self.keelctl(self.voters.endpoints[self.leader], "member", *arguments)
        if code != 0:
            sys.exit(err)
        return out

    def await_health(self, endpoint: str) -> None:
        wait_until(f"{endpoint} to serve", lambda: self.keelctl(endpoint, "get", "health")[0] == 0)

    def elsewhere(self) -> list[str]:
        """Returns the command prefix for a process that would have its own machine in production."""
        return ["taskset", "--cpu-list", str(self.options.other_cpu)] if self.options.own_cpu else []

    @contextmanager
    def observer(self, name: str, prefix: list[str]) -> Iterator[str]:
        client, peer = (f"http://127.0.0.1:{port}" for port in _free_ports(2))
        added = self.change_members("add", name, "--observer", "--peer-urls", peer)
        settings = dict(line.replace('"', "").split("=", 1) for line in added.splitlines() if line.startswith("ETCD_"))
        settings |= {"ETCD_LISTEN_CLIENT_URLS": client, "ETCD_ADVERTISE_CLIENT_URLS": client, "PATH": os.environ["PATH"]}
        with tempfile.TemporaryDirectory(dir=self.options.observer_dir) as home, open(f"{home}/log", "w") as log:
            process = processes.start(
                [*prefix, self.program("tools/keeld/keeld"), f"--data-dir={home}/data", f"--replicate-from=m{self.feeder}"],
                env=settings, stdout=log, stderr=subprocess.STDOUT)
            try:
                self.await_health(client)
                yield client
                self.await_health(client)  # Waits until the observer has caught up.
                self.change_members("remove", name)
            finally:
                processes.stop(process)

    def bench(self, endpoint: str, *arguments: str) -> Report:
        code, out, err = processes.output_of(
            [self.program("benchmarks/keel_bench/keel-bench"), "--json", "--endpoints", endpoint, "--warm-up=1s",
             f"--duration={self.options.seconds}s", "--key-space=1000", *arguments], PATIENCE_SECONDS)
        if code != 0:
            sys.exit(err)
        report: Report = json.loads(out)
        if report["errors"] != 0 or self.voters.leader() != self.leader:
            sys.exit(f"requests have failed, or the leader has changed: {out}")
        return report

    def puts(self, *arguments: str) -> Report:
        return self.bench(self.voters.endpoints[self.leader], "--clients=64",
                          f"--server-pids={self.voters.pids[self.leader]}", *arguments, "put")

    @contextmanager
    def watchers(self, endpoint: str, puts_per_second: int) -> Iterator[None]:
        """All of them see every one of their own puts, which go through the observer."""
        process = processes.start(
            [*self.elsewhere(), self.program("benchmarks/keel_bench/keel-bench"), "--endpoints", endpoint,
             "--duration=1h", "--clients=1", "--conns=10", f"--rate={puts_per_second}", "watch",
             f"--watchers={self.options.watchers}"], stdout=subprocess.DEVNULL)
        try:
            # Waits for the first put, which is sent only once all watchers exist.
            first_put = ("get", "--prefix", "--keys-only", "--limit=1", "keel-bench/watch/")
            wait_until("the watchers", lambda: self.keelctl(endpoint, *first_put)[1] != "")
            yield
            if process.poll() is not None:
                sys.exit("the watchers have ended")
        finally:
            processes.stop(process)
            self.keelctl(self.voters.endpoints[self.leader], "del", "--prefix", "keel-bench/watch/")


def compare(what: str, without: list[Report], with_observers: list[Report], field: str) -> None:
    before, after = ([report[field] for report in reports] for reports in (without, with_observers))
    ratios = sorted(b / a for a, b in zip(before, after, strict=True))
    print(f"{what}: {statistics.median(before):,.1f} and {statistics.median(after):,.1f}; "
          f"ratio {statistics.median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})", flush=True)


def leader_cpu(lab: Lab) -> None:
    alone, observed = [], []
    load = f"--rate={lab.options.rate}"
    for round_number in range(lab.options.rounds):
        alone.append(lab.puts(load))
        with ExitStack() as observers:
            for i in range(lab.options.observers):
                observers.enter_context(lab.observer(f"o{round_number}-{i}", lab.elsewhere()))
            observed.append(lab.puts(load))
    which = f"without and with {lab.options.observers} observers"
    compare(f"leader's CPU per put in us, {which}", alone, observed, "server_cpu_us_per_op")
    compare(f"puts per second, {which}", alone, observed, "per_second")


def watchers(lab: Lab) -> None:
    alone, unwatched, watched = [], [], []
    for round_number in range(lab.options.rounds):
        alone.append(lab.puts())
        with lab.observer(f"w{round_number}", lab.elsewhere()) as observer:
            if round_number % 2 == 0:
                unwatched.append(lab.puts())
            with lab.watchers(observer, lab.options.events):
                watched.append(lab.puts())
            if round_number % 2 == 1:
                unwatched.append(lab.puts())
    many = f"{lab.options.watchers} watchers"
    for which, without in ((f"with an observer, without and with {many}", unwatched),
                           (f"without an observer, and with one that has {many}", alone)):
        compare(f"puts per second, {which}", without, watched, "per_second")
        compare(f"leader's CPU per put in us, {which}", without, watched, "server_cpu_us_per_op")


def reads(lab: Lab) -> None:
    of_follower, of_observer = [], []
    load = ("--clients=64", "range", "--serializable")
    with lab.observer("reader", []) as observer:
        for _ in range(lab.options.rounds):
            of_follower.append(lab.bench(lab.voters.endpoints[lab.follower], *load))
            of_observer.append(lab.bench(observer, *load))
    compare("serializable reads per second of a follower and of an observer", of_follower, of_observer, "per_second")


def main() -> None:
    figures = {"leader": leader_cpu, "watchers": watchers, "reads": reads}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--figure", choices=figures, action="append", help="default: all")
    parser.add_argument("--build", default="build/release", help="with keeld, keelctl and keel-bench")
    parser.add_argument("--dir", help="for the voters' data")
    parser.add_argument("--observer-dir", help="for the observers' data; best on another disk, or in memory")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5, help="of one measurement")
    parser.add_argument("--observers", type=int, default=10)
    parser.add_argument("--rate", type=int, default=2000, help="puts per second for the leader's CPU; 0: no limit")
    parser.add_argument("--watchers", type=int, default=10000)
    parser.add_argument("--events", type=int, default=2, help="per second for each watcher")
    parser.add_argument("--own-cpu", action="store_true",
                        help="observers and watchers run on one processor, voters and their load on the others")
    options = parser.parse_args()
    if options.own_cpu:
        *voters_cpus, options.other_cpu = sorted(os.sched_getaffinity(0))
        if not voters_cpus:
            parser.error("--own-cpu needs two processors")
        os.sched_setaffinity(0, voters_cpus)
    with tempfile.TemporaryDirectory(dir=options.dir) as parent:
        for figure in options.figure or figures:
            voters = Cluster(System("Keel", os.path.join(options.build, "tools/keeld/keeld")), parent)
            try:
                figures[figure](Lab(options, voters))
            finally:
                voters.stop()


if __name__ == "__main__":
    main()
