"""What encryption at rest costs puts and reads, on three members.

Every round starts new clusters, because one start differs from the next by more than the cost. Both clusters
of a round take short turns, because so does the speed of a shared machine.
"""

import operator
import os
import statistics
import sys
from collections import defaultdict
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig

# These pairs take four times the cache of records, so most reads of them decrypt a block.
LARGE_PAIRS = 100_000
LARGE = ["--key-prefix=/large/", f"--key-space={LARGE_PAIRS}", "--key-size=16"]
TURNS = 4
LOADS = {
    "puts": ["--key-space=10000", "put"],
    "cached reads": ["--key-space=10000", "range"],
    "uncached reads": [*LARGE, "range"],
}


def start_and_fill(cluster: rig.Cluster, *flags: str) -> None:
    """keel-bench would repeat one value, of which compression leaves next to nothing to decrypt."""
    member, b64 = cluster.start(*flags).members[0], rig.harness.b64
    for first in range(0, LARGE_PAIRS, 100):
        puts = [{"request_put": {"key": b64(f"/large/{n:016}"), "value": b64(os.urandom(2048))}} for n in range(first, first + 100)]
        if "header" not in (answer := member.call("kv/txn", success=puts)):
            sys.exit(f"a write has failed: {answer}")


def main() -> None:
    options = rig.prepare(rig.parser(__doc__, rounds=3, seconds=1), "keel-bench")
    results: dict[tuple[str, str], list[float]] = defaultdict(list)
    timed = ["--conns=6", "--timeout=30s", "--clients=256", "--warm-up=300ms", f"--duration={options.seconds}s"]
    for _ in range(options.rounds):
        with rig.cluster(options) as plain, rig.cluster(options) as secret:
            key = Path(secret.space.home, "key")
            key.write_bytes(os.urandom(32))
            start_and_fill(plain)
            start_and_fill(secret, f"--encryption-key-file={key}")
            for name, load in LOADS.items():
                turns = rig.alternate(TURNS, (plain, secret), operator.methodcaller("load", *timed, *load))
                for figure in "per_second", "server_cpu_us_per_op":
                    results[name, figure] += [a[figure] / b[figure] for a, b in zip(turns[secret], turns[plain])]
    for (name, figure), ratios in results.items():
        low, median, high = statistics.quantiles(ratios)
        print(f"{name}, {figure}, encrypted to plain: {median:.2f}; quartiles {low:.2f} and {high:.2f}")


if __name__ == "__main__":
    main()
