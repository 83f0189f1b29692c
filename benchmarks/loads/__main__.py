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
import unittest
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
    parser.add_argument("--guard", action="store_true",
                        help="compare with the last release in five minutes, and fail if a figure is worse beyond noise")
    if parser.parse_args().guard:
        parser.set_defaults(only=["crowded", "gateway"], rounds=tables.ROUNDS_TO_JUDGE)
    options = parser.parse_args()
    if options.guard and options.rounds < tables.ROUNDS_TO_JUDGE:
        parser.error(f"--guard needs {tables.ROUNDS_TO_JUDGE} rounds to tell a loss from noise")
    if options.rounds < 1 or options.scale <= 0:
        parser.error("--rounds and --scale must be above 0")
    if options.report is None and shutil.which("go") is None:
        parser.error("go is not in PATH; install it")
    return options


def _last_release(folder: Path) -> Path:
    harness = importlib.import_module("harness")
    version = list(harness.RELEASES)[-1]
    (folder / f"keeld-{version}").unlink(missing_ok=True)
    try:
        with contextlib.chdir(folder):
            return Path(harness.released("keeld", version))
    except unittest.SkipTest:
        sys.exit(f"bench-loads: keeld {version} is not at hand; name it with --peer")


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
    systems = _systems(build / "tools/keeld/keeld", options.peer or (_last_release(build) if options.guard else None))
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
        report = tables.render([json.loads(line) for line in (options.report or options.out).read_text().splitlines()])
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"bench-loads: {error}")
    print(report)
    if options.guard and tables.WORSE in report:
        sys.exit("bench-loads: the marked figures are worse than the last release's")


if __name__ == "__main__":
    for stop in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(stop, lambda received, _: sys.exit(128 + received))  # Exiting removes the members and their data.
    main()
