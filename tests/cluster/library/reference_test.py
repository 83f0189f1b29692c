"""The API reference covers all public headers."""

from api_test import HEADERS
from harness import SOURCE, Case, must, read


class ReferenceTest(Case):
    def test_the_reference_has_the_headers_comments(self):
        must(SOURCE / "scripts/api-reference", "api")
        for header in HEADERS:
            self.assertIn('class="fragment"', read(f"api/{header.stem.replace('_', '__')}_8h.html"), header)
        for page, text in (
            ("classkeel_1_1Mutex", "Blocks until the lock is ours"),
            ("classkeel_1_1ScopedLock", "Owns a locked"),
            ("structkeel_1_1LockHolder", "The host name."),
            ("classkeel_1_1testing_1_1LocalMember", "Closes every client connection."),
        ):
            self.assertIn(text, read(f"api/{page}.html"))
        self.assertNotIn("FutureState", read("api/annotated.html"))
