"""A cluster is not begun a second time unasked, and two sides that meet do not both go on (docs/outage.md)."""

import glob
import re
import time

from backups import restore_flags
from harness import KEELCTL, must, read, run
from members import copy_tree, lose
from older_copies_test import copy, without_notes
from outage_test import QUICK, accept_any_loss, kill, prune_with_consent, set_aside
from sides import SidesCase


def restore(*members):
    for member in members:
        must(KEELCTL, "snapshot", "restore", "backup", f"--data-dir={member.name}", f"--name={member.name}",
             "--initial-cluster=" + member.settings["initial-cluster"], f"--initial-advertise-peer-urls={member.peer_url}")
        member.launch()


class TwoSidesTest(SidesCase):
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
            copy_tree(original.name, clone.name)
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
            copy_tree(original.name, clone.name)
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
            copy_tree(original.name, clone.name)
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
        copy_tree(original.name, clone.name)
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
        # An original that has run beside the copy may have noted that copy's entries as lost.
        self.wait(lambda: prune_with_consent(retention="1s") and len(glob.glob("archive/*.base")) == 1)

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

    def test_doctor_names_the_step_for_a_majority_that_waits_beside_a_mistaken_restore(self):
        a, b, c = members = self.launch(*self.static(3, "--archive-dir=archive", "--archive-interval=100ms"))
        self.put(a, "saved")
        a.do("snapshot", "save", "backup")
        self.put(a)
        self.wait(lambda: all("wrote a base" in member.log() for member in members))
        kill(b, c)
        lose(a)
        a.set(f"--initial-cluster={a.name}={a.peer_url}")
        restore(a)
        self.wait(lambda: "wrote a base" in a.log()[a.log_start :])
        self.put(a, "other side")
        self.wait(lambda: a.metric("keel_archive_lag_seconds") == 0)
        for member in b, c:
            member.launch()
        self.advice(f"with empty directories to the cluster of {a.name}.*a mistaken restore.*stop that, and start the members once without --archive-dir", *members)
        kill(*members)
        for member in b, c:
            member.set("--archive-dir=")
        self.assertTrue(self.has(self.launch(b, c)[0]))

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

    def cold_copies(self, kind):
        """Returns three stopped members, and members at other addresses that have copies of their directories."""
        originals = self.launch(*(self.static(3) if kind == "static" else self.members(3, *QUICK)))
        self.put(originals[0], "early")
        clones = self.static(3) if kind == "static" else self.members(3, *QUICK)
        for original in originals:
            original.stop()
        for original, clone in zip(originals, clones):
            copy_tree(original.name, clone.name)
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
            copy_tree(original.name, clone.name)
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
