"""Archives and backups in S3, against SeaweedFS."""

import json
import os
import shutil
import time

from backups import (
    KEY,
    VALUE,
    fill,
    keelctl,
    new_identity,
    restore_flags,
    reveals_secret,
)
from harness import (
    KEELCTL,
    Case,
    Server,
    eventually,
    introduce,
    must,
    remove_note,
    run,
    write,
)
from s3_case import NO_KEYS, ONCE, S3Case, error
from s3_servers import SECRET, Seaweed


def archived(server):
    eventually(lambda: server.metric("keel_archive_lag_seconds") == 0)


class RealServer(S3Case):
    @classmethod
    def setUpClass(cls):
        owner = Case()
        owner.setUp()
        cls.addClassCleanup(owner.doCleanups)
        cls.weed = Seaweed(owner)

    def cluster(self, *flags):
        return introduce([Server(self, *flags) for _ in range(3)])

    def start_all(self, servers):
        for each in servers:
            each.launch()
        eventually(lambda: all(each.probe("/health") == 200 for each in servers))

    def test_a_cluster_is_restored_from_the_bucket_alone(self):
        old = self.cluster("--archive-dir=s3://backups/whole", "--archive-interval=100ms", "--archive-recipient=" + new_identity("key"))
        must("openssl", "rand", "-out", "data.key", "-base64", "32")
        for each in old:
            each.set("--encryption-key-file=data.key")
        self.start_all(old)
        for i in range(20):
            old[0].do("put", f"{KEY}/{i}", VALUE)
            archived(old[0])
        pairs = json.loads(old[0].do("get", "--prefix", KEY, "-wjson"))["kvs"]
        for each in old:
            each.process.kill()
            each.process.wait()
            shutil.rmtree(each.name)
        keys = self.weed.keys("whole")
        self.assertGreater(len(keys), 20)
        self.assertEqual([key for key in keys if reveals_secret(self.weed.get("/" + key))], [])
        # These objects sort first, and push the archive onto the second page of the list.
        self.assertEqual(self.weed.curl("/whole/-[1-1000]", "-XPUT", "-d", "").returncode, 0)
        self.assertIn(b"ignored: 1000 files", must(KEELCTL, "archive", "status", "s3://backups/whole/", "--identity=key"))
        self.assertIn("continuation-token", str(self.relay.seen))
        new = self.cluster()
        for each in new:
            must(KEELCTL, "restore", "--from=s3://backups/whole", "--identity=key", *restore_flags(each), env={"AWS_ACCESS_KEY_ID": "reader"})
        self.start_all(new)
        self.assertEqual(json.loads(new[2].do("get", "--prefix", KEY, "-wjson"))["kvs"], pairs)

        # Members with --join do the same by themselves, and write nothing plain on the way.
        joining = self.cluster("--restore-from=s3://backups/whole", "--restore-identity=key", "--encryption-key-file=data.key")
        addresses = ",".join(f"127.0.0.1:{each.peer}" for each in joining)
        for each in joining:
            del each.settings["initial-cluster"], each.settings["initial-advertise-peer-urls"]
            each.set(f"--join={addresses}", "--cluster-size=3", "--join-secret-file=data.key", "--listen-peer-urls=https://127.0.0.1:{peer}")
        self.start_all(joining)
        self.assertEqual(json.loads(joining[2].do("get", "--prefix", KEY, "-wjson"))["kvs"], pairs)
        for each in joining:
            each.kill()  # A running member renames files while they are searched, and a clean stop removes some.
        self.assertEqual(run("grep", "-rlF", "-e", KEY, "-e", VALUE, *(each.name for each in joining)).text, "")

    def test_the_server_is_killed_in_the_middle_of_a_base(self):
        server = self.started()
        fill(server, 9)
        server.stop()
        self.relay.hook = lambda request: self.weed.kill() if "partNumber=2" in request.path else None
        server.set("--archive-dir=s3://backups/killed", "--archive-interval=100ms", "--archive-recipient=" + new_identity("key"))
        self.assertTrue(server.start(env=ONCE))
        eventually(lambda: self.weed.process.poll() is not None and server.metric("keel_archive_failures_total"))
        server.do("put", KEY, VALUE)
        self.assertIn("has not archived", server.ctl("doctor").text)
        self.relay.hook = lambda request: None
        self.weed.start()
        archived(server)
        server.process.kill()
        must(KEELCTL, "archive", "status", "s3://backups/killed", "--identity=key")
        self.assert_restores("restore", "--from=s3://backups/killed", "--identity=key")

    def test_the_bucket_shows_that_a_directory_is_an_older_copy(self):
        server = self.started("--archive-dir=s3://backups/copied", "--archive-interval=100ms", "--election-timeout=3000")
        archived(server)
        server.stop()
        shutil.copytree(server.name, "copy")
        self.assertTrue(server.start())
        server.do("put", KEY, VALUE)
        archived(server)
        server.stop()
        remove_note(server.name)
        server.set("--data-dir=copy")
        server.launch()
        eventually(lambda: "but the member has archived entry" in server.log())
        self.assertIn("start-after", str(self.relay.seen))

    def test_a_loss_in_the_bucket_is_noted_there_until_it_is_accepted(self):
        archive = "s3://backups/lost"
        original, twin = (Server(self, f"--archive-dir={archive}", "--archive-interval=100ms") for _ in range(2))
        archived(original.up())
        original.pause()
        resumed_at = time.monotonic() + 4  # A shorter pause is an election.
        shutil.copytree(original.name, twin.name)
        twin.up()
        eventually(lambda: twin.do("put", KEY, VALUE) and time.monotonic() > resumed_at)
        archived(twin)
        twin.kill()
        original.resume()
        eventually(lambda: original.metric("keel_archive_held"))
        self.assertIn("accept-loss", run(KEELCTL, "archive", "prune", archive, "--retention=1ms").text)
        must(KEELCTL, "archive", "accept-loss", archive)
        eventually(lambda: original.metric("keel_archive_held") == 0)
        self.assertEqual(original.metric("keel_archive_passed_over_info"), 0)
        must(KEELCTL, "archive", "prune", archive, "--retention=1h")

    def test_retention_and_an_idle_member(self):
        flags = "--archive-interval=100ms", "--archive-base-interval=1s", "--archive-retention=1s"
        server = self.started("--archive-dir=s3://backups/kept", *flags)
        archived(server)
        first = self.weed.keys("kept")[0]
        eventually(lambda: server.do("put", KEY, VALUE) and first not in self.weed.keys("kept"))
        archived(server)
        self.relay.seen.clear()
        # Retention lists the bucket once an interval here. The last change may still get a base, and a piece with it.
        eventually(lambda: str(self.relay.seen).count("list-type") >= 30)
        self.assertLessEqual(str(self.relay.seen).count("PUT"), 4)
        server.stop()
        must(KEELCTL, "archive", "prune", "s3://backups/kept", "--retention=1ms")
        self.assertEqual(str(self.weed.keys("kept")).count(".base"), 1)
        self.assert_restores("restore", "--from=s3://backups/kept")

    def test_a_backup_in_parts_outlasts_faults(self):
        server = self.started()
        server.do("put", KEY, VALUE)
        fill(server, 9)
        faults = {"partNumber=2": error(503, "SlowDown"), "?uploadId": error(200, "InternalError"), "bytes=8388608": (502, b"", {})}
        self.relay.hook = lambda request: next((faults.pop(at) for at in faults if at in f"{request.path}{request.headers}"), None)
        url = "s3://backups/odd/a b+c=ü&%20~"
        server.do("snapshot", "save", url)
        self.assert_restores("snapshot", "restore", url)
        self.assertEqual(faults, {})
        stored = must(KEELCTL, "snapshot", "status", url)
        server.do("put", "later", "1")
        faults["partNumber=1"] = error(403, "AccessDenied")
        self.assert_refused(server.ctl("snapshot", "save", url), "AccessDenied")
        self.assertRegex(self.relay.seen[-1], "DELETE .*uploadId")
        self.assertEqual(must(KEELCTL, "snapshot", "status", url), stored)
        must(KEELCTL, "snapshot", "export-etcd", url, "s3://backups/etcd.age", "--recipient", new_identity("key"))
        self.assertTrue(reveals_secret(must("age", "-d", "-i", "key", stdin=self.weed.get("/etcd.age"))))
        self.assert_no_restore("is encrypted", "snapshot", "restore", "s3://backups/etcd.age")
        self.assert_restores("snapshot", "import-etcd", "s3://backups/etcd.age", "--identity=key")

    def test_bad_buckets_and_credentials(self):
        server = self.started()
        for url, env, text in (
            ("s3://absent/a", {}, "NoSuchBucket"),
            ("s3://backups/a", {"AWS_SECRET_ACCESS_KEY": "wrong"}, "SignatureDoesNotMatch"),
            ("s3://backups/a", {"AWS_ACCESS_KEY_ID": "nobody"}, "InvalidAccessKeyId"),
            ("s3://backups/a", NO_KEYS, "set AWS_ACCESS_KEY_ID"),
            ("gs://backups/a", {}, "is not supported"),
            ("s3://127.0.0.1:1/a", {}, "names no bucket"),
        ):
            self.assert_refused(run(*Server(self, "--archive-dir=" + url).argv(), "--check", env=env), text)
            self.assert_refused(keelctl("archive", "status", url, env=env), text)
            self.assert_refused(server.ctl("snapshot", "save", url, env=env), url)
            self.assert_no_restore(text, "restore", "--from", url, env=env)
            self.assert_no_restore(url, "snapshot", "restore", url, env=env)
        self.assert_no_restore("NoSuchKey", "snapshot", "restore", "s3://backups/a")
        self.assert_no_restore("holds no archive", "restore", "--from=s3://backups/a")
        self.weed.curl("/empty", "-XPUT", "-d", "")
        self.assert_no_restore("only 0 bytes", "snapshot", "restore", "s3://backups/empty")
        check = [*Server(self, "--archive-dir=s3://backups/a").argv(), "--check"]
        must(*check)
        forbidden = run(*check, env={"AWS_ACCESS_KEY_ID": "reader"})
        self.assert_refused(forbidden, "AccessDenied")
        self.assertEqual(forbidden.returncode, 3)
        self.assertEqual([name for name in os.listdir() if ":" in name], [])

    def test_a_member_picks_up_a_corrected_credentials_file(self):
        os.mkdir(".aws")
        profile = f"[default]\naws_secret_access_key = {SECRET}\naws_access_key_id = "
        write(".aws/credentials", profile + "reader")
        server = Server(self, "--archive-dir=s3://backups/late", "--archive-interval=100ms")
        self.assertTrue(server.start(env=NO_KEYS))
        server.do("put", KEY, VALUE)
        eventually(lambda: "AccessDenied" in server.log())
        write(".aws/credentials", profile + "member")
        archived(server)
        self.assertNotIn(SECRET, server.log())
        self.assert_restores("restore", "--from=s3://backups/late")
