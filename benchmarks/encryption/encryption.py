"""What encryption at rest costs puts and reads, on three members.

    python3 benchmarks/encryption/encryption.py [--rounds 3] [--seconds 2] [--data DIR]

Every round starts new clusters, because one start differs from the next by more than the cost.
"""

import argparse
import importlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "benchmarks" / "compare"))
clusters = importlib.import_module("cluster")

# These pairs take four times the cache of records, so most reads of them decrypt a block.
LARGE = ["--key-prefix=/large/", "--key-space=100000", "--value-size=2048"]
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


def measure(options: argparse.Namespace, encrypted: bool) -> dict[str, Any]:
    with tempfile.TemporaryDirectory(dir=options.data) as data:
        key = Path(data, "key")
        key.write_bytes(os.urandom(32))
        system = clusters.System("Keel", str(options.build / "tools/keeld/keeld"))
        cluster = clusters.Cluster(system, data, {"encryption-key-file": key} if encrypted else {})
        try:
            ready = [options.build / "tools/keelctl/keelctl", "--endpoints=" + ",".join(cluster.endpoints)]
            subprocess.run([*ready, "--command-timeout=30s", "put", "ready", "1"], check=True, stdout=subprocess.DEVNULL)
            run_load(options.build, cluster, *LARGE, "--clients=8", "--sequential", "--total=1000", "txn", "--ops=100")
            timed = ["--clients=256", "--warm-up=500ms", f"--duration={options.seconds}s"]
            return {name: run_load(options.build, cluster, *timed, *load) for name, load in LOADS.items()}
        finally:
            cluster.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--data", help="a directory on the disk to measure")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=2)
    options = parser.parse_args()
    results = defaultdict(list)
    for number in range(options.rounds):
        for encrypted in (False, True) if number % 2 == 0 else (True, False):
            for name, result in measure(options, encrypted).items():
                results[name, encrypted].append(result)
    for name in LOADS:
        for figure in "per_second", "server_cpu_us_per_op":
            plain, secret = ([round(each[figure], 1) for each in results[name, side]] for side in (False, True))
            change = statistics.median(secret) / statistics.median(plain) - 1
            print(f"{name}, {figure}: {change:+.1%} in the median; plain {plain}, encrypted {secret}")


if __name__ == "__main__":
    main()
