"""A restore that differs among the members passes over no write that one of them holds (docs/operations.md)."""

import shutil

from harness import (
    AUTHORITY,
    KEELCTL,
    LOOPBACK,
    Server,
    certify,
    introduce,
    must,
    serving,
)
from members import lose
from outage_test import QUICK, OutageCase, kill, set_aside
from with_log_test import founding_flags


def restore(member, backup, *flags, alone=False):
    shutil.rmtree(member.name, ignore_errors=True)
    founding = [flag for flag in founding_flags(member) if not (alone and flag.startswith("--initial-cluster="))]
    if alone:
        founding.append(f"--initial-cluster={member.settings['name']}={member.peer_url}")
    must(KEELCTL, "snapshot", "restore", backup, f"--data-dir={member.name}", *founding, *(flags or ["--advance-revision"]))
    member.launch()


class UnevenRestoreTest(OutageCase):
    def back_up(self, member):
        self.put(member, "early")
        member.do("snapshot", "save", "older")
        for _ in range(10):
            self.put(member)
        member.do("snapshot", "save", "newer")

    def test_a_majority_with_less_data_waits_for_the_restored_member(self):
        self.back_up(*self.launch(*self.static(1)))
        a, *others = self.static(3)
        restore(a, "newer")
        self.says(a, "a founding needs")
        for member in others:
            member.launch()
        for revision, source in (1, ("older", "--bump-revision=1000", "--mark-compacted")), (1002, ("newer",)):
            self.advice(rf"but this one is at entry \d+ \(revision {revision}\)", *others)
            kill(*others)
            for member in others:
                restore(member, *source)
        self.assertTrue(all(map(self.has, (a, *others))))

    def test_a_late_member_keeps_its_newer_backup(self):
        self.back_up(*self.launch(*self.static(1)))
        a, *others = self.static(3)
        for member in others:
            restore(member, "older")
        self.ready(*others)
        restore(a, "newer")
        self.says(a, "choose the side to keep")
        self.assertEqual(set_aside(), [])

    def test_a_forced_start_yields_to_a_newer_backup(self):
        for alone in False, True:
            a, b, c = self.launch(*self.static(3))
            c.stop()
            self.back_up(a)
            kill(a, b)
            c.launch()
            self.advice("the quorum is lost", c)
            restore(a, "newer", alone=alone)
            self.advice("whose backup reaches further", c)
            kill(c)
            c.set("--force-new-cluster")
            self.refuses(c, "has been restored from a backup with later writes")
            kill(a)

    def test_a_restore_does_not_take_the_survivors_restart_for_consent(self):
        for token in "etcd-cluster", "new":
            a, b, c = self.launch(*self.static(3))
            self.back_up(c)
            kill(a, b)
            self.advice("the quorum is lost", c)
            for member in a, b:
                member.set(f"--initial-cluster-token={token}")
                restore(member, "older")
                self.says(member, "may hold later writes")
            c.set(self.advice(r"on its latest directory, which loses nothing.*stop the restored members.*(--recover=\S+)", c)[1])
            kill(c)
            self.advice("may be restarting", a)
            self.assertTrue(self.has(*self.launch(c)))
            self.assertNotIn("founded the cluster", a.log()[a.log_start:])
            kill(a, b, c)

    def test_a_static_member_that_was_restored_alone_yields_to_its_former_majority(self):
        a, b, c = self.launch(*self.static(3))
        self.back_up(a)
        kill(a, b, c)
        a.set(f"--initial-cluster={a.name}={a.peer_url}")
        restore(a, "older")
        self.ready(a)
        self.launch(b, c)
        self.advice("this name and address are listed in cluster", a)
        kill(b, c)
        self.advice("is away now", a)
        self.launch(b, c)
        self.wait(lambda: b.ctl("member", "remove", a.name).returncode == 0)
        self.ready(a)

    def test_a_member_that_was_restored_alone_waits_while_tls_fails_with_the_others(self):
        certify("ca", AUTHORITY, by="ca")
        certify("stranger", AUTHORITY, by="stranger")
        certify("good", LOOPBACK)
        certify("wrong", LOOPBACK, by="stranger")
        a, b, c = self.launch(*introduce([Server(self, *QUICK, *serving("good", "peer-"), peer_scheme="https") for _ in range(3)]))
        self.back_up(a)
        a.stop()
        a.set(*serving("wrong", "peer-"), "--peer-trusted-ca-file=stranger.crt")
        restore(a, "older", alone=True)
        self.says(a, "where TLS fails")
        kill(b, c)
        self.assertTrue(self.has(a, "early"))

    def test_restored_members_remember_that_the_former_cluster_has_served(self):
        a, b, c = self.launch(*self.static(3))
        self.back_up(c)
        kill(a, b, c)
        c.set("--force-new-cluster")
        self.launch(c)
        for member in a, b:
            restore(member, "older")
            member.process.wait(120)
        kill(c)
        for member in a, b:
            member.launch()
            self.says(member, "is away now")
        restore(c, "older")
        self.assertTrue(self.has(c, "early"))

    def test_members_that_are_restored_alone_wait_for_those_with_data(self):
        for a, b, c in self.members(3, *QUICK), self.static(3):
            self.back_up(self.launch(a, b, c)[0])
            lose(a, b)
            self.advice("the quorum is lost", c)
            for member in a, b:
                restore(member, "older", alone=True)
                self.says(member, "has been restored, but")
            kill(c)
            self.advice(f"the one at {b.peer_url} has other data", a)
            kill(a, b)
            self.assertTrue(self.has(*self.launch(a), "early"))
            self.assertIn("may be restarting", a.log()[a.log_start:])
            kill(a)
