"""summarize_tests.py DIR: prints the skips, the failures and the totals of ctest's JUnit reports in DIR.

A log that is cut keeps its end, so the summary repeats the first failure of each failed test.
"""

import re
import sys
from collections.abc import Iterable
from pathlib import Path
from xml.etree import ElementTree

# This matches the reasons that GoogleTest, our scripts and Python's unittest give.
SKIP_REASON = re.compile(r"(?:: Skipped\n|^Skipped: |\.\.\. skipped )(.*)", re.MULTILINE)
FAILURE = re.compile(r": Failure$|^(FAIL|ERROR)[: ]")
LINES_SHOWN = 20


def first_failure(output: str) -> list[str]:
    """Returns the lines from the first failure on, or else the last lines."""
    lines = output.splitlines() or ["no output"]
    first = next((i for i, line in enumerate(lines) if FAILURE.search(line)), -LINES_SHOWN)
    return [line[:300] for line in lines[first:][:LINES_SHOWN]]


def summarize(cases: Iterable[ElementTree.Element]) -> list[str]:
    skips: list[str] = []
    failures: list[str] = []
    passed = failed = 0
    for case in cases:
        name, output = case.get("name"), case.findtext("system-out", "")
        reasons = SKIP_REASON.findall(output)
        if case.get("status") == "run":
            passed += 1
        # Counts only deliberate skips. ctest also says "skipped" when a program is missing or a fixture has failed.
        elif any(skip.get("message", "").startswith("SKIP_") for skip in case.iter("skipped")):
            reasons = reasons[:1] or ["no reason given"]
        else:
            failed += 1
            failures += [f"failed {name}: {line}" for line in first_failure(output)]
        skips += [f"skipped {name}: {reason}" for reason in reasons]
    totals = f"test: {passed} passed, {failed} failed, {len(skips)} skipped"
    return [*skips, *failures, totals]


if __name__ == "__main__":
    reports = map(ElementTree.parse, sorted(Path(sys.argv[1]).glob("*.xml")))
    print(*summarize(case for report in reports for case in report.iter("testcase")), sep="\n")
