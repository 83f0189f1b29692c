"""The API reference and the coroutine calls cover all public headers."""

import re

from harness import SOURCE, Case, must, read

HEADERS = sorted((SOURCE / "client/include/keel").glob("*.h"))


class ApiTest(Case):
    def test_every_asynchronous_call_can_be_awaited(self):
        calls = {
            f"{name}::{call}"
            for header in HEADERS
            for name, body in re.findall(r"^class (?:\S+ )?(\w+) {(.*?)^};", read(header), re.MULTILINE | re.DOTALL)
            for call in re.findall(r"void (\w+Async)\(", body)
        }
        self.assertIn("Kv::PutAsync", calls)
        self.assertEqual(set(re.findall(r"&(\w+::\w+Async)", read(SOURCE / "client/include/keel/coro.h"))), calls)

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
