"""references.py finds planted mistakes in small trees, and nothing else."""

import tempfile
import unittest
from pathlib import Path

import references

# The name is split, because this file is checked for citations too.
PAGE = "docs/" + "guide.md"
GUIDE = "# Guide\n## The `watch` call, again\n## Limits\n## Limits\n```sh\n# A comment\n```\n"


def check(name: str, text: str) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder).resolve()
        for path, content in ((root / PAGE, GUIDE), (root / name, text)):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(content, encoding="utf-8")
        return references.check(root)


class LinkTest(unittest.TestCase):
    def test_good_links_pass(self):
        links = ("guide.md#the-watch-call-again", "guide.md#limits-1", "#here", "../docs", f"/{PAGE}", "https://a.b/c")
        for link in links:
            with self.subTest(link):
                self.assertEqual(check("docs/" + "other.md", f"# Here\n[text]({link})\n"), [])

    def test_a_missing_file_is_reported_with_its_line(self):
        for text, link in (("[a](gone.md)", "gone.md"), ("![a](b.png)", "b.png"), ("[a]: c", "c"), ("[`a`](..)", "..")):
            with self.subTest(text):
                self.assertEqual(
                    check("README.md", f"```\ncode\n```\n{text}\n"),
                    [f"README.md:4: {link}: no such file in the repository"],
                )

    def test_a_missing_anchor_is_reported(self):
        for link in (f"{PAGE}#gone", f"{PAGE}#limits-2", f"{PAGE}#a-comment", "#limits"):
            with self.subTest(link):
                self.assertEqual(check("README.md", f"[a]({link})"), [f"README.md:1: {link}: no such heading"])

    def test_the_index_lists_every_page(self):
        self.assertEqual(check("docs/README.md", "[a](guide.md#limits)"), [])
        self.assertEqual(check("docs/README.md", "guide.md"), ["docs/README.md:1: guide.md: the index lacks this page"])

    def test_code_holds_no_links(self):
        self.assertEqual(check("README.md", "`f[0](x)`\n```cpp\n[&](int x) {};\n[](auto) {};\n```\n"), [])


class CitationTest(unittest.TestCase):
    def test_good_citations_pass(self):
        for text in (PAGE, f'{PAGE}, "Guide" and "Limits"', f'{PAGE},\n  // "The watch\n  // call, again"'):
            with self.subTest(text):
                self.assertEqual(check("a.cc", f"// See ({text}).\n"), [])

    def test_a_missing_heading_is_reported(self):
        for titles in (' "Gone"', '\n// "Gone"', ' "Guide", "Limits" and "Gone"', ' "Gone" to "Limits"'):
            with self.subTest(titles):
                self.assertEqual(check("a.h", f"\n// {PAGE},{titles}\n"), [f'a.h:2: {PAGE}, "Gone": no such heading'])

    def test_a_missing_page_is_reported(self):
        self.assertEqual(check("run", f"# old/{PAGE}\n"), [f"run:1: old/{PAGE}: no such file in the repository"])

    def test_build_output_is_not_read(self):
        self.assertEqual(check("build/a.cc", f"// old/{PAGE}\n"), [])


if __name__ == "__main__":
    unittest.main()
