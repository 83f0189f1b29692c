"""Rights, limits and bad input."""

import contextlib
import json
import socket
import ssl
import time

import wire
from ensemble import SUPER, Member, ZooKeeperCase
from harness import AUTHORITY, LOOPBACK, certify, eventually, read, run, serving
from script import Script
from wire import pack, word

PREFIX = "/keel/zookeeper/"


class RightsTest(ZooKeeperCase):
    def test_other_protocols_read_the_tree_but_cannot_write_it(self):
        member = self.member()
        member.do("del", "--prefix", "/")
        self.assert_refused(member.ctl("put", PREFIX + "head", "x"), "only ZooKeeper's clients")
        self.assert_refused(member.ctl("zookeeper", "tree"), "there is no ZooKeeper tree")
        client = self.client(member).log_in()
        client.pipeline([wire.create("/a"), wire.create("/a-b"), wire.create("/a/b", b"\x1b[2J", wire.EPHEMERAL, [(3, "auth", "")])])
        for words in ["del", PREFIX + "nodes//a"], ["del", "--prefix", PREFIX[:-1]], ["del", "--from-key", PREFIX], ["lock", PREFIX + "x", "true"]:
            self.assert_refused(member.ctl(*words), "only ZooKeeper's clients")
        self.assert_refused(member.ctl("txn", stdin=f"\n\nput {PREFIX}x y\n\n".encode()), "only ZooKeeper's clients")
        member.do("put", "/keel/zookeeper0", "beside")

        self.assertEqual(member.do("zookeeper", "tree"), "/\n  a\n    b\n  a-b\n  zookeeper\n    config\n    quota\n")
        self.assertEqual(json.loads(member.do("zookeeper", "tree", "--depth=1", "-w", "json"))["descendants"], ["/a", "/a-b", "/zookeeper"])
        self.assertRegex(member.do("zookeeper", "get", "/a/b"), rf"(?s)ephemeral, session {client.session:#x}\nacl: +digest:u:x:rw\n.*data: +\\x1b")
        self.assertEqual(member.do("zookeeper", "get", "/a/b", "--print-value-only"), "\x1b[2J")
        self.assertNotIn(client.password, member.ctl("get", "--prefix", PREFIX).stdout)
        self.assertRegex(member.do("namespace", "show", PREFIX), r"(?s)Keys: +14\b.*History: +5m")

        self.assert_refused(member.ctl("zookeeper", "drop"), "--force")
        member.do("zookeeper", "drop", "--force")
        self.assertTrue(client.is_closed())
        self.assertEqual(member.do("del", "--prefix", "/"), "1\n")
        self.assertEqual(self.client(member).children("/"), ["zookeeper"])

    def test_authentication_closes_a_port_without_a_user(self):
        member = self.member()
        client = self.client(member)
        member.enable_auth()
        self.assertRaises(ConnectionError, client.ask, wire.GET, "/", False)
        self.assertRaises(ConnectionError, self.client, member)
        eventually(lambda: "--zookeeper-user" in member.log())

    def test_the_port_has_the_rights_of_its_user(self):
        member = self.member("--zookeeper-user=ann", "--audit-log=audit")
        member.enable_auth()
        self.assertRaises(ConnectionError, self.client, member)
        member.do("--user=root:pw", "role", "grant-permission", "ann", "read", PREFIX, "--prefix")
        client = self.client(member).log_in("super:pw")
        self.assertEqual((client.children("/"), client.ask(*wire.create("/a")).error), (["zookeeper"], wire.NO_AUTH))
        member.do("--user=root:pw", "role", "grant-permission", "ann", "readwrite", PREFIX, "--prefix")
        client.create("/audited", b"secret")
        eventually(lambda: PREFIX + "nodes//audited" in read("audit"))
        self.assertNotIn("secret", read("audit"))
        self.assert_refused(member.ctl("--user=bob:pw", "zookeeper", "tree"), "permission denied")
        self.assert_refused(member.ctl("--user=ann:pw", "zookeeper", "drop", "--force"), "permission denied")
        member.do("--user=root:pw", "role", "revoke-permission", "ann", PREFIX, "--prefix")
        self.assertRaises(ConnectionError, client.ask, wire.GET, "/audited", False)

    def test_certificates_are_identities(self):
        certify("ca", AUTHORITY, by="ca")
        certify("server", LOOPBACK)
        certify("ann", subject="/C=DE/O=Müller, Inc/CN=ann/emailAddress=a@b")
        certify("bob")
        certify("forged", by="forged", subject="/CN=bob")
        port = self.port()
        self.member(*serving("server"), f"--listen-zookeeper-addresses=tls://127.0.0.1:{port}")

        def connect(name):
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            tls.load_verify_locations("ca.crt")
            tls.load_cert_chain(f"{name}.crt", f"{name}.key")
            return self.client(port, tls=tls)

        ann, large = connect("ann"), bytes(range(256)) * 4000
        ann.create("/own", large, acl=[(31, "auth", "")])
        self.assertEqual(ann.must(wire.GET_ACL, "/own")[0], [(31, "x509", r"1.2.840.113549.1.9.1=#1603614062,CN=ann,O=Müller\, Inc,C=DE")])
        self.assertTrue(all(reply.value[0] == large for reply in ann.pipeline([(wire.GET, "/own", False)] * 20)))
        self.assertEqual(connect("bob").ask(wire.GET, "/own", False).error, wire.NO_AUTH)
        self.assertRaises(OSError, connect, "forged")
        self.assertRaises(OSError, self.client, port)

    def test_the_superusers_digest_is_not_shown(self):
        member = self.member()
        self.assertIn("--zookeeper-super-digest=[hidden]", member.get("/debug/vars")[1])
        self.assertNotIn(SUPER, member.log())

    def test_bad_flags_are_explained(self):
        for flag, text in [("listen-zookeeper-addresses=2181", "such as 127.0.0.1:2181"), ("listen-zookeeper-addresses=tls://127.0.0.1:1", "--cert-file"),
                           ("zookeeper-super-digest=super:pw", "USER:HASH"), ("zookeeper-min-session-timeout=1h", "in this order"),
                           ("zookeeper-memory-bytes=0", "at least"), ("zookeeper-sweep-interval=0s", "at least"), ("zookeeper-max-ephemerals=0", "at least")]:
            self.assert_refused(run(*Member(self, "--" + flag).argv()), text)


