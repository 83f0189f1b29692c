"""Older copies of a majority's directories cost no write that another member still holds (docs/outage.md)."""

import concurrent.futures
import glob
import json
import os
import pathlib
import re
import shutil

from harness import (
    KEELCTL,
    Server,
    b64,
    eventually,
    must,
    notes_of,
    remove_note,
    run,
    write,
)
from members import copy_tree, listed, lose
from outage_test import (
    QUICK,
    OutageCase,
    kill,
    prune_with_consent,
    set_aside,
    spoil_log,
)
from with_log_test import restore


def copy(*members):
    for member in members:
        member.pause()
        copy_tree(member.name, member.name + ".copy")
        member.resume()


def put_back(*members):
    for member in members:
        shutil.rmtree(member.name)
        os.rename(member.name + ".copy", member.name)


def without_notes(*members):
    """Points the members at their copies, and removes their notes, as after the rollback of whole machines."""
    for member in members:
        remove_note(member.name)
        member.set(f"--data-dir={member.name}.copy")
    return members


def revision(member):
    return int(member.call("kv/range", key=b64("kept"))["header"]["revision"])


class OlderCopiesTest(OutageCase):
    def put_everywhere(self, key, *members):
        self.put(members[0], key)
        self.assertTrue(all(self.has(member, key) for member in members))

    def token_of(self, holder, *others):
        token = self.advice(r"lacks entries that \S+ has committed.*(--accept-data-loss=\S+)", holder, *others)[1]
        self.assertEqual(set_aside(), [])
        return token

    def give_up(self, holder, *others):
        holder.set(self.token_of(holder, *others))
        holder.stop()
        self.launch(holder)
        self.assertEqual((self.has(holder), self.has(holder, "other side")), (False, True))
        self.assertIn(f"{holder.name}/state/damaged-1", set_aside())

    def test_a_copy_from_just_before_a_crash_makes_no_majority_with_a_lagging_member(self):
        a, b, c = self.launch(*self.static(3))
        b.stop()
        self.put(a, "early")
        copy(a)
        self.put(a)
        applied = int(a.call("maintenance/status")["raftAppliedIndex"])
        (note,) = notes_of(a.name)
        self.wait(lambda: int.from_bytes(note.with_suffix(".tip").read_bytes()[8:16], "little") >= applied)
        kill(a, c)
        put_back(a)
        for member in a, b:
            member.launch()
        self.says(a, "is an older copy")
        c.launch()
        self.assertTrue(self.has(b))

    def test_a_copy_that_is_unpacked_over_a_directory_leaves_the_later_state_readable(self):
        must("openssl", "rand", "-out", "key", "32")
        for flags, is_new_generation in ((), False), (("--encryption-key-file=key",), False), ((), True):
            (a,) = self.launch(*self.static(1, *flags))
            a.stop()
            must("tar", "cf", "copy.tar", a.name)
            self.launch(a)[0].stop()
            self.put(*self.launch(a))
            a.stop()
            state = pathlib.Path(a.name, "state")
            if is_new_generation:  # A snapshot from a leader does that.
                (state / "gen-1").rename(state / "gen-2")
            shutil.rmtree(f"{a.name}/log")  # A later segment could bring the write back.
            must("tar", "xf", "copy.tar")
            if not is_new_generation:
                self.assertIn("start the member once", restore(*self.static(1), "snapshot", "restore", a.name, *flags, log=""))
            for is_repeated in False, True:  # The finding outlasts a restart, and the same slip.
                if is_repeated:
                    shutil.rmtree(f"{a.name}/log")
                    must("tar", "xf", "copy.tar")
                a.launch()
                token = self.advice(r"(?s)keeps a later state.*folder state/damaged-1 .*(--recover=\S+)", a)[1]
                a.stop()
            kept = glob.glob(f"{state}/damaged-*")
            self.assertIn(f"{state}/damaged-1 has a state with later writes", restore(*self.static(1), "snapshot", "restore", a.name, *flags, log=""))
            a.set(token)
            self.assertFalse(self.has(*self.launch(a)))
            self.assertIn(f"{state}/damaged-1", a.log())
            a.stop()
            self.launch(a)[0].stop()
            self.assertCountEqual(glob.glob(f"{state}/damaged-*"), kept)
            (drill,) = self.launch(Server(self, "--drill", f"--data-dir={a.name}", *flags))
            self.assertIn("leaves out the files named damaged-*", drill.log())
            os.rename(f"{a.name}/log", "away")
            a.launch()
            self.advice("state/damaged-. holds later writes", a)
            a.stop()
            os.rename("away", f"{a.name}/log")
            (new,) = self.static(1, *flags)
            self.assertIn("restored 1 keys", restore(new, "snapshot", "restore", f"{state}/damaged-1", *flags, log=""))
            self.assertTrue(self.has(*self.launch(new)))

    def test_the_advice_joins_a_later_state_with_the_later_segments_of_the_log(self):
        must("openssl", "rand", "-out", "key", "32")  # An encrypted log begins a segment at each start.
        a, b, c = self.launch(*self.static(3, "--encryption-key-file=key"))
        a.stop()
        must("tar", "cf", "copy.tar", a.name)
        for key in "early", "flushed", "kept":
            self.put_everywhere(key, *self.launch(a))
            kill(a) if key == "kept" else a.stop()
        lose(b, c)
        must("tar", "xf", "copy.tar")
        os.remove(sorted(glob.glob(f"{a.name}/log/0*.log"))[-3])
        a.launch()
        self.advice("--with-log .* takes the folder state/damaged-1 of", a)
        a.stop()
        words = "snapshot", "restore", f"{a.name}/state/damaged-1", "--encryption-key-file=key", "--trust-log"
        self.assertIn("restored 3 keys", restore(*self.static(1), *words, log=a.name))

    def test_the_latest_files_count_when_they_are_unpacked_over_a_refused_copy(self):
        a, b, c = self.launch(*self.static(3))
        a.stop()
        copy_tree(a.name, "older")
        self.put_everywhere("kept", *self.launch(a), b, c)
        a.stop()
        os.rename(a.name, "latest")
        os.rename("older", a.name)
        self.refuses(a, "start this member on its latest directory")
        shutil.rmtree(f"{a.name}/state")
        must("cp", "-a", "latest/.", a.name)
        self.assertTrue(self.has(*self.launch(a)))

    def test_the_latest_files_count_over_a_refused_copy_from_the_same_run(self):
        a, b, c = self.launch(*self.static(3))
        copy(a)
        self.put_everywhere("kept", a, b, c)
        a.stop()
        os.rename(a.name, "latest")
        os.rename(a.name + ".copy", a.name)
        remove_note(a.name)
        a.launch()
        a.process.wait(120)
        self.refuses(a, "start this member on its latest directory")
        shutil.rmtree(f"{a.name}/state")
        must("cp", "-a", "latest/.", a.name)
        self.assertTrue(self.has(*self.launch(a)))

    def test_a_later_state_shows_members_without_notes_that_they_are_copies(self):
        a, b, c = members = self.launch(*self.static(3))
        for member in a, b:
            member.stop()
            must("tar", "cf", f"{member.name}.tar", member.name)
            self.launch(member)
        self.put_everywhere("kept", *members)
        for member in members:
            member.stop()
        for member in a, b:
            shutil.rmtree(f"{member.name}/log")
            must("tar", "xf", f"{member.name}.tar")
            remove_note(member.name)
            member.launch()
        self.advice(f"(?s)is an older copy.*keeps a later state.*bring back {c.name}", a, b)
        self.assertNotIn("ready to serve", a.log()[a.log_start:])

    def test_members_wait_on_the_path_from_before_a_move_or_a_restore(self):
        def move(member):
            copy_tree(member.name, member.name + ".restored")
            member.set(f"--data-dir={member.name}.restored")

        for go_on in move, lambda member: restore(member, "snapshot", "restore", "backup", log=""):
            members = self.launch(*self.static(3))
            self.put(members[0], "early")
            members[0].do("snapshot", "save", "backup")
            for member in members:
                member.stop()
            for member in members:
                go_on(member)
            self.put_everywhere("kept", *self.launch(*members))
            reached = revision(members[0])
            for member in members:
                member.stop()
            for member in members:
                member.set(f"--data-dir={member.name}")
                member.launch()
                self.says(member, f"has since run on {os.path.abspath(member.name)}.restored/")
            for member in members:
                os.rename(f"{member.name}.restored", f"{member.name}.given-up")
            self.assertFalse(any(map(self.has, members)))
            self.assertGreater(revision(members[0]), reached)
            for member in members:
                member.stop()
            os.rename(f"{members[0].name}.given-up", f"{members[0].name}.restored")
            members[0].set("--data-dir={name}.restored")
            members[0].launch()
            self.says(members[0], f"has since run on {os.path.abspath(members[0].name)}/")
            kill(members[0])

    def test_the_advice_names_the_paths_on_which_all_members_have_been_replaced(self):
        members = self.launch(*self.members(3, *QUICK))
        for member in members:
            member.stop()
            member.set("--data-dir={name}.new")
            self.launch(member)
            self.wait(lambda: not any(each.get("isLearner") for each in listed(members[0]).values()))
        self.put_everywhere("kept", *members)
        for member in members:
            member.stop()
        for member in members:
            member.set(f"--data-dir={member.name}")
            member.launch()
        self.advice(r"start n11 on its latest directory.*has since reached entry \d+ on another --data-dir", *members)
        self.wait(lambda: f"directory here is {os.path.abspath(members[2].name)}.new" in members[2].log())
        kill(*members)
        for member in members:
            member.set("--data-dir={name}.new")
        self.assertTrue(all(map(self.has, self.launch(*members))))
        kill(*members)
        last = members[2]
        shutil.rmtree(f"{last.name}.new/state")
        shutil.rmtree(f"{last.name}.new/log")
        last.launch()
        self.advice("the quorum is lost", last)
        self.assertNotIn("the latest directory here", last.log()[last.log_start:])

    def test_a_later_directory_is_found_without_the_link_that_has_led_to_it(self):
        (a,) = self.launch(*self.static(1))
        a.stop()
        copy_tree(a.name, "moved")
        os.symlink("moved", "link")
        a.set("--data-dir=link")
        self.put(*self.launch(a))
        a.stop()
        os.remove("link")
        a.set(f"--data-dir={a.name}")
        a.launch()
        self.says(a, f"moved/, which has writes that {a.name} lacks")

    def test_doctor_warns_of_a_restore_that_the_former_directory_has_outlived(self):
        (a,) = self.launch(*self.static(1))
        self.put(a, "early")
        a.stop()
        restore(a, "snapshot", "restore", a.name, log="")
        a.set(f"--data-dir={a.name}")
        self.put(*self.launch(a))
        a.stop()
        a.set("--data-dir={name}.restored")
        self.advice("gone back .*another data directory", *self.launch(a))

    def test_a_scrub_finds_an_older_state_that_was_written_over_the_running_one(self):
        a, _, _ = self.launch(*self.static(3))
        a.stop()
        must("tar", "cf", "copy.tar", f"{a.name}/state")
        self.put(*self.launch(a))
        must("tar", "xf", "copy.tar", "--exclude=LOCK", "--exclude=*.sst")
        self.assertEqual(a.ctl("scrub").returncode, 1)
        self.wait(lambda: "restarting the member" in a.log())
        self.assertTrue(self.has(a))

    def test_copies_wait_for_the_member_that_holds_more_and_need_no_command(self):
        a, b, c = members = self.launch(*self.static(3))
        copy(a, b)
        self.put_everywhere("kept", *members)
        reached = revision(a)
        for member in a, b, c:  # A handover writes an entry, which c must have too.
            member.stop()
        put_back(a, b)
        a.launch()
        b.launch()
        self.advice(f"(?s){a.name} is an older copy.*bring back", a, b)
        self.launch(c)
        self.assertTrue(all(map(self.has, members)))
        self.assertEqual((set_aside(), revision(a)), ([], reached))

    def test_copies_of_all_members_go_on_from_the_newest(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK))
        copy(a, b)
        self.put_everywhere("kept", *members)
        copy(c)
        self.put_everywhere("lost", *members)
        reached = revision(a)
        for member in members:
            member.stop()
        put_back(*members)
        a.launch()
        b.launch()
        self.advice("bring back", a, b)
        self.launch(c)
        self.assertEqual([(self.has(member), self.has(member, "lost")) for member in members], [(True, False)] * 3)
        self.assertGreater(min(map(revision, members)), reached)
        self.advice("gone back", *members)

    def test_revisions_grow_when_a_return_to_a_copy_or_a_restore_is_undone(self):
        (a,) = self.launch(*self.members(1, *QUICK, size=1))
        a.do("snapshot", "save", "backup")
        a.stop()
        copy(a)
        self.launch(a)
        for _ in range(30):
            self.put(a)
        for go_back in lambda: os.rename(a.name + ".copy", a.name), lambda: a.set("--restore-from=backup"):
            a.stop()
            os.rename(a.name, "latest")
            go_back()
            reached = revision(*self.launch(a))
            a.stop()
            os.rename("latest", a.name + ".copy")
            put_back(a)
            self.assertGreater(revision(*self.launch(a)), reached)
            self.assertTrue(self.has(a))

    def test_revisions_grow_when_the_restore_of_a_majority_is_undone(self):
        a, b, c = members = self.launch(*self.static(3))
        a.do("snapshot", "save", "backup")
        for member in a, b, c:
            member.stop()
        for member in a, b:
            os.rename(member.name, member.name + ".copy")
            flags = [f"--{name}={value}" for name, value in member.settings.items() if re.match("name|data-dir|initial-", name)]
            must(KEELCTL, "snapshot", "restore", "backup", "--advance-revision", *flags)
        self.put(*self.launch(a, b)[:1])
        reached = revision(a)
        for member in a, b:
            member.stop()
        put_back(a, b)
        self.launch(*members)
        self.assertGreater(revision(c), reached)

    def test_the_latest_directory_waits_for_its_running_copy_and_is_not_marked(self):
        (a, b, c), (twin,) = self.launch(*self.static(3)), self.static(1, "--initial-cluster-state=existing")
        c.stop()
        copy_tree(c.name, twin.name)
        self.launch(c)
        b.stop()
        self.put(a)
        kill(a, c)
        twin.launch()
        self.says(twin, "recovered")
        c.set(f"--initial-cluster={c.settings['initial-cluster']},{twin.name}={twin.peer_url}", "--initial-cluster-state=existing")
        c.launch()
        self.says(c, "but on a copy that lacks entries of this directory")
        kill(twin)
        self.assertTrue(self.has(*self.launch(b)))

    def test_swapped_directories_wait_and_serve_once_they_are_swapped_back(self):
        for a, b, c in self.members(3, *QUICK), self.static(3):
            self.put_everywhere("kept", *self.launch(a, b, c))
            for member in c, a, b:
                member.stop()
                if "join" not in member.settings:
                    member.set("--initial-cluster-state=existing")
            swap = f"mv {a.name} aside && mv {b.name} {a.name} && mv aside {b.name}"
            must("sh", "-c", swap)
            for member in a, b:
                member.launch()
            for member, other in (a, b), (b, a):
                self.says(member, f"{member.settings['name']} has the data directory of {other.settings['name']}")
            self.advice(r"start \S+ on its own directory", a, b)
            kill(a, b)
            must("sh", "-c", swap)
            self.put_everywhere("later", *self.launch(a, b))
            self.assertTrue(self.has(b))
            kill(a, b)

    def test_directories_that_were_swapped_without_notes_serve_and_can_be_swapped_back(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK))
        self.put_everywhere("kept", *members)
        for key in "swapped", "swapped back":
            a.stop()
            b.stop()
            if key == "swapped":
                for member, other in (a, b), (b, a):
                    os.rename(other.name, member.name + ".copy")
                without_notes(a, b)
            else:
                must("sh", "-c", f"mv {a.name}.copy aside && mv {b.name}.copy {a.name}.copy && mv aside {b.name}.copy")
            self.put_everywhere(key, *self.launch(a, b), c)

    def test_a_copy_of_another_members_directory_does_not_vote_beside_a_leader(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK))
        self.put_everywhere("kept", *members)
        a.stop()
        b.stop()
        os.rename(b.name, "own")
        copy_tree(a.name, b.name)
        b.launch()
        self.says(b, "has the data directory of n9")
        self.put_everywhere("later", *self.launch(a), c)
        kill(b)
        shutil.rmtree(b.name)
        os.rename("own", b.name)
        self.assertTrue(self.has(*self.launch(b), "later"))
        self.assertEqual(sorted(listed(c)), ["n10", "n11", "n9"])

    def test_a_copy_takes_no_other_members_name_without_a_note_either(self):
        for a, b, c in self.members(3, *QUICK), self.static(3):
            self.put_everywhere("kept", *self.launch(a, b, c))
            kill(a, b, c)  # Only the logs have the names.
            copy_tree(a.name, b.name + ".copy")
            without_notes(b)
            b.set("--initial-cluster-state=existing")
            b.launch()
            self.says(b, f"has the data directory of {a.settings['name']}")
            c.launch()
            self.advice(f"start {b.settings['name']} on its own directory, or with --name={a.settings['name']}", c)
            self.put_everywhere("later", *self.launch(a), c)
            kill(c)
            self.assertNotRegex(self.advice("(?s).*has the data directory.*the quorum is lost.*", b)[0], "another cluster|damaged")
            kill(b)
            b.set(f"--data-dir={b.name}", "--name=renamed")
            self.assertTrue(self.has(*self.launch(b), "later"))
            self.assertEqual(set_aside(), [])
            kill(a, b, c)

    def test_a_current_log_brings_older_directories_up_to_date(self):
        for size in 1, 3:
            members = self.launch(*self.static(size, "--wal-dir={name}.wal"))
            self.put_everywhere("early", *members)
            for start in range(3):
                for member in members:
                    member.stop()
                    if start == 0:
                        must("cp", "-a", member.name, member.name + ".copy")
                self.put_everywhere(f"start {start}", *self.launch(*members))
            kill(*members)
            put_back(*members)
            self.put_everywhere("kept", *self.launch(*members))
            self.assertTrue(self.has(members[-1], "start 2"))
            kill(*members)

    def test_a_current_log_shows_that_the_later_files_of_the_archive_are_its_own(self):
        for size in 1, 3:
            members = self.launch(*self.static(size, "--wal-dir={name}.wal", f"--archive-dir=archive{size}", "--archive-interval=1h"))
            last = members[-1]
            self.wait(lambda last=last: "wrote a base" in last.log())
            for start in range(2):
                for member in members:
                    member.stop()
                if start == 0:
                    must("cp", "-a", last.name, last.name + ".copy")
                self.put_everywhere(f"start {start}", *self.launch(*members))
            # A start archives its first entries at once. The log must go beyond those.
            self.wait(lambda last=last: not 0 < last.metric("keel_archive_lag_seconds") < 2)
            self.put_everywhere("kept", *members)
            kill(*members)
            put_back(last)
            self.assertTrue(self.has(self.launch(*members)[-1]))
            for member in members:
                member.stop()
            self.assertNotIn("contested", run(KEELCTL, "archive", "status", f"archive{size}").text)

    def test_a_directory_that_never_served_makes_no_copy_of_the_latest_one(self):
        a, b, c = self.launch(*self.static(3))
        self.put(a)
        kill(a, b, c)
        os.rename(a.name, a.name + ".copy")
        a.launch()
        self.wait(lambda: a.log().count("serving client traffic") == 2)
        a.stop()
        put_back(a)
        self.launch(a, b)
        self.assertTrue(self.has(a))

    def test_a_copy_with_its_current_log_keeps_its_revision(self):
        (a,) = self.launch(*self.static(1, "--wal-dir=wal"))
        a.stop()
        copy_tree(a.name, a.name + ".copy", symlinks=True)
        self.put(*self.launch(a))
        reached = revision(a)
        a.stop()
        put_back(a)
        self.assertEqual(revision(*self.launch(a)), reached)

    def test_no_snapshot_replaces_the_writes_of_a_member_that_was_cut_off(self):
        a, b, c = members = self.launch(*self.static(3, "--snapshot-catchup-entries=5", "--snapshot-count=10"))
        copy(a, b)
        self.put_everywhere("kept", *members)
        kill(a, b)
        self.advice("the quorum is lost", c)
        c.pause()
        self.launch(*without_notes(a, b))
        self.put(a, "other side")
        for _ in range(100):
            a.call("kv/put", key=b64("filler"))
        for member in a, b:
            member.stop()
        self.launch(a, b)
        c.resume()
        self.give_up(c, a, b)

    def test_the_holder_can_be_kept_after_both_sides_have_used_the_same_terms(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK, "--recover-file=token"))
        kill(*members)
        copy(a, b)
        self.launch(*members)
        self.put_everywhere("kept", *members)
        c.stop()
        for _ in range(3):  # The copies' counts of starts pass those that the holder has seen.
            kill(a, b)
            self.launch(*without_notes(a, b))
            self.put(a, "other side")
        c.launch()
        self.token_of(c, a, b)
        kill(b)
        self.advice("have forked", a, c)
        kill(a)
        write("token", self.advice(r"write (\S+) into token of n11", c)[1])
        self.assertTrue(self.has(c))
        a.launch()
        self.says(a, "may lack writes that n9 holds")

    def test_an_observer_keeps_what_its_only_voter_has_lost(self):
        a, b = self.launch(*self.members(2, *QUICK, size=1))
        kill(a)
        copy(a)
        self.launch(a)
        self.put_everywhere("kept", a, b)
        b.stop()
        kill(a)
        self.launch(*without_notes(a))
        self.put(a, "other side")
        b.launch()
        self.give_up(b, a)

    def test_a_running_member_wins_the_election_against_copies_without_notes(self):
        a, b, c = members = self.static(3)
        c.set("--election-timeout=1500")
        self.launch(*members)
        copy(a, b)
        self.put_everywhere("kept", *members)
        for member in c, a, b:
            member.stop()
        c.launch()
        self.advice("the quorum is lost", c)
        self.launch(*without_notes(a, b))
        self.assertTrue(all(map(self.has, members)))

    def test_clients_do_not_take_a_voter_that_awaits_its_state_for_a_learner(self):
        a, b, c = members = self.launch(*self.static(3, "--election-timeout=2000"))
        self.put_everywhere("early", *members)
        copy(a, b)
        self.put_everywhere("kept", *members)
        kill(*members)
        self.put(self.launch(*without_notes(a, b))[0], "other side")
        c.launch()
        c.set(self.token_of(c, a, b))
        c.stop()
        c.launch()
        answers = []

        def is_served(method, body):
            answer = c.send(method, body=body).getresponse().readline().decode()
            answers.append(answer)
            return "header" in answer

        calls = ("kv/put", {"key": b64("k")}), ("watch", {"create_request": {"key": b64("k")}})
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda call: eventually(lambda: is_served(*call), ignoring=[OSError]), calls))
        self.assertNotIn("learner", "".join(answers))

    def test_a_lost_state_does_not_cost_the_holder_its_last_entry(self):
        a, b, c = members = self.launch(*self.static(3))
        self.put_everywhere("EARLY", *members)
        copy(a, b)
        self.put_everywhere("kept", *members)
        kill(a, b)
        c.stop()
        shutil.rmtree(f"{c.name}/state")
        self.launch(*without_notes(a, b))
        c.launch()
        self.token_of(c, a, b)

    def crash_after_one_write(self, *members):
        """Leaves copies of all members but the last, which lack only one write."""
        self.put_everywhere("EARLY", *self.launch(*members))
        copy(*members[:-1])
        self.put_everywhere("kept", *members)
        index = int(members[-1].call("maintenance/status")["raftIndex"])
        self.wait(lambda: all(int.from_bytes(path.read_bytes()[16:24], "little") >= index for path in pathlib.Path(members[-1].name).glob("APPLIED")))
        kill(*members)

    def test_a_crash_does_not_cost_the_holder_its_last_entry(self):
        a, b, c = self.static(3)
        self.crash_after_one_write(a, b, c)
        self.launch(*without_notes(a, b))
        c.launch()
        self.token_of(c, a, b)

    def test_a_holder_that_has_crashed_twice_wins_the_election(self):
        a, b, c = members = self.static(3)
        c.set("--election-timeout=1500")
        self.crash_after_one_write(a, b, c)
        c.launch()
        self.advice("the quorum is lost", c)
        kill(c)
        c.launch()
        self.advice("the quorum is lost", c)
        self.launch(*without_notes(a, b))
        self.assertTrue(all(map(self.has, members)))

    def test_a_damaged_log_does_not_end_the_holders_wait(self):
        a, b, c = self.static(3)
        self.crash_after_one_write(a, b, c)
        spoil_log(c, b"EARLY")
        self.launch(*without_notes(a, b))
        self.put(a, "other side")
        c.launch()
        self.give_up(c, a, b)

    def test_copies_wait_for_the_log_of_the_member_that_holds_more(self):
        a, b, c = members = self.launch(*self.static(3))
        self.put_everywhere("EARLY", *members)
        copy(a, b)
        self.put_everywhere("kept", *members)
        kill(c)
        a.stop()
        b.stop()
        put_back(a, b)
        os.rename(f"{c.name}/log", "away")
        for member in members:
            member.launch()
        self.advice(f"mount the log of {c.name}", *members)
        os.rename("away", f"{c.name}/log")
        self.assertTrue(all(map(self.has, members)))

    def test_copies_without_notes_wait_for_a_holder_that_awaits_its_log(self):
        a, b, c = members = self.static(3)
        self.crash_after_one_write(*members)
        (mark,) = glob.glob(f"{c.name}/log/owner-*")
        os.rename(mark, mark + "0")  # The log now looks like another member's volume.
        c.launch()
        self.advice("the quorum is lost", c)
        for member in without_notes(a, b):
            member.launch()
        self.advice(f"(?s)is an older copy.*named in the log of {c.name}", *members)
        os.rename(mark + "0", mark)
        self.assertTrue(all(map(self.has, members)))

    def test_a_spent_consent_does_not_fire_again_on_a_copy_from_before_it(self):
        for flag in "--force-new-cluster", None:
            a, b = self.launch(*self.static(2))
            kill(b)
            a.set(flag or self.advice(r"--recover=\S+", a)[0])
            a.stop()
            copy(a)
            self.launch(a)
            self.put(a)
            kill(a)
            put_back(a)
            a.launch()
            self.says(a, "is an older copy; of the members that answer")
            self.advice("is an older copy", a)

    def test_a_member_waits_for_the_data_directory_of_its_log(self):
        for a in self.launch(*self.members(1, *QUICK, "--wal-dir=wal", size=1), *self.static(1, "--wal-dir=static.wal")):
            self.put(a)
            a.stop()
            os.rename(a.name, "away")
            a.launch()
            self.says(a, "or empty --wal-dir too")
            os.rename("away", a.name)
            self.assertTrue(self.has(a))

    def test_a_copy_waits_for_a_member_that_has_joined_after_it(self):
        a, b = self.members(2, *QUICK, "--recover-file=token", size=1)
        copy(*self.launch(a))
        self.put_everywhere("kept", a, *self.launch(b))
        b.stop()
        a.stop()
        put_back(a)
        a.launch()
        self.advice("bring back n10", a)
        b.launch()
        write("token", self.advice(r"write (\S+) into token of n10", a, b)[1])
        self.assertTrue(self.has(b))

    def test_both_sides_of_a_fork_name_the_longer_one(self):
        a, b, c = members = self.launch(*self.static(3))
        copy(a, b)
        for _ in range(50):
            self.put_everywhere("kept", *members)
        kill(*members)
        self.launch(*without_notes(a, b))
        kill(b)
        token = self.advice(r"--recover=\S+", a)[0]
        c.launch()
        for member in a, c:
            self.advice(f"restart {c.name} with --recover=", member)
        a.set(token)
        a.stop()
        a.launch()
        self.says(a, "holds more entries on the other side of a fork")

    def test_the_same_damage_gives_each_member_its_own_token(self):
        tokens = set()
        for _ in range(2):
            (a,) = self.static(1)
            a.set("--data-dir=data")
            self.launch(a)
            a.stop()
            shutil.rmtree("data/log")
            a.launch()
            tokens.add(self.advice(r"loss-\w+", a)[0])
            kill(a)
            shutil.rmtree("data")
        self.assertEqual(len(tokens), 2)

    def test_a_leader_that_has_joined_after_the_fork_knows_of_it(self):
        a, b, c, d = self.members(4, *QUICK, "--snapshot-catchup-entries=5", "--snapshot-count=10", size=3)
        self.launch(a, b, c)
        copy(a, b)
        self.put_everywhere("kept", a, b, c)
        c.stop()
        kill(a, b)
        self.launch(*without_notes(a, b))
        for _ in range(2):  # The snapshot for the new member then tells nothing of the terms around the fork.
            for _ in range(30):
                self.put(a, "other side")
            for member in a, b:
                member.stop()
            self.launch(a, b)
        self.launch(d)
        a.do("member", "remove", "n11")
        self.wait(lambda: any(each.ctl("move-leader", "n12").returncode == 0 for each in (a, b, d)))
        c.launch()
        self.token_of(c, a, b, d)


