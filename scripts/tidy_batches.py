"""Prepares clang-tidy for many files at once.

    tidy_batches.py BUILD_DIR OUT_DIR < files

Headers take nearly all of the time that clang-tidy needs for a file. So the files of a top-level directory, or of a
directory of tests, or of several (SHARED_BATCHES), are put into one source that includes them all. Prints the
sources; OUT_DIR then holds them and their compile_commands.json. A file with main() stays alone, and so does one with
KEEL_LINT_ALONE in its text: the way out when names of two files collide.
"""

import json
import re
import sys
from collections import defaultdict
from pathlib import Path

BATCH_MAX = 64
# Directories that share a batch, because they have few new files and the names in their headers do not collide.
SHARED_BATCHES = [
    {"base", "certificate", "raft", "storage", "client"},
    {"tests/base", "tests/certificate", "tests/raft", "tests/sim", "tests/scenarios", "tests/log", "tests/apply"},
    {"tests/rpc", "tests/tls", "tests/http", "tests/gateway", "tests/server", "tests/pages"},
    {"tests/end_to_end", "tests/upgrade", "tests/wall_clock", "tests/install"},
    {"tests/export", "tests/state", "tests/node", "tests/peer", "tests/console"},
    {"tests/monitoring", "tests/tools"},
    {"tests/namespaces", "tests/services", "tests/observers", "tests/client"},
]
FLAG = re.compile(r' (?:-D|-I|-isystem )(?:\\.|"(?:\\.|[^"])*"|\S)+')


def command_of(batch: list[dict[str, str]], source: Path) -> str:
    """The compile command of the first file, with the definitions and include directories of all."""
    flags = (flag for entry in batch for flag in FLAG.findall(entry["command"]))
    return batch[0]["command"].replace(batch[0]["file"], str(source)) + "".join(dict.fromkeys(flags))


def main() -> None:
    build, out = Path(sys.argv[1]), Path(sys.argv[2])
    wanted = {str(Path(line.strip()).resolve()) for line in sys.stdin if line.strip()}
    batches: dict[str, list[dict[str, str]]] = defaultdict(list)
    for entry in json.loads((build / "compile_commands.json").read_text()):
        file = entry["file"]
        if file not in wanted:
            continue
        wanted.remove(file)
        alone = re.search(r"KEEL_LINT_ALONE|^int main\(", Path(file).read_text(), re.MULTILINE)
        top, below = Path(file).relative_to(Path.cwd()).parts[:2]
        directory = f"tests/{below}" if top == "tests" else top
        shared = next((min(group) for group in SHARED_BATCHES if directory in group), directory)
        batches[file if alone else shared].append(entry)
    if wanted:
        sys.exit(f"lint: no target compiles {', '.join(sorted(wanted))}")

    out.mkdir(parents=True, exist_ok=True)
    commands: list[dict[str, str]] = []
    for entries in sorted(batches.values(), key=len, reverse=True):
        for first in range(0, len(entries), BATCH_MAX):
            batch = entries[first : first + BATCH_MAX]
            source = out / f"batch_{len(commands)}.cc"
            source.write_text("".join(f'#include "{entry["file"]}"\n' for entry in batch))
            command = command_of(batch, source)
            commands.append({"directory": batch[0]["directory"], "command": command, "file": str(source)})
            print(source)
    (out / "compile_commands.json").write_text(json.dumps(commands))


if __name__ == "__main__":
    main()
