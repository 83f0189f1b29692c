"""After every way back to an earlier state, holders in all protocols are told, and no lock or number is given twice."""

import concurrent.futures
import json
import re
import shutil
import time

import wire
from ensemble import Member, ZooKeeperCase
from harness import b64, eventually, start_cluster

GRACE = 2


class Holder:
    """Has a session in each protocol. Its methods take a lock, and return the numbers of the grant."""

    def __init__(self, case, member):
        self.member = member
        self.tree = case.connected(member)
        self.lease = member.call("lease/grant", TTL=600)["ID"]
        self.session = json.load(self.consul("PUT", "session/create", '{"TTL": "600s"}'))["ID"]

    def consul(self, method, path, body=None):
        connection = self.member.connect(port=self.member.consul)
        connection.request(method, "/v1/" + path, body)
        return connection.getresponse()

    def service(self):
        return [int(self.member.call("lock/lock", name=b64("job"), lease=self.lease)["header"]["revision"])]

    def transaction(self):
        done = self.member.call("kv/txn", compare=[{"key": b64("own"), "target": "CREATE", "create_revision": 0}],
                                success=[{"request_put": {"key": b64("own"), "lease": self.lease}}])
        assert done["succeeded"]
        return [int(done["header"]["revision"])]

    def key(self):
        eventually(lambda: json.load(self.consul("PUT", f"kv/job?acquire={self.session}")))
        (entry,) = json.load(self.consul("GET", "kv/job"))
        return [entry["ModifyIndex"], entry["LockIndex"]]

    def node(self):
        return [int(self.tree.create("/job-", flags=wire.EPHEMERAL | wire.SEQUENTIAL)[-10:]), self.tree.zxid]

    def lock(self):
        """Takes all locks at once. Returns their numbers, and the time of the first grant."""
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            grants = list(pool.map(lambda take: (take(), time.monotonic()), [self.key, self.service, self.transaction, self.node]))
        return [number for numbers, _ in grants for number in numbers], min(at for _, at in grants)


