"""Puts from one thread of the C++ library, beside etcd's Go client, on one member.

Each has one connection and writes values of 256 bytes. This needs Go and the modules of tests/compat/interop/clients/go.
"""

import re
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig


def rate(command: tuple[str, ...]) -> float:
    return float(re.findall(r"(\d+) puts/s", subprocess.check_output(command, text=True))[0])


def main() -> None:
    parser = rig.parser(__doc__, rounds=5)
    parser.add_argument("--in-flight", default="1 100 1000")
    parser.add_argument("--total", type=int, help="puts in a round")
    options = rig.prepare(parser, "keel-measure")
    with rig.cluster(options, size=1) as cluster:
        ours, theirs = f"{options.build}/benchmarks/measure/keel-measure", f"{cluster.space.home}/putbench"
        subprocess.run(["go", "build", "-buildvcs=false", "-o", theirs, "./putbench"], cwd=rig.ROOT / "tests/compat/interop/clients/go", check=True)
        cluster.start()
        rig.heading("C++ puts/s", "Go puts/s")
        for count in options.in_flight.split():
            flags = f"--endpoint={cluster.endpoints}", f"--in-flight={count}", f"--total={options.total or (5000 if count == '1' else 60000)}"
            rig.compare(f"{count} in flight", options.rounds, [(ours, "client", "puts", *flags), (theirs, *flags)], rate)


if __name__ == "__main__":
    main()
