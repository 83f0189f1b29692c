"""The tree in a cluster with released members. Those of version 0.2 would stop at any of its commands."""

import wire
from ensemble import Member, ZooKeeperCase
from harness import KEELD, eventually, released, start_cluster


class ChangingMember(Member):
    def argv(self):
        return [word for word in super().argv() if not self.program.endswith("-0.2") or "zookeeper-" not in word.partition("=")[0]]

    def restart_as(self, program):
        self.stop()
        self.program = program
        assert self.start(), self.log()


class UpgradeTest(ZooKeeperCase):
    def test_sessions_wait_for_the_last_member_and_the_tree_outlives_a_downgrade(self):
        older = released("keeld")
        members = first, _, last = [ChangingMember(self) for _ in range(3)]
        last.program = older
        start_cluster(members, "--election-timeout=2500")
        self.assertEqual(first.mode(), "")
        self.assertRaises(ConnectionError, self.client, first)
        eventually(lambda: f"member {last.name} runs an older version" in first.log())
        self.assert_refused(first.ctl("zookeeper", "drop", "--force"), "runs an older version")

        last.restart_as(KEELD)
        client = self.connected(first)
        client.pipeline([wire.create("/kept", b"data"), wire.create("/lock", flags=wire.EPHEMERAL)])
        kept, lease = client.dump("/kept"), first.do("lease", "list").split()[-1]

        first.do("downgrade", "enable", "0.2")
        self.assertRaises(ConnectionError, client.create, "/late")
        eventually(lambda: first.do("upgrade", "status").count("ready to be downgraded") == 3)
        for member in members:
            member.restart_as(older)
        # Version 0.2 ends the lease and knows nothing of its session, so the next leader of this version must end that.
        eventually(lambda: "lease not found" in first.ctl("lease", "revoke", lease).text)
        for member in members:
            member.restart_as(KEELD)
        client = self.connected(last)
        eventually(lambda: client.children("/") == ["kept", "zookeeper"])
        self.assertEqual(client.dump("/kept"), kept)

    def test_a_session_goes_on_through_an_upgrade_from_0_3_and_a_downgrade(self):
        older, members = released("keeld", "0.3"), [ChangingMember(self) for _ in range(3)]
        for member in members:
            member.program = older
        first = self.cluster(members)[0]
        client = self.connected(first, timeout=600_000)
        client.must(*wire.create("/lock", flags=wire.EPHEMERAL))
        lock = client.dump("/lock")
        for program, version in (KEELD, "0.4"), (older, "0.3"):
            if program == older:
                first.do("downgrade", "enable", version)
                eventually(lambda: first.do("upgrade", "status").count("ready to be downgraded") == 3)
            for member in members:
                member.restart_as(program)
                client = self.connected(member, of=client, timeout=600_000)
                client.create(f"/{member.name}-{version}")
                self.assertEqual(client.dump("/lock"), lock)
            eventually(lambda version=version: f"Cluster version: {version}\n" in first.do("upgrade", "status"))
        self.assertEqual([self.connected(member).dump() for member in members], [client.dump()] * 3)
