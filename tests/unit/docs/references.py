"""references.py ROOT: prints every reference to documentation that leads nowhere, and fails if there is one.

A reference is a relative link in a Markdown file, with or without an anchor, or a citation in any other text file. A
citation is a Markdown file's path from the root, optionally followed by a comma and quoted headings. A page of the manual
that its index lacks is reported too.
"""

import os
import re
import sys
from collections import Counter
from collections.abc import Iterator
from itertools import chain
from pathlib import Path
from urllib.parse import unquote

FENCED_CODE = re.compile(r"^ *(`{3,}|~{3,}).*?^ *\1", re.MULTILINE | re.DOTALL)
INLINE_CODE = re.compile(r"(`+)[^`\n].*?\1")
HEADING = re.compile(r"^#{1,6} +(.+?) *$", re.MULTILINE)
LINK = re.compile(r"\]\(([^)\s]+)(?: +\"[^\"]*\")?\)|^\[[^\]^]+\]: +(\S+)", re.MULTILINE)
URL = re.compile(r"[a-z][a-z0-9+.-]*:|//")
# White space inside a citation, which may continue on the next line of its comment.
GAP = r"(?: *\n *(?://|#) *| +)"
CITATION = re.compile(
    rf"(?<![\w./$}}-])(?P<page>(?:[\w-]+/)+[\w-]+\.md)\b"
    rf"(?P<headings>,{GAP}\"[A-Z][^\"]*\"(?:(?:,|{GAP}and|{GAP}to){GAP}\"[A-Z][^\"]*\")*)?"
)

Finding = tuple[int, str]  # Offset in the file's text, and what is wrong.


def blank(pattern: re.Pattern[str], text: str) -> str:
    """Replaces every match by spaces, so that offsets and line numbers stay."""
    return pattern.sub(lambda match: re.sub(r"[^\n]", " ", match[0]), text)


def headings(page: Path) -> list[str]:
    text = blank(FENCED_CODE, page.read_text(encoding="utf-8"))
    return [re.sub(r"\[(.*?)\]\(.*?\)", r"\1", title).replace("`", "") for title in HEADING.findall(text)]


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives to the headings: a repeated one gets -1, -2 and so on."""
    counts = Counter(re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in headings(page))
    return {f"{name}-{n}" if n else name for name, count in counts.items() for n in range(count)}


def broken_links(root: Path, page: Path, text: str) -> Iterator[Finding]:
    for match in LINK.finditer(blank(INLINE_CODE, blank(FENCED_CODE, text))):
        link = match[1] or match[2]
        if URL.match(link):
            continue
        path, _, anchor = unquote(link).partition("#")
        base = root if path.startswith("/") else page.parent
        target = (base / path.lstrip("/")).resolve() if path else page
        if not target.is_relative_to(root) or not target.exists():
            yield match.start(), f"{link}: no such file in the repository"
        elif anchor and target.suffix == ".md" and anchor not in anchors(target):
            yield match.start(), f"{link}: no such heading"


def unlisted_pages(index: Path, text: str) -> Iterator[Finding]:
    listed = {(match[1] or match[2]).partition("#")[0] for match in LINK.finditer(text)}
    for page in sorted(index.parent.rglob("*.md")):
        name = page.relative_to(index.parent).as_posix()
        if page != index and name not in listed:
            yield 0, f"{name}: the index lacks this page"


def broken_citations(root: Path, text: str) -> Iterator[Finding]:
    for match in CITATION.finditer(text):
        page = root / match["page"]
        if not page.is_file():
            yield match.start(), f"{match['page']}: no such file in the repository"
            continue
        for title in re.findall(r'"([^"]*)"', re.sub(GAP, " ", match["headings"] or "")):
            if title not in headings(page):
                yield match.start(), f'{match["page"]}, "{title}": no such heading'


def source_files(root: Path) -> Iterator[Path]:
    for folder, subfolders, names in os.walk(root):
        here = Path(folder)
        subfolders[:] = sorted(
            name
            for name in subfolders
            if name != ".git" and here / name != root / "build" and not (here / name / "CMakeCache.txt").exists()
        )
        yield from (here / name for name in sorted(names) if (here / name).is_file())


def check(root: Path) -> list[str]:
    """One line, FILE:LINE: PROBLEM, for each broken reference below the absolute path `root`."""
    lines = []
    for path in source_files(root):
        text = path.read_text(encoding="utf-8", errors="replace")
        if path.suffix == ".md":
            findings = broken_links(root, path, text)
            if path == root / "docs/README.md":
                findings = chain(findings, unlisted_pages(path, text))
        elif ".md" in text and "\0" not in text:
            findings = broken_citations(root, text)
        else:
            continue
        for offset, problem in findings:
            line = text.count("\n", 0, offset) + 1
            lines.append(f"{path.relative_to(root)}:{line}: {problem}")
    return lines


def main() -> int:
    if len(sys.argv) != 2 or not Path(sys.argv[1], "README.md").is_file():
        print("usage: references.py ROOT, where ROOT is the folder with the project's README.md", file=sys.stderr)
        return 2
    lines = check(Path(sys.argv[1]).resolve())
    print("\n".join(lines) or "every reference leads somewhere")
    return 1 if lines else 0


if __name__ == "__main__":
    sys.exit(main())
