"""Builds the newest released etcd from its published Go module."""

import shutil
import subprocess
import sys
from pathlib import Path

_MODULE = "go.etcd.io/etcd/server/v3"
_MAIN = f"""package main

import (
	"os"

	"{_MODULE}/etcdmain"
)

func main() {{ etcdmain.Main(os.Args) }}
"""


def build(folder: Path) -> Path | None:
    """The program in `folder`. Without Go or a network: the one from an earlier run, or None; says why."""
    program = folder / "etcd"
    problem = "Go is not installed" if shutil.which("go") is None else _compile(folder)
    if problem:
        print(f"bench: the newest etcd was not built: {problem}", file=sys.stderr)
    return program if program.exists() else None


def _compile(folder: Path) -> str:
    """What went wrong; empty if nothing did."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "main.go").write_text(_MAIN)
    (folder / "go.mod").write_text("module newest-etcd\n")
    for arguments in (["get", f"{_MODULE}@latest"], ["build", "-mod=mod", "-buildvcs=false", "-o", "etcd", "."]):
        result = subprocess.run(["go", *arguments], cwd=folder, capture_output=True, text=True, check=False)
        if result.returncode != 0:
            return f"go {' '.join(arguments)}: {result.stderr.strip()}"
    return ""
