"""A cluster is not begun a second time unasked, and two sides that meet do not both go on (docs/outage.md)."""

import glob
import re
import shutil
import time

from backups import restore_flags
from harness import KEELCTL, must, read, run
from members import listed, lose
from older_copies_test import copy, without_notes
from outage_test import QUICK, OutageCase, accept_any_loss, kill, set_aside


def restore(*members):
    for member in members:
        must(KEELCTL, "snapshot", "restore", "backup", f"--data-dir={member.name}", f"--name={member.name}",
             "--initial-cluster=" + member.settings["initial-cluster"], f"--initial-advertise-peer-urls={member.peer_url}")
        member.launch()


class TwoSidesTest(OutageCase):
    def recover(self, member):
        member.set(self.advice(r"--recover=\S+", member)[0])
        member.stop()
        self.launch(member)
        self.put(member, "recovered")

    def add(self, member):
        (added,) = self.static(1)
        self.wait(lambda: member.ctl("member", "add", added.name, f"--peer-urls={added.peer_url}").returncode == 0)
        peers = (f"{name or added.name}={each['peerURLs'][0]}" for name, each in listed(member).items())
        added.set("--initial-cluster=" + ",".join(peers))
        added.set("--initial-cluster-state=existing")
        self.launch(added)
        self.wait(lambda: not any(each.get("isLearner") for each in listed(member).values()))
        return added

    def serve_unseen(self, paused, *others):
        paused.pause()
        self.launch(*others)
        self.put(others[0], "other side")
        paused.resume()

    def test_a_former_majority_that_has_started_unseen_stops_and_keeps_its_writes(self):
        a, b, c = self.launch(*self.members(3, *QUICK))
        kill(a, b)
        self.recover(c)
        self.put(c)
        self.serve_unseen(c, a, b)
        for member in a, b:
            self.says(member, "--accept-data-loss=")
        self.assertEqual((self.has(c), set_aside()), (True, []))

    def serve_beside_copies(self, *flags):
        originals = self.launch(*self.static(3, *flags))
        self.put(originals[0], "early")
        clones = self.static(3, *flags)
        for original in originals:
            original.pause()
        for original, clone in zip(originals, clones):
            shutil.copytree(original.name, clone.name)
        self.put(self.launch(*clones)[0], "other side")
        # A survey that is still under way would make the sides meet. A member notes new URLs between two surveys.
        self.wait(lambda: all(each.peer_url in read(f"{clone.name}/JOIN") for clone in clones for each in clones))
        for original in originals:
            original.resume()
        self.put(originals[0])
        return originals, clones

    def test_copies_that_share_the_archive_are_one_side_of_it(self):
        originals, clones = self.serve_beside_copies("--archive-dir=archive", "--archive-interval=1s")
        for turn in range(4):
            for number in range(10):
                self.put(clones[0], f"more {turn} {number}")
            pieces = len(glob.glob("archive/*.piece"))
            self.wait(lambda pieces=pieces: len(glob.glob("archive/*.piece")) >= pieces + 6)
        for member in *originals, *clones:
            member.stop()
        status = run(KEELCTL, "archive", "status", "archive").text
        self.assertEqual((len(re.findall("^history", status, re.MULTILINE)), "gap" in status), (2, False), status)
        self.assertCountEqual(self.restore_each_side("early", "kept", "more 3 9"), [["early", "kept"], ["early", "more 3 9"]])

    def restore_each_side(self, *keys):
        """Returns for each side that the refusal of a plain restore names which of the keys it has."""
        refusal = run(KEELCTL, "restore", "--from=archive", "--data-dir=refused").text
        sides = []
        for history in re.findall(r"--history (\w{16})", refusal):
            (member,) = self.static(1)
            must(KEELCTL, "restore", "--from=archive", f"--history={history}", *restore_flags(member))
            sides.append([key for _ in self.launch(member) for key in keys if self.has(member, key)])
        return sides

    def start_copies_of_a_paused_member(self, count, *flags):
        (original,) = self.launch(*self.static(1, "--archive-dir=archive", *flags))
        self.put(original, "early")
        self.wait(lambda: "wrote a base" in original.log())
        original.pause()
        clones = [self.static(1, "--archive-dir=archive", *flags)[0] for _ in range(count)]
        for clone in clones:
            shutil.copytree(original.name, clone.name)
        return original, *self.launch(*clones)

    def test_sides_that_overlap_within_one_piece_are_all_contested(self):
        members = self.start_copies_of_a_paused_member(2, "--archive-interval=1h")
        members[0].resume()
        end = time.monotonic() + 3
        while time.monotonic() < end:
            for member in members:
                self.put(member, member.name)
        for member in members:
            member.stop()
        self.assertNotIn("abandoned", run(KEELCTL, "archive", "status", "archive").text)
        names = [member.name for member in members]
        self.assertCountEqual(self.restore_each_side(*names), [[name] for name in names])

    def test_doctor_warns_of_a_copy_that_writes_into_the_archive_before_any_file_expires(self):
        original, clone = self.start_copies_of_a_paused_member(1, "--archive-interval=200ms", "--archive-retention=10s")
        original.resume()
        self.put(original)
        self.put(clone, "other side")
        for member in original, clone:
            self.wait(lambda member=member: member.metric("keel_archive_contested") == 1)
            self.assertIn("two sides of this cluster in its archive", member.ctl("doctor").text)

    def test_the_retention_spares_a_side_that_returns_behind_its_copy(self):
        flags = "--archive-interval=200ms", "--archive-retention=2s", "--archive-base-interval=1s"
        original, clone = self.start_copies_of_a_paused_member(1, *flags)
        for _ in range(30):
            self.put(clone, "other side")
        self.wait(lambda: self.put(clone, "other side") or clone.log().count("removed expired files") > 2)
        clone.stop()
        bases = original.log().count("wrote a base")
        original.resume()
        self.put(original)
        self.wait(lambda: original.log().count("wrote a base") > bases)
        self.put(original)
        self.wait(lambda: not accept_any_loss() and len(re.findall("(keeping|removed) expired files", original.log())) > 5)
        original.stop()
        self.assertCountEqual(self.restore_each_side("kept", "other side"), [["kept"], ["other side"]])

    def test_an_original_waits_if_its_copy_has_taken_over(self):
        # The original has the higher sequence numbers in the first case, and the longer log in the second one.
        for idle_pieces, own_writes in (8, 0), (0, 40), (1, 2):
            archive = f"archive{idle_pieces}"
            original, clone = (self.static(1, f"--archive-dir={archive}", "--archive-interval=200ms")[0] for _ in range(2))
            self.put(*self.launch(original), "early")
            self.wait(lambda original=original: "wrote a base" in original.log() and original.metric("keel_archive_lag_seconds") == 0)
            original.pause()
            shutil.copytree(original.name, clone.name)
            pieces = len(glob.glob(f"{archive}/*.piece")) + idle_pieces
            original.resume()
            self.wait(lambda archive=archive, pieces=pieces: len(glob.glob(f"{archive}/*.piece")) >= pieces)
            original.stop()
            original.set("--archive-dir=")
            self.launch(original)
            for _ in range(own_writes):
                self.put(original)
            original.stop()
            original.set(f"--archive-dir={archive}")
            clone.set("--archive-interval=1h")
            self.launch(clone)
            for _ in range(10):
                self.put(clone, "other side")
            clone.stop()
            original.launch()
            self.says(original, "if that was a rehearsal, start once without --archive-dir")
            self.advice("restore the --archive-dir.* loses the writes which those lack", original)
            original.stop()
            original.set("--archive-dir=")
            self.launch(original)[0].stop()
            original.set(f"--archive-dir={archive}")
            self.assertEqual(self.has(*self.launch(original)), own_writes > 0)

    def test_the_advice_names_the_writes_that_an_original_has_not_archived(self):
        original, clone = (self.static(1, "--archive-dir=archive", "--archive-interval=1h")[0] for _ in range(2))
        self.launch(original)
        self.wait(lambda: "wrote a base" in original.log())
        original.stop()
        shutil.copytree(original.name, clone.name)
        original.set("--archive-dir=")
        self.put(*self.launch(original))
        original.stop()
        self.launch(clone)
        for _ in range(10):
            self.put(clone, "other side")
        clone.stop()
        original.set("--archive-dir=archive")
        original.launch()
        self.advice("restore the --archive-dir.* also loses the writes that only these members hold", original)

    def test_a_restore_ends_the_contest(self):
        originals, clones = self.serve_beside_copies("--archive-dir=archive", "--archive-interval=200ms")
        self.put(clones[0], "more")
        self.wait(lambda: "two contested sides" in run(KEELCTL, "archive", "status", "archive").text)
        for member in *originals, *clones:
            member.stop()
        history = re.findall(r"--history (\w{16})", run(KEELCTL, "restore", "--from=archive", "--data-dir=refused").text)[0]
        (member,) = self.static(1, "--archive-dir=archive")
        must(KEELCTL, "restore", "--from=archive", f"--history={history}", *restore_flags(member))
        self.launch(member)
        self.wait(lambda: run(KEELCTL, "archive", "status", "archive").returncode == 0)

    def prune_with_a_base_of_the_copy(self, clone):
        for _ in range(10):
            self.put(clone, "other side")
        clone.stop()
        clone.set("--archive-base-interval=1s")
        self.launch(clone)
        self.wait(lambda: "wrote a base" in clone.log())
        self.put(clone, "other side")
        clone.stop()
        self.wait(lambda: run(KEELCTL, "archive", "prune", "archive", "--retention=1s") and len(glob.glob("archive/*.base")) == 1)

    def test_a_member_does_not_take_the_base_of_its_copy_for_its_own(self):
        original, clone = self.start_copies_of_a_paused_member(1, "--archive-interval=200ms")
        self.prune_with_a_base_of_the_copy(clone)
        original.resume()
        self.wait(lambda: self.put(original) or original.log().count("wrote a base") > 1)
        original.stop()
        self.assertCountEqual(self.restore_each_side("kept", "other side"), [["kept"], ["other side"]])

    def test_a_side_that_returns_with_a_longer_log_is_not_merged_with_its_copy(self):
        original, clone = self.start_copies_of_a_paused_member(1, "--archive-interval=1h")
        original.resume()
        for _ in range(60):
            self.put(original)
        kill(original)
        self.prune_with_a_base_of_the_copy(clone)
        original.set("--archive-dir=")
        self.launch(original)[0].stop()
        original.set("--archive-dir=archive", "--archive-base-interval=1s")
        self.launch(original)
        self.wait(lambda: original.log().count("wrote a base") > 1)
        self.put(original)
        original.stop()
        self.assertCountEqual(self.restore_each_side("kept", "other side"), [["kept"], ["other side"]])

    def test_a_restarted_member_returns_to_its_majority_beside_copies_of_the_cluster(self):
        originals, _ = self.serve_beside_copies()
        for original in originals:
            original.stop()
            self.assertTrue(self.has(*self.launch(original)))

    def test_the_later_of_two_recoveries_stops_when_they_meet(self):
        a, b, c = self.launch(*self.static(3))
        kill(b, c)
        self.recover(a)
        a.pause()
        b.launch()
        self.recover(b)
        a.resume()
        self.wait(lambda: "this member stops serving" in b.log() or b.process.poll() is not None)
        self.assertTrue(self.has(a, "recovered"))

    def test_a_cut_off_majority_outranks_a_token_also_after_restarts(self):
        a, b, c = self.launch(*self.members(3, *QUICK))
        a.pause()
        b.pause()
        self.recover(c)
        c.pause()
        a.resume()
        b.resume()
        self.put(a)
        for member in a, b:
            kill(member)
            self.launch(member)
        c.resume()
        self.says(c, "choose the side to keep")
        kill(a, b)
        self.launch(a, b)
        self.assertTrue(self.has(a))

    def test_given_up_members_that_start_first_cost_no_token(self):
        a, b, c = self.launch(*self.members(3, *QUICK))
        kill(a, b)
        self.recover(c)
        for _ in range(50):
            self.put(c)
        kill(c)
        self.launch(a, b)
        c.launch()
        self.advice("n11 has the longer log.*stop the side of", c)
        kill(a, b)
        self.assertTrue(self.has(c))

    def test_copies_from_before_a_shrink_stop_when_they_meet_the_cluster(self):
        a, b, c = self.launch(*self.static(3))
        copy(a, b)
        for member in a, b:
            self.wait(lambda name=member.name: c.ctl("member", "remove", name).returncode == 0)
            member.process.wait(120)
        self.put(c)
        self.serve_unseen(c, *without_notes(a, b))
        for member in a, b:
            self.says(member, "choose the side to keep")
        c.stop()
        self.advice(f"(?s)has stopped for another side.*bring back {c.name}", a, b)
        c.launch()
        self.assertEqual((self.has(c), set_aside()), (True, []))

    def test_a_restore_waits_while_a_member_runs_with_later_writes(self):
        a, b, c = members = self.launch(*self.static(3))
        self.put(a, "saved")
        a.do("snapshot", "save", "backup")
        self.put(c)
        lose(a, b)
        self.advice("the quorum is lost", c)
        restore(a, b)
        self.says(a, "runs with its data from before the restore")
        self.advice(f"(?s)a restore waits.*restart {c.name} with --recover=", *members)
        c.stop()
        self.assertEqual((self.has(a, "saved"), self.has(a)), (True, False))
        self.refuses(c, "two clusters")
        self.advice("(?s)takes no part.*may hold writes that this cluster lacks", a, b)

    def test_doctor_prefers_a_restore_to_the_lagging_member_that_it_has_left_out(self):
        a, b, c = members = self.launch(*self.static(3))
        c.stop()
        self.put(a)
        a.do("snapshot", "save", "backup")
        lose(a, b)
        c.launch()
        self.advice("the quorum is lost", c)
        restore(a, b)
        self.advice("stop the members with former data.*whose backup reaches further", *members)
        c.stop()
        self.assertTrue(self.has(a))

    def test_a_majority_begins_anew_if_all_members_were_wiped_on_this_host(self):
        a, b, _ = members = self.launch(*self.static(3))
        self.put(a)
        self.assertTrue(all(map(self.has, members)))
        for member in members:
            member.stop()
        lose(*members)
        a.launch()
        self.says(a, "a founding needs 2")
        self.launch(b)

    def test_emptied_members_wait_for_the_one_that_may_have_the_data(self):
        a, b, c = members = self.launch(*self.static(3))
        self.put(c)
        for member in members:
            member.stop()
        lose(a, b)
        a.launch()
        self.says(a, "is empty now")
        kill(a)
        a.launch()
        b.set("--form-empty")
        b.launch()
        self.says(b, "a founding needs 3")
        self.advice(f"founding .*a founding needs 3; no answer from {c.name}", a, b)
        c.launch()
        self.recover(c)
        self.assertTrue(self.has(c))

    def test_emptied_members_found_no_cluster_over_their_archive(self):
        a, b, c = members = self.static(3, "--archive-dir=archive", "--archive-interval=100ms")
        self.launch(a, b)
        self.put(a)
        self.wait(lambda: a.metric("keel_archive_lag_seconds") == 0)
        self.launch(c)  # A late founder finds its cluster in the archive too.
        lose(*members)
        for member in members:
            member.launch()
        self.advice("(?s)(the archive holds writes of this cluster.*){3}", *members)
        for member in a, b:
            kill(member)
            member.set("--form-empty")
            member.launch()
        self.assertFalse(self.has(c))

    def move_a_majority(self):
        """Returns three stopped members, and the copies of the first two, which serve at other addresses."""
        retired = self.launch(*self.static(3))
        self.put(retired[0], "early")
        retired[0].do("lease", "grant", "2")  # Its expiry is no write of a client.
        for member in retired:
            member.stop()
        moved = self.static(3)[:2]
        for original, clone in zip(retired, moved):
            shutil.copytree(original.name, clone.name)
            clone.set("--initial-cluster-state=existing", f"--name={original.name}")
        self.launch(*moved)
        for _ in range(30):
            self.put(moved[0])
        return retired, moved

    def test_retired_hosts_that_start_together_with_a_member_never_serve(self):
        (a, b, c), _ = self.move_a_majority()
        for member in a, b, c:
            member.set("--election-timeout=8000")  # They then listen for 2 s, which is enough on a busy machine.
            member.launch()
        for member in a, b:
            self.wait(lambda member=member: member.process.poll() is not None or "stops serving" in member.log())
            self.assertNotIn("elected leader", member.log()[member.log_start :])
        self.assertTrue(self.has(c))

    def test_retired_hosts_that_have_served_no_write_stop_for_the_members_that_start_later(self):
        (a, b, c), moved = self.move_a_majority()
        self.launch(c)
        kill(c, *moved)
        for _ in range(2):
            kill(a, b)
            self.launch(a, b)
        self.wait(lambda: "found 0 leases" in a.do("lease", "list"))
        c.launch()
        self.says(c, "choose the side to keep")
        self.assertFalse(self.has(a))  # One member stops no majority.
        self.launch(moved[0])
        self.assertTrue(all(map(self.has, (c, *self.launch(moved[1])))))
        kill(c, *moved)
        for member in a, b:
            self.says(member, "has stopped for another side")
        self.assertEqual(set_aside(), [])

    def test_a_side_without_writes_stops_although_it_has_served_for_longer(self):
        (a, b, c), moved = self.move_a_majority()
        self.launch(c)
        kill(c, *moved)
        self.launch(a, b)
        for member in a, b:
            member.pause()
        self.put(self.launch(c, *moved)[0], "later")
        for member in a, b:
            member.resume()
        for member in a, b:
            self.says(member, "choose the side to keep")
        self.assertTrue(self.has(c, "later"))
        self.assertFalse(any("stops serving" in member.log() for member in (c, *moved)))

    def test_given_up_members_without_writes_stop_for_a_recovered_cluster_that_has_grown(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b)
        self.recover(c)
        added = self.add(c)
        kill(c, added)
        self.launch(a, b)
        self.assertTrue(self.has(self.launch(c, added)[0], "recovered"))
        for member in a, b:
            self.wait(lambda member=member: member.process.poll() is not None)

    def test_the_only_link_between_two_foundings_stays_up_to_tell_its_side(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b)
        self.recover(c)
        added = [self.add(c)]
        added.append(self.add(c))
        kill(c, *added)
        self.put(self.launch(a, b)[0], "other side")
        for member in c, *added:
            member.launch()
            self.says(member, "a recovery of this side has given the other one up")
        self.assertTrue(self.has(a, "other side"))

    def forced_copy(self, member):
        (clone,) = self.static(1)
        shutil.copytree(member.name, clone.name)
        clone.set("--force-new-cluster", "--initial-cluster-state=existing")
        return clone

    def test_a_forced_copy_does_not_take_the_place_of_its_stopped_original(self):
        a, b, _ = self.launch(*self.static(3))
        a.stop()
        clone = self.forced_copy(a)
        for _ in range(2):
            self.refuses(clone, "serve a copy with --drill")
        self.put(b)
        self.assertTrue(self.has(*self.launch(a)))

    def test_members_that_have_met_a_recovered_copy_go_on_once_its_original_answers(self):
        for kind, is_copy_off in ("static", False), ("static", True), ("joining", False), ("joining", True):
            a, b, c = self.launch(*(self.static(3) if kind == "static" else self.members(3, *QUICK)))
            c.stop()
            if kind == "static":
                clone = self.forced_copy(c)
            else:
                (clone,) = self.members(1, *QUICK, f"--name={c.settings['name']}", f"--join={c.settings['join']}")
                shutil.copytree(c.name, clone.name)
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
            # It exits if the recovered member answers first, and waits if the added one does.
            self.wait(lambda each=member: each.process.poll() is not None or "another founding of this" in each.log())
        kill(clone, added, a, b)
        for member in a, b, c:
            member.launch()
        self.advice(f"bring back (the members that|{added.name} with).*--recover=", a, b, c)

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

    def grow_and_set_the_founder_back(self):
        """Returns the stopped founder on a copy from when it was alone, and the two members that it has added."""
        (founder,) = self.launch(*self.static(1))
        self.put(founder, "early")
        copy(founder)
        added = [self.add(founder)]
        added.append(self.add(founder))
        kill(founder)
        self.put(added[0])
        return *without_notes(founder), added

    def test_a_founder_that_is_set_back_follows_the_members_that_it_has_added(self):
        founder, _ = self.grow_and_set_the_founder_back()
        founder.set("--election-timeout=8000")  # It then listens for 2 s, which is enough on a busy machine.
        self.assertTrue(self.has(*self.launch(founder)))
        self.assertNotIn("became leader", founder.log()[founder.log_start :])

    def test_a_founder_that_is_set_back_and_starts_first_stops_for_the_members_that_it_has_added(self):
        founder, added = self.grow_and_set_the_founder_back()
        kill(*added)
        self.assertFalse(self.has(*self.launch(founder)))
        self.assertTrue(self.has(self.launch(*added)[0]))
        self.says(founder, "choose the side to keep")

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

    def cold_copies(self, kind):
        """Returns three stopped members, and members at other addresses that have copies of their directories."""
        originals = self.launch(*(self.static(3) if kind == "static" else self.members(3, *QUICK)))
        self.put(originals[0], "early")
        clones = self.static(3) if kind == "static" else self.members(3, *QUICK)
        for original in originals:
            original.stop()
        for original, clone in zip(originals, clones):
            shutil.copytree(original.name, clone.name)
            clone.set(f"--name={original.settings['name']}")
        return originals, clones

    def test_originals_wait_for_the_end_of_copies_that_have_not_served(self):
        for kind, flag in ("static", "initial-cluster"), ("joining", "join"):
            originals, clones = self.cold_copies(kind)
            for original, clone in zip(originals, clones):
                clone.set(f"--{flag}={original.settings[flag]}")
                clone.launch()
            for clone in clones:
                self.says(clone, "the quorum is lost")
            for original in originals:
                original.set("--election-timeout=8000")
                original.launch()
                self.says(original, "on a copy that has not served")
            self.assertEqual(["elected leader" in clone.log() for clone in clones], [False] * 3)
            kill(*clones)
            self.assertTrue(self.has(originals[0], "early"))

    def test_originals_that_copies_have_displaced_go_on_with_a_token(self):
        for kind, flag, label in ("static", "initial-cluster", "copy="), ("joining", "join", ""):
            originals, clones = self.cold_copies(kind)
            self.put(self.launch(*clones)[0], "other side")
            for original, clone in zip(originals, clones):
                peers = original.settings[flag]
                original.set(f"--{flag}={peers},{label}{clone.peer_url}")  # So it finds its copy.
                self.refuses(original, "was found running elsewhere")
                original.set(f"--{flag}={peers}")
            kill(*clones)
            for original in originals:
                original.launch()
            name, token = self.advice(r"on its latest directory.* restart (\S+) with (--recover=\S+)", *originals).groups()
            (chosen,) = (original for original in originals if original.settings["name"] == name)
            chosen.set(token)
            for _ in range(2):
                chosen.stop()
                self.assertTrue(self.has(*self.launch(chosen), "early"))
            if kind == "joining":
                self.ready(*originals)

    def test_a_side_that_has_stopped_takes_no_copy_of_its_rival_for_that_rival(self):
        retired, moved = self.move_a_majority()
        for member in moved:
            member.pause()
        self.put(self.launch(*retired)[0], "other side")
        for member in moved:
            member.resume()
        for member in retired:
            self.says(member, "choose the side to keep")
        kill(*moved)
        self.advice(r"(?s)has stopped for another side.*bring back the members that were seen.*--recover=", *retired)
        self.assertTrue(self.has(self.launch(*moved)[0]))

    def test_two_recoveries_from_one_cluster_are_rivals_also_after_one_has_grown(self):
        a, b, c = self.launch(*self.members(3, *QUICK))
        kill(a)
        lose(b)
        self.recover(c)
        self.put(self.launch(b)[0], "other side")
        kill(b, c)
        a.launch()
        self.recover(a)
        self.put(a)
        for member in b, c:
            member.launch()
        for member in b, c:
            self.says(member, "move its directories away")
        self.assertEqual((self.has(a), self.has(a, "other side")), (True, False))

    def test_a_recovered_cluster_that_was_grown_by_hand_stops_for_an_earlier_recovery(self):
        a, b, c = self.launch(*self.static(3))
        kill(b, c)
        self.recover(a)
        a.pause()
        b.launch()
        self.recover(b)
        added = self.add(b)
        a.resume()
        for member in b, added:
            self.wait(lambda each=member: "this member stops serving" in each.log())
        self.assertTrue(self.has(a, "recovered"))

    def test_a_member_keeps_waiting_for_a_side_that_it_knows_only_as_callers(self):
        a, b, c = self.launch(*self.static(3))
        for member in a, b:
            member.stop()
        moved = self.static(3)[:2]
        for original, clone in zip((a, b), moved):
            shutil.copytree(original.name, clone.name)
            clone.set("--initial-cluster-state=existing", f"--name={original.name}")
        self.launch(*moved)
        self.wait(lambda: all(clone.peer_url in c.ctl("member", "list").text for clone in moved))
        c.set("--initial-cluster=" + ",".join(f"{each.settings['name']}={each.peer_url}" for each in (*moved, c)))
        self.put(c)
        c.stop()
        kill(*moved)
        self.put(self.launch(a, b)[0], "other side")
        for member in a, b:
            member.pause()
        c.launch()  # It meets the others only once it runs, and has to find them again after its restart.
        self.wait(lambda: "peer not reachable" in c.log()[c.log_start :])
        for member in a, b:
            member.resume()
        token = self.advice(r"is up, but serves nobody.*choose the side to keep.*(--accept-data-loss=\S+)", a, b, c)[1]
        kill(a, b)
        self.says(c, "has stopped for another side")
        self.launch(a, b)
        c.stop()
        c.set(token)
        self.assertTrue(self.has(*self.launch(c), "other side"))
