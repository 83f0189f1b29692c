"""Encrypted backups and archives on a local disk, checked against the `age` program."""

from pathlib import Path

from backups import KEY, VALUE, BackupCase, fill, keelctl, new_identity, reveals_secret
from harness import KEELCTL, Server, eventually, must, read, run, write


class Age(BackupCase):
    def setUp(self):
        super().setUp()
        self.recipient, self.other = new_identity("key"), new_identity("other")

    def test_backups_go_both_ways(self):
        server = self.started()
        server.do("put", KEY, VALUE)
        for kind in "keel", "etcd":
            server.do("snapshot", "save", "--recipient", self.other, "--recipient", self.recipient, kind, "--format", kind)
            self.assertFalse(reveals_secret(Path(kind).read_bytes()))
            self.assertEqual(Path(kind).stat().st_mode & 0o777, 0o600)
            plain = must("age", "-d", "-i", "key", kind)
            self.assertTrue(reveals_secret(plain))
            theirs = must("age", "-r", self.recipient, stdin=plain)
            self.assert_restores("snapshot", "restore", "-", "--identity=other", "--identity=key", stdin=theirs)
        must(KEELCTL, "snapshot", "export-etcd", "keel", "exported", "--identity=key", "--recipient", self.other)
        self.assert_restores("snapshot", "import-etcd", "exported", "--identity=other")
        piped = server.ctl("snapshot", "save", "-", "--recipient", self.recipient).stdout
        self.assertIn(b", 2, 1, ", must(KEELCTL, "snapshot", "status", "-", "--identity=key", stdin=piped))

    def test_bad_backups_and_identities(self):
        server = self.started()
        fill(server, 1)
        server.do("snapshot", "save", "backup", "--recipient", self.recipient)
        whole, plain = Path("backup").read_bytes(), must("age", "-d", "-i", "key", "backup")
        write("short", read("key")[:-9])
        write("empty", "")
        self.assert_no_restore("is encrypted; name the file", "snapshot", "restore", "backup")
        for identity, data, text in (
            ("other", whole, "none of the given identities"),
            ("absent", whole, "No such file"),
            ("short", whole, "line 3 is no whole"),
            ("empty", whole, "holds no key"),
            ("key", whole[:-1], "cut short"),
            ("key", b"", "cut short"),
            ("key", whole[:99999] + bytes([whole[99999] ^ 1]) + whole[100000:], "the file was changed"),
            ("key", plain, "not in age's binary format"),
            ("key", must("age", "-r", self.recipient, stdin=plain[:-32]), "does not end with its SHA-256"),
        ):
            self.assert_no_restore(text, "snapshot", "restore", "-", "--identity", identity, stdin=data)
        server.stop()
        failed = keelctl("--endpoints", server.url, "--command-timeout=200ms", "snapshot", "save", "backup", "--recipient", self.other)
        self.assertGreater(failed.returncode, 0)
        self.assertTrue(Path("backup").read_bytes() == whole)

    def test_bad_recipients(self):
        secret = read("key").split()[-1]
        for recipient, text in (self.recipient[:-1], "is no age X25519 public key"), (secret, "this is a secret key"):
            server = Server(self, "--archive-dir=archive", "--archive-recipient=" + recipient)
            self.assertFalse(server.start())
            for said in server.log(), server.ctl("snapshot", "save", "backup", "--recipient", recipient).text:
                self.assertIn(text, said)
                self.assertNotIn(secret, said)
        self.assertIn("is no age", server.ctl("snapshot", "save", "backup", "--recipient", "").text)
        self.assertIn("set --archive-dir", run(*Server(self, "--archive-recipient=" + self.other).argv(), "--check").text)

    def test_nothing_is_readable_in_an_archive(self):
        for name, flag in ("a", "--archive-dir=a"), ("b", "--archive-command=cp %p ../b/%f"):
            Path(name).mkdir()
            server = self.started()
            server.do("put", KEY, VALUE)
            server.stop()
            server.set(flag, "--archive-recipient=" + self.recipient)
            self.assertTrue(server.start())
            eventually(lambda server=server: server.metric("keel_archive_last_base_timestamp_seconds"))
            server.do("put", KEY, VALUE)
            server.do("del", "--prefix", "/vault/")
            server.stop()
            holders = set()
            for path in Path(name).iterdir():
                data = path.read_bytes()
                self.assertFalse(reveals_secret(data), path)
                if reveals_secret(must("age", "-d", "-i", "key", stdin=data[data.index(b"age-encryption") :])):
                    holders.add(path.suffix)
            self.assertEqual(holders, {".base", ".piece"})
            self.assertIn(b"0 plain; not authenticated", must(KEELCTL, "archive", "status", name))
            self.assertIn(b"0 plain\n", must(KEELCTL, "archive", "status", name, "--identity=key"))
            self.assert_no_restore("none of the given identities", "restore", "--from", name, "--identity=other")
            self.assert_restores("restore", "--from", name, "--identity=key", "--to-before-delete=/va", "--prefix")
