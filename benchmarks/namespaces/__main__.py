"""What a namespace costs its neighbours: while it floods, while its keys are counted, and per put."""

import argparse
import statistics
import sys
import time
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig


class Bench:
    def __init__(self, options: argparse.Namespace, cluster: rig.Cluster) -> None:
        self.options, self.cluster, self.keelctl = options, cluster, cluster.keelctl

    def start_load(self, prefix: str, *args: str) -> Any:
        return self.cluster.start_load("--conns=3", f"--key-prefix={prefix}", *args)

    def start_neighbour(self, seconds: int) -> Any:
        """An open loop, so that a stall is charged for every request that it holds up."""
        load = ["--rate=1000", "--clients=200", "--warm-up=1s", f"--duration={seconds}s", "mixed", "--reads=50"]
        return self.start_load("/neighbour/", *load)

    def flood(self) -> None:
        seconds, limit = self.options.seconds, self.options.limit
        cases = {"quiet": None, "flood, limited": limit, "flood, no limit": 0}

        def measure(name: str) -> float:
            flooder = None
            if cases[name] is not None:
                self.keelctl("namespace", "set", "/flood/", f"--requests-per-second={cases[name]}")
                flooder = self.start_load("/flood/", f"--clients={self.options.flooders}", f"--duration={seconds + 2}s", "put")
            latency: float = rig.result_of(self.start_neighbour(seconds))["p99_us"] / 1000
            print(f"{name}: neighbour's p99 {latency:.2f} ms", flush=True)
            if flooder is not None:
                flood = rig.result_of(flooder, may_be_refused=True)
                print(f"  flood: {flood['per_second']:.0f} puts/s, {flood['errors'] / flood['seconds']:.0f} refused/s")
            return latency

        p99 = rig.alternate(self.options.rounds, cases, measure)
        quiet = statistics.median(p99["quiet"])
        for name, values in p99.items():
            print(f"{name}: median p99 {statistics.median(values):.2f} ms, {statistics.median(values) / quiet:.2f}x")

    def count(self) -> None:
        keys = self.options.keys
        fill = ["--clients=8", "--sequential", f"--key-space={keys}", f"--total={keys // 100}", "txn", "--ops=100"]
        for name in ("written once", "overwritten"):
            rig.result_of(self.start_load("/big/", *fill))
            quiet = rig.result_of(self.start_neighbour(self.options.seconds))
            neighbour = self.start_neighbour(self.options.seconds)
            time.sleep(1)
            began = time.monotonic()
            self.keelctl("namespace", "set", "/big/")
            took = time.monotonic() - began
            during = rig.result_of(neighbour)
            self.keelctl("namespace", "remove", "/big/")
            print(f"{keys} keys, {name}: counted in {took:.1f} s")
            for when, result in (("before", quiet), ("meanwhile", during)):
                print(f"  neighbour {when}: p99 {result['p99_us'] / 1000:.1f} ms, max {result['max_us'] / 1000:.1f} ms")

    def cost(self) -> None:
        load = ["--clients=200", "--warm-up=1s", f"--duration={self.options.seconds}s", "put"]
        limits = ["--max-bytes=1TB", "--max-keys=1000000000", "--requests-per-second=1000000000"]

        def measure(name: str) -> float:
            if name == "in a namespace":
                self.keelctl("namespace", "set", "/cost/", *limits)
            cpu: float = rig.result_of(self.start_load("/cost/", *load))["server_cpu_us_per_op"]
            if name == "in a namespace":
                self.keelctl("namespace", "remove", "/cost/")
            return cpu

        for name, values in rig.alternate(self.options.rounds, ["no namespace", "in a namespace"], measure).items():
            print(f"{name}: {statistics.median(values):.1f} us of CPU per put ({min(values):.1f} to {max(values):.1f})")


def main() -> None:
    parser = rig.parser(__doc__, rounds=5, seconds=10)
    parser.add_argument("--only", choices=["flood", "count", "cost"])
    parser.add_argument("--flooders", type=int, default=256, help="clients that put as fast as they are answered")
    parser.add_argument("--limit", type=int, default=100, help="requests per second and member of the flooders")
    parser.add_argument("--keys", type=int, default=1_000_000, help="that a new namespace has to count")
    options = rig.prepare(parser, "keel-bench")
    for part in [options.only] if options.only else ["flood", "count", "cost"]:
        with rig.cluster(options) as cluster:
            getattr(Bench(options, cluster.start()), part)()


if __name__ == "__main__":
    main()
