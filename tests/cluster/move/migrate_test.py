"""keelctl migrate, from real etcd clusters."""

import shutil

from backups import restore_flags
from harness import (
    AUTHORITY,
    KEELCTL,
    LOOPBACK,
    Server,
    b64,
    certify,
    eventually,
    on_terminal,
    read,
    serving,
    showing,
)
from moving import ETCD, Balancer, MoveCase, fill, leader, repeating, revision

CLOSED = "serves clients after `keelctl migrate cutover`"
EVERYTHING = {"key": b64("\0"), "range_end": b64("\0")}


def is_stopped(etcd):
    return "alarms" in etcd.call("maintenance/alarm")


def crash(server):
    server.process.kill()
    server.process.wait()


class Migrate(MoveCase):
    def assert_same(self, etcd, keel):
        self.assertEqual(revision(keel), revision(etcd))
        self.assertTrue(keel.call("kv/range", **EVERYTHING).get("kvs") == etcd.call("kv/range", **EVERYTHING).get("kvs"))

    def test_three_members_move_under_load_while_both_leaders_fail(self):
        self.begin(etcds=3, keels=3, keel_flags=["--max-request-bytes=16384"])
        failing = [leader(self.etcds), leader(self.keels)]
        etcd = next(server for server in self.etcds if server not in failing)
        fill(etcd, "old/", 600)
        fill(etcd, "large/", 600)
        etcd.do("del", "old/0000003")
        etcd.do("compaction", "--physical", str(revision(etcd)))
        etcd.do("del", "--prefix", "old/00001")
        balancer = Balancer(self, etcd)
        self.spawn("seen", KEELCTL, f"--endpoints={balancer.url}", "watch", "--prefix", "load/", f"--rev={revision(etcd)}")
        with repeating(lambda number: etcd.call("kv/put", key=b64(f"load/{number:06}"))):
            self.follow()
            etcd.do("del", "--prefix", "large/")  # This revision takes several steps.
            for server in failing:
                crash(server)
            eventually(lambda: etcd.ctl("--command-timeout=1s", "put", "after", "election").returncode == 0)
            reached = revision(etcd)
            self.assertTrue(failing[1].start())
            eventually(lambda: self.status()["copied_revision"] >= reached)
            balancer.passes = lambda data, is_request: False  # The watcher falls behind, and catches up at Keel.
            etcd.do("put", "load/x", "")
            self.assertIn("hashes match", self.migrate("cutover"))
        self.assertIn("corrupt", etcd.ctl("put", "a", "1").text)
        for keel in self.keels:
            self.assert_same(etcd, keel)
        balancer.switch(keel)
        balancer.passes = lambda data, is_request: True
        keel.do("put", "load/y", "")
        eventually(lambda: "load/y" in read("seen"))
        keys = keel.do("get", "--prefix", "load/", "--keys-only", "--sort-by=MODIFY").split()
        self.assertEqual([line for line in read("seen").split() if line.startswith("load/")], keys)
        crash(keel)
        self.assertTrue(keel.start())
        self.assertEqual(len({server.call("maintenance/hashkv")["hash"] for server in self.keels}), 1)
        self.assertIn("cut-over is complete", self.migrate("abort", code=1))

    def test_leases_live_while_they_are_renewed_at_either_side(self):
        etcd, keel = self.begin()
        follower = self.follow()
        for lease, ttl in (1, 3), (2, 3), (-3, 600), (4, 600):
            etcd.call("lease/grant", ID=lease, TTL=ttl)
        etcd.call("lease/revoke", ID=4)
        with repeating(lambda _: etcd.call("lease/keepalive", ID=1)):
            with repeating(lambda _: etcd.call("lease/keepalive", ID=2)):
                lock = etcd.call("lock/lock", name=b64("lock"), lease=1)["key"]
                etcd.do("put", "abandoned", "v", "--lease=2")
                self.assertIn("3 leases", self.migrate("cutover"))
            final = revision(etcd)
            eventually(lambda: keel.do("get", "abandoned") == "")
            self.assertEqual(revision(etcd), final, "a lease has expired at etcd after the cut-over")
            self.assertEqual(keel.call("lease/timetolive", ID=1, keys=True)["keys"], [lock])
        self.assertEqual(keel.call("lease/keepalive", ID=-3)["result"]["TTL"], "600")
        for lease in 1, -3:
            keel.call("lease/revoke", ID=lease)
        self.assertNotIn("kvs", keel.call("kv/range", key=lock))
        crash(etcd)
        self.assertEqual(follower.wait(60), 0)

    def test_a_restore_to_before_the_cut_over_serves_clients(self):
        etcd, keel = self.begin(keel_flags=["--archive-dir=archive", "--archive-interval=100ms"])
        eventually(lambda: keel.metric("keel_archive_last_base_timestamp_seconds"))
        etcd.call("lease/grant", ID=7, TTL=600)
        etcd.do("put", "leased", "v", "--lease=7")
        for number in range(3, 9):
            etcd.do("put", "k", str(number))
            if number == 6:
                etcd.do("compaction", "--physical", "4")
                self.follow()
        eventually(lambda: revision(etcd) == self.status()["copied_revision"])
        keel.do("snapshot", "save", "backup")
        self.migrate("cutover")
        eventually(lambda: keel.metric("keel_archive_lag_seconds") == 0)
        keel.do("archive", "verify", "archive")
        self.assertIn("had compacted", keel.ctl("restore", "--from=archive", "--to-revision=3").text)
        for words, value in [("restore --from=archive --to-revision=5", "5"), ("restore --from=archive --to-revision=7 --advance-revision", "7"),
                             ("snapshot restore backup", "8"), ("snapshot restore backup --keep-migrating", None)]:
            restored = Server(self)
            self.assertEqual("before the cut-over" in keel.do(*words.split(), *restore_flags(restored)), value is not None)
            self.assertTrue(restored.start(), restored.log())
            if value is None:
                self.assertIn(CLOSED, str(restored.call("kv/put", key=b64("k"))))
                continue
            self.assertEqual(restored.do("put", "k", "new", "--prev-kv").split(), ["OK", "k", value])
            restored.do("lease", "revoke", "7")
            self.assertEqual(restored.do("get", "leased"), "")

    def test_users_and_their_later_changes_move(self):
        etcd, keel = self.begin()
        etcd.enable_auth()
        self.login = ["--from-user=ann:pw"]
        self.assertIn("permission denied", self.migrate("start", code=1))
        self.login = ["--from-user=root:pw"]
        self.follow()
        for method in "step", "status":
            self.assertIn("permission denied", str(keel.call(f"keel/migration/{method}", keel.login("ann"))))
        for words in "user delete bob", "user add eve:new", "user grant-role eve ann", "put ann/a 1":
            etcd.do("--user=root:pw", *words.split())
        self.migrate("cutover")
        self.assertEqual(keel.do("--user=eve:new", "get", "ann/a"), "ann/a\n1\n")
        self.assertIn("permission denied", keel.ctl("--user=ann:pw", "put", "bob/a", "1").text)
        self.assertIn("authentication failed", keel.ctl("--user=bob:pw", "get", "bob/a").text)

    def test_root_is_known_by_its_certificate_on_both_sides(self):
        certify("ca", AUTHORITY, by="ca")
        certify("server", LOOPBACK)
        certify("root")
        flags = [*serving("server"), "--client-cert-auth"]
        etcd, keel = self.started(*flags, scheme="https", program=ETCD), self.started(*flags, scheme="https")
        self.etcds, self.keels = [etcd], [keel]
        self.login = showing("root") + [flag.replace("--", "--from-") for flag in showing("root")]
        etcd.enable_auth(*showing("root"))
        self.follow()
        etcd.do(*showing("root"), "put", "a", "1")
        self.migrate("cutover")
        self.assertEqual(keel.do(*showing("root"), "get", "a"), "a\n1\n")

    def test_keel_refuses_clients_until_the_cut_over_also_after_a_crash(self):
        etcd, keel = self.begin()
        fill(etcd, "a/", 300)
        self.follow()
        for _ in range(2):
            for method in "kv/range", "kv/put", "kv/deleterange", "kv/compaction", "lease/grant", "lease/timetolive", "lease/keepalive", "watch":
                self.assertIn(CLOSED, str(keel.call(method, key=b64("a"))), method)
            self.assertIn(CLOSED, keel.ctl("role", "add", "r").text)
            self.assertIn("migration is under way", keel.ctl("downgrade", "enable", "0.2").text)
            crash(keel)
            self.assertTrue(keel.start())
        etcd.do("compaction", "3")
        self.assertIn("hashes match", self.migrate("cutover"))
        self.assertIn("compacted", keel.ctl("get", "a", "--rev=2").text)
        keel.stop()
        self.assertTrue(keel.start())
        self.assert_same(etcd, keel)
        etcd.do("alarm", "disarm")
        self.assertIn("stop etcd", self.migrate("status", code=1))

    def test_an_interrupted_load_resumes(self):
        etcd, keel = self.begin(keel_flags=["--max-request-bytes=8192"])
        fill(etcd, "a/", 300)
        etcd.do("put", "large", "x" * 9000)
        shown = on_terminal(keel, "migrate", "start", f"--from={etcd.url}")
        self.assertRegex(shown, r"(?s)loading \[#.*restart Keel's members with --max-request-bytes")
        self.assertEqual(self.status()["keys"], 300)
        self.assertIn("no snapshot has been loaded", self.migrate("cutover", code=1))
        keel.stop()
        keel.set("--max-request-bytes=20000")
        self.assertTrue(keel.start())
        self.assertIn(CLOSED, str(keel.call("kv/range", key=b64("a"))))
        etcd.do("del", "a/0000001")
        self.follow()
        self.assertIn("hashes match", self.migrate("cutover"))
        self.assert_same(etcd, keel)

    def test_a_compaction_past_the_copy_stops_the_move_and_not_etcd(self):
        etcd, keel = self.begin()
        follower = self.follow()
        follower.terminate()
        self.assertEqual(follower.wait(), 5)
        fill(etcd, "a/", 400)
        etcd.do("compaction", "4")
        self.assertEqual(self.status()["lag"], 4)
        for command in "start", "cutover":
            self.assertIn("compacted its history to revision 4, past the copy's revision 1", self.migrate(command, code=1))
        etcd.do("put", "a", "1")
        self.assertIn(CLOSED, str(keel.call("kv/range", key=b64("a"))))

    def test_a_failed_cut_over_never_leaves_both_open(self):
        etcd, keel = self.begin()
        self.follow()
        self.assertIn("etcd accepts writes", self.migrate("cutover", "--max-pause=1us", code=1))
        etcd.do("put", "a", "1")
        eventually(lambda: self.status()["lag"] == 0)  # The follower has taken over again.

        loses_requests = Balancer(self, keel, lambda data, is_request: not is_stopped(etcd))
        cutover = self.spawn("cutover.log", *self.argv("cutover", via=loses_requests))
        eventually(lambda: is_stopped(etcd))
        cutover.kill()
        cutover.wait()
        self.assertTrue(self.status()["etcd_stopped"])
        self.migrate("abort")
        etcd.do("put", "a", "2")
        eventually(lambda: self.status()["lag"] == 0)

        loses_answers = Balancer(self, keel, lambda data, is_request: keel.call("keel/migration/status")["state"]["phase"] != "OPEN")
        self.assertIn("Keel may have opened", self.migrate("cutover", "--command-timeout=1s", via=loses_answers, code=1))
        self.assertTrue(is_stopped(etcd))
        self.assertIn("Keel is open", self.migrate("cutover"))
        self.assert_same(etcd, keel)

    def test_an_etcd_with_other_data_under_the_same_id_is_found_out(self):
        etcd, _ = self.begin()
        etcd.do("put", "a", "1")
        self.follow().kill()
        crash(etcd)
        shutil.rmtree(etcd.name)
        self.assertTrue(etcd.start())
        self.assertIn("behind the copy's revision", self.migrate("cutover", code=1))
        etcd.do("put", "a", "2")
        self.assertIn('the key "a" differs', self.migrate("cutover", code=1))
        self.assertFalse(is_stopped(etcd))

    def test_wrong_clusters_are_refused(self):
        etcd, keel = self.begin()
        used = self.started()
        used.do("put", "a", "1")
        self.follow()
        for target, source, why in (
            (used, etcd, "empty data directories"),
            (used, used, "the same cluster"),
            (etcd, used, "must name Keel 0.3"),
            (keel, used, "Keel is a copy of cluster"),
            (used, Server(self), "connection refused"),
        ):
            done = target.ctl("migrate", "start", f"--from={source.url}")
            self.assertEqual(done.returncode, 1)
            self.assertIn(why, done.text)
        used.do("put", "a", "2")
        etcd.call("maintenance/alarm", action="ACTIVATE", memberID=7, alarm="CORRUPT")
        for command in "cutover", "abort":
            self.assertRegex(self.migrate(command, code=1), "CORRUPT alarm,? for member 7")
        self.assertTrue(is_stopped(etcd))

    def test_steps_that_do_not_fit_change_nothing(self):
        keel = self.started()

        def step(sequence, driver=9, **body):
            return str(keel.call("keel/migration/step", driver=driver, sequence=sequence, **body))

        def changes(mod, version, create=2, sub=0, key="a", **more):
            return {"changes": [{"kv": {"key": b64(key), "mod_revision": mod, "create_revision": create, "version": version}, "sub": sub}], **more}

        step(0, claim={"epoch": 1})
        for _ in range(2):  # The snapshot's revision was bumped to 50, and the step is repeated.
            self.assertIn("'complete_revision': '50'", step(1, changes=changes(5, 3, snapshot_compact_revision=50, ends_snapshot=True)))
        keel.stop()
        self.assertTrue(keel.start())
        for why, body in (
            ("leaves a gap", {"changes": changes(52, 4)}),
            ("leaves a gap", {"changes": changes(51, 4, sub=1)}),
            ("skips a version", {"changes": changes(51, 5)}),
            ("creates a key that exists", {"changes": changes(51, 1, create=51)}),
            ("does not exist", {"changes": changes(51, 0, create=0, key="b")}),
            ("cannot open at revision 51", {"open": {"revision": 51}}),
            ("no valid TTL", {"open": {"revision": 50, "lease_id_deltas": [1]}}),
            ("root user", {"accounts": {"enabled": True}}),
            ("taken over", {"driver": 8, "open": {"revision": 50}}),
            ("taken over", {"driver": 8, "claim": {"epoch": 1}}),
        ):
            self.assertIn(why, step(2, **body))
        step(2, changes=changes(51, 4))
        self.assertIn("cannot open", step(3, open={"revision": 51}), "the revision may have more changes")
        step(3, changes=changes(51, 5, sub=1, ends_revision=True))
        step(4, open={"revision": 51})
        self.assertIn("taken over", step(5, changes=changes(52, 6)))
        self.assertEqual(keel.call("kv/range", key=b64("a"))["kvs"][0]["version"], "5")