class SupersededTest(OutageCase):
    def test_a_former_majority_does_not_serve_while_the_recovered_member_is_away(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b)
        c.set(self.advice(r"--recover=\S+", c)[0])
        c.stop()
        self.launch(c)
        for member in a, b:
            member.launch()
            member.process.wait(120)
        c.stop()
        a.launch()
        b.launch()
        self.advice(f"(?s)has left {a.name} behind.*has left {b.name} behind.*bring back.*--recover=", a, b)

    def test_a_copy_of_the_recovered_member_from_before_its_recovery_joins_by_itself(self):
        a, b, c = self.launch(*self.members(3, *QUICK))
        self.put(a)
        lose(b, c)
        token = self.advice(r"--recover=\S+", a)[0]
        a.stop()
        copy(a)
        a.set(token)
        self.launch(a)
        self.launch(b, c)
        self.wait(lambda: [each.get("isLearner") for each in listed(c).values()] == [None] * 3)
        self.put(c, "later")
        a.stop()
        put_back(a)
        self.assertTrue(self.has(*self.launch(a), "later"))

    def test_the_directories_of_replaced_members_form_no_majority(self):
        a, b, c = self.launch(*self.members(3, *QUICK, "--recover-file={name}.token"))
        copy(a, b)
        for member in a, b:
            lose(member)
            self.launch(member)
            self.wait(lambda: [each.get("isLearner") for each in listed(c).values()] == [None] * 3)
        self.put(c)
        for member in c, a, b:
            member.stop()
        put_back(a, b)
        a.launch()
        b.launch()
        self.advice("is an older copy", a, b)
        c.launch()
        write(f"{c.name}.token", self.advice(rf"write (\S+) into {c.name}.token of n11", a, b, c)[1])
        self.assertTrue(self.has(c))

    def test_directories_from_before_a_restore_do_not_displace_it(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK, "--archive-dir=archive", "--archive-interval=100ms"))
        a.do("snapshot", "save", "backup")
        kill(*members)
        copy(b, c)
        lose(*members)
        for member in members:
            member.set("--restore-from=backup")
        self.launch(*members)
        self.put(a)
        self.wait(lambda: a.metric("keel_archive_lag_seconds") == 0)
        for member in b, c:
            member.stop()  # A kill could come before the member has noted that it serves.
        put_back(b, c)
        b.launch()
        c.launch()
        self.advice("(?s)n11 has the data of another cluster than n9.*start n11 on its latest directory.*restart n9 with --recover=", *members)
        kill(a)
        self.advice("has later writes of another cluster or branch.* That loses .* Only if .* --recover=", b, c)


