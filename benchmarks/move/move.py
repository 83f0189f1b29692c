"""How long writes pause at a migration's cut-over under load, and how long an undo takes."""

import argparse
import base64
import concurrent.futures
import importlib
import json
import subprocess
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig

newest_etcd = importlib.import_module("newest_etcd")

VALUE = base64.b64encode(b"v" * 100).decode()
WRITERS = 4


def call(cluster: rig.Cluster, method: str, body: dict[str, Any]) -> None:
    with urllib.request.urlopen(f"{cluster.members[0].url}/v3/{method}", json.dumps(body).encode(), timeout=60) as answer:
        answer.read()


def put(cluster: rig.Cluster, keys: list[str]) -> None:
    call(cluster, "kv/txn", {"success": [{"request_put": {"key": base64.b64encode(key.encode()).decode(), "value": VALUE}} for key in keys]})


def write_until_refused(etcd: rig.Cluster) -> float:
    """Returns the time of the last write that etcd accepted."""
    accepted = time.monotonic()
    try:
        while True:
            put(etcd, ["/load"])
            accepted = time.monotonic()
    except urllib.error.HTTPError:
        return accepted


def measure(options: argparse.Namespace, etcd: rig.Cluster, keel: rig.Cluster, pool: concurrent.futures.Executor) -> None:
    source = f"--from={etcd.endpoints}"

    def fill(first: int) -> None:
        put(etcd, [f"/{'undo' if i < options.undo_keys else 'rest'}/{i:09}" for i in range(first, min(first + 128, options.keys))])

    list(pool.map(fill, range(0, options.keys, 128)))
    list(pool.map(lambda _: call(etcd, "lease/grant", {"TTL": 3600}), range(options.leases)))

    writers = [pool.submit(write_until_refused, etcd) for _ in range(WRITERS)]
    began = time.monotonic()
    follower = rig.processes.start(keel.command("migrate", "start", source), stderr=subprocess.PIPE, text=True)
    for line in follower.stderr:
        print(f"after {time.monotonic() - began:.1f} s: {line}", end="")
        if line.startswith("ready"):
            break
    print(keel.keelctl("migrate", "cutover", source))
    put(keel, ["/load"])
    print(f"from etcd's last write to Keel's first: {time.monotonic() - max(writer.result() for writer in writers):.2f} s")
    rig.processes.stop(follower)
    etcd.space.close()

    keel.keelctl("del", "--prefix", "/undo/")
    began = time.monotonic()
    outcome = keel.keelctl("undo", "/undo/", "--before-delete", "--yes").splitlines()[-1]
    print(f"undo {outcome} in {time.monotonic() - began:.1f} s")


def main() -> None:
    parser = rig.parser(__doc__)
    parser.add_argument("--etcd", help="the etcd program; by default the newest release is built")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--undo-keys", type=int, default=100_000, help="how many of the keys are deleted and restored")
    parser.add_argument("--leases", type=int, default=1000)
    options = rig.prepare(parser)
    options.etcd = options.etcd or newest_etcd.build(rig.ROOT / "build/newest-etcd") or parser.error("name an etcd with --etcd")
    # The clusters end first, because that ends the pool's writers.
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool, rig.cluster(options, options.etcd) as etcd, rig.cluster(options) as keel:
        measure(options, etcd.start(), keel.start(), pool)


if __name__ == "__main__":
    main()
