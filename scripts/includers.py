"""includers.py < FILES: prints the files, and every C++ file that includes one of them, directly or not."""

import re
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

INCLUDE = re.compile(r'^(?:#include|import) ["<](.+?)[">]', re.MULTILINE)


class IncludeGraph:
    """Knows the includes of the checkout in the working directory. A generated header stands for its .proto file."""

    def __init__(self) -> None:
        self._includers: dict[str, set[str]] = defaultdict(set)
        listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.h", "*.cc", "*.proto"]
        for file in subprocess.check_output(listing, text=True).splitlines():
            if not Path(file).exists():
                continue
            for name in INCLUDE.findall(Path(file).read_text(encoding="utf-8")):
                module = "tools/testing" if name == "keel/testing.h" else "client"
                path = f"{module}/include/{name}" if name.startswith("keel/") else name
                self._includers[re.sub(r"(\.grpc)?\.pb\.h$", ".proto", path)].add(file)

    def with_includers(self, files: Iterable[str]) -> set[str]:
        found = set(files)
        pending = list(found)
        while pending:
            new = self._includers[pending.pop()] - found
            found |= new
            pending += new
        return found


if __name__ == "__main__":
    print(*sorted(IncludeGraph().with_includers(sys.stdin.read().splitlines())), sep="\n")