class RollbackTest(ZooKeeperCase):
    def begin(self, count, *flags):
        members = [Member(self, f"--lock-grace={GRACE}s", *flags) for _ in range(count)]
        for member in members:
            member.consul = self.port()
            member.set(f"--listen-consul-urls=http://127.0.0.1:{member.consul}")
        start_cluster(members)
        self.former = Holder(self, members[0])
        members[0].do("put", "/consul/job", "free")
        return members

    def restore(self, member, *words):
        member.stop()
        shutil.rmtree(member.name)
        place = [f"--{name}={member.settings[name]}" for name in ("name", "initial-cluster", "initial-advertise-peer-urls")]
        return member.do(*words, f"--data-dir={member.name}", *place)

    def take_over(self, member, lost, started=None):
        """Starts a member, checks that the former holder is told, and returns the numbers of the next one."""
        former, began = self.former, time.monotonic()
        former.member = member
        self.assertTrue((started or member).start(), member.log())
        self.assertNotIn("Session", json.load(former.consul("GET", f"kv/job?index={lost[0]}&wait=10m"))[0])
        self.assertNotIn("TTL", member.call("lease/keepalive", ID=former.lease)["result"])
        self.assertGreater(int(member.call("lease/timetolive", ID=former.lease)["TTL"]), 0)
        self.assertEqual(former.consul("PUT", f"session/renew/{former.session}").status, 404)
        self.assertEqual(self.connected(member, of=former.tree).session, 0)
        numbers, granted = Holder(self, member).lock()
        self.assertGreater(granted, began + GRACE)
        return numbers

    def assert_grown(self, lost, numbers):
        self.assertTrue(all(old < new for old, new in zip(lost, numbers)), (lost, numbers))

    def test_restores(self):
        (member,) = self.begin(1, "--archive-dir=archive", "--archive-interval=100ms")
        revision = member.call("kv/range", key=b64("any"))["header"]["revision"]
        member.do("snapshot", "save", "backup")
        member.do("snapshot", "save", "--format=etcd", "etcd.db")
        lost, _ = self.former.lock()
        eventually(lambda: member.metric("keel_archive_lag_seconds") == 0)
        self.restore(member, "restore", "--from=archive", f"--to-revision={revision}", "--advance-revision")
        self.assert_grown(lost, first := self.take_over(member, lost))
        self.restore(member, "snapshot", "restore", "etcd.db", "--advance-revision")
        self.assert_grown(first[:4], self.take_over(member, first))
        self.assertIn("fencing tokens of locks can repeat", self.restore(member, "snapshot", "restore", "backup"))
        self.take_over(member, lost)

    def test_no_node_of_a_former_session_is_left_when_a_client_learns_of_its_expiry(self):
        (member,) = self.begin(1)
        for flags in [], ["--advance-revision"]:
            earlier = self.connected(member)
            earlier.create("/waiter-", flags=wire.EPHEMERAL | wire.SEQUENTIAL)
            member.do("snapshot", "save", "backup")
            later = self.client(member)
            for client in earlier, later:
                self.restore(member, "snapshot", "restore", "backup", *flags)
                member.up()
                self.assertEqual(self.connected(member, of=client).session, 0)
                self.assertEqual(self.connected(member).children("/"), ["zookeeper"])

    def test_clients_and_doctor_are_answered_during_the_grace(self):
        (member,) = self.begin(1, "--lock-grace=1h")
        self.assertNotIn("--lock-grace", member.ctl("doctor").text)
        member.do("snapshot", "save", "backup")
        self.restore(member, "snapshot", "restore", "backup")
        self.assertIn("--lock-grace", member.up().ctl("doctor").text)
        holder = Holder(self, member)
        self.assertFalse(json.load(holder.consul("PUT", f"kv/job?acquire={holder.session}")))
        holder.tree.send(wire.create("/job", flags=wire.EPHEMERAL), (wire.PING,))
        eventually(lambda: member.ctl("lock", "--try", "--command-timeout=1s", "job", "true").returncode == 75)
        self.assertEqual(holder.tree.frame().take("iqi")[0], -2)
        member.stop()
        member.set("--lock-grace=0s")
        Holder(self, member.up()).key()
        self.assertIn("shorter than a default session", member.log())

    def test_a_request_that_is_abandoned_during_the_grace_never_runs(self):
        (member,) = self.begin(1, "--lock-grace=8s")
        member.do("snapshot", "save", "backup")
        self.restore(member, "snapshot", "restore", "backup")
        member.up()
        connection = member.connect(port=member.consul)
        connection.request("PUT", "/v1/txn", json.dumps([{"KV": {"Verb": "lock", "Key": "late/a", "Session": self.former.session}}]))
        connection.close()
        put = {"request_put": {"key": b64("/consul/late/b"), "lease": self.former.lease}}
        member.send("kv/txn", body={"compare": [{"key": b64("none"), "target": "LEASE", "lease": 0}], "success": [put]}).close()
        Holder(self, member).transaction()
        self.assertEqual(member.do("get", "/consul/late/", "--prefix"), "")

    def test_the_default_grace_covers_default_sessions_and_the_locks_that_are_left(self):
        for flags, take, grace in [([], None, "1m"), ([], Holder.service, "10m"), ([], Holder.key, "10m"),
                                   ([f"--zookeeper-{end}-session-timeout=90s" for end in ("min", "max")], None, r"[12]m\d+s")]:
            (member,) = self.begin(1, "--lock-grace=", *flags)
            if take:
                take(self.former)
            member.do("snapshot", "save", "backup")
            self.restore(member, "snapshot", "restore", "backup")
            member.up()
            line = eventually(lambda member=member: re.search("new locks wait until.*\n", member.log()))[0]
            self.assertRegex(line, rf"lock-grace\W+{grace}\b")

    def test_no_fence_from_before_a_restore_holds(self):
        def fenced(key, operation, target="CREATE"):
            connection = member.connect()
            request = {"compare": [{"key": key, "target": target, "result": "GREATER"}], "success": [operation]}
            connection.request("POST", "/v3/kv/txn", json.dumps(request))
            return connection

        (member,) = self.begin(1)
        leases = [member.call("lease/grant", TTL=600)["ID"] for _ in range(2)]
        queue = [b64(f"job/{int(lease):x}") for lease in leases]
        for key, lease in zip([*queue, b64("single")], leases * 2):
            member.call("kv/put", key=key, value=b64("mine"), lease=lease)
        self.former.key()
        member.do("snapshot", "save", "backup")
        self.restore(member, "snapshot", "restore", "backup", "--advance-revision")
        began = time.monotonic()
        self.assertTrue(member.start())
        writes = [fenced(key, {"request_put": {"key": b64("report")}}, target) for key, target in zip(queue, ["MOD", "CREATE"])]
        checked = [{"KV": {"Verb": "check-session", "Key": "job", "Session": self.former.session}}, {"KV": {"Verb": "set", "Key": "report"}}]
        single = [fenced(b64("single"), {"request_put": {"key": b64("other")}}, "VALUE").getresponse,
                  lambda: self.former.consul("PUT", "txn", json.dumps(checked))]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(list(pool.map(lambda send: (send().status, time.monotonic() > began + GRACE), single)), [(200, True)] * 2)
        for key, write in zip(queue, writes):
            self.assertTrue(json.load(fenced(key, {"request_delete_range": {"key": key}}).getresponse())["succeeded"])
            self.assertEqual(list(json.load(write.getresponse())), ["header"])

    def test_a_forced_recovery(self):
        a, b, c = self.begin(3)
        c.do("get", "/consul/job")
        c.stop()
        eventually(lambda: a.ctl("put", "settled", "").returncode == 0)
        lost, _ = self.former.lock()
        a.stop()
        b.stop()
        c.set("--force-new-cluster")
        self.assert_grown(lost, self.take_over(c, lost))
        self.assertIn("compacted", c.ctl("watch", "own", f"--rev={lost[0]}").text)

    def test_an_accepted_loss_that_another_member_leads_on_from(self):
        a, b, c = self.begin(3)
        c.do("get", "/consul/job")
        c.stop()
        eventually(lambda: a.ctl("put", "settled", "").returncode == 0)
        lost, _ = self.former.lock()
        for member in b, a:
            member.process.kill()
            member.process.wait()
        shutil.rmtree(f"{b.name}/log")
        b.launch()
        c.launch()
        b.set(eventually(lambda: re.search(r"--accept-data-loss=\S+", b.log()))[0])
        b.stop()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(eventually, lambda: c.call("kv/put", key=b64("early")).get("header"))
            self.assert_grown(lost, self.take_over(c, lost, started=b))
            self.assertGreater(int(waiting.result()["revision"]), max(lost))
