"""scripts/lint finds what a change concerns, and scripts/test hides neither a skip nor a failure."""

import contextlib
import subprocess
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

from includers import IncludeGraph
from summarize_tests import summarize

FUZZ_RUN = Path(__file__).resolve().parents[2] / "proof/fuzz/run"


class ChecksTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))

    def test_includers_are_found_through_headers_and_generated_code(self):
        subprocess.run(["git", "init", "-q"], check=True)
        concerned = {
            "proto/a.proto": "",
            "proto/b.proto": 'import "proto/a.proto";',
            "client/include/keel/c.h": '#include "proto/b.grpc.pb.h"',
            "tools/d.cc": "#include <keel/c.h>",
        }
        for name, text in (concerned | {"tools/e.cc": "#include <string>"}).items():
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            Path(name).write_text(text)
        self.assertEqual(IncludeGraph().with_includers(["proto/a.proto"]), set(concerned))

    def test_the_summary_counts_what_ctest_has_run(self):
        Path("CTestTestfile.cmake").write_text(r"""
            add_test(passes true)
            add_test(suite printf "a.cc:1: Skipped\nno root\n")
            add_test(skips sh -c "echo Skipped: no go && exit 77")
            set_tests_properties(skips PROPERTIES SKIP_RETURN_CODE 77)
            add_test(fails sh -c "echo noise && echo FAIL: wrong && false")
            add_test(missing no-such-program)
        """)
        subprocess.run(["ctest", "--output-junit", "report.xml"], capture_output=True, check=False)
        lines = summarize(ElementTree.parse("report.xml").iter("testcase"))
        self.assertEqual(lines[:3], ["skipped suite: no root", "skipped skips: no go", "failed fails: FAIL: wrong"])
        self.assertEqual(lines[-1], "test: 2 passed, 2 failed, 2 skipped")

    def test_one_failing_fuzz_target_fails_the_run(self):
        run = subprocess.run([FUZZ_RUN, "env", "false", "true"], capture_output=True, text=True, check=False)
        self.assertEqual((run.returncode, run.stdout), (1, "FAIL: false\n"))


if __name__ == "__main__":
    unittest.main()
