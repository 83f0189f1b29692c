"""Measures Keel beside etcd on the loads of Kubernetes, Patroni and JSON clients. benchmarks/README.md has the method."""

import argparse
import contextlib
import importlib
import json
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import busy_threads
import tables
from setups import SETUPS
from subject import ROOT, Place, Subject, clusters

conditions = importlib.import_module("conditions")
newest_etcd = importlib.import_module("newest_etcd")
PARTS = [setup.key for setup in SETUPS] + ["threads"]


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/bench-loads", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of objects and the length of rounds")
    parser.add_argument("--peer", type=Path, help="an etcd or another keeld to compare with, instead of the newest etcd")
    parser.add_argument("--bin", type=Path, help="a build folder that is up to date; without it, Keel is built")
    parser.add_argument("--data", help="a directory on the disk to measure")
    parser.add_argument("--out", type=Path, default=ROOT / "build/bench/loads.jsonl", help="gets every round's figures")
    parser.add_argument("--report", type=Path, help="measure nothing, and print the tables of this file of figures")
    options = parser.parse_args()
    if options.rounds < 1 or options.scale <= 0:
        parser.error("--rounds and --scale must be above 0")
    if options.report is None and shutil.which("go") is None:
        parser.error("go is not in PATH; install it")
    return options


def _systems(keeld: Path, peer: Path | None) -> list[Any]:
    peer = peer or newest_etcd.build(ROOT / "build/newest-etcd") or sys.exit("bench-loads: name an etcd with --peer")
    words = subprocess.check_output([peer, "--version"], text=True).splitlines()[0].split()
    return [clusters.System("Keel", keeld), clusters.System(f"{words[0]} {words[-1]}", peer)]


def _measure(options: argparse.Namespace, systems: list[Any], place: Place) -> Iterator[tables.Run]:
    yield {**conditions.of(ROOT, place.data, systems), "scale": place.scale}
    for setup in (each for each in SETUPS if each.key in options.only):
        with contextlib.ExitStack() as stack:
            subjects = [Subject(stack, system, setup, place) for system in systems]
            for row in setup.rows:
                for number in range(options.rounds):
                    print(f"{row.title}: round {number + 1}", file=sys.stderr)
                    subjects.reverse()
                    for subject in subjects:
                        yield {"row": row.title, "system": subject.name, **subject.round(row.rate, row.seconds)}
    if "threads" in options.only:
        yield {"threads": busy_threads.measure(systems[0], place)}


def _record(options: argparse.Namespace) -> None:
    if options.bin is None:
        subprocess.run([ROOT / "scripts/build", "release", "keeld", "keelctl"], check=True)
    build = (options.bin or ROOT / "build/release").resolve()
    systems = _systems(build / "tools/keeld/keeld", options.peer)
    options.out.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="keel-loads-", dir=options.data) as data, options.out.open("w") as out:
        place = Place(build / "keel-loads", build / "tools/keelctl/keelctl", Path(data), options.scale)
        subprocess.run(["go", "build", "-o", place.generator, "."], cwd=Path(__file__).parent / "generator", check=True)
        subprocess.run([place.keelctl, "cert", "init", f"--dir={place.certs}"], stdout=subprocess.DEVNULL, check=True)
        for run in _measure(options, systems, place):
            print(json.dumps(run), file=out, flush=True)


def main() -> None:
    options = _options()
    try:
        if options.report is None:
            _record(options)
        print(tables.render([json.loads(line) for line in (options.report or options.out).read_text().splitlines()]))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"bench-loads: {error}")


if __name__ == "__main__":
    for stop in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(stop, lambda received, _: sys.exit(128 + received))  # Exiting removes the members and their data.
    main()
