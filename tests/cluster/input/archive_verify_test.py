"""`keelctl archive verify` succeeds only if it has restored the archive and found the cluster's hash."""

import json
import os
import pathlib
import shutil

from backups import BackupCase, new_identity
from harness import Server, eventually, introduce


class Verify(BackupCase):
    def test_a_sound_a_stale_a_foreign_and_a_damaged_archive(self):
        def verify(at, *words):
            done = at.ctl("archive", "verify", "--identity=key", "--wait=0s", *words, env={"TMPDIR": "scratch"})
            self.assertEqual(os.listdir("scratch"), [])
            return done

        os.mkdir("scratch")
        server, other = self.started("--archive-dir=live", "--archive-interval=100ms", "--archive-recipient=" + new_identity("key")), self.started()
        for value in "abc":
            server.do("put", "k", value)
            other.do("put", "k", "other")
        eventually(lambda: server.metric("keel_archive_lag_seconds") == 0)
        shutil.copytree("live", "copy", ignore=shutil.ignore_patterns(".*"))
        found = json.loads(verify(server, "copy", "--max-lag=1h", "-wjson").stdout)
        self.assertEqual((found["revision"], found["keys"], found["hash"]), (4, 1, server.call("maintenance/hashkv")["hash"]))
        self.assert_refused(verify(other, "copy"), "another cluster")
        self.assert_refused(verify(other, "copy", "--max-lag=1h", "--history", os.listdir("copy")[0][:16]), "differs from the cluster at revision 4")
        server.do("lease", "grant", "999")
        self.assert_refused(verify(server, "copy"), "whether it still archives")
        server.do("put", "k", "later")
        for compacted in "34":
            server.do("compaction", "--physical", compacted)
            self.assertRegex(verify(server, "copy", "--max-lag=1h").text, "^verified: .*revision 4 .*at revision 5")
        self.assert_refused(verify(server, "copy", "--max-lag=1ms"), "longer ago than --max-lag")
        server.do("compaction", "5")
        self.assert_refused(verify(server, "copy"), "nothing was compared")
        server.do("archive", "verify", "live", "--identity=key")
        (base,) = pathlib.Path("live").glob("*.base")
        base.write_bytes(base.read_bytes()[:-8] + b"damaged!")
        self.assert_refused(verify(server, "live"), "is damaged")
        self.assert_refused(verify(server, "live"), "move the damaged files away and restart")
        base.unlink()
        server.stop()
        server.up()
        eventually(lambda: verify(server, "live").returncode == 0)

    def test_a_member_with_another_recipient_is_named_and_blocks_no_restore(self):
        flags = "--archive-dir=archive", "--archive-interval=100ms"
        members = introduce([Server(self, *flags, "--archive-recipient=" + new_identity(key)) for key in ("a", "b")])
        for member in members:
            member.launch()
        a, b = (member.await_ready() for member in members)
        a.do("put", "k", "kept")
        for key, other in ("a", b), ("b", a):
            self.assertRegex(a.do("archive", "verify", "archive", "--identity", key), f"files of the member {other.name} cannot be decrypted")
        self.assertNotIn("Warning", a.do("archive", "verify", "archive", "--identity=a", "--identity=b"))
        new_identity("wrong")
        self.assert_refused(a.ctl("archive", "verify", "archive", "--identity=wrong"), "none of the given identities")
        shutil.copytree("archive", "copy", ignore=shutil.ignore_patterns(".*"))
        for key in "ab":
            a.do("restore", "--from=copy", "--identity", key, "--to-revision=2", "--data-dir", "restored " + key)

        # A restore must not end silently before the writes that only the other member has archived.
        b.stop()
        b.set("--archive-dir=elsewhere")
        b.up()
        a.do("put", "k", "later")
        a.do("archive", "verify", "archive", "--identity=a")
        restore = "restore", "--from=archive", "--identity=b"
        self.assert_refused(a.ctl(*restore, "--data-dir=short"), "--to-revision 2 gives it up")
        self.assertIn(f"are left out, although files of the member {a.name} reach", a.do(*restore, "--data-dir=short", "--member", b.name))
        self.assertRegex(a.ctl("archive", "status", "archive", "--identity=b").text, f"(?s)window .*denied .* of the member {a.name}")
        b.stop()
        self.assertIn("at revision 3 ", a.do(*restore, "--data-dir=whole", "--with-log", b.name))
