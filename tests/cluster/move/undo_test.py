"""keelctl undo, from the history and from the archive."""

import datetime
import os
import signal
import subprocess

from backups import new_identity
from harness import KEELCTL, Case, b64, eventually, on_terminal
from moving import do_all, fill, revision


def pairs(server, prefix="p/"):
    words = server.do("get", "--prefix", prefix).split()
    return dict(zip(words[::2], words[1::2]))


def sampled_time(server):
    """Returns a time for which the member knows that its current revision was the current one."""
    current = str(revision(server))

    def now_if_sampled():
        now = datetime.datetime.now(datetime.UTC)
        return server.call("keel/history/revision", unix_micros=int(now.timestamp() * 1e6)).get("at_least") == current and now

    return eventually(now_if_sampled).isoformat()


class Undo(Case):
    def asking(self, server, *words):
        """Returns an undo that waits for the answer to its question."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        process = self.enterContext(subprocess.Popen([KEELCTL, f"--endpoints={server.url}", "undo", *words], **pipes))
        shown = b""
        while b"[y/N]" not in shown:
            shown += (part := process.stdout.read1())
            self.assertTrue(part, shown)
        return process

    def test_later_changes_stay_unless_told(self):
        server = self.started()
        do_all(server, "put p/a 1; put p/b 1; put p0 1; del --prefix p; put p/b 2; put p/c 2")
        for answer in b"", b"n\n":
            self.assertEqual(server.ctl("undo", "p/", "--before-delete", stdin=answer).returncode, 1)
        shown = server.do("undo", "p/", "--before-delete", "--dry-run", "--yes")
        self.assertIn('restore   "p/a": was "1", is absent\nkeep      "p/b": was "1", is "2"', shown)
        self.assertEqual(revision(server), 7)
        server.do("undo", "p/", "--before-delete", stdin=b"y\n")
        self.assertEqual(pairs(server, "p"), {"p/a": "1", "p/b": "2", "p/c": "2"})
        server.do("undo", "p/", "--to-revision=4", "--overwrite", "-y")
        self.assertEqual(pairs(server), {"p/a": "1", "p/b": "1", "p/c": "2"})
        self.assertIn("undoing [###", on_terminal(server, "undo", "p/", "--to-revision=4", "--delete-new", "-y"))
        self.assertEqual(pairs(server), {"p/a": "1", "p/b": "1"})
        self.assertIn("earlier revision 5 deleted 2 keys", server.do("undo", "p/", "--before-delete", "--dry-run"))

    def test_a_key_returns_only_with_its_lease_unless_told(self):
        server = self.started()
        for lease in 1, 2:
            server.call("lease/grant", ID=lease, TTL=600)
        do_all(server, "put p/a 1 --lease=1; put p/b 1 --lease=2; del --prefix p/; lease revoke 2; undo p/ --before-delete -y")
        self.assertEqual(pairs(server), {"p/a": "1"})
        do_all(server, "undo p/ --before-delete -y --drop-ended-leases; lease revoke 1")
        self.assertEqual(pairs(server), {"p/b": "1"})

    def test_what_changes_during_the_question_is_left_alone(self):
        server = self.started()
        fill(server, "p/", 300)
        server.call("lease/grant", ID=1, TTL=600)
        do_all(server, "put p/leased 1 --lease=1; del --prefix p/")
        interrupted = self.asking(server, "p/", "--before-delete")
        interrupted.send_signal(signal.SIGINT)
        self.assertEqual(interrupted.wait(60), -signal.SIGINT)
        undo = self.asking(server, "p/", "--before-delete", "--overwrite")
        do_all(server, "put p/0000200 mine; lease revoke 1; compaction 7")
        self.assertIn(b"changed 299 of 301 keys", undo.communicate(b"y\n")[0])
        self.assertEqual(undo.returncode, 1)
        self.assertEqual(pairs(server), {f"p/{i:07}": "v" for i in range(300)} | {"p/0000200": "mine"})

    def test_it_resumes_and_fits_small_limits(self):
        server = self.started()
        fill(server, "p/", 1000)
        server.call("kv/put", key=b64(b"p/\xff\0"), value=b64(b"\0\xff" * 600000))
        before = server.ctl("get", "--prefix", "p/").stdout
        do_all(server, "del --prefix p/; namespace set p/ --max-keys=300")
        server.stop()
        server.set("--max-txn-ops=50")
        self.assertTrue(server.start())
        self.assertRegex(server.ctl("undo", "p/", "--before-delete", "-y").text, "(?s)changed 300 of 1001.*--to-revision 10")
        server.do("namespace", "remove", "p/")
        self.assertIn("changed 701 of 701", server.do("undo", "p/", "--to-revision=10", "-y"))
        self.assertTrue(server.ctl("get", "--prefix", "p/").stdout == before)

    def test_the_archive_takes_over_from_the_history(self):
        server = self.started("--archive-dir=archive", "--archive-recipient=" + new_identity("key"))
        eventually(lambda: server.ctl("archive", "status", "archive", "--identity=key").returncode == 0)
        fill(server, "p/", 128)
        server.do("put", "p/last", "v")
        targets = ["--to-revision=3", f"--to-time={sampled_time(server)}", "--before-delete"]
        do_all(server, "del --prefix p/; put q 1; put q 2")
        for target in targets:
            self.assertRegex(server.do("undo", "p/", target, "--dry-run"), "(?s)revision 3, from the history.*129 keys to restore")
        server.do("compaction", "6")
        server.stop()
        self.assertTrue(server.start())
        os.mkdir("tmp")
        for target in targets:
            self.assertIn("with --archive", server.ctl("undo", "p/", target).text)
            shown = server.do("undo", "p/", target, "--archive=archive", "--identity=key", "--dry-run", env={"TMPDIR": "tmp"})
            self.assertRegex(shown, "(?s)revision 3, from the archive.*129 keys to restore")
        self.assertEqual(os.listdir("tmp"), [])
        server.do("undo", "p/", targets[0], "--archive=archive", "--identity=key", "-y")
        self.assertEqual(len(pairs(server)), 129)

        other = self.started()
        do_all(other, "put q 1; put q 2; put q 3; compaction 4")
        self.assertEqual(other.ctl("undo", "p/", targets[0], "--archive=archive", "--identity=key", "-y").returncode, 1)
        self.assertEqual(pairs(other), {})

    def test_bad_input_and_rights(self):
        server = self.started()
        for words, why in (
            (["", "--before-delete"], "prefix is empty"),
            (["p/"], "name one of"),
            (["p/", "--before-delete", "--to-revision=1"], "name one of"),
            (["p/", "--to-revision", ""], "no number"),
            (["p/", "--to-revision=9"], "in the future"),
            (["p/", "--to-time=2026-03-01 12:00:00"], "no time with a zone"),
            (["p/", "--to-time=2999-01-01T00:00:00Z"], "future"),
            (["p/", "--to-time=@1", "--archive=absent"], "absent"),
            (["p/", "--before-delete"], "no key under"),
        ):
            done = server.ctl("undo", *words)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(why, done.text)
        do_all(server, "put ann/a 1; del ann/a")
        server.enable_auth()
        self.assertIn("permission denied", server.ctl("--user=bob:pw", "undo", "ann/", "--before-delete", "-y").text)
        self.assertIn("changed 1 of 1", server.do("--user=ann:pw", "undo", "ann/", "--before-delete", "-y"))
