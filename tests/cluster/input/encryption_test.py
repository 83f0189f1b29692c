"""Tests encryption at rest on real members."""

import base64
import contextlib
import os
import pathlib
import pty
import re
import shutil
import subprocess

from harness import (
    KEELCTL,
    Case,
    Server,
    b64,
    eventually,
    must,
    read,
    run,
    start_cluster,
    write,
)

SECRET = "hush-hush"


def contents(directory):
    files = {}
    for parent, _, names in os.walk(directory, followlinks=True):
        for name in set(names) - {"RESERVE"}:
            with contextlib.suppress(FileNotFoundError):
                files[f"{parent}/{name}"] = pathlib.Path(parent, name).read_bytes()
    return files


def leaks(directory):
    return sorted(path for path, data in contents(directory).items() if SECRET.encode() in data)


def flip(path, offset):
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)


def rekey(server, *flags):
    server.settings = {name: value for name, value in server.settings.items() if not name.startswith("encryption")}
    server.set(*(f"--encryption-{flag}" for flag in flags))


def fill(server, count, value=SECRET + "-value"):
    for first in range(0, count, 100):
        puts = [{"request_put": {"key": b64(f"{SECRET}/{i}"), "value": b64(value)}} for i in range(first, first + 100)]
        assert server.call("kv/txn", success=puts).get("succeeded")


