"""A layer gets all that the member offers from its entry in the list of layers."""

import contextlib
import json
import os

from harness import Case, Server, eventually, read, run

PROGRAM = os.environ["KEELD_WITH_NOTES"]
TEXTS = "/keel/notes/texts/"


class NotesTest(Case):
    def setUp(self):
        super().setUp()
        self.notes = self.port()
        self.member = self.started(f"--listen-notes-urls=http://127.0.0.1:{self.notes}", "--audit-log=audit", program=PROGRAM)

    def ask(self, path, text=None, token=""):
        with contextlib.closing(self.member.connect(port=self.notes)) as connection:
            connection.request("GET" if text is None else "PUT", "/" + path, text, {"Authorization": "Bearer " + token} if token else {})
            response = connection.getresponse()
            return response.read().decode() if response.status == 200 else response.status

    def test_port_metrics_and_checks(self):
        self.assertIn("URLs that serve notes.", run(PROGRAM, "--help").text)
        other = Server(self, program=PROGRAM)
        self.assertIn("need the same port", run(*other.argv(), f"--listen-notes-urls={other.url}", "--check").text)
        self.assertEqual((self.ask("trouble", "ink is low"), self.ask("trouble")), ("", "10ink is low"))
        self.assertEqual(self.member.metric("keel_notes_requests_total"), 2)
        self.assertRegex(self.member.ctl("doctor").text, "(?s)ink is low.*delete that note")
        self.assertIn("no older version has notes", self.member.ctl("downgrade", "validate", "0.3").text)

    def test_rights_and_audit(self):
        self.member.do("put", "bob/secret", "x")
        self.member.enable_auth()
        self.member.do("--user=root:pw", "role", "grant-permission", "ann", "readwrite", TEXTS + "own")
        ann = self.member.login("ann")
        self.assertEqual([self.ask("own", "a", ann), self.ask("other", "a", ann), self.ask("own", token=ann), self.ask("own")], ["", 403, "1a", 403])
        self.assertEqual([self.ask("own?raw=bob/secret", token=token) for token in (ann, self.member.login("root"))], [403, "x"])
        eventually(lambda: "notes/Read" in read("audit"))
        writes = [json.loads(line) for line in read("audit").splitlines() if "notes/Write" in line]
        self.assertEqual([(line["user"], line["keys"][0]["key"], line["outcome"]) for line in writes],
                         [("ann", TEXTS + "own", "ok"), ("ann", TEXTS + "other", "denied")])

    def test_limits_neighbours_and_undo(self):
        self.member.do("namespace", "set", TEXTS, "--max-keys=1")
        self.assertEqual((self.ask("a", "first"), self.ask("b", "second")), ("", 429))
        self.assertIn("only note takers", self.member.ctl("del", TEXTS + "a").text)
        self.assertEqual((self.member.do("get", "--prefix", "/"), self.member.do("del", "--prefix", "/")), ("", "0\n"))
        self.assertEqual((self.ask("a", ""), self.ask("a")), ("", ""))
        self.member.do("undo", TEXTS, "--to-revision=2", "--yes")
        self.assertEqual(self.ask("a"), "5first")
