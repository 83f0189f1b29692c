"""Keys, sessions and blocking queries, as far as the differential test cannot see them."""

import concurrent.futures
import os
import time

from discovery import Answer, DiscoveryCase
from harness import b64, eventually


class KeysTest(DiscoveryCase):
    def test_both_protocols_share_the_keys(self):
        member = self.member()
        api = member.consul
        api.put(f"kv/app/a?flags={2**64 - 1}", "one")
        self.assertEqual(member.do("get", "/consul/app/a"), "/consul/app/a\none\n")
        waiting = api.watch("kv/app/a")
        member.do("put", "/consul/app/a", "two")
        (entry,) = Answer(waiting).value
        self.assertEqual((entry["Value"], entry["Flags"], entry["ModifyIndex"]), (b64("two"), 2**64 - 1, member.revision()))
        session = api.session(Behavior="delete")
        api.put(f"kv/app/a?acquire={session}&flags=7")
        member.do("del", "/consul/app/a")
        member.do("put", "/consul/app/a", "new")
        api.put(f"session/destroy/{session}")
        self.assertEqual([(each["Flags"], each.get("Session")) for each in api.get("kv/app/a")], [(0, None)])
        api.must("DELETE", "kv/?recurse")
        self.assertEqual(member.keys("/"), [])

    def test_the_index_of_a_list_follows_its_deletions_and_nothing_else(self):
        member = self.member()
        api = member.consul
        for first in range(0, 1000, 100):
            api.put("txn", [{"KV": {"Verb": "set", "Key": f"app/{n:04}"}} for n in range(first, first + 100)])
        waiting = api.watch("kv/app/?keys")
        member.await_waiters(1)
        for _ in range(2):
            self.assertEqual(api.put("txn", [{"KV": {"Verb": "set", "Key": "other"}}])["Results"][0]["KV"]["ModifyIndex"], member.revision())
        api.must("DELETE", "kv/app/07?recurse")
        deleted, answer = member.revision(), Answer(waiting)
        self.assertEqual((answer.index, len(answer.value)), (deleted, 900))
        api.put("kv/other", "changed")
        began = time.monotonic()
        self.assertEqual(api.ask("GET", f"kv/app/?keys&index={deleted}&wait=200ms").index, deleted)
        self.assertGreaterEqual(time.monotonic() - began, 0.2)
        member.stop()
        member.start()
        self.assertEqual(api.ask("GET", "kv/app/?keys").index, deleted)
        member.do("compaction", "--physical", str(member.revision()))
        for path in "kv/app/?keys", "kv/app/0700":
            self.assertGreaterEqual(api.ask("GET", path).index, deleted)

    def test_no_change_slips_between_a_read_and_its_wait(self):
        """Four clients pass a counter round, so one lost wake-up stops them all."""
        api = self.member().consul
        api.put("kv/turn/0")

        def play(player):
            answer = api.ask("GET", "kv/turn/?keys")
            for turn in range(player, 200, 4):
                while answer.value != [f"turn/{turn}"]:
                    answer = api.ask("GET", f"kv/turn/?keys&index={answer.index}")
                api.put(f"kv/turn/{turn + 1}")
                api.must("DELETE", f"kv/turn/{turn}")

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(play, range(4)))
        self.assertEqual(api.get("kv/turn/?keys"), ["turn/200"])

    def test_waiting_queries_have_no_threads_and_are_bounded(self):
        member = self.member("--max-waiters=600")
        waiting = [member.consul.send("GET", "kv/a?raw&index=1") for _ in range(300)]
        member.await_waiters(300)
        self.assertLess(len(os.listdir(f"/proc/{member.process.pid}/task")), 100)
        self.assert_refused(member.consul.ask("GET", "kv/a?index=1"), 429, "--max-waiters")
        for connection in waiting[100:]:
            connection.close()
        member.await_waiters(100)
        member.consul.put("kv/a", "v")
        self.assertEqual({Answer(connection).text for connection in waiting[:100]}, {"v"})
        member.await_waiters(0)
        self.assertEqual(member.metric("keel_consul_failures_total"), 0)
        last = member.consul.watch("kv/a")
        member.await_waiters(1)
        member.stop()
        self.assert_refused(Answer(last), 500, "stopped")
        self.assertIn("stopped", member.log().splitlines()[-1])

    def test_a_lock_outlives_the_leader_and_then_its_session_by_the_delay(self):
        leader, member, other = self.cluster()
        api = member.consul
        holder, rival = api.session(TTL="10s", LockDelay="2s"), api.session()
        self.assertTrue(api.put(f"kv/lock?acquire={holder}", "mine"))
        renewed = time.monotonic()
        other.consul.put(f"session/renew/{holder}")
        leader.process.kill()
        eventually(lambda: api.ask("PUT", f"kv/lock?acquire={rival}").value is True, seconds=120)
        self.assertGreaterEqual(time.monotonic() - renewed, 22)
        self.assert_refused(api.ask("PUT", f"session/renew/{holder}"), 404, "not found")
        # A holder must learn that its member is cut off.
        waiting = api.watch("kv/lock?consistent")
        member.await_waiters(1)
        other.process.kill()
        self.assert_refused(Answer(waiting), 500, "No cluster leader")
        stale = api.ask("GET", "kv/lock?stale")
        self.assertEqual((stale.value[0]["LockIndex"], stale.headers["X-Consul-KnownLeader"]), (2, "false"))
        self.assertGreater(int(stale.headers["X-Consul-LastContact"]), 1000)

    def test_bad_input_is_refused_and_changes_nothing(self):
        member = self.member()
        for request, body, status, text in [
            ("PUT kv/a", "x" * 524289, 413, "too large"),
            ("DELETE kv//?recurse", None, 400, "empty"),
            ("DELETE kv?recurse", None, 400, "empty"),
            ("PUT kv/a/../b", "", 400, "empty"),
            ("GET kv/a//b", None, 301, ""),
            ("PUT agent/service/register", {"Name": "a", "Chek": {"TTL": "1s"}}, 400, 'unknown field "Chek"'),
            ("PUT agent/service/register", {"Name": "a", "Checks": [{"TTL": "1s", "Staus": "passing"}]}, 400, "Staus"),
            ("PUT catalog/deregister", {"Node": "a", "Service": "b"}, 400, "unknown field"),
            ("PUT txn", [{"KV": {"Verb": "delete-tree", "Prefix": "a"}}], 400, "unknown field"),
            ("PUT kv/a?cas=x", "", 400, "?cas"),
            ("PUT kv/a?cas=%zz", "", 400, "escape"),
            ("PUT kv/a?ns=team", "", 501, "?ns=team"),
            ("PUT txn", [{"KV": {"Verb": "set", "Key": "a"}}] * 129, 413, "too many operations"),
            ("PUT txn", [{"KV": {"Verb": "set", "Key": "a", "Value": "!"}}], 400, "base64"),
            ("PUT txn", [{"Node": {}}], 501, "other than KV"),
            ("PUT txn", "[" * 100000, 400, "levels"),
            ("PUT session/create", b'{"Name":"\xff"}', 400, "Request decode failed"),
            ("PUT session/create", {"TTL": "inf"}, 400, "TTL"),
            ("PUT agent/service/register", {"Name": "a", "Port": 65536}, 400, "Port"),
            ("PUT agent/service/register", {"Name": "/consul"}, 400, "slash"),
            ("PUT agent/service/register", {"Name": "a", "Address": "0.0.0.0"}, 400, "Invalid service address"),
            ("PUT agent/service/register", {"Name": "a", "Tags": ["x" * 30000]}, 400, "reduce"),
            ("PUT agent/service/register", {"Name": "a", "Connect": {"SidecarService": {}}}, 501, "mesh"),
            ("GET health/service/a?filter=" + "(" * 3000, None, 500, "levels"),
            ("GET kv/?recurse&filter=Key==a", None, 501, "?filter"),
            ("GET agent/members", None, 501, "gossip"),
        ]:
            with self.subTest(request[:50], text=text):
                self.assert_refused(member.consul.ask(*request.split(), body), status, text)
        self.assert_refused(member.consul.but(Content_Length="9000000").ask("PUT", "kv/a"), 413, "too large")
        self.assertEqual(member.revision(), 1)

    def test_the_limits_of_the_store_hold(self):
        member = self.member("--max-reply-bytes=3200000")
        api = member.consul
        for n in range(5):
            api.put(f"kv/big/{n}", "x" * 500000)
        self.assert_refused(api.ask("GET", "kv/big/?recurse"), 429, "--max-reply-bytes")
        results = api.put("txn", [{"KV": {"Verb": verb, "Key": "big/0"}} for verb in ("get", "delete", "get-or-empty")])["Results"]
        self.assertEqual([each["KV"]["Value"] for each in results], [b64("x" * 500000), None])
        member.do("namespace", "set", "/consul/team/", "--max-keys=1")
        api.put("kv/team/a")
        self.assert_refused(api.ask("PUT", "kv/team/b"), 429, "/consul/team/")
        member.call("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=member.call("maintenance/status")["header"]["member_id"])
        self.assert_refused(api.ask("PUT", "kv/c"), 429, "full")
        self.assertTrue(api.must("DELETE", "kv/team/a"))

    def test_large_locks_are_freed_in_steps_unless_an_older_version_may_apply_the_end(self):
        member = self.member()
        api = member.consul

        def steps(sessions, end):
            for n in range(12):
                self.assertTrue(api.put(f"kv/job/{n}?acquire={sessions[n % len(sessions)]}", "x" * 500000))
            api.put(end)
            self.assert_refused(api.ask("PUT", f"session/renew/{sessions[0]}"), 404, "not found")
            eventually(lambda: not api.get("session/list"))
            entries = api.get("kv/job/?recurse")
            self.assertEqual([(each.get("Session"), each["Value"] == b64("x" * 500000)) for each in entries], [(None, True)] * 12)
            return len({each["ModifyIndex"] for each in entries})

        session = api.session(LockDelay="1ms")
        self.assertEqual(steps([session], f"session/destroy/{session}"), 2)
        api.put("agent/check/register", {"Name": "alive", "TTL": "1h", "Status": "passing"})
        self.assertEqual(steps([api.session(LockDelay="1ms", TTL="1h", Checks=["alive"]) for _ in range(3)], "agent/check/fail/alive"), 2)
        member.do("downgrade", "enable", "0.3")
        session = api.session()
        self.assertEqual(steps([session], f"session/destroy/{session}"), 1)

    def test_no_limit_refuses_a_renewal(self):
        member = self.member()
        api = member.consul
        session = api.session(TTL="1h")
        api.register("web", Check={"TTL": "1h", "Status": "passing"})
        member.do("namespace", "set", "/keel/consul/sessions/", "--requests-per-second=1")
        member.call("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=member.call("maintenance/status")["header"]["member_id"])
        for _ in range(10):
            api.put(f"session/renew/{session}")
        self.assert_refused(api.ask("PUT", "agent/check/warn/service:web"), 429, "full")
        self.assertEqual(member.metric("etcd_debugging_lease_renewed_total"), 11)

    def test_a_downgrade_stops_the_writes(self):
        member = self.member()
        member.consul.put("kv/a", "v")
        member.do("downgrade", "enable", "0.2")
        self.assert_refused(member.consul.ask("PUT", "kv/a"), 500, "downgrade")
        self.assertEqual(member.consul.get("kv/a?raw"), "v")
