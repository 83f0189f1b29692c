"""Tests `keelctl locks` for all protocols, and that renewals wait for nobody."""

import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess
import time

from harness import KEELCTL, KEELD, b64, eventually, read, released
from protocols import LayersCase, wire

QUEUED = wire.EPHEMERAL | wire.SEQUENTIAL


def locks(member, *words):
    return {lock["name"]: lock for lock in json.loads(member.do("locks", *words, "-w", "json"))["locks"]}


def enqueue(member, name, lease, ttl=200, token="", value=""):
    member.call("lease/grant", token, ID=lease, TTL=ttl)
    return int(member.must("kv/put", token, key=b64(f"{name}/{lease:x}"), value=b64(value), lease=lease)["header"]["revision"])


def acquire(api, *keys, **fields):
    session = api.session(**fields)
    for key in keys:
        assert api.put(f"kv/{key}?acquire={session}")
    return session


class LocksTest(LayersCase):
    def test_an_undo_neither_takes_a_lock_nor_gives_one_back(self):
        member = self.member()
        enqueue(member, "/released", 7)
        member.consul.put("kv/old", "before")
        before = member.revision()
        member.do("del", "/released/7")
        enqueue(member, "/job", 9)
        acquire(member.consul, "old", "new")
        self.assertIn("skipped", member.ctl("undo", "/", f"--to-revision={before}", "--overwrite", "--delete-new", "--yes").text)
        self.assertEqual((sorted(locks(member)), member.consul.get("kv/old")[0]["Value"]), (["/job", "new", "old"], None))

    def test_a_rate_does_not_fail_a_command_that_has_run(self):
        member = self.member()
        member.do("namespace", "set", "/r/", "--requests-per-second=1")
        member.do("lock", "/r/job", "true")
        self.assertEqual(member.must("lease/leases").get("leases", []), [])

    def test_a_lock_needs_only_the_right_to_its_name_when_authentication_begins(self):
        member = self.member()
        keys = member.do("--user=ann:pw", "lock", "ann/job", "--", KEELCTL, f"--endpoints={member.url}", "get", "", "--prefix", "--keys-only")
        self.assertEqual([key[:7] for key in keys.split() if "job" in key], ["ann/job"] * 2)

    def test_the_work_of_a_stopped_or_killed_keelctl_ends_with_its_lease(self):
        member = self.member()
        holders = {}
        for how in signal.SIGKILL, signal.SIGSTOP:
            work = f"flock {how.name} sh -c 'touch {how.name}.runs; sleep 100'; true"
            holders[how] = self.spawn(f"{how.name}.log", KEELCTL, f"--endpoints={member.url}", "lock", "--ttl=4", how.name, "--", "sh", "-c", work)
            eventually(lambda how=how: os.path.exists(f"{how.name}.runs"))
            holders[how].send_signal(how)
        for how in holders:
            member.do("lock", how.name, "--", "flock", "--timeout=1", how.name, "true")
        holders[signal.SIGSTOP].send_signal(signal.SIGCONT)
        self.assertEqual(holders[signal.SIGSTOP].wait(), 1)
        self.assertIn("the lock could not be kept", read("SIGSTOP.log"))

    def test_a_rate_only_slows_a_holder_that_watches_its_key(self):
        member = self.member()
        session = acquire(member.consul, "app/lock")
        member.do("namespace", "set", "/consul/app/", "--requests-per-second=4")
        began = time.monotonic()
        for query in ["lock?consistent", "?recurse&index=1"] * 4:
            self.assertEqual(member.consul.get("kv/app/" + query)[0]["Session"], session)
        self.assertGreater(time.monotonic() - began, 0.9)

    def test_any_member_lists_the_holders_of_all_protocols(self):
        first, second, asked = self.cluster("--zookeeper-list-sessions")
        token = enqueue(first, "/job", 9, value='{"keel_holder":1,"host":"web-1","pid":4,"program":"cron","user":"ann","note":"a\\nb"}')
        enqueue(first, "/job", 8)
        second.send("lease/keepalive", body={"ID": 9}, source="127.0.0.5").getresponse().read()
        enqueue(first, "/vote", 7, value="me")
        session = acquire(first.consul.but("127.0.0.6"), "jobs/a", Name="nightly", TTL="60s")
        holder, waiter = second.session(source="127.0.0.7"), first.session()
        holder.pipeline([wire.create("/l"), wire.create("/rw"), wire.create("/l/z-lock-", flags=QUEUED), wire.create("/controller", flags=wire.EPHEMERAL)])
        waiter.create("/l/a-lock-", flags=QUEUED)
        for client, side in (holder, "READ"), (waiter, "READ"), (waiter, "WRIT"), (waiter, "READ"):
            client.create(f"/rw/x-__{side}__", flags=QUEUED)

        found = locks(asked)
        self.assertEqual(
            {name: (lock["protocol"], lock["kind"], lock["holders"], lock.get("waiters"), lock["places"][0]["session"], lock["places"][0]["address"].split(":")[0])
             for name, lock in found.items()},
            {"/job": ("etcd", "lock", 1, 1, "9", "127.0.0.5"), "/vote": ("etcd", "election", 1, 0, "7", "127.0.0.1"),
             "jobs/a": ("consul", "lock", 1, None, session, "127.0.0.6"), "/l": ("zookeeper", "lock", 1, 1, hex(holder.session), "127.0.0.7"),
             "/rw": ("zookeeper", "read-write lock", 2, 2, hex(holder.session), "127.0.0.7"),
             "/controller": ("zookeeper", "ephemeral node", 1, None, hex(holder.session), "127.0.0.7")})
        self.assertEqual([found[name]["places"][0]["token"] for name in ("/job", "jobs/a", "/controller")],
                         [token, first.consul.get("kv/jobs/a")[0]["ModifyIndex"], holder.must(wire.EXISTS, "/controller", False).czxid])
        self.assertRegex(asked.do("locks"), r"(?s)ann@web-1 cron\[4\]: a\\nb .*nightly on node 127.0.0.6")
        self.assertEqual(list(locks(asked, "list", "JOB", "--protocol=consul")), ["jobs/a"])
        self.assertIn("the first 2 of 6", asked.do("locks", "list", "--limit=2"))
        self.assert_refused(asked.ctl("locks", "list", "--protocol=redis"), "use one of etcd")
        self.assert_refused(asked.ctl("locks", "break", "/rw", "--yes"), "choose one with --session")
        self.assertIn("  /controller\n", asked.do("locks", "break", "/rw", f"--session={holder.session:#x}", "--dry-run"))
        self.assertIn("127.0.0.7", asked.do("zookeeper", "get", "/controller"))
        self.assertRegex(wire.word(second.zookeeper, "cons"), rf" /127.0.0.7:\d+\[1\]\(.*sid={holder.session:#x},")
        self.assertIn(f"{holder.session:#x}:\n\t/controller\n", wire.word(asked.zookeeper, "dump"))

        # A holder's age counts from the hand-over, and not from its request.
        eventually(lambda: locks(asked)["/l"]["places"][1]["age_min"] > 1.5)
        began = time.monotonic()
        first.must("lease/revoke", ID=9)
        holder.must(wire.CLOSE)
        for name in "/job", "/l":
            self.assertLess(locks(asked)[name]["places"][0]["age_min"], time.monotonic() - began)

    def test_a_broken_lock_passes_on_after_its_ttl_through_a_change_of_leader(self):
        leader, member, _ = self.cluster()
        session = acquire(member.consul, "c", TTL="10s", LockDelay="1ms")
        client = member.session(timeout=5000)
        began = time.monotonic()
        client.create("/z", flags=wire.EPHEMERAL)
        enqueue(member, "/e", 1, ttl=5)
        enqueue(member, "/e", 2)
        self.spawn("break.log", KEELCTL, f"--endpoints={member.url}", "locks", "break", "/e", "--yes")
        for name in "/z", "c":
            member.do("locks", "break", name, "--yes", "--no-wait")
        eventually(lambda: "no longer renewed" in read("break.log"))
        leader.kill()
        eventually(lambda: member.ctl("put", "k", "v").returncode == 0)
        self.assertEqual((member.renew(1), member.renew(2), member.consul.ask("PUT", f"session/renew/{session}").status), (0, 200, 404))

        timeouts = set()

        def count_holders():
            member.renew(1)
            with contextlib.suppress(ConnectionError):  # No answer comes between the lease's end and that of the node.
                timeouts.add(member.session(of=client).timeout)
            held = [lock["places"][0].get("breaking", False) for lock in member.must("keel/lock/list", text=b64("/"))["locks"]]
            self.assertTrue(held == [True, True] or time.monotonic() - began >= 5, held)
            return sum(held)

        eventually(lambda: count_holders() == 0)
        self.assertEqual(timeouts | {member.session(of=client).timeout}, {0})
        eventually(lambda: "The holder has lost the lock" in read("break.log"))
        # A holder that gives up need not be waited for.
        member.consul.put(f"session/destroy/{session}")
        acquire(member.consul, "c")

    def test_a_broken_session_learns_of_its_end_only_when_its_other_nodes_are_gone(self):
        member = self.member()
        other, told, waiter, semaphore = (member.session(timeout=6000) for _ in range(4))
        other.pipeline([wire.create(name) for name in ("/a", "/b", "/c")] + [wire.create("/b/lock-", flags=QUEUED)])
        told.create("/a/lock-", flags=QUEUED)
        waiter.create("/c/lock-", flags=QUEUED)
        waiter.create("/b/lock-", flags=QUEUED)
        semaphore.create("/s", flags=wire.EPHEMERAL)
        other.must(wire.CLOSE)
        for name in "/c", "/s", "/a":
            member.do("locks", "break", name, "--yes", "--no-wait")
        self.assertEqual(member.session(of=told).timeout, 0)
        untold = {"/b": waiter, "/s": semaphore}

        def are_told():
            for name, client in list(untold.items()):
                with contextlib.suppress(ConnectionError):
                    self.assertEqual(member.session(of=client).timeout, 0)
                    self.assertNotIn(name, locks(member))
                    del untold[name]
            return not untold

        eventually(are_told)

    def test_a_break_asks_and_spares_a_new_holder_and_outlasts_a_restart(self):
        member = self.member()
        for name, lease in ("/e", 1), ("/other", 1), ("/e", 2):
            enqueue(member, name, lease)
        acquire(member.consul, "timeless")
        acquire(member.consul, "delayed", TTL="60s")
        self.assert_refused(member.ctl("locks", "break", "timeless", "--yes"), "has no TTL")
        self.assert_refused(member.ctl("locks", "break", "delayed"), "lock delay of 15s")
        self.assert_refused(member.ctl("locks", "break", "/none", "--yes"), "nobody holds")
        self.assert_refused(member.ctl("locks", "break", "/e", stdin=b"n\n"), "(?s)also loses:\n  /other/1\n.*nothing was changed")
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        with subprocess.Popen([KEELCTL, f"--endpoints={member.url}", "locks", "break", "/e"], **pipes) as asking:
            asking.stdout.readline()
            member.do("del", "/e/1")
            self.assertIn(b"changed hands", asking.communicate(b"y\n")[1])
        self.assertEqual((member.renew(1), member.renew(2)), (200, 200))

        alarm = {"alarm": "NOSPACE", "memberID": member.must("maintenance/status")["leader"]}
        member.must("maintenance/alarm", action="ACTIVATE", **alarm)
        member.do("locks", "break", "/e", "--no-wait", stdin=b"y\n")
        member.must("maintenance/alarm", action="DEACTIVATE", **alarm)
        member.kill()
        member.up()
        self.assertEqual((member.renew(1), member.renew(2)), (200, 0))
        self.assertIn("being broken", member.do("locks", "show", "/e"))

        holder = self.spawn("holder.log", KEELCTL, f"--endpoints={member.url}", "lock", "--ttl=3", "/run", "--", "sleep", "600")
        eventually(lambda: "/run" in locks(member))
        member.do("locks", "break", "/run", "--yes")
        self.assertEqual(holder.wait(30), 1, read("holder.log"))

    def test_rights_and_the_audit_log(self):
        member = self.member("--audit-log=audit")
        for name, lease in ("ann/own", 1), ("ann/shared", 2), ("bob/secret", 2):
            enqueue(member, name, lease)
        member.session().create("/z", flags=wire.EPHEMERAL)
        member.enable_auth()
        for user in "ann", "bob":
            member.do("--user=root:pw", "role", "grant-permission", user, "readwrite", "/consul/both/", "--prefix")
        acquire(member.consul.but(X_Consul_Token=member.login("ann")), "both/c", Name="private", TTL="60s")
        self.assert_refused(member.ctl("locks"), "user name is empty")
        self.assertEqual(list(locks(member, "--user=ann:pw")), ["ann/own", "ann/shared", "both/c"])
        self.assertEqual(len(locks(member, "--user=root:pw")), 5)
        self.assertNotIn("private", member.do("locks", "--user=bob:pw"))
        for user, name, reason in ("ann", "bob/secret", "may not read"), ("ann", "/z", "may not read"), ("ann", "ann/shared", "denied"), ("bob", "both/c", "denied"):
            self.assert_refused(member.ctl("locks", "break", name, "--yes", f"--user={user}:pw"), reason)
        for name in "ann/own", "both/c":
            member.do("locks", "break", name, "--yes", "--no-wait", "--user=ann:pw")
        member.stop()
        lines = [json.loads(line) for line in read("audit").splitlines() if "LockBreak" in line]
        self.assertEqual([(line["user"], line["keys"][0]["key"], line["outcome"]) for line in lines],
                         [("ann", "ann/shared", "denied"), ("bob", "both/c", "denied"), ("ann", "ann/own", "ok"), ("ann", "both/c", "ok")])
        self.assertEqual(lines[2]["leases"], [f"{1:016x}"])

    def test_a_break_waits_for_the_cluster_version(self):
        older = released("keeld", "0.3")
        member, _, last = self.cluster()
        enqueue(member, "/early", 1)
        enqueue(member, "/late", 2)
        member.do("locks", "break", "/early", "--yes", "--no-wait")
        member.do("downgrade", "enable", "0.3")
        eventually(lambda: member.do("upgrade", "status").count("ready to be downgraded") == 3)
        for program in older, KEELD:
            last.stop()
            last.program = program
            last.up()
            self.assert_refused(member.ctl("locks", "break", "/late", "--yes"), "need version 0.4 on every member")
            self.assertEqual((list(locks(member)), last.renew(2)), (["/early", "/late"], 200))
        member.do("downgrade", "cancel")
        member.do("locks", "break", "/late", "--yes", "--no-wait")
        self.assertEqual(last.renew(2), 0)

    def test_renewals_overtake_a_neighbours_slow_write(self):
        members = leader, _ = self.cluster("--max-txn-ops=20000", "--election-timeout=2500", size=2)
        leader.must("kv/txn", success=[{"request_put": {"key": b64(f"n/{i}")}} for i in range(20_000)])
        enqueue(leader, "/e", 1)
        session = acquire(leader.consul, "c", TTL="60s")
        leader.consul.register("web", Check={"TTL": "60s", "Status": "passing"})
        leader.eureka.must("POST", "apps/A", {"instance": {"instanceId": "a", "app": "A", "hostName": "h", "ipAddr": "127.0.0.2"}})

        def slow_write(compares):
            compare = {"key": b64("n/"), "range_end": b64("n0"), "target": "VERSION", "version": 1}
            return leader.send("kv/txn", body={"compare": [compare] * compares, "success": [{"request_put": {"key": b64("done")}}]})

        def unapplied():
            status = leader.must("maintenance/status")
            return int(status["raftIndex"]) - int(status["raftAppliedIndex"])

        def ping(client):
            """A session of 3 s is answered only within a second of a renewal."""
            began = time.monotonic()
            eventually(lambda: client.ask(wire.PING) and time.monotonic() - began > 1.2)

        clients = [member.session(timeout=3000) for member in members]
        # These writes compare 600 million keys. The test does not wait for their end.
        for _ in range(3):
            slow_write(10_000)
        # The pings keep the short sessions alive while the writes reach the log.
        eventually(lambda: all(client.ask(wire.PING) for client in clients) and unapplied() >= 3)
        with concurrent.futures.ThreadPoolExecutor(10) as pool:
            calls = [pool.submit(ping, client) for client in clients]
            for member in members:
                member.send("lease/keepalive", body={"ID": 404})
                member.send("lease/timetolive", body={"ID": 1})
                calls += [pool.submit(member.consul.put, f"session/renew/{session}"), pool.submit(member.consul.put, "agent/check/pass/service:web"),
                          pool.submit(member.eureka.put, "apps/A/a")]
                self.assertEqual(member.renew(1), 200)
            for call in calls:
                call.result()
        self.assertGreater(unapplied(), 0)
