"""Sessions, their nodes and their watches, in clusters whose members fail."""

import time

import wire
from ensemble import ZooKeeperCase
from harness import eventually
from wire import EPHEMERAL, OPEN, Long, word


class SessionsTest(ZooKeeperCase):
    def resume(self, member, client):
        resumed = self.connected(member, of=client)
        self.assertEqual(resumed.session, client.session)
        return resumed

    def test_a_session_moves_and_outlives_the_leader_and_the_quorum(self):
        leader, second, third = self.cluster()
        eventually(lambda: "zk_synced_followers\t2\n" in word(leader.zookeeper, "mntr"))
        first, other = self.client(second), self.client(third)
        first.create("/lock", flags=EPHEMERAL)
        moved = self.resume(leader, first)
        self.assertRaises(ConnectionError, first.ask, wire.DELETE, "/lock", -1)
        moved.must(wire.GET, "/lock", True)

        leader.process.kill()
        moved = self.resume(second, moved)
        self.resume(third, other).must(wire.SET, "/lock", b"new", 0)
        seen = moved.zxid
        moved.must(wire.SYNC, "/")
        moved.must(wire.SET_WATCHES, Long(seen), ["/lock"], [], [])
        self.assertEqual([event.value for event in moved.events], [(wire.CHANGED, "/lock")])

        # A member without a quorum drops its clients, and tells none that it has expired.
        third.process.kill()
        self.assertRaises(ConnectionError, moved.receive)
        self.assertRaises(ConnectionError, self.client, second, of=moved)
        self.assertIn("not currently serving", word(second.zookeeper, "srvr"))
        self.assertTrue(leader.start())
        self.assertEqual(self.resume(leader, moved).must(wire.EXISTS, "/lock", False).owner, first.session)

    def test_a_silent_session_ends_in_one_step_and_a_pinging_one_stays(self):
        member = self.member()
        watcher, pinging, silent = self.client(member), self.client(member, timeout=6000), self.client(member, timeout=8000)
        watcher.must(wire.ADD_WATCH, "/", 1)
        began = time.monotonic()
        silent.pipeline([wire.create("/p"), wire.create("/a", flags=EPHEMERAL), wire.create("/p/b", flags=EPHEMERAL), (wire.ADD_WATCH, "/p", 0)])
        # Notifications do not keep a session alive.
        eventually(lambda: watcher.must(wire.SET, "/p", b"", -1) and pinging.must(wire.PING) == () and not watcher.children("/p"))
        self.assertGreater(time.monotonic() - began, 8)
        parent = watcher.must(wire.EXISTS, "/p", False)
        self.assertEqual([(event.zxid, event.value[1]) for event in watcher.events if event.value[0] == wire.DELETED], [(parent.pzxid, "/a"), (parent.pzxid, "/p/b")])
        self.assertEqual((parent.cversion, silent.is_closed(), self.client(member, of=silent).timeout), (2, True, 0))

    def test_restored_watches_fire_for_each_missed_change(self):
        member = self.member()
        writer, paths = self.client(member), [f"/{n}" for n in range(300)]
        writer.must(*wire.multi([wire.create(path) for path in paths]))
        for changed, parent in ("/0", "/299"), ("/299", "/0"):
            seen = writer.zxid
            writer.pipeline([(wire.SET, changed, b"", -1), wire.create(parent + "/child")])
            client = self.client(member)
            client.must(wire.SET_WATCHES, Long(seen), [*paths, "/gone", "/gone"], ["/absent"], paths)
            self.assertEqual([event.value for event in client.events], [(wire.CHANGED, changed), (wire.DELETED, "/gone"), (wire.CHILDREN_CHANGED, parent)])

    def test_a_session_resumes_when_no_further_lease_is_allowed(self):
        member = self.member("--max-leases=1")
        client = self.client(member)
        self.assertRaises(ConnectionError, self.client, member)
        self.assertEqual(self.client(member, of=client).session, client.session)

    def test_revoking_its_lease_ends_a_session(self):
        member = self.member()
        client = self.client(member)
        client.must(*wire.multi([wire.create("/e", flags=3)] * 5000))
        member.do("lease", "revoke", member.do("lease", "list").split()[-1])
        self.assertRaises(ConnectionError, client.receive)
        self.assertEqual(self.client(member).children("/"), ["zookeeper"])

    def test_containers_and_ttl_nodes_go_when_they_are_empty(self):
        client = self.client(self.member("--zookeeper-sweep-interval=100ms"))
        containers = [(wire.CONTAINER, path, b"", OPEN, 4) for path in ("/unused", "/used", "/emptied", "/emptied/inner")]
        timed = [(wire.TTL, path, b"", OPEN, 5, Long(millis)) for path, millis in [("/long", 10**9), ("/parent", 1), ("/emptied/inner/x", 1)]]
        many = [(wire.TTL, "/short", b"", OPEN, 6, Long(1))] * 3000
        client.must(*wire.multi([*containers, *timed, *many, wire.create("/used/x"), wire.create("/parent/x")]))
        eventually(lambda: client.children("/") == ["long", "parent", "unused", "used", "zookeeper"])

    def test_a_long_list_comes_before_the_notification_of_its_watch(self):
        member = self.member()
        reader, writer = self.client(member), self.client(member)
        writer.must(*wire.multi([wire.create("/q")] + [wire.create("/q/", flags=wire.SEQUENTIAL)] * 15000))
        for _ in range(20):
            reader.send((wire.CHILDREN, "/q", True))
            name = writer.create("/q/", flags=wire.SEQUENTIAL).removeprefix("/q/")
            listing = reader.reply()
            self.assertEqual(reader.events, [])
            if name in listing.value:
                writer.create("/q/", flags=wire.SEQUENTIAL)
            self.assertEqual(reader.receive().value, (wire.CHILDREN_CHANGED, "/q"))

    def test_a_restored_backup_has_the_tree(self):
        member = self.member()
        client = self.client(member)
        client.create("/kept", b"data")
        nodes = client.dump()
        member.do("snapshot", "save", "backup")
        client.create("/lost")
        member.stop()
        place = [f"--{name}={member.settings[name]}" for name in ("name", "initial-cluster", "initial-advertise-peer-urls")]
        member.do("snapshot", "restore", "backup", "--data-dir=restored", "--bump-revision=1000", "--mark-compacted", "--keep-leases", *place)
        member.set("--data-dir=restored")
        self.assertTrue(member.start())
        eventually(lambda: member.log().count("ready to serve client requests") == 2)
        self.assertRaises(ConnectionError, self.client, member, of=client)
        eventually(lambda: "restart the client" in member.log())
        restarted = self.client(member)
        self.assertEqual(restarted.dump(), nodes)
        self.assertGreater(restarted.zxid, client.zxid + 900)
        self.assertRegex(member.do("namespace", "show", "/keel/zookeeper/"), r"History: +5m")