class LimitsTest(ZooKeeperCase):
    def test_a_refused_write_has_no_effect_and_deletes_go_on(self):
        for flags, limit in (["--quota-backend-bytes=2000000"], "--max-keys=0"), ([], "--max-bytes=2MB"):
            member = self.member(*flags)
            member.do("namespace", "set", PREFIX, limit)
            client, script = self.client(member), Script()
            replies = client.pipeline([wire.create(f"/{number:02}", script.randbytes(100_000)) for number in range(50)])
            self.assertEqual({reply.error for reply in replies}, {0, wire.OVER_LIMIT})
            client = self.client(member)
            self.assertEqual(client.children("/")[:-1], [reply.value[1:] for reply in replies if reply.error == 0])
            client.must(wire.DELETE, "/00", -1)
            member.do("zookeeper", "drop", "--force")

    def test_a_rate_slows_requests_down(self):
        member = self.member()
        member.do("namespace", "set", PREFIX, "--requests-per-second=10")
        began = time.monotonic()
        replies = self.client(member).pipeline([(wire.SET, "/", b"", -1), (wire.EXISTS, "/", False)] * 10)
        self.assertEqual([reply.value.version for reply in replies], [number // 2 + 1 for number in range(20)])
        self.assertGreater(time.monotonic() - began, 0.9)

    def test_a_rate_ends_no_session(self):
        member = self.member()
        member.do("namespace", "set", PREFIX, "--requests-per-second=1")
        clients = []
        for _ in range(30):
            clients.append(self.client(member, timeout=8000))
            for client in clients:  # On a slow disk, opening all sessions takes longer than their timeout.
                client.must(wire.PING)
        for client in clients:
            client.socket.settimeout(8)
            client.send((wire.EXISTS, "/", False), (wire.PING,))
        self.assertEqual({(client.reply().error, client.reply().error) for client in reversed(clients)}, {(0, 0)})

    def test_clients_that_never_read_take_bounded_memory(self):
        member = self.member()
        client, greedy, watcher = (self.client(member) for _ in range(3))
        client.create("/large", bytes(1_000_000))
        before = member.memory()
        greedy.socket.settimeout(1)
        self.assertRaises(TimeoutError, greedy.socket.sendall, pack(pack((1, wire.GET, "/large", False))) * 3_000_000)
        client.must(wire.GET, "/large", False)
        self.assertLess(member.memory() - before, 50)

        path = client.create("/" + "x" * 10_000)
        watcher.must(wire.ADD_WATCH, path, 0)
        eventually(lambda: client.must(*wire.multi([(wire.SET, path, b"", -1)] * 100)) and "does not read its notifications" in member.log())

    def test_watches_replies_and_logins_have_limits(self):
        member = self.member("--zookeeper-memory-bytes=8000000", "--max-reply-bytes=4000000")
        client = self.client(member)
        with self.assertRaises(ConnectionError):
            self.client(member).pipeline([(wire.EXISTS, f"/{number:010000}", True) for number in range(1000)])
        eventually(lambda: "--zookeeper-memory-bytes" in member.log() and member.metric("keel_zookeeper_watches") == 0)
        client.create("/large", bytes(1_000_000))
        self.assertEqual(client.ask(*wire.multi([(wire.GET, "/large", False)] * 10_000, wire.MULTI_READ)).error, -8)
        self.assertEqual(client.ask(wire.AUTH, 0, "digest", "x" * 9000).error, wire.AUTH_FAILED)
        self.assertEqual(self.client(member).ask(wire.SASL, b"").error, wire.AUTH_FAILED)

    def test_a_session_has_a_limit_on_ephemeral_nodes(self):
        member = self.member("--zookeeper-max-ephemerals=1000")
        client, other = self.client(member), self.client(member)
        one = wire.create("/e", flags=3)
        client.must(*wire.multi([one] * 998))
        self.assertEqual([error for _, error, _ in client.must(*wire.multi([one] * 3))], [0, 0, wire.OVER_LIMIT])
        replies = client.pipeline([one, one, one, wire.create("/p")])
        self.assertEqual([reply.error for reply in replies], [0, 0, wire.OVER_LIMIT, 0])
        other.must(wire.DELETE, replies[0].value, -1)
        self.assertEqual([reply.error for reply in client.pipeline([one, one])], [0, wire.OVER_LIMIT])
        kept = other.must(*one)
        client.must(wire.CLOSE)
        self.assertEqual(other.children("/"), [kept[1:], "p", "zookeeper"])

    def test_watches_are_restored_after_a_write_with_too_many_notifications(self):
        member = self.member()
        member.do("downgrade", "enable", "0.3")  # Later versions end such a session in steps.
        client, watcher = self.client(member), self.client(member)
        for _ in range(34):
            client.create("/" + "x" * 1_000_000, flags=3)
        client.create("/last", flags=wire.EPHEMERAL)
        watcher.must(wire.GET, "/last", True)
        client.send((wire.CLOSE,))
        self.assertRaises(ConnectionError, watcher.receive)
        self.assertLess(len(member.do("get", PREFIX + "head")), 100)
        resumed = self.client(member, of=watcher)
        resumed.must(wire.SET_WATCHES, wire.Long(watcher.zxid), ["/last"], [], [])
        self.assertEqual([event.value for event in resumed.events], [(wire.DELETED, "/last")])
        self.assertEqual(resumed.children("/"), ["zookeeper"])
        eventually(lambda: "too many bytes of notifications" in member.log())

    def test_damaged_frames_harm_no_other_session(self):
        member, script = self.member(), Script()
        bystander = self.client(member)
        self.assertEqual(self.client(member, of=bystander, password=bytes(16)).timeout, 0)
        for _ in range(300):
            rare = [(wire.AUTH, 0, "digest", "u:p"), (wire.SET_WATCHES2, wire.Long(1), *[[script.path()]] * 5)]
            requests = [(0, wire.Long(0), 4000, wire.Long(0), bytes(16))] + [(1, script.choice([script.read(), script.write(), *rare])) for _ in range(8)]
            stream = bytearray(b"".join(pack(pack(request)) for request in requests))
            for _ in range(3):
                stream[script.randrange(len(stream))] = script.choice([0, 1, 127, 255, script.randrange(256)])
            with socket.create_connection(("127.0.0.1", member.zookeeper), 60) as connection, contextlib.suppress(OSError):
                connection.sendall(stream[:len(stream) - script.randrange(9)])
                connection.shutdown(socket.SHUT_WR)
                while connection.recv(65536):
                    pass
        bystander.must(wire.SYNC, "/")
        eventually(lambda: member.metric("keel_zookeeper_connections") == 1)

    def test_four_letter_words(self):
        member = self.member()
        client = self.client(member)
        client.must(wire.GET, client.create("/private", flags=wire.EPHEMERAL), True)
        for letters, pattern in {"ruok": "^imok$", "isro": "^rw$", "envi": "zookeeper.version=3.9.", "conf": f"clientPort={member.zookeeper}\n",
                                 "srvr": f"Zxid: {client.zxid:#x}\nMode: standalone\nNode count: 5\n", "stat": "Connections: 2\n", "wchs": "Total watches:1",
                                 "mntr": "zk_ephemerals_count\t1\nzk_watch_count\t1\n", "dump": "not in the whitelist", "GET ": "^$"}.items():
            self.assertRegex(word(member.zookeeper, letters), pattern)
