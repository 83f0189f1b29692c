"""How long writes pause at a migration's cut-over under load, and how long an undo takes.

    python3 benchmarks/move/move.py [--etcd PROGRAM] [--keys 1000000] [--undo-keys 100000]
"""

import argparse
import base64
import concurrent.futures
import importlib
import json
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "benchmarks" / "compare"))
clusters = importlib.import_module("cluster")
newest_etcd = importlib.import_module("newest_etcd")
processes = importlib.import_module("processes")

VALUE = base64.b64encode(b"v" * 100).decode()
WRITERS = 4


def call(cluster: Any, method: str, body: dict[str, Any]) -> None:
    with urllib.request.urlopen(f"http://{cluster.endpoints[0]}/v3/{method}", json.dumps(body).encode(), timeout=60) as answer:
        answer.read()


def put(cluster: Any, keys: list[str]) -> None:
    call(cluster, "kv/txn", {"success": [{"request_put": {"key": base64.b64encode(key.encode()).decode(), "value": VALUE}} for key in keys]})


def write_until_refused(etcd: Any) -> float:
    """Returns the time of the last write that etcd accepted."""
    accepted = time.monotonic()
    try:
        while True:
            put(etcd, ["/load"])
            accepted = time.monotonic()
    except urllib.error.HTTPError:
        return accepted


def measure(options: argparse.Namespace, data: str, pool: concurrent.futures.Executor) -> None:
    etcd = clusters.Cluster(clusters.System("etcd", str(options.etcd)), data)
    keel = clusters.Cluster(clusters.System("Keel", str(options.build / "tools/keeld/keeld")), data)
    source = "--from=" + ",".join(etcd.endpoints)

    def command(cluster: Any, *words: str) -> list[str]:
        return [str(options.build / "tools/keelctl/keelctl"), "--endpoints=" + ",".join(cluster.endpoints), "--command-timeout=60s", *words]

    def keelctl(cluster: Any, *words: str) -> str:
        return subprocess.run(command(cluster, *words), check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    def fill(first: int) -> None:
        put(etcd, [f"/{'undo' if i < options.undo_keys else 'rest'}/{i:09}" for i in range(first, min(first + 128, options.keys))])

    for cluster in etcd, keel:
        keelctl(cluster, "endpoint", "health", "--wait=30s")
    list(pool.map(fill, range(0, options.keys, 128)))
    list(pool.map(lambda _: call(etcd, "lease/grant", {"TTL": 3600}), range(options.leases)))

    writers = [pool.submit(write_until_refused, etcd) for _ in range(WRITERS)]
    began = time.monotonic()
    follower = processes.start(command(keel, "migrate", "start", source), stderr=subprocess.PIPE, text=True)
    for line in follower.stderr:
        print(f"after {time.monotonic() - began:.1f} s: {line}", end="")
        if line.startswith("ready"):
            break
    print(keelctl(keel, "migrate", "cutover", source))
    put(keel, ["/load"])
    print(f"from etcd's last write to Keel's first: {time.monotonic() - max(writer.result() for writer in writers):.2f} s")
    processes.stop(follower)
    etcd.stop()

    keelctl(keel, "del", "--prefix", "/undo/")
    began = time.monotonic()
    outcome = keelctl(keel, "undo", "/undo/", "--before-delete", "--yes").splitlines()[-1]
    print(f"undo {outcome} in {time.monotonic() - began:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release")
    parser.add_argument("--etcd", help="the etcd program; by default the newest release is built")
    parser.add_argument("--data", help="a directory on the disk that is to be measured")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--undo-keys", type=int, default=100_000, help="how many of the keys are deleted and restored")
    parser.add_argument("--leases", type=int, default=1000)
    options = parser.parse_args()
    options.etcd = options.etcd or newest_etcd.build(ROOT / "build/newest-etcd") or parser.error("name an etcd with --etcd")
    with tempfile.TemporaryDirectory(dir=options.data) as data, concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        try:
            measure(options, data, pool)
        finally:
            processes.stop_all()


if __name__ == "__main__":
    main()
