"""Builds the newest released etcd, and its load generator, from their published Go modules."""

import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class _Program:
    name: str
    module: str
    package: str  # The package's path within the module.
    main: str  # The body of main(), which may use the package and "os".

    @property
    def source(self) -> str:
        return f'package main\nimport ("os"; "{self.module}/{self.package}")\nfunc main() {{ {self.main} }}\n'


_SERVER = _Program("etcd", "go.etcd.io/etcd/server/v3", "etcdmain", "etcdmain.Main(os.Args)")
_BENCHMARK = _Program("benchmark", "go.etcd.io/etcd/v3", "tools/benchmark/cmd",
                      "if cmd.RootCmd.Execute() != nil { os.Exit(1) }")


def build(folder: Path) -> Path | None:
    """Builds the server in `folder`. Without Go or a network it says why, and returns an earlier build or None."""
    return _build(_SERVER, folder)


def build_benchmark(folder: Path) -> Path | None:
    """Like build(), for the load generator."""
    return _build(_BENCHMARK, folder)


def _build(program: _Program, folder: Path) -> Path | None:
    path = folder / program.name
    problem = "Go is not installed" if shutil.which("go") is None else _compile(program, folder)
    if problem:
        print(f"bench: the newest {program.name} of {program.module} was not built: {problem}", file=sys.stderr)
    return path if path.exists() else None


def _compile(program: _Program, folder: Path) -> str:
    """Returns the error, or an empty string."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "main.go").write_text(program.source)
    (folder / "go.mod").write_text(f"module newest-{program.name}\n")
    for arguments in (["get", f"{program.module}@latest"],
                      ["build", "-mod=mod", "-buildvcs=false", "-o", program.name, "."]):
        result = subprocess.run(["go", *arguments], cwd=folder, capture_output=True, text=True, check=False)
        if result.returncode != 0:
            return f"go {' '.join(arguments)}: {result.stderr.strip()}"
    return ""
