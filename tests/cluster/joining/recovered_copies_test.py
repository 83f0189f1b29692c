"""A recovery on a copy or on a retired disk does not overrule its cluster (docs/outage.md, "Two sides")."""

import fcntl
import os
import signal
import time

from members import copy_tree
from outage_test import QUICK, kill, set_aside
from sides import SidesCase


class RecoveredCopiesTest(SidesCase):
    def forced_copy(self, member):
        (clone,) = self.static(1)
        copy_tree(member.name, clone.name)
        clone.set("--force-new-cluster", "--initial-cluster-state=existing")
        return clone

    def launch_on_slow_disk(self, member):
        """Makes the member's first look at its files take three seconds, so that it puts the next one off."""
        with open(f"{member.name}/APPLIED", "rb") as file:
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # This signal is ignored, unlike the default one.
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            member.launch()
            self.wait(lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK)
            time.sleep(3)

    def test_a_forced_copy_does_not_take_the_place_of_its_stopped_original(self):
        a, b, _ = self.launch(*self.static(3))
        a.stop()
        clone = self.forced_copy(a)
        for _ in range(2):
            self.refuses(clone, "serve a copy with --drill")
        self.put(b)
        self.assertTrue(self.has(*self.launch(a)))

    def test_doctor_names_the_step_while_a_forced_copy_writes_into_the_archive(self):
        flags = "--archive-dir=archive", "--archive-interval=100ms"
        members = self.launch(*self.static(3, *flags))
        self.put(members[0])
        self.wait(lambda: all("wrote a base" in member.log() for member in members))
        kill(*members)
        clone = self.forced_copy(members[2])
        clone.set(*flags)
        self.put(self.launch(clone)[0], "rehearsal")
        self.wait(lambda: clone.metric("keel_archive_lag_seconds") == 0)
        for member in members:
            member.launch()
        self.advice("only a rehearsal.*stop that, and start the members once without --archive-dir", *members)

    def test_members_that_have_met_a_recovered_copy_go_on_once_its_original_answers(self):
        for kind, is_copy_off in ("static", False), ("static", True), ("joining", False), ("joining", True):
            a, b, c = self.launch(*(self.static(3) if kind == "static" else self.members(3, *QUICK)))
            c.stop()
            if kind == "static":
                clone = self.forced_copy(c)
            else:
                (clone,) = self.members(1, *QUICK, f"--name={c.settings['name']}", f"--join={c.settings['join']}")
                copy_tree(c.name, clone.name)
            self.put(a)
            self.assertTrue(self.has(b))
            kill(a, b)
            clone.launch()
            if kind == "joining":
                self.recover(clone)
            self.ready(clone)
            self.put(clone, "rehearsal")
            for member in a, b:
                member.launch()
                self.says(member, "if that was a drill on a copy")
            if is_copy_off:
                kill(clone, a, b)
                for member in a, b:
                    member.launch()
                self.advice(f"was recovered at {clone.peer_url}.*start the original(?s:.*)--recover=", a, b)
            c.launch()
            self.assertTrue(all(map(self.has, (a, b, c))))
            if not is_copy_off:
                self.wait(lambda clone=clone: "was recovered from a copy" in clone.log())
            kill(a, b, c, clone)
        self.assertEqual(set_aside(), [])

    def test_members_that_have_met_a_grown_recovery_wait_beside_its_original(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b, c)
        (clone,) = self.launch(self.forced_copy(c))
        for member in a, b:
            member.launch()
            self.says(member, "if that was a drill on a copy")
        added = self.add(clone)
        for member in a, b:
            # It exits if the recovered member answers first, and waits if the added one does, which at first knows nothing.
            self.wait(lambda each=member: each.process.poll() is not None or f"{added.name} has the longer log" in each.log())
        kill(clone, added, a, b)
        for member in a, b, c:
            member.launch()
        self.advice(f"bring back (the members that|{added.name} with).*--recover=", a, b, c)

    def test_a_waiting_member_with_a_slow_disk_stores_a_recovery_before_it_reports_it(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b, c)
        (clone,) = self.launch(self.forced_copy(c))
        clone.pause()
        os.rename(f"{a.name}/log", "away")
        self.launch_on_slow_disk(a)
        self.says(a, "mount the log")
        clone.resume()
        self.says(a, "if that was a drill on a copy")
        kill(a, clone)
        os.rename("away", f"{a.name}/log")
        a.launch()
        b.launch()
        self.advice(f"was recovered at {clone.peer_url}.*start the original", a, b)

    def test_a_recovery_from_before_a_removal_does_not_stop_the_members_that_start_later(self):
        a, b, c = self.launch(*self.static(3))
        self.put(c, "early")
        c.stop()
        self.wait(lambda: a.ctl("member", "remove", c.name).returncode == 0)
        self.put(a)
        self.assertTrue(self.has(b))
        kill(a, b)
        (clone,) = self.launch(self.forced_copy(c))
        a.launch()
        self.says(a, "which is from before its removal")
        b.launch()
        self.assertTrue(all(map(self.has, (a, b))))
        self.wait(lambda: "was recovered from a copy or a retired directory" in clone.log())

    def test_a_member_that_was_recovered_twice_still_looks_for_the_first_given_up_ones(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b, c)
        (clone,) = self.launch(self.forced_copy(c))
        clone.set("--force-new-cluster=false")
        kill(self.add(clone))
        self.recover(clone)
        self.serve_unseen(clone, a, b)
        for member in a, b:
            self.wait(lambda member=member: member.process.poll() is not None or "stops serving" in member.log())
        self.assertTrue(self.has(clone, "recovered"))

    def test_the_later_recovery_of_a_member_and_its_copy_stops(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b, c)
        (clone,) = self.launch(self.forced_copy(c))
        self.put(clone)
        clone.pause()
        c.launch()
        self.recover(c)
        clone.resume()
        self.wait(lambda: "stops serving" in c.log())
        self.assertTrue(self.has(clone))

    def test_a_forced_copy_does_not_stop_the_cluster_in_which_its_original_starts(self):
        members = self.launch(*self.static(3))
        members[0].stop()
        clone = self.forced_copy(members[0])
        self.put(self.launch(*members[:1])[0])
        kill(*members)
        self.put(self.launch(clone)[0], "rehearsal")
        members[0].launch()
        self.says(members[0], "no leader yet")
        self.launch(*members[1:])
        self.wait(lambda: clone.process.poll() is not None)
        self.assertTrue(all(map(self.has, members)))
        self.assertFalse(any("stops serving" in member.log() for member in members))
