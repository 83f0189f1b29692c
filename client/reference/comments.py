"""Doxygen's input filter: prints a header with its plain comments turned into documentation.

The first comment describes the file, and its indented lines are an example. Other indented lines are tables.
"""

import itertools
import re
import sys
from collections.abc import Iterable, Iterator

TRAILING_COMMENT = re.compile(r"(.*[;,}] +)// (?!namespace|NOLINT)(.*)")


def prose(text: str) -> str:
    escaped = re.sub(r'([\\@<>&#%"]|---?)', r"\\\1", text)
    return re.sub(r"`([^`]+)`", r"<tt>\1</tt>", escaped)


def block(lines: Iterable[str], describes_file: bool) -> Iterator[str]:
    command = "code" if describes_file else "verbatim"
    yield r"/** \file" if describes_file else "/**"
    indented = False
    for line in lines:
        text = line.lstrip()[3:]
        if text and text.startswith("  ") != indented:
            indented = not indented
            yield f"\\{command}" if indented else f"\\end{command}"
        yield text[2:] if indented else prose(text).replace("*/", "*&zwj;/").replace("/*", "/&zwj;*")
    yield f"\\end{command} */" if indented else "*/"


def convert(source: str) -> Iterator[str]:
    is_first = True
    for is_comment, lines in itertools.groupby(source.splitlines(), lambda line: line.lstrip().startswith("//")):
        if is_comment:
            yield from block(lines, is_first)
            is_first = False
            continue
        for line in lines:
            match = TRAILING_COMMENT.fullmatch(line)
            yield f"{match[1]}///< {prose(match[2])}" if match else line


if __name__ == "__main__":
    with open(sys.argv[1], encoding="utf-8") as header:
        print("\n".join(convert(header.read())))
