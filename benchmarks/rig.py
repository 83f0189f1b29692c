"""What the benchmarks of single features share: options, a cluster, its loads, and alternating rounds."""

import argparse
import importlib
import json
import resource
import signal
import statistics
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

ROOT = Path(__file__).resolve().parents[1]
sys.path += [str(ROOT / folder) for folder in ("tests/support", "tests/cluster/console", "tests/compat/zookeeper", "benchmarks/compare")]
harness, processes = importlib.import_module("harness"), importlib.import_module("processes")

Case = TypeVar("Case")
Figure = TypeVar("Figure")


def parser(description: str | None, rounds: int = 0, seconds: int = 0) -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    made.add_argument("--build", "--bin", help="a build folder that is up to date; without it, Keel is built")
    made.add_argument("--data", "--dir", help="a directory on the disk that is to be measured")
    if rounds:
        made.add_argument("--rounds", type=int, default=rounds)
    if seconds:
        made.add_argument("--seconds", type=int, default=seconds, help="of each measurement")
    return made


def prepare(made: argparse.ArgumentParser, *targets: str) -> argparse.Namespace:
    """Returns the options. Unless they name a build or a program, this builds keeld, keelctl and `targets`."""
    options = made.parse_args()
    if not options.build and not getattr(options, "keeld", None):
        subprocess.run([ROOT / "scripts/build", "release", "keeld", "keelctl", *targets], check=True)
    options.build = Path(options.build or ROOT / "build/release").resolve()
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The data directories are removed on the way out.
    return options


class Cluster:
    """Members on loopback with their default settings. Call start() once their flags are set."""

    def __init__(self, space: Any, build: Path, program: str | None = None, size: int = 3) -> None:
        self.space, self.build = space, build
        self.members = [harness.Server(space, f"--quota-backend-bytes={8 << 30}", program=program, stock=True) for _ in range(size)]
        self.endpoints = ",".join(f"127.0.0.1:{member.client}" for member in self.members)

    def start(self, *flags: str) -> "Cluster":
        harness.start_cluster(self.members, *flags)
        return self

    def command(self, *words: str) -> list[str]:
        return [self.space.keelctl_path, f"--endpoints={self.endpoints}", "--command-timeout=60s", *words]

    def keelctl(self, *words: str) -> str:
        done = subprocess.run(self.command(*words), capture_output=True, text=True, env=self.space.inherited, check=False)
        if done.returncode != 0:
            sys.exit(f"keelctl {' '.join(words)}: {done.stderr}")
        return done.stdout.strip()

    def start_load(self, *arguments: str, at: Any = None, wrapper: Sequence[str] = ()) -> Any:
        """Starts keel-bench on the member `at`, or on all. It also measures their CPU time."""
        pids = ",".join(str(member.process.pid) for member in ([at] if at else self.members))
        command = [*wrapper, self.build / "benchmarks/keel_bench/keel-bench", "--json", f"--endpoints={at.url if at else self.endpoints}"]
        load = processes.start([*command, f"--server-pids={pids}", *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.space.callback(processes.stop, load)
        return load

    def load(self, *arguments: str, at: Any = None) -> Any:
        return result_of(self.start_load(*arguments, at=at))


@contextmanager
def cluster(options: argparse.Namespace, program: str | None = None, size: int = 3) -> Iterator[Cluster]:
    with harness.Workspace(options.build, options.data) as space:
        yield Cluster(space, options.build, program, size)


def result_of(load: Any, may_be_refused: bool = False) -> Any:
    out, err = load.communicate()
    if not out or (not may_be_refused and (load.returncode != 0 or json.loads(out)["errors"])):
        sys.exit(f"the load has failed: {out}{err}")
    return json.loads(out)


def alternate(rounds: int, cases: Iterable[Case], measure: Callable[[Case], Figure]) -> dict[Case, list[Figure]]:
    """Every second round runs in reverse order, so that other load on the machine affects all cases alike."""
    figures: dict[Case, list[Figure]] = {case: [] for case in cases}
    for number in range(rounds):
        for case in reversed(figures) if number % 2 else figures:
            figures[case].append(measure(case))
    return figures


def heading(ours: str, theirs: str) -> None:
    print(f"| | {ours} | {theirs} | ratio |\n| --- | ---: | ---: | ---: |")


def row(name: str, ours: float, theirs: float) -> None:
    print(f"| {name} | {ours:,.0f} | {theirs:,.0f} | {ours / theirs:.2f} |", flush=True)


def compare(name: str, rounds: int, pair: Iterable[Case], measure: Callable[[Case], float]) -> None:
    """Prints a row of medians, and the single rounds to stderr."""
    figures = alternate(rounds, pair, measure).values()
    print(f"{name}: {[list(map(round, each)) for each in figures]}", file=sys.stderr)
    row(name, *map(statistics.median, figures))
