"""Keel and ZooKeeper 3.10 get the same requests, and must give the same replies and notifications."""

import collections

import wire
from ensemble import RealZooKeeper, ZooKeeperCase
from script import Script
from wire import Long, Stat


class Side:
    """One server with three sessions. It replaces zxids and session ids by the order in which they appeared."""

    def __init__(self, case, server):
        self.case, self.server, self.clients, self.sessions, self.zxids = case, server, {}, {0: 0}, {-1: -1, 0: 0}
        self.root = case.client(server).log_in("super:pw")
        self.sessions[self.root.session] = 1
        for who in range(3):
            self.connect(who)

    def connect(self, who, of=None):
        client = self.clients[who] = self.case.client(self.server, of=of, source=f"127.0.0.{who + 1}")
        self.sessions.setdefault(client.session, len(self.sessions))
        for login in ["u:p", "v:q"][:who]:
            client.log_in(login)

    def zxid(self, zxid):
        return self.zxids.setdefault(zxid, len(self.zxids))

    def plain(self, value):
        if isinstance(value, Stat):
            return value._replace(czxid=self.zxid(value.czxid), mzxid=self.zxid(value.mzxid), pzxid=self.zxid(value.pzxid),
                                  ctime=value.ctime > 0, mtime=value.mtime > 0, owner=self.sessions[value.owner])
        return [self.plain(each) for each in value] if isinstance(value, list | tuple) else value

    def events(self, client):
        events, client.events = client.events, []
        return [(self.zxid(event.zxid), event.value) for event in events]

    def later_events(self):
        for client in self.clients.values():
            client.must(wire.PING)
        return [self.events(client) for client in self.clients.values()]

    def execute(self, client, requests):
        """Only Keel gets the requests at once. ZooKeeper checks a write against the old ACL until it has applied a setACL
        that came before, so its answers to a pipeline depend on timing."""
        if isinstance(self.server, RealZooKeeper):
            return [client.ask(*request) for request in requests]
        return client.pipeline(requests)

    def ask(self, who, requests):
        replies = self.execute(self.clients[who], requests)
        return [self.plain(reply[2:]) for reply in replies], self.events(self.clients[who]), self.later_events()

    def end_session(self, who):
        """ZooKeeper deletes a session's nodes in no particular order."""
        self.clients[who].must(wire.CLOSE)
        own = self.events(self.clients[who])
        self.connect(who)
        return [sorted(events) for events in [own, *self.later_events()]]

    def reconnect(self, who, missed, watches):
        before = self.clients[who]
        before.must(wire.SYNC, "/")
        before.close()
        self.execute(self.root, missed)
        self.connect(who, of=before)
        return self.ask(who, [(wire.SET_WATCHES2, Long(before.zxid), *watches)])

    def clear(self):
        nodes = self.root.dump()
        self.root.must(wire.SET_ACL, "/", wire.OPEN, -1)
        self.execute(self.root, [(wire.DELETE, path, -1) for path in reversed(nodes) if not path.startswith("/zookeeper")])
        return self.plain(list(nodes.items())), self.later_events()


class DifferentialTest(ZooKeeperCase):
    def setUp(self):
        super().setUp()
        self.servers = RealZooKeeper(self), self.member("--zookeeper-sweep-interval=1h")

    def test_random_requests(self):
        script, sides, seen = Script(), [Side(self, server) for server in self.servers], collections.Counter()
        for step in range(4000):
            who = script.randrange(3)
            if step % 200 == 0:
                action = (Side.clear,)
            elif script.random() < 0.01:
                action = Side.end_session, who
            elif script.random() < 0.02:
                action = Side.reconnect, who, [script.write() for _ in range(5)], [[script.good_path()] for _ in range(5)]
            else:
                action = Side.ask, who, [script.choice([script.read, script.write])() for _ in range(script.choice([1, 1, 1, 6]))]
            wanted, got = (action[0](side, *action[1:]) for side in sides)
            self.assertEqual(wanted, got, f"step {step}: {action}")
            if action[0] is Side.ask:
                seen.update([error for error, _ in got[0]] + [kind for _, (kind, _) in got[1]])
        self.assertEqual(*([side.zxids[zxid] for zxid in sorted(side.zxids)] for side in sides), "the order of zxids")
        self.assertEqual(set(seen), {0, 1, 2, 3, 4, -8, -101, -102, -103, -108, -110, -111, -114, -121})

    def test_handshakes_and_bad_requests(self):
        def greeting(server, **options):
            try:
                client = self.client(server, **options)
            except ConnectionError:
                return "closed"
            return client.timeout, client.session != 0, len(client.password), any(client.password), client.flag, client.is_closed()

        for options in {}, {"flag": ()}, {"timeout": -1}, {"timeout": 10**9}, {"session": 7}, {"zxid": 1 << 50}:
            with self.subTest(options):
                self.assertEqual(*(greeting(server, **options) for server in self.servers))
        self.assertEqual(*(greeting(server, of=self.client(server), password=b"x" * 16) for server in self.servers))

        def outcome(server, request):
            client = self.client(server)
            try:
                reply = client.ask(*request)
            except ConnectionError:
                return "closed"
            # ZooKeeper may answer a few more requests before it closes.
            return reply.error, reply.value, min(reply.zxid, 1), any(client.is_closed() for _ in range(100))

        for request in [(999,), (wire.GET,), (wire.GET, 50), (wire.CREATE, "/a"), (wire.MULTI,), (wire.SET_WATCHES,), (wire.CHECK, "/", -1), (wire.CLOSE,),
                        (wire.AUTH, 0, "other", b""), (wire.AUTH, 0, "ip", b""), (wire.AUTH, 0, "super", b""), (wire.RECONFIG, None, None, None, Long(-1)),
                        (wire.ADD_WATCH, "/", 2), (wire.REMOVE_WATCHES, "/", 6), wire.create("/a", flags=7), wire.create("/a", flags=5),
                        wire.multi([wire.create("/a", flags=7)]), wire.multi([(wire.SET_ACL, "/", wire.OPEN, -1)]),
                        (wire.DELETE, "/zookeeper", -1), (wire.DELETE, "/zookeeper/config", -1), (wire.DELETE, "/zookeeper/quota", -1),
                        (wire.SET, "/zookeeper/config", b"", -1), wire.create("/f", bytes(1_048_526)), wire.create("/g", bytes(1_048_527))]:
            with self.subTest(str(request)[:100]):
                self.assertEqual(*(outcome(server, request) for server in self.servers))
