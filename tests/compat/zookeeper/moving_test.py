"""The checks before an import, the export, and what monitoring says meanwhile. import_test.py has a real ZooKeeper."""

import json
import pathlib
import zlib

import wire
from ensemble import DIGEST_MODULE, ZooKeeperCase
from harness import b64, eventually, write
from wire import Long, pack, word


def write_log(folder, nodes, first=1):
    """Writes a dataDir as ZooKeeper 3.4 leaves it, with no snapshot."""
    log = b"ZKLG" + pack((2, Long(0)))
    for number, (path, data) in enumerate(nodes.items()):
        entry = pack((Long(7), 0, Long(first + number), Long(1000), wire.CREATE, path, data, wire.OPEN, False, number + 1))
        log += pack((Long(zlib.adler32(entry)), entry)) + b"B"
    pathlib.Path(folder).mkdir()
    pathlib.Path(folder, f"log.{first:x}").write_bytes(log)


class MovingTest(ZooKeeperCase):
    def test_what_would_stop_an_import_is_found_first(self):
        member = self.member("--quota-backend-bytes=5000000")
        member.do("namespace", "set", "/keel/zookeeper/", "--max-keys=50")
        self.client(member).create("/before")
        write_log("large", {"/a": b"", "/large": bytes(1_600_000)})
        write_log("huge", {"/huge": bytes(3_000_000)})
        write_log("heavy", {f"/{number}": bytes(500_000) for number in range(11)})
        write_log("many", {f"/{number}": b"" for number in range(50)})
        write_log("purged", {"/a": b""}, first=(5 << 32) + 1)
        revision = member.call("maintenance/status")["header"]["revision"]
        for folder, said in {"large": "/large.*--max-request-bytes=16", "huge": "/huge.*--max-request-bytes=30", "heavy": "--quota-backend-bytes",
                             "many": "--max-keys", "purged": "begin only at zxid 0x500000001"}.items():
            for flags in [], ["--dry-run"]:
                done = member.ctl("import", "zookeeper", folder, "--overwrite", *flags)
                self.assert_refused(done, "nothing was")
                self.assertRegex(done.text, said)
        self.assert_refused(member.ctl("import", "zookeeper", "many", "--dry-run"), "--overwrite")
        self.assertEqual(member.call("maintenance/status")["header"]["revision"], revision)

    def test_the_printed_flags_serve_the_tree(self):
        write_log("logs", {"/huge": bytes(3_000_000)})
        pathlib.Path("data").mkdir()
        port = self.port()
        write("jaas", f"Server {{ {DIGEST_MODULE} user_app=pw; }};")
        write("java.env", 'JVMFLAGS="-Djute.maxbuffer=0x400000 \\\n -Djava.security.auth.login.config=jaas"\n# JVMFLAGS=-Dzookeeper.skipACL=yes\n')
        write("zoo.cfg", f"# ours\r\ndataDir = data\r\ndataLogDir: logs \r\nclientPort={port}\r\nclientPortAddress=127.0.0.1\r\ntickTime=2500\r\n"
                         "sessionRequireClientSASLAuth=\\\r\n  true\r\nenforceQuota=true\r\nreconfigEnabled=false\r\nauthProvider.2=com.example.Own")
        absent = self.member()
        absent.stop()
        checked = json.loads(absent.ctl("import", "zookeeper", "--config=zoo.cfg", "--dry-run", "-w", "json", "--dial-timeout=200ms", "--command-timeout=200ms").stdout)
        self.assertRegex("\n".join(checked["warnings"]), "^authProvider.2: .*\nenforceQuota: .*\n.*over 1 MiB.*\nonly the files were checked")
        self.assertNotIn("skip-acls", str(checked))
        self.member(*checked["flags"]).do("import", "zookeeper", "--config=zoo.cfg")
        self.assertEqual(self.client(port).ask(wire.PING).error, wire.LOGIN_REQUIRED)
        client = self.client(port)
        client.sasl("app", "pw")
        self.assertEqual((client.timeout, client.must(wire.SET, "/huge", client.must(wire.GET, "/huge", False)[0], 0).size), (50_000, 3_000_000))

    def test_only_settings_in_force_become_flags(self):
        write_log("data", {"/a": b""})
        write("zoo.cfg", "dataDir=data\nclientPort=1\nsuperUser=admin\nzookeeper.superUser=bob\nskipACL=yes\njute.maxbuffer=9999\n"
                         "enforce.auth.enabled=true\nenforce.auth.schemes=ip, sasl\n")
        write("java.env", 'SERVER_JVMFLAGS="-Djava.security.auth.login.config=own -DsuperUser.1=eve -Dzookeeper.sasl.serverconfig=$NAME"\n'
                          'CLIENT_JVMFLAGS="-Xmx1g \\\n -Djava.security.auth.login.config=other"\n'
                          'if [ -n "$RESCUE" ]; then\n JVMFLAGS=-Dzookeeper.superUser.2=rescue\nfi\n')
        checked = json.loads(self.member().ctl("import", "zookeeper", "--config=zoo.cfg", "--dry-run", "-w", "json").stdout)
        self.assertEqual(checked["flags"][3:], ["--zookeeper-jaas-file=own", "--zookeeper-super-users=admin"])
        self.assertEqual([text.split(":")[0] for text in checked["warnings"]],
                         ["sasl.serverconfig", "superUser.2", "zookeeper.superUser", "jute.maxbuffer", "skipACL"])

    def test_logs_that_may_lack_writes_are_noticed(self):
        member = self.member()
        write_log("stale", {"/a": b""})
        write_log("data", {"/a": b"", "/b": b""})
        self.assert_refused(member.ctl("import", "zookeeper", "data", "--log-dir=stale"), "data has later logs than stale")
        with open("data/log.1", "ab"):
            self.assertIn("seems to run", member.ctl("import", "zookeeper", "data", "--dry-run").text)
        self.assertNotIn("seems to run", member.do("import", "zookeeper", "data"))

    def test_the_doctor_compares_who_gets_in(self):
        leader, follower, _ = self.cluster()
        self.assertNotIn("zookeeper_", leader.ctl("doctor").text)
        follower.stop()
        follower.set("--zookeeper-skip-acls")
        follower.start()
        eventually(lambda: "zookeeper_skip_acls is off at" in leader.ctl("doctor").text)

    def test_an_export_overwrites_nothing_and_can_end_the_sessions(self):
        member = self.member()
        self.assert_refused(member.ctl("zookeeper", "export", "out"), "there is no ZooKeeper tree")
        self.client(member).pipeline([wire.create("/a"), wire.create("/a/e", flags=wire.EPHEMERAL)])
        self.assertIn("Nodes: 5\nSessions: 0", member.do("zookeeper", "export", "out", "--without-sessions"))
        for folder in "out", "out/version-2/":
            self.assert_refused(member.ctl("zookeeper", "export", folder), "is not empty")
        member.do("import", "zookeeper", "out", "--snapshot-only", "--overwrite")
        stat = self.connected(member).must(wire.EXISTS, "/a", False)
        self.assertEqual((stat.children, stat.cversion, stat.pzxid), (0, 2, 1 << 32))

    def test_the_words_say_whether_clients_are_served(self):
        leader, follower, _ = self.cluster()
        self.client(follower)

        def fields(*names):
            found = dict(line.split("\t") for line in word(leader.zookeeper, "mntr").splitlines())
            return [int(found["zk_" + name]) for name in names]

        def is_served():
            said = [text in word(leader.zookeeper, letters) for letters, text in {"ruok": "imok", "isro": "rw", "srvr": "Mode", "mntr": "zk_"}.items()]
            self.assertEqual(len(set(said)), 1, said)
            return said[0]

        eventually(lambda: fields("learners", "synced_followers", "quorum_size", "global_sessions", "pending_syncs") == [2, 2, 3, 1, 0])
        self.assertTrue(all(fields("open_file_descriptor_count", "max_file_descriptor_count", "cnt_fsynctime", "cnt_election_time")))
        close = {"family": 2, "request": b64(pack((4, Long(1), 1, [], [], Long(0))))}
        for begin, end in [(lambda: leader.call("keel/import", **close), "zookeeper drop --force"), (lambda: leader.do("downgrade", "enable", "0.2"), "downgrade cancel")]:
            begin()
            self.assertFalse(is_served(), end)
            self.assertRaises(ConnectionError, self.client, leader)
            leader.do(*end.split())
            self.assertTrue(is_served(), end)
        follower.stop()
        eventually(lambda: fields("learners", "synced_followers") == [1, 1])
        leader.call("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE")
        self.assertEqual(word(leader.zookeeper, "isro"), "ro")
