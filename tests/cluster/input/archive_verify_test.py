"""`keelctl archive verify` succeeds only if it has restored the archive and found the cluster's hash."""

import json
import os
import pathlib
import shutil

from backups import BackupCase, new_identity
from harness import eventually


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
