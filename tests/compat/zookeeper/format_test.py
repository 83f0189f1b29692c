"""The exact bytes of the log's commands and of the records that they store. Members of all versions must agree on both."""

import base64

import wire
from ensemble import ZooKeeperCase
from harness import b64
from wire import OPEN, Long, pack

CONNECT, WRITES, END_SESSION, SWEEP, REPLACE = range(5)
PERSISTENT, EPHEMERAL, CONTAINER, TTL = range(4)
PREFIX = "/keel/zookeeper/"
NOW = Long(1_700_000_000_000)
SESSION = Long(7), Long(9), 600_000, b"hash"


def node(zxid, time=0, kind=PERSISTENT, owner=0, acl=b"", aversion=0):
    return Long(zxid), Long(zxid), Long(time), Long(time), 0, aversion, kind, Long(owner), acl


def head(zxid, events=(), acls=(), session=0):
    return Long(zxid), Long(0), Long(session), [(kind, Long(at), path, acl) for kind, at, path, acl in events], list(acls)


class FormatTest(ZooKeeperCase):
    def setUp(self):
        super().setUp()
        self.server, self.records = self.member("--zookeeper-sweep-interval=1h"), {}

    def assert_effect(self, command, changes, reply=b""):
        """A change to None deletes the key."""
        answer = self.server.call("keel/import", family=2, request=b64(pack(command)))
        self.assertIn("header", answer)
        self.assertEqual(base64.b64decode(answer.get("reply", "")), reply)
        self.records = {name: record for name, record in (self.records | changes).items() if record is not None}
        pairs = self.server.call("kv/range", key=b64(PREFIX), range_end=b64(PREFIX[:-1] + "0")).get("kvs", [])
        self.assertEqual({base64.b64decode(pair["key"]).decode(): base64.b64decode(pair.get("value", "")) for pair in pairs},
                         {PREFIX + name: pack(record) for name, record in self.records.items()})

    def test_the_commands_of_a_session(self):
        self.assert_effect((CONNECT, SESSION, False, Long(0)), {
            "head": head(2), "sessions/0000000000000007": SESSION, "sessions/0000000000000007#": (),
            "nodes": (node(0), b""), "children/": (0, 1, Long(0)),
            "nodes//zookeeper": (node(0), b""), "children/zookeeper": (0, 2, Long(0)), "nodes/zookeeper//quota": (node(0), b""),
            "nodes/zookeeper//config": (node(0, acl=pack([(1, "world", "anyone")]), aversion=-1), b"")})

        own = pack([(31, "digest", "u:h")])
        creates = [(wire.CREATE, "/a", None, OPEN, 4), wire.create("/a/e", b"x", 3, [(31, "auth", "")]), wire.create("/a/f", flags=3)]
        timed = wire.multi([(wire.TTL, "/t", b"", OPEN, 5, Long(100)), (wire.CONTAINER, "/c", b"", OPEN, 4)])
        stat = Long(5), Long(5), NOW, NOW, 0, 0, 0, Long(0), 0, 0, Long(5)
        results = [(wire.CREATE2, False, 0, path, stat) for path in ("/t", "/c")]
        self.assert_effect((WRITES, *SESSION[:2], NOW, [("digest", "u:h")], [*map(pack, creates), pack(timed)], Long(1)), {
            "head": head(5, [(1, 3, "/a", 0), (4, 3, "/", 0), (1, 4, "/a/e0000000000", 1), (4, 4, "/a", 0),
                             (1, 5, "/t", 0), (4, 5, "/", 0), (1, 5, "/c", 0), (4, 5, "/", 0)], [b"", own]),
            "children/": (3, 4, Long(5)), "nodes//a": (node(3, NOW), None), "children/a": (1, 1, Long(4)),
            "nodes/a//e0000000000": (node(4, NOW, EPHEMERAL, 7, own), b"x"), "ephemerals/0000000000000007/a/e0000000000": (),
            "nodes//t": (node(5, NOW, TTL, 100), b""), "perishable/t": (), "nodes//c": (node(5, NOW, CONTAINER), b""), "perishable/c": (),
        }, pack([(Long(3), 0, pack("/a")), (Long(4), 0, pack("/a/e0000000000")), (Long(4), wire.OVER_LIMIT, b""),
                 (Long(5), 0, pack((*results, -1, True, -1)))]))

        self.assert_effect((SWEEP, Long(NOW + 101), ["/c", "/t"]), {
            "head": head(6, [(2, 6, "/t", 0), (4, 6, "/", 0)], [b""]), "children/": (3, 3, Long(6)), "nodes//t": None, "perishable/t": None})

        self.assert_effect((END_SESSION, *SESSION[:2]), {
            "head": head(7, [(2, 7, "/a/e0000000000", 0), (4, 7, "/a", 1)], [own, b""], session=7), "children/a": (1, 0, Long(7)),
            "nodes/a//e0000000000": None, "ephemerals/0000000000000007/a/e0000000000": None,
            "sessions/0000000000000007": None, "sessions/0000000000000007#": None})

    def test_the_commands_of_an_import(self):
        close, clear, reopen, run = 1, 2, 4, Long(11)
        self.assert_effect((REPLACE, run, close, [], [], Long(0)), {"head": (Long(2), run, Long(0), [], [])})
        self.assert_effect((REPLACE, run, clear, [], [], Long(0)), {"head": (Long(3), run, Long(0), [], [])})
        self.assert_effect((REPLACE, run, reopen, [("/", node(5), (8, 0, Long(6)), b"x")], [SESSION], Long(1 << 32)), {
            "head": head(1 << 32), "nodes": (node(5), b"x"), "children/": (8, 0, Long(6)),
            "sessions/0000000000000007": SESSION, "sessions/0000000000000007#": ()})
