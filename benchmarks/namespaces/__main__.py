"""What a namespace costs its neighbours: while it floods, while its keys are counted, and per put.

    python3 benchmarks/namespaces [--rounds 5] [--only flood|count|cost]
"""

import argparse
import importlib
import json
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "benchmarks" / "compare"))
clusters = importlib.import_module("cluster")
processes = importlib.import_module("processes")


class Bench:
    """Three members on loopback, and the programs that load and operate them."""

    def __init__(self, options: argparse.Namespace, data: str) -> None:
        self.options = options
        self.cluster = clusters.Cluster(clusters.System("Keel", str(options.build / "tools/keeld/keeld")), data)
        self.endpoints = "--endpoints=" + ",".join(self.cluster.endpoints)

    def keelctl(self, *args: str) -> None:
        program = self.options.build / "tools/keelctl/keelctl"
        subprocess.run([program, self.endpoints, *args], check=True, capture_output=True)

    def start_load(self, prefix: str, *args: str) -> Any:
        program = self.options.build / "benchmarks/keel_bench/keel-bench"
        command = [program, self.endpoints, "--json", "--conns=3", f"--key-prefix={prefix}", *args]
        return processes.start(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)

    def start_neighbour(self, seconds: int) -> Any:
        """An open loop, so that a stall is charged for every request that it holds up."""
        load = ["--rate=1000", "--clients=200", "--warm-up=1s", f"--duration={seconds}s", "mixed", "--reads=50"]
        return self.start_load("/neighbour/", *load)

    def flood(self) -> None:
        seconds, limit = self.options.seconds, self.options.limit
        cases = {"quiet": None, "flood, limited": limit, "flood, no limit": 0}
        p99: dict[str, list[float]] = {name: [] for name in cases}
        for number in range(self.options.rounds):
            for name, rate in alternate(list(cases.items()), number):
                flooder = None
                if rate is not None:
                    self.keelctl("namespace", "set", "/flood/", f"--requests-per-second={rate}")
                    clients = f"--clients={self.options.flooders}"
                    flooder = self.start_load("/flood/", clients, f"--duration={seconds + 2}s", "put")
                p99[name].append(without_errors(self.start_neighbour(seconds))["p99_us"] / 1000)
                line = f"round {number + 1}, {name}: neighbour's p99 {p99[name][-1]:.2f} ms"
                if flooder is not None:
                    flood = result_of(flooder)
                    refused = flood["errors"] / flood["seconds"]
                    line += f"; flood: {flood['per_second']:.0f} puts/s, {refused:.0f} refused/s"
                print(line, flush=True)
        quiet = statistics.median(p99["quiet"])
        for name, values in p99.items():
            print(f"{name}: median p99 {statistics.median(values):.2f} ms, {statistics.median(values) / quiet:.2f}x")

    def count(self) -> None:
        keys = self.options.keys
        fill = ["--clients=8", "--sequential", f"--key-space={keys}", f"--total={keys // 100}", "txn", "--ops=100"]
        for name in ("written once", "overwritten"):
            without_errors(self.start_load("/big/", *fill))
            quiet = without_errors(self.start_neighbour(self.options.seconds))
            neighbour = self.start_neighbour(self.options.seconds)
            time.sleep(1)
            began = time.monotonic()
            self.keelctl("namespace", "set", "/big/")
            took = time.monotonic() - began
            during = without_errors(neighbour)
            self.keelctl("namespace", "remove", "/big/")
            print(f"{keys} keys, {name}: counted in {took:.1f} s")
            for when, result in (("before", quiet), ("meanwhile", during)):
                print(f"  neighbour {when}: p99 {result['p99_us'] / 1000:.1f} ms, max {result['max_us'] / 1000:.1f} ms")

    def cost(self) -> None:
        pids = "--server-pids=" + ",".join(map(str, self.cluster.pids))
        load = [pids, "--clients=200", "--warm-up=1s", f"--duration={self.options.seconds}s", "put"]
        limits = ["--max-bytes=1TB", "--max-keys=1000000000", "--requests-per-second=1000000000"]
        cpu: dict[str, list[float]] = {"no namespace": [], "in a namespace": []}
        for number in range(self.options.rounds):
            for name in alternate(list(cpu), number):
                if name == "in a namespace":
                    self.keelctl("namespace", "set", "/cost/", *limits)
                cpu[name].append(without_errors(self.start_load("/cost/", *load))["server_cpu_us_per_op"])
                if name == "in a namespace":
                    self.keelctl("namespace", "remove", "/cost/")
        for name, values in cpu.items():
            print(f"{name}: {statistics.median(values):.1f} us of CPU per put ({min(values):.1f} to {max(values):.1f})")


def alternate(cases: list[Any], number: int) -> list[Any]:
    """Every second round runs in reverse order, so that other load on the machine affects all cases alike."""
    return cases[::-1] if number % 2 else cases


def result_of(load: Any) -> Any:
    output = load.communicate()[0]
    processes.stop(load)
    return json.loads(output)


def without_errors(load: Any) -> Any:
    result = result_of(load)
    if result["errors"]:
        raise RuntimeError(f"requests failed: {result['errors_by_code']}")
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--data", help="a directory on the disk that is to be measured")
    parser.add_argument("--only", choices=["flood", "count", "cost"])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=10, help="of each measurement")
    parser.add_argument("--flooders", type=int, default=256, help="clients that put as fast as they are answered")
    parser.add_argument("--limit", type=int, default=100, help="requests per second and member of the flooders")
    parser.add_argument("--keys", type=int, default=1_000_000, help="that a new namespace has to count")
    options = parser.parse_args()
    for part in [options.only] if options.only else ["flood", "count", "cost"]:
        with tempfile.TemporaryDirectory(dir=options.data) as data:
            try:
                bench = Bench(options, data)
                bench.keelctl("endpoint", "health", "--wait=30s")
                getattr(bench, part)()
            finally:
                processes.stop_all()


if __name__ == "__main__":
    main()
