"""The coroutine calls cover all public headers."""

import re

from harness import SOURCE, Case, read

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
