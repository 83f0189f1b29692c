"""What the tests of encrypted backups and of S3 share."""

import os
import pathlib

from harness import KEELCTL, Case, Server, b64, must, run

KEY, VALUE = "/vault/key-7f3a9c", "value-b81e42d0"


def keelctl(*words, **options):
    return run(KEELCTL, *words, **options)


def new_identity(name):
    """Writes an identity file, and returns its recipient."""
    must("age-keygen", "-o", name)
    return must("age-keygen", "-y", name).decode().strip()


def reveals_secret(data):
    return KEY.encode() in data or VALUE.encode() in data


def fill(server, megabytes):
    for i in range(megabytes):
        assert "header" in server.call("kv/put", key=b64(f"big/{i}"), value=b64(os.urandom(1 << 20)))


def restore_flags(server):
    return [f"--{name}={server.settings[name]}" for name in ("name", "data-dir", "initial-cluster", "initial-advertise-peer-urls")]


class BackupCase(Case):
    def assert_refused(self, done, text):
        self.assertGreater(done.returncode, 0, done.text)
        self.assertIn(text, done.text)
        self.assertEqual(done.stderr.count(b"\n"), 1, done.text)

    def assert_no_restore(self, text, *words, **options):
        self.assert_refused(keelctl(*words, "--data-dir=refused", **options), text)
        self.assertEqual(list(pathlib.Path().glob("refused*")), [])

    def assert_restores(self, *words, **options):
        server = Server(self)
        must(KEELCTL, *words, *restore_flags(server), **options)
        self.assertTrue(server.start(), server.log())
        self.assertIn(VALUE, server.do("get", KEY))
        server.stop()
