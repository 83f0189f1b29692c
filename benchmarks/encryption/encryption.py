"""What encryption at rest costs puts and reads, on three members.

    python3 benchmarks/encryption/encryption.py [--rounds 3] [--seconds 1] [--data DIR]

Every round starts new clusters, because one start differs from the next by more than the cost. Both clusters
of a round take short turns, because so does the speed of a shared machine.
"""

import argparse
import base64
import contextlib
import importlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import urllib.request
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "benchmarks" / "compare"))
clusters = importlib.import_module("cluster")

# These pairs take four times the cache of records, so most reads of them decrypt a block.
LARGE_PAIRS = 100_000
LARGE = ["--key-prefix=/large/", f"--key-space={LARGE_PAIRS}", "--key-size=16"]
TURNS = 4
LOADS = {
    "puts": ["--key-space=10000", "put"],
    "cached reads": ["--key-space=10000", "range"],
    "uncached reads": [*LARGE, "range"],
}


def run_load(build: Path, cluster: Any, *args: str) -> Any:
    endpoints, pids = ",".join(cluster.endpoints), ",".join(map(str, cluster.pids))
    program = str(build / "benchmarks/keel_bench/keel-bench")
    command = [program, f"--endpoints={endpoints}", f"--server-pids={pids}", "--json", "--conns=6", "--timeout=30s", *args]
    result = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    if result["errors"]:
        sys.exit(f"requests have failed: {result}")
    return result


def store_large_pairs(cluster: Any) -> None:
    """keel-bench would repeat one value, of which compression leaves next to nothing to decrypt."""
    for first in range(0, LARGE_PAIRS, 100):
        pairs = [(f"/large/{number:016}".encode(), os.urandom(2048)) for number in range(first, first + 100)]
        puts = [{"request_put": {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()}} for key, value in pairs]
        urllib.request.urlopen(f"http://{cluster.endpoints[0]}/v3/kv/txn", json.dumps({"success": puts}).encode(), timeout=60).close()


@contextlib.contextmanager
def filled_cluster(options: argparse.Namespace, encrypted: bool) -> Iterator[Any]:
    with tempfile.TemporaryDirectory(dir=options.data) as data:
        key = Path(data, "key")
        key.write_bytes(os.urandom(32))
        system = clusters.System("Keel", str(options.build / "tools/keeld/keeld"))
        cluster = clusters.Cluster(system, data, {"encryption-key-file": key} if encrypted else {})
        try:
            ready = [options.build / "tools/keelctl/keelctl", "--endpoints=" + ",".join(cluster.endpoints)]
            subprocess.run([*ready, "--command-timeout=30s", "put", "ready", "1"], check=True, stdout=subprocess.DEVNULL)
            store_large_pairs(cluster)
            yield cluster
        finally:
            cluster.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--data", help="a directory on the disk to measure")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=1)
    options = parser.parse_args()
    results = defaultdict(list)
    timed = ["--clients=256", "--warm-up=300ms", f"--duration={options.seconds}s"]
    for _ in range(options.rounds):
        with filled_cluster(options, False) as plain, filled_cluster(options, True) as secret:
            for name, load in LOADS.items():
                for turn in range(TURNS):
                    order = (plain, secret) if turn % 2 == 0 else (secret, plain)
                    pair = {cluster: run_load(options.build, cluster, *timed, *load) for cluster in order}
                    for figure in "per_second", "server_cpu_us_per_op":
                        results[name, figure].append(pair[secret][figure] / pair[plain][figure])
    for (name, figure), ratios in results.items():
        low, median, high = statistics.quantiles(ratios)
        print(f"{name}, {figure}, encrypted to plain: {median:.2f}; quartiles {low:.2f} and {high:.2f}")


if __name__ == "__main__":
    main()