class ArchiveBranchTest(OutageCase):
    FLAGS = "--archive-dir=archive", "--archive-interval=100ms"

    def archive(self, key, count, *members):
        for _ in range(count):
            self.put(members[0], key)
        self.assertTrue(all(self.has(member, key) for member in members))
        self.wait(lambda: all(member.metric("keel_archive_lag_seconds") == 0 for member in members))

    def go_back(self, *members):
        """Starts older copies as the manual says: once without the archive."""
        for member in members:
            member.set("--archive-dir=")
        kill(*self.launch(*members))
        for member in members:
            member.set(self.FLAGS[0])
        self.launch(*members)

    def branches(self):
        """Returns the keys that a restore gives for each abandoned history, and then by default once their loss is accepted."""
        prune_with_consent(retention="1h")
        histories = json.loads(must(KEELCTL, "archive", "status", "archive", "-w", "json"))["histories"]
        found = []
        for flags in [["--history=" + each["id"]] for each in histories if each.get("abandoned")] + [[]]:
            (member,) = self.static(1)
            must(KEELCTL, "restore", "--from=archive", f"--data-dir={member.name}", f"--name={member.name}", *flags,
                 f"--initial-cluster={member.name}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")
            self.launch(member)
            found.append(member.do("get", "", "--prefix", "--keys-only").split())
        return found

    def test_each_start_on_older_copies_begins_a_branch(self):
        members = self.launch(*self.static(3, *self.FLAGS))
        for kept, lost in ("a", "x"), ("b", "y"):
            self.archive(kept, 1, *members)
            kill(*members)
            for member in members:
                copy_tree(member.name, member.name + lost)
                member.set(f"--data-dir={member.name}{lost}")
            self.launch(*members)
            self.archive(lost, 30, *members)
            kill(*members)
            for member in members:
                remove_note(member.name + lost)
                member.set(f"--data-dir={member.name}")
            self.go_back(*members)
        self.archive("c", 1, *members)
        self.assertEqual(self.branches(), [["a", "x"], ["a", "b", "y"], ["a", "b", "c"]])

    def test_the_retention_lets_no_abandoned_branch_pass_for_the_newest(self):
        (a,) = self.launch(*self.static(1, *self.FLAGS, "--archive-base-interval=1s"))

        def archive_with_base(key, count):
            self.archive(key, count, a)
            before = set(glob.glob("archive/*.base"))
            self.wait(lambda: self.archive(key, 1, a) or set(glob.glob("archive/*.base")) - before)
            index = int(a.call("maintenance/status")["raftIndex"])
            kill(a)
            return index

        archive_with_base("a", 1)
        copy(a)
        self.launch(a)
        reach = archive_with_base("x", 200)
        self.go_back(*without_notes(a))
        archive_with_base("b", 1)
        prune_with_consent()
        self.assertEqual(self.branches()[-1], ["a", "b"])
        self.launch(a)
        archive_with_base("c", reach)
        prune_with_consent()
        self.assertEqual(self.branches(), [["a", "b", "c"]])

    def test_older_copies_wait_if_the_archive_has_more(self):
        (a,) = self.launch(*self.static(1, *self.FLAGS))
        copy(a)
        self.archive("kept", 1, a)
        a.stop()
        put_back(a)
        a.launch()
        self.advice("restore the --archive-dir", a)
        self.says(a, "according to")
        os.remove(re.findall(r"according to (\S+\.volume)", a.log())[-1])
        self.says(a, "but the member has archived entry")
        self.advice("restore the --archive-dir", a)
        kill(a)
        self.go_back(a)
        self.assertFalse(self.has(a))

    def test_doctor_says_that_a_restored_backup_is_older_than_the_archive(self):
        (a,) = self.launch(*self.members(1, *QUICK, *self.FLAGS, size=1))
        a.do("snapshot", "save", "backup")
        self.archive("later", 1, a)
        lose(a)
        a.set("--restore-from=backup")
        self.advice("the archive has later writes", *self.launch(a))

    def test_a_recovery_from_a_lagging_member_begins_a_branch(self):
        a, b, c = self.launch(*self.static(3, *self.FLAGS))
        self.archive("a", 1, a, b, c)
        c.stop()
        self.archive("x", 30, a, b)
        kill(a, b)
        c.set("--force-new-cluster")
        self.refuses(c, "--force-new-cluster is refused, because the archive has later writes")
        c.set("--force-new-cluster=false")
        c.set(self.token_despite_archive(c))
        self.launch(c)
        self.advice("gone back .*but the archive reaches", c)
        self.wait(lambda: c.metric("keel_archive_lag_seconds") == 0)
        c.stop()
        for member in a, b:
            member.launch()
        advice = self.advice(r"(?s).*what to do: bring back.*a mistaken restore or recovery.*--recover=", a, b)[0]
        self.assertNotIn("restore the --archive-dir", advice)
        kill(a, b)
        self.archive("b", 1, *self.launch(c))
        self.assertEqual(self.branches(), [["a", "x"], ["a", "b"]])

    def test_a_recovery_that_is_undone_has_lost_only_what_clients_wrote_there(self):
        for write_there in None, ("role", "add", "recovered"):
            shutil.rmtree("archive", ignore_errors=True)
            a, b, c = self.launch(*self.static(3, *self.FLAGS))
            self.archive("a", 1, a, b, c)
            c.stop()
            self.archive("x", 3, a, b)
            kill(a, b)
            c.set(self.token_despite_archive(c))
            self.launch(c)
            if write_there:
                c.do(*write_there)
            self.wait(lambda c=c: c.metric("keel_archive_lag_seconds") == 0)
            c.stop()
            self.go_back(a, b)
            if write_there:
                self.advice("has found writes in its archive", a, b)
            else:
                # A member looks for lost writes before it removes a file.
                expired = set(glob.glob("archive/*.base"))
                kill(a)
                a.set("--archive-base-interval=1s", "--archive-retention=1s")
                self.launch(a)
                self.wait(lambda a=a, old=expired: "keeping expired files" in a.log() or old - set(glob.glob("archive/*.base")))
                self.assertEqual(glob.glob("archive/lost-*"), [])
                self.assertNotIn("has writes that this cluster lacks", a.log() + b.log())
            kill(a, b)

    def test_doctor_says_that_a_forced_start_has_not_read_the_archive_and_how_to_undo_it(self):
        a, b, c = self.launch(*self.static(3, *self.FLAGS))
        self.archive("a", 1, a, b, c)
        kill(a)
        self.archive("x", 10, b, c)
        kill(b, c)
        os.rename("archive", "unmounted")
        a.set("--force-new-cluster")
        self.advice("gone back .*could not read the archive", *self.launch(a))
        self.wait(lambda: glob.glob("archive/*.base") and a.metric("keel_archive_lag_seconds") == 0)
        a.stop()
        for member in b, c:
            member.launch()
        self.advice("a mistaken restore or recovery.*start the members once without --archive-dir", b, c)

    def test_doctor_says_that_a_restored_archive_is_older_than_the_member(self):
        (a,) = self.launch(*self.members(1, *QUICK, *self.FLAGS, size=1))
        self.archive("a", 1, a)
        a.stop()
        copy_tree("archive", "stale")
        self.archive("later", 1, *self.launch(a))
        a.stop()
        lose(a)
        a.set("--restore-from=stale", "--archive-dir=")
        self.advice("the archive of --restore-from ends at revision", *self.launch(a))

    def test_a_forced_start_passes_over_archived_entries_without_writes(self):
        a, b, c = self.launch(*self.static(3, *self.FLAGS))
        self.archive("a", 1, a, b, c)
        c.stop()
        self.wait(lambda: a.ctl("lease", "grant", "60").returncode == 0)
        for member in a, b:
            member.stop()
        c.set("--force-new-cluster")
        self.launch(c)
        self.advice("gone back .*but the archive reaches", c)

    def test_a_token_gives_up_no_archived_write_that_its_advice_has_not_named(self):
        a, b, c = self.launch(*self.static(3, *self.FLAGS))
        self.archive("a", 1, a, b, c)
        kill(a, b)
        token = self.advice(r"--recover=\S+", c)[0]
        kill(c)
        self.archive("x", 5, *self.launch(a, b))
        kill(a, b)
        c.set(token)
        c.launch()
        self.says(c, "ignoring the token, because the archive has later writes")
        c.set(self.advice(r"restore the --archive-dir.*Only if the archive is unusable.*(--recover=\S+)", c)[1])
        c.stop()
        self.launch(c)

    def test_a_token_waits_for_an_archive_that_its_advice_has_read(self):
        a, b, c = self.launch(*self.static(3, *self.FLAGS))
        self.archive("a", 1, a, b, c)
        kill(a, b)
        token = self.advice(r"--recover=\S+(?<!-u)-\d{12}", c)[0]
        kill(c)
        os.rename("archive", "unmounted")
        os.mkdir("archive")
        c.launch()
        self.advice("has not been read", c)
        self.assertEqual(glob.glob("archive/*.base"), [])
        c.stop()
        c.set(token)
        c.launch()
        self.says(c, "the token waits for an archive")
        c.set(self.advice(r"(--recover=\S+-u-\d+).*has not been read", c)[1])
        c.stop()
        self.launch(c)

    def test_another_volume_with_older_files_does_not_count_as_the_archive(self):
        a, b, c = self.launch(*self.static(3, *self.FLAGS))
        self.archive("a", 1, a, b, c)
        kill(c)
        copy_tree("archive", "other")
        a.stop()
        a.set("--archive-base-interval=1s")
        bases = len(glob.glob("archive/*.base"))
        self.archive("x", 5, *self.launch(a), b)
        self.wait(lambda: len(glob.glob("archive/*.base")) > bases + 1)
        kill(a, b)
        os.rename("archive", "unmounted")
        os.rename("other", "archive")
        c.launch()
        self.advice(r"--recover=\S+-u-\d+.*has not been read", c)

    def test_the_advice_counts_no_entry_behind_a_gap(self):
        a, b, c = self.launch(*self.static(3, *self.FLAGS))
        self.archive("a", 1, a, b, c)
        c.stop()
        self.archive("b", 5, a, b)
        before = set(glob.glob("archive/*"))
        reach = a.call("maintenance/status")["raftIndex"]
        self.archive("c", 5, a, b)
        for path in set(glob.glob("archive/*")) - before:
            write(path, "damaged")
        kill(a, b)
        c.launch()
        self.assertEqual(self.advice(r"the archive reaches entry (\d+)", c)[1], reach)

    def test_an_accepted_loss_of_archived_entries_begins_a_branch(self):
        (a,) = self.launch(*self.static(1, *self.FLAGS))
        self.archive("a", 1, a)
        self.archive("LOST", 30, a)
        kill(a)
        spoil_log(a, b"LOST")
        self.refuses(a, "--accept-data-loss=")
        a.set(re.findall(r"--accept-data-loss=\S+", a.log())[-1])
        self.launch(a)
        self.archive("b", 1, a)
        self.assertEqual(self.branches(), [["LOST", "a"], ["a", "b"]])
