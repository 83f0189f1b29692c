"""Commands have the effect of version 0.3 for as long as a member may run it."""

import random

from discovery import DiscoveryCase, Member
from eureka_test import document
from harness import b64, eventually, released, start_cluster


class UpgradeTest(DiscoveryCase):
    def older_and_newer(self):
        members = Member(self), Member(self)
        members[0].program = released("keeld", "0.3")
        members[1].set("--open-layer-records")
        return members

    def mixed_cluster(self):
        return start_cluster(self.older_and_newer(), "--election-timeout=2500")

    def test_transactions_that_delete_trees_answer_and_store_the_same(self):
        def story(member):
            self.assertTrue(member.start(), member.log())
            eventually(lambda: "ready to serve client requests" in member.log())
            chance, session = random.Random(1), member.consul.session()

            def operation():
                verb = chance.choice(["set", "lock", "get-tree"] * 6 + ["delete-tree"] * 4 + ["delete", "get-or-empty", "cas"])
                key = "".join(chance.choices("abc", k=chance.randint(int(verb != "delete-tree"), 2 if "tree" in verb else 3)))
                return {"KV": {"Verb": verb, "Key": key, "Flags": chance.randrange(2), "Session": session}}

            for _ in range(300):
                yield member.consul.ask("PUT", "txn", [operation() for _ in range(chance.randint(1, 16))]).text.replace(session, "")
                stored = member.call("kv/range", key=b64("/"), range_end=b64("0"))["kvs"]
                yield [(len(each["key"]), each["create_revision"], each["mod_revision"], each["version"]) for each in stored]

        for older, newer in zip(*map(story, self.older_and_newer()), strict=True):
            self.assertEqual(newer, older)

    def test_both_versions_store_the_same_catalog(self):
        members = older, newer = self.mixed_cluster()
        for n in 2, 3:
            newer.consul.but(f"127.0.0.{n}").register("Web", ID="w", Address="127.0.0.7", Check={"TTL": "1h", "Status": "warning"})
            newer.eureka.must("POST", "apps/WEB", document(ipAddr=f"127.0.0.{n}", lastDirtyTimestamp=str(9 - n), status="STARTING"))
            newer.eureka.put("apps/WEB/h:1/status?value=UP")
        newer.consul.put("catalog/register", {"Node": "n", "Address": "n", "Check": {"Name": "c", "Definition": {"TCP": "n:1"}}})
        newer.consul.but("127.0.0.2").put("agent/service/deregister/w")
        self.assert_refused(newer.consul.ask("PUT", "agent/service/register", {"Name": "u", "Address": "a/b"}), 500, older.name)
        for prefix in "/keel/consul", "/keel/services":
            self.assertEqual(*(member.call("kv/range", key=b64(prefix + "/"), range_end=b64(prefix + "0"))["kvs"] for member in members))

    def test_a_session_ends_in_one_step_beside_an_older_member(self):
        members = older, newer = self.mixed_cluster()
        session = newer.consul.session()
        for n in range(12):
            newer.consul.put(f"kv/{n}?acquire={session}", "x" * 500000)
        newer.consul.put(f"session/destroy/{session}")
        for member in members:
            self.assertEqual({(each.get("Session"), each["ModifyIndex"]) for each in member.consul.get("kv/?recurse")}, {(None, older.revision())})

    def test_the_twins_of_the_older_version_are_merged(self):
        member, newer = self.older_and_newer()
        self.assertTrue(member.start(), member.log())
        eventually(lambda: "ready to serve client requests" in member.log())
        api = member.consul
        for n, name, status in (2, "Pay", "passing"), (3, "pay", "critical"):
            api.but(f"127.0.0.{n}").register(name, ID="p", Address="127.0.0.7", Check={"TTL": "1h", "Status": status})
            api.but(f"127.0.0.{n}").register("web", Port=80)
        for name in "pay", "mail":  # An import stores these.
            api.put("catalog/register", {"Node": "127.0.0.9", "Address": "127.0.0.9", "Service": {"Service": name, "ID": name[0], "Address": "127.0.0.7"},
                                         "Check": {"Name": name, "ServiceID": name[0], "Status": "passing"}})
        for port, (node, address) in enumerate([("db", "127.0.0.4"), ("DB", "127.0.0.4"), ("Db", "127.0.0.5")]):
            api.put("catalog/register", {"Node": node, "Address": address, "Service": {"Service": "db", "Port": port}})

        def listed(name):
            return [(each["Node"], each["ServicePort"]) for each in api.poll(f"catalog/service/{name}") or []]

        self.assertEqual((len(listed("pay")), len(listed("db"))), (3, 3))
        member.stop()
        member.program = newer.program
        self.assertTrue(member.start(), member.log())
        eventually(lambda: (listed("pay"), listed("db")) == ([("127.0.0.2", 0)], [("db", 1), ("Db", 2)]))
        self.assertEqual((len(listed("web")), api.checks("mail")), (2, {"m": "passing"}))
        api.register("mail", ID="m", Address="127.0.0.7")
        self.assertEqual((listed("mail"), api.checks("mail")), ([("127.0.0.1", 0)], {}))