class Encryption(Case):
    def setUp(self):
        super().setUp()
        pathlib.Path("a.key").write_bytes(os.urandom(32))
        pathlib.Path("b.key").write_bytes(base64.encodebytes(os.urandom(32)))

    def restart(self, server, *flags):
        server.stop()
        rekey(server, *flags)
        self.assertTrue(server.start(), server.log())
        eventually(lambda: server.metric("keel_encryption_rewriting") == 0)
        self.assert_serves(server)

    def assert_serves(self, server):
        self.assertIn(SECRET + "-value", server.do("get", SECRET + "/7"))

    def assert_refused(self, server, text):
        for check in [], ["--check"]:
            done = run(*server.argv(), *check)
            self.assertIn(done.returncode, (1, 2), done.text)
            self.assertRegex(done.text, text)
            self.assertNotIn(read("b.key").strip(), done.text)

    def cluster(self, *flags):
        return start_cluster([Server(self, *each) for each in flags])

    def restored(self, *command):
        server = Server(self, "--encryption-key-file=b.key")
        shared = "name", "data-dir", "initial-cluster", "initial-advertise-peer-urls", "encryption-key-file"
        must(KEELCTL, *command, *(f"--{name}={server.settings[name]}" for name in shared))
        self.assertEqual(leaks(server.name), [])
        self.assertIn("keel-member 3", read(f"{server.name}/MEMBER"))
        self.assertTrue(server.start(), server.log())
        self.assert_serves(server)
        return server

    def test_switching_on_changing_the_key_and_switching_off_rewrite_every_file(self):
        server = self.started("--wal-dir=wal")
        server.do("role", "add", SECRET)  # The manifest names the last key of each table.
        fill(server, 100_100)  # So many changes make a stop write the index file.
        server.stop()
        segment = min(pathlib.Path("wal").rglob("0*.log"))
        shutil.copy(segment, segment.with_name("damaged-" + segment.name))
        shutil.copytree(f"{server.name}/state/gen-1", f"{server.name}/state/damaged-1/gen-1")
        for kind in "log/0", ".sst", "MANIFEST", "state/gen-1/index", "log/damaged-", "state/damaged-":
            self.assertIn(kind, " ".join(leaks(server.name)))

        def envelopes():
            return [data[12:60] for data in contents(server.name).values() if data.startswith(b"KEEL-ENC")]

        self.restart(server, "key-file=a.key")
        self.assertEqual(leaks(server.name), [])
        self.assertIn("keel-member 3", read(f"{server.name}/MEMBER"))
        self.assertRegex(server.ctl("doctor").text, "encryption .*all its data under its current key")
        self.assertEqual(len(set(envelopes())), len(envelopes()))
        (first_id,) = {envelope[:8] for envelope in envelopes()}

        server.stop()
        rekey(server, "key-file=b.key", "old-key-file=a.key")
        server.launch()
        eventually(lambda: server.log().count("encryption at rest is on") == 2)
        server.process.kill()
        self.restart(server, "key-file=b.key", "old-key-file=a.key")
        self.assertNotIn(first_id, {envelope[:8] for envelope in envelopes()})
        self.restart(server, "key-command=echo a notice >&2; cat b.key")
        must(*server.argv(), "--check")
        self.assertIn("is sound", server.do("scrub"))
        self.assertEqual(leaks(server.name), [])

        self.restart(server, "old-key-command=cat b.key")
        self.assertEqual(envelopes(), [])
        self.assertIn("keel-member 2", read(f"{server.name}/MEMBER"))
        self.restart(server)
        self.assertEqual(server.call("kv/range", key=b64("a"), range_end=b64("z"), count_only=True)["count"], "100100")
        self.assertNotIn("the index is rebuilt", server.log())

    def test_a_bad_key_is_refused_before_anything_is_made(self):
        pathlib.Path("short").write_bytes(os.urandom(31))
        pathlib.Path("zeroes").write_bytes(bytes(32))
        write("empty", "\n")
        write("text", b64(os.urandom(24)))
        write("long", "a" * 5000)
        server = Server(self)
        for *flags, text in [
            ("key-file=short", "--encryption-key-file short holds 31 bytes; a key is 32 random bytes"),
            ("key-file=text", "holds 24 bytes in base64"),
            ("key-file=empty", "is empty"),
            ("key-file=zeroes", "repeats a single byte"),
            ("key-file=long", "is too long"),
            ("key-file=absent", "absent: No such file"),
            ("key-file=.", "Is a directory"),
            ("key-file=", "it is empty"),
            ("key-file=" + read("b.key").strip(), "not the key itself"),
            ("key-command=cat b.key; echo sealed >&2; exit 3", "--encryption-key-command ended with status 3: sealed"),
            ("key-command=true", "the output of --encryption-key-command is empty"),
            ("key-file=a.key", "key-command=cat a.key", "mutually exclusive"),
            ("key-file=a.key", "old-key-file=b.key,short", "--encryption-old-key-file short holds 31 bytes"),
        ]:
            with self.subTest(flags):
                rekey(server, *flags)
                self.assert_refused(server, text)
                self.assertFalse(os.path.exists(server.name))

    def test_damage_is_repaired_across_keys_but_a_wrong_key_is_not(self):
        first, second, third = self.cluster(["--encryption-key-file=a.key"], ["--encryption-key-file=b.key"], [])
        fill(first, 200)
        self.assertRegex(first.ctl("doctor").text, f"but plain on {third.name}")
        self.restart(third, "key-file=b.key")
        first.stop()
        before = contents(first.name)
        for flags in [], ["key-file=b.key"], ["old-key-file=b.key"]:
            rekey(first, *flags)
            self.assert_refused(first, "is encrypted with the key [0-9a-f]{16}, but the member was given")
        self.assertTrue(contents(first.name) == before)
        self.restart(first, "key-file=a.key")

        # A scrub finds a damaged block, and a start finds a damaged envelope.
        flip(max(pathlib.Path(first.name).glob("state/gen-*/*.sst"), key=os.path.getsize), 4200)
        self.assertEqual(first.ctl("scrub").returncode, 1)
        eventually(lambda: "has been repaired" in first.log())
        self.assert_serves(first)
        second.stop()
        flip(max(pathlib.Path(second.name).glob("state/gen-*/*.sst"), key=os.path.getsize), 14)
        self.restart(second, "key-file=b.key")
        for server in first, second:
            self.assertGreater(server.metric("keel_repair_set_aside_bytes"), 0)
            self.assertEqual(leaks(server.name), [])

        # A member that has lost its log and its state still knows that it is encrypted.
        first.stop()
        shutil.rmtree(f"{first.name}/log")
        for path in pathlib.Path(first.name).glob("state/gen-*"):
            shutil.rmtree(path)
        rekey(first)
        self.assert_refused(first, "is encrypted, but the member was given no key")
        rekey(first, "key-file=b.key")
        self.assertTrue(first.start(), first.log())
        self.assertRegex(first.ctl("doctor").text, r"has yet to rewrite 0 B of plain files and [1-9].* under an old key")

    def test_a_torn_manifest_and_a_kill_lose_nothing(self):
        server = self.started("--encryption-key-file=a.key")
        fill(server, 100)
        server.process.kill()
        server.process.wait()
        with open(max(pathlib.Path(server.name).glob("state/gen-1/MANIFEST-*")), "ab") as manifest:
            manifest.write(bytes(50))
        self.restart(server, "key-file=a.key")
        self.assertIn("cut an unfinished write off the database's manifest", server.log())

    def test_backups_of_both_formats_restore_under_another_key(self):
        server = self.started("--encryption-key-file=a.key")
        fill(server, 100)
        server.do("snapshot", "save", "keel.db")
        stream = server.send("maintenance/snapshot").getresponse().read()
        pathlib.Path("etcd.db").write_bytes(b"".join(map(base64.b64decode, re.findall(rb'"blob":"([^"]*)"', stream))))
        self.restored("snapshot", "restore", "keel.db")
        self.restored("snapshot", "import-etcd", "etcd.db")

    def test_the_spool_is_encrypted_and_its_archive_needs_no_key_of_the_member(self):
        for flag in "--archive-dir=%s", "--archive-command=cp %%p ../%s/":
            archive = flag.split("=")[0].strip("-")
            os.mkdir(archive)
            server = self.started("--encryption-key-file=a.key", "--archive-interval=100ms", flag % archive)
            self.assertIn("but its archive is not; set --archive-recipient", server.log())
            self.assertIn("writes a plain archive", server.ctl("doctor").text)
            eventually(lambda server=server: server.metric("keel_archive_last_base_timestamp_seconds") > 0)
            server.stop()

            # A file takes the place of the archive, so that the pieces stay in the spool over a change of keys.
            os.rename(archive, "away")
            write(archive, "")
            self.assertTrue(server.start())
            fill(server, 100, SECRET + "-value" * 100)
            server.stop()
            self.assertGreater(max(map(len, contents(f"{server.name}/archive").values())), 60_000)
            self.assertEqual(leaks(server.name), [])
            self.restart(server, "key-file=b.key", "old-key-file=a.key")
            server.stop()
            os.remove(archive)
            os.rename("away", archive)
            self.restart(server, "key-file=b.key")
            eventually(lambda server=server: server.metric("keel_archive_lag_seconds") == 0)
            server.stop()
            self.assertEqual(len(list(pathlib.Path(archive).glob("*.base"))), 1)
            self.restored("restore", "--from", archive)

    def test_scrub_shows_its_progress_on_a_terminal_only(self):
        server = self.started("--scrub-bytes-per-second=1000000")
        fill(server, 1000, "v" * 1000)
        self.assertNotIn("scrubbing", server.do("scrub"))
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        command = [KEELCTL, f"--endpoints={server.url}", "scrub"]
        with subprocess.Popen(command, stdout=theirs, stderr=theirs), contextlib.suppress(OSError):
            os.close(theirs)
            shown = b""
            while chunk := os.read(ours, 4096):
                shown += chunk
        self.assertRegex(shown.decode(), r"(?s)scrubbing .*% .* of about .*100%.*is sound")
