"""Groups files into batches for clang-tidy.

Headers take most of the time that clang-tidy needs for a file. So the files of a top-level directory, or of a
directory of tests, or of several (SHARED_BATCHES), are put into one source that includes them all. A file with main()
stays alone, and so does one with KEEL_LINT_ALONE in its text: the way out when names of two files collide.
"""

import json
import re
import shlex
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from includers import IncludeGraph

BATCH_MAX = 64
# Directories that share a batch, because they have few new files and the names in their headers do not collide.
# Those of the tests are given without "tests/".
SHARED_BATCHES = [
    {"base", "certificate", "raft", "storage", "client"},
    {"unit/base", "unit/certificate", "unit/raft", "proof/sim", "proof/scenarios", "unit/storage/log"},
    {"proof/sim/full"},
    {"unit/server/store", "unit/server/recipes", "unit/server/upkeep", "unit/server/layers/zookeeper"},
    {"unit/server", "unit/server/frontend/etcd/gateway", "unit/tools/keeld", "cluster/pages"},
    {"unit/server/frontend/etcd"},
    {"cluster/end_to_end", "compat/upgrade", "cluster/wall_clock", "cluster/install"},
    {"compat/export", "unit/storage", "unit/raft/node", "unit/server/cluster/peer", "unit/server/frontend/console"},
    {"cluster/monitoring", "unit/tools", "support", "compat/interop"},
    {"cluster/namespaces", "cluster/services", "cluster/observers", "unit/client"},
]
FLAG = re.compile(r' (?:-D|-I|-isystem )(?:\\.|"(?:\\.|[^"])*"|\S)+')


@dataclass
class Batch:
    files: list[str]
    flags: list[str]


def flags_of(commands: list[str]) -> list[str]:
    """Returns the flags of the first command, with the definitions and include directories of all."""
    shared = dict.fromkeys(flag for command in commands for flag in FLAG.findall(command))
    return shlex.split(commands[0].partition(" -o ")[0] + "".join(shared))[1:]


def group_of(file: str) -> str:
    if re.search(r"KEEL_LINT_ALONE|^int main\(", Path(file).read_text(encoding="utf-8"), re.MULTILINE):
        return file
    path = Path(file)
    for directory in path.parents:
        for group in SHARED_BATCHES:
            if str(directory).removeprefix("tests/") in group:
                return min(group)
    return "/".join(path.parent.parts[: 3 if path.parts[0] == "tests" else 1])


def make_batches(build: Path, files: list[str]) -> list[Batch]:
    """Returns the largest batch first. The paths of `files` are relative to the working directory."""
    commands: dict[str, str] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        commands.setdefault(str(Path(entry["file"]).resolve()).removeprefix(f"{Path.cwd()}/"), entry["command"])
    graph = IncludeGraph()
    groups: dict[str, list[tuple[str, str]]] = defaultdict(list)
    for file in sorted(files):
        sources = sorted(graph.with_includers([file]) & commands.keys())
        if not sources:
            sys.exit(f"lint: no target compiles {file}")
        # A header that none of the checked sources includes joins a batch itself, with the flags of an includer.
        if file in commands or set(sources).isdisjoint(files):
            groups[group_of(file)].append((file, commands[sources[0]]))
    parts = [dict(group[i : i + BATCH_MAX]) for group in groups.values() for i in range(0, len(group), BATCH_MAX)]
    return [Batch(list(part), flags_of(list(part.values()))) for part in sorted(parts, key=len, reverse=True)]
