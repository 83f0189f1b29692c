#!/usr/bin/env python3
"""What observers cost the voters, and what they serve: three figures, each beside the voters alone, in alternating rounds.

leader    the leader's CPU per put with observers attached to one follower, and without
watchers  puts per second with watchers on an observer, and without
reads     serializable reads per second of an observer and of a follower
"""

import argparse
import os
import statistics
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig

Report = dict[str, Any]


class Lab:
    """Three voters, and observers that the first follower feeds."""

    def __init__(self, options: argparse.Namespace, voters: rig.Cluster) -> None:
        self.options, self.voters = options, voters
        self.leader, self.feeder, self.follower = rig.harness.leader_first(voters.members)

    def elsewhere(self) -> list[str]:
        """Returns the command prefix for a process that would have its own machine in production."""
        return ["taskset", "--cpu-list", str(self.options.other_cpu)] if self.options.own_cpu else []

    @contextmanager
    def observer(self, name: str, prefix: list[str]) -> Iterator[Any]:
        with rig.harness.Workspace(self.options.build, self.options.observer_dir) as space:
            observer = rig.harness.Server(space, f"--replicate-from={self.feeder.name}", "--initial-cluster-state=existing", name=name, stock=True)
            added = self.leader.do("member", "add", name, "--observer", "--peer-urls", observer.peer_url)
            observer.settings["initial-cluster"] = added.partition("ETCD_INITIAL_CLUSTER=")[2].split('"')[1]
            observer.launch(*prefix)
            yield observer.await_ready()
            observer.await_ready()  # This waits until the observer has caught up.
            self.leader.do("member", "remove", name)

    def bench(self, member: Any, *arguments: str) -> Report:
        report: Report = self.voters.load("--warm-up=1s", f"--duration={self.options.seconds}s", "--key-space=1000", *arguments, at=member)
        if not self.leader.leads():
            sys.exit("the leader has changed")
        return report

    def puts(self, *arguments: str) -> Report:
        return self.bench(self.leader, "--clients=64", *arguments, "put")

    @contextmanager
    def watchers(self, observer: Any, puts_per_second: int) -> Iterator[None]:
        """All of them see every one of their own puts, which go through the observer."""
        process = self.voters.start_load("--duration=1h", "--clients=1", "--conns=10", f"--rate={puts_per_second}", "watch",
                                         f"--watchers={self.options.watchers}", at=observer, wrapper=self.elsewhere())
        # The first put is sent only once all watchers exist.
        rig.harness.eventually(lambda: observer.ctl("get", "--prefix", "--keys-only", "--limit=1", "keel-bench/watch/").stdout, 120)
        yield
        if process.poll() is not None:
            sys.exit("the watchers have ended")
        rig.processes.stop(process)
        self.leader.do("del", "--prefix", "keel-bench/watch/")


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
            of_follower.append(lab.bench(lab.follower, *load))
            of_observer.append(lab.bench(observer, *load))
    compare("serializable reads per second of a follower and of an observer", of_follower, of_observer, "per_second")


def main() -> None:
    figures = {"leader": leader_cpu, "watchers": watchers, "reads": reads}
    parser = rig.parser(__doc__, rounds=5, seconds=5)
    parser.add_argument("--figure", choices=figures, action="append", help="default: all")
    parser.add_argument("--observer-dir", help="for the observers' data; best on another disk, or in memory")
    parser.add_argument("--observers", type=int, default=10)
    parser.add_argument("--rate", type=int, default=2000, help="puts per second for the leader's CPU; 0: no limit")
    parser.add_argument("--watchers", type=int, default=10000)
    parser.add_argument("--events", type=int, default=2, help="per second for each watcher")
    parser.add_argument("--own-cpu", action="store_true",
                        help="observers and watchers run on one processor, voters and their load on the others")
    options = rig.prepare(parser, "keel-bench")
    if options.own_cpu:
        *voters_cpus, options.other_cpu = sorted(os.sched_getaffinity(0))
        if not voters_cpus:
            parser.error("--own-cpu needs two processors")
        os.sched_setaffinity(0, voters_cpus)
    for figure in options.figure or figures:
        with rig.cluster(options) as voters:
            figures[figure](Lab(options, voters.start()))


if __name__ == "__main__":
    main()
