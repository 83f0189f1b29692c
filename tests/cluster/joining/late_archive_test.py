"""Members that have served without the writes in their archive say so, and remove none of them (docs/outage.md)."""

import datetime
import glob
import json
import os
import pathlib
import re
import shutil

from backups import restore_flags
from harness import KEELCTL, must, remove_note, run, write
from members import copy_tree, listed, lose
from older_copies_test import copy, put_back, revision, without_notes
from outage_test import QUICK, OutageCase, accept_any_loss, kill, prune_with_consent

FLAGS = "--archive-dir=archive", "--archive-interval=100ms"
PASSED_OVER = "keel_archive_passed_over_info"
HELD = "keel_archive_held"
BRIEF = "--archive-base-interval=1s", "--archive-retention=1s"
PRUNE = KEELCTL, "archive", "prune", "archive", "--retention=1ms"


def take_archive_down():
    os.rename("archive", "away")
    write("archive", "")


def unmount_archive():
    os.rename("archive", "away")
    os.mkdir("archive")


def bring_archive_back(*members):
    for member in members:
        member.pause()
    os.rename("archive", "hidden")
    os.rename("away", "archive")
    must("rm", "-r", "hidden")
    for member in members:
        member.resume()


def by_command():
    """Makes an empty archive, and returns the flags with which a command fills it."""
    shutil.rmtree("archive", ignore_errors=True)
    os.mkdir("archive")
    return f"--archive-command=cp %p {os.getcwd()}/archive/%f", FLAGS[1]


def last_index(names):
    return max(int(name.split("-")[3]) for name in names)


def last_leader(member):
    """Returns the process that has committed the member's last entry, as far as the member knows."""
    return pathlib.Path(member.settings["data-dir"], "APPLIED").read_bytes()[24:32]


class ArchiveCase(OutageCase):
    def archive(self, member, key, count=1):
        """Returns the revision of the last write."""
        for _ in range(count):
            self.put(member, key)
        reached = revision(member)
        self.wait(lambda: f"to revision {reached} " in run(KEELCTL, "archive", "status", "archive").text)
        self.wait(lambda: member.metric("keel_archive_lag_seconds") == 0)
        return reached

    def finds(self, reached, *members):
        """Returns the flag with which the advice restores the lost writes."""
        for member in members:
            found = self.advice(rf"has found writes in its archive .* revision {reached},.*\n.*(--archived-by=\S+)", member)
        return found[1]

    def accept_loss(self, *members):
        self.wait(lambda: all(member.metric(HELD) for member in members))
        self.assertIn(b"accepted: cluster", must(KEELCTL, "archive", "accept-loss", "archive"))
        self.wait(lambda: not any(member.metric(HELD) for member in members))
        self.assertEqual({member.metric(PASSED_OVER) for member in members}, {0})

    def restored_keys(self, *flags):
        (member,) = self.static(1)
        must(KEELCTL, "restore", "--from=archive", *flags, *restore_flags(member))
        return self.launch(member)[0].do("get", "", "--prefix", "--keys-only").split()

    def choices(self, *flags):
        """Returns the flags for the lost branch and for the last one, which a restore demands after an open loss."""
        refusal = run(KEELCTL, "restore", "--from=archive", "--data-dir=refused", *flags).text
        self.assertRegex(refusal, "lacks writes at revision .* nobody has accepted")
        self.assertFalse(os.path.exists("refused"))
        return [f"{flag}={value}" for flag, value in re.findall(r"`keelctl restore (\S+) (\S+)`", refusal)]


class LateArchiveTest(ArchiveCase):
    def roll_back(self, members, hide):
        """Starts the members on older machines after `hide`. Returns the last revision that they have lost."""
        self.archive(members[0], "early")
        self.assertTrue(all(self.has(member, "early") for member in members))
        for member in members:
            member.pause()
        for member in members:
            copy_tree(member.name, member.name + ".copy")
        for member in members:
            member.resume()
        reached = self.archive(members[0], "kept", 10)
        self.wait(lambda: all(self.has(each) and each.metric("keel_archive_lag_seconds") == 0 for each in members))
        kill(*members)
        hide()
        self.launch(*without_notes(*members))
        self.assertFalse(self.has(members[0]))
        return reached

    def move_copy_into_place(self, member):
        """Restarts a member after roll_back() on its usual path, so that it can be rolled back again."""
        member.stop()
        put_back(member)
        member.set(f"--data-dir={member.name}")
        remove_note(member.name + ".copy")
        remove_note(member.name)
        self.launch(member)

    def test_older_machines_find_their_lost_writes_once_the_archive_is_back(self):
        members = self.launch(*self.static(3, *FLAGS))
        reached = self.roll_back(members, take_archive_down)
        for _ in range(30):
            self.put(members[0], "new")
        kill(*members)
        self.launch(*members)
        bring_archive_back(*members)
        self.finds(reached, *members)

        kill(*members)
        take_archive_down()
        self.finds(reached, *self.launch(*members))
        bring_archive_back(*members)
        self.accept_loss(*members)
        histories = json.loads(run(KEELCTL, "archive", "status", "archive", "-w", "json").stdout)["histories"]
        (lost,) = (each["id"] for each in histories if each.get("abandoned"))
        self.assertEqual(self.restored_keys(f"--history={lost}"), ["early", "kept"])

    def test_the_retention_keeps_the_writes_behind_a_late_mount(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        a.set("--archive-base-interval=1s", "--archive-retention=2s")
        reached = self.roll_back([a], unmount_archive)
        lost = set(os.listdir("away"))
        self.archive(a, "new", 30)
        bring_archive_back(a)
        self.finds(reached, a)
        self.wait(lambda: self.put(a, "new") or len(glob.glob("archive/*.base")) > 6)
        self.assertLessEqual({name for name in lost if not name.startswith(".")}, set(os.listdir("archive")))

    def test_many_starts_and_expired_bases_before_the_mount_hide_no_write(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        a.set(*BRIEF)
        reached = self.roll_back([a], unmount_archive)
        lost = {name for name in os.listdir("away") if not name.startswith(".")}
        for _ in range(20):
            a.stop()
            self.archive(*self.launch(a), "new")
        earlier = set(glob.glob("archive/*.base"))
        self.wait(lambda: self.put(a, "new") or earlier.isdisjoint(glob.glob("archive/*.base")))
        a.pause()
        copy_tree("archive", "away", dirs_exist_ok=True)
        bring_archive_back(a)
        self.finds(reached, a)
        self.assertLessEqual(lost, set(os.listdir("archive")))

    def test_both_sides_of_a_late_mount_can_be_restored(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        reached = self.roll_back([a], unmount_archive)
        self.archive(a, "new", 10)
        bring_archive_back(a)
        self.assertEqual(self.restored_keys(self.finds(reached, a)), ["early", "kept"])
        self.wait(lambda: len(glob.glob("archive/*.base")) > 1)
        pathlib.Path("archive", "lost-" + "1" * 16 + "-1-2000000-999-" + "1" * 16 + ".found").touch()
        self.assertIn("lacks their files", run(KEELCTL, "restore", "--from=archive", "--archived-by=@2", "--data-dir=x").text)
        self.assertIn("name a later time", run(KEELCTL, "restore", "--from=archive", "--archived-by=@1", "--data-dir=x").text)

    def test_a_standing_finding_does_not_hide_the_next_loss(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        for _ in range(2):
            reached = self.roll_back([a], take_archive_down)
            bring_archive_back(a)
            self.finds(reached, a)
            self.move_copy_into_place(a)

    def test_two_returns_to_one_copy_are_restored_and_accepted_one_by_one(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        self.archive(a, "early")
        a.stop()
        copy_tree(a.name, "first")
        reached = {}
        for key, count in ("smaller", 5), ("larger", 20):
            self.launch(a)
            if reached:
                bring_archive_back(a)
            for _ in range(count):
                self.put(a, key)
            reached[key] = revision(a)
            self.wait(lambda: a.metric("keel_archive_lag_seconds") == 0)
            lose(a)
            remove_note(a.name)
            copy_tree("first", a.name)
            take_archive_down()
        bring_archive_back(*self.launch(a))
        for key in "larger", "smaller":
            self.assertEqual(self.restored_keys(self.finds(reached[key], a)), ["early", key])
            self.wait(accept_any_loss)

    def test_removing_the_notes_chooses_late_volumes_over_a_cluster_that_was_restored_without_them(self):
        members = self.members(3, *QUICK, *FLAGS)
        self.put(self.launch(*members)[0], "early")
        members[0].do("snapshot", "save", "backup")
        self.archive(members[0], "kept")
        kill(*members)
        for member in members:
            os.rename(member.name, member.name + ".copy")
            remove_note(member.name)
            member.set("--restore-from=backup")
        self.archive(self.launch(*members)[0], "accident")
        kill(*members)
        put_back(*members)
        for member in members:
            remove_note(member.name)
        self.assertTrue(self.has(self.launch(*members)[0], "kept"))
        self.advice("has found writes in its archive", *members)

    def test_a_restore_is_no_consent_to_lose_the_writes_of_its_first_start(self):
        old, a = (self.static(1, *FLAGS, *BRIEF)[0] for _ in range(2))
        self.launch(old)[0].do("snapshot", "save", "backup")
        kill(old)
        shutil.rmtree("archive")
        must(KEELCTL, "snapshot", "restore", "backup", "--advance-revision", *restore_flags(a))
        copy_tree(a.name, a.name + ".copy")
        a.set("--archive-retention=0")
        reached = self.archive(*self.launch(a), "kept", 10)
        kill(a)
        take_archive_down()
        a.set(*BRIEF)
        bring_archive_back(*self.launch(*without_notes(a)))
        self.wait(lambda: self.put(a, "new") or glob.glob(f"archive/lost-*-{reached}-*.found"))

    def test_nobody_prunes_until_the_loss_is_accepted_for_all_members(self):
        a, b, c = members = self.launch(*self.static(3, *FLAGS))
        reached = self.roll_back(members, take_archive_down)
        kill(c)
        bring_archive_back(a, b)
        self.finds(reached, a, b)
        self.wait(lambda: f"lacks writes at revision {reached}," in run(KEELCTL, "archive", "status", "archive").text)
        self.assertIn("run `keelctl archive accept-loss`", run(*PRUNE).text)
        self.accept_loss(a, b)
        self.assertIn("awaits your consent", run(KEELCTL, "archive", "accept-loss", "archive").text)
        must(KEELCTL, "archive", "prune", "archive", "--retention=1h")

        c.set(*BRIEF)
        self.launch(c)
        self.wait(lambda: self.put(c, "new") or "removed expired files" in c.log())
        self.assertNotIn("writes that this cluster lacks", c.log())

    def test_a_later_recovery_hides_no_loss_and_a_note_outlasts_its_member(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        reached = self.roll_back([a], unmount_archive)
        self.archive(a, "new", 3)
        a.stop()
        a.set(*BRIEF, "--force-new-cluster")
        self.archive(*self.launch(a), "recovered")
        lost = {name for name in os.listdir("away") if not name.startswith(".")}
        bring_archive_back(a)
        self.finds(reached, a)
        self.wait(lambda: self.put(a, "new") or len(glob.glob("archive/*.base")) > 6)
        self.assertLessEqual(lost, set(os.listdir("archive")))

        self.wait(lambda: a.metric(HELD))
        a.do("snapshot", "save", "backup")
        lose(a)
        remove_note(a.name + ".copy")
        a.set(f"--data-dir={a.name}", "--force-new-cluster=false")
        must(KEELCTL, "snapshot", "restore", "backup", *restore_flags(a))
        self.advice("no file expires in the archive of .*\n.*accept-loss", *self.launch(a))
        self.accept_loss(a)

    def test_a_start_without_the_flag_is_no_consent_to_remove_the_writes(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        reached = self.roll_back([a], lambda: a.set("--archive-dir="))
        for _ in range(30):
            self.put(a, "new")
        lost = set(glob.glob("archive/*"))
        a.stop()
        a.set(*FLAGS, *BRIEF)
        self.finds(reached, *self.launch(a))
        self.accept_loss(a)
        self.wait(lambda: self.put(a, "new") or not lost <= set(glob.glob("archive/*")))

    def test_prune_notes_the_losses_behind_an_archive_command_and_each_needs_its_consent(self):
        (a,) = self.launch(*self.static(1, *by_command()))
        reached = []
        for _ in range(2):
            reached.append(self.roll_back([a], lambda: None))
            self.archive(a, "new", 20)
            self.move_copy_into_place(a)
        for each in reversed(reached):
            self.assertIn(f"lacks writes at revision {each},", run(*PRUNE).text)
            self.assertRegex(must(KEELCTL, "archive", "accept-loss", "archive").decode(), f"accepted: .* revision {each},")
        must(*PRUNE)

    def ends_sessions_after_missed_rollback(self, flags, consent):
        """Sets three members back, lets `consent` start two of them, and then starts the third."""
        a, b, c = members = self.launch(*self.static(3, *flags))
        self.put(a, "early")
        for member in members:
            member.stop()
        for member in members:
            copy_tree(member.name, member.name + ".copy")
        self.launch(*members)
        for _ in range(40):
            self.put(c, "kept")
        for member in members:
            member.stop()
        consent(a, b, c)
        lease = a.call("lease/grant", TTL=600)["ID"]
        before = revision(a)
        self.put(*self.launch(c), "new")
        has_ended = revision(a) != before + 1
        self.assertEqual(a.call("lease/keepalive", ID=lease)["result"].get("TTL"), None if has_ended else "600")
        kill(*members)
        return has_ended

    def test_a_member_that_has_missed_a_rollback_ends_the_sessions_unless_that_was_on_purpose(self):
        def leave_archive_out(a, b, c):
            without_notes(a, b, c)
            for flag in "--archive-dir=", FLAGS[0]:
                kill(a, b)
                a.set(flag)
                b.set(flag)
                self.launch(a, b)

        def remove_notes(a, b, c):
            put_back(a, b, c)
            remove_note(a.name)
            remove_note(b.name)
            self.launch(a, b)

        def move_to_new_hosts(a, b, c):
            put_back(c)
            self.launch(*without_notes(a, b))

        def move_and_pass_the_lost_entries(a, b, c):
            move_to_new_hosts(a, b, c)
            for _ in range(3):  # A lower term would show the loss by itself.
                kill(a, b)
                self.launch(a, b)
            for _ in range(60):
                self.put(a, "new")

        self.assertFalse(self.ends_sessions_after_missed_rollback(FLAGS, leave_archive_out))
        self.assertFalse(self.ends_sessions_after_missed_rollback((), remove_notes))
        self.assertTrue(self.ends_sessions_after_missed_rollback((), move_to_new_hosts))
        self.assertTrue(self.ends_sessions_after_missed_rollback((), move_and_pass_the_lost_entries))

    def test_one_lost_write_without_a_revision_is_found(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        a.do("role", "add", "deleted")
        reached = self.archive(a, "early")
        copy(a)
        a.do("role", "delete", "deleted")
        self.wait(lambda: a.metric("keel_archive_lag_seconds") == 0)
        kill(a)
        take_archive_down()
        self.launch(*without_notes(a))
        bring_archive_back(a)
        self.finds(reached, a)

    def test_one_older_machine_of_a_sound_cluster_finds_nothing(self):
        for meanwhile in lambda _: None, self.outlast_files:
            shutil.rmtree("archive", ignore_errors=True)
            a, *_ = members = self.static(3)
            a.set(*FLAGS, *BRIEF)
            self.archive(self.launch(*members)[0], "early")
            self.set_back_alone(*members, meanwhile)
            self.outlast_files(a)
            self.assertEqual(a.metric(PASSED_OVER), 0)
            kill(*members)

    def test_the_status_blames_no_cluster_for_one_older_machine(self):
        a, *_ = members = self.static(3)
        a.set(*FLAGS)
        self.archive(self.launch(*members)[0], "early")
        self.set_back_alone(*members)
        self.archive(a, "new")
        self.wait(lambda: "the cluster has these writes" in run(KEELCTL, "archive", "status", "archive").text)
        self.assertNotIn("went back", run(KEELCTL, "archive", "verify", "archive").text)
        self.assertEqual(self.restored_keys(), ["early", "kept", "new"])

    def set_back_alone(self, a, b, c, meanwhile=lambda _: None):
        """Starts the first member on an older machine, while the others keep its writes."""
        copy(a)
        for spooled in glob.glob(f"{a.name}.copy/archive/*.piece"):  # A process on both sides passes for a resumed one.
            os.remove(spooled)
        self.archive(a, "kept", 10)
        meanwhile(a)
        self.assertTrue(all(map(self.has, (a, b, c))))
        lose(a)
        kill(b, c)
        take_archive_down()
        self.launch(*without_notes(a), b, c)
        bring_archive_back(a)

    def outlast_files(self, member):
        """Writes until the retention has removed the present pieces."""
        earlier = set(glob.glob("archive/*.piece"))
        self.wait(lambda: self.put(member, "new") or earlier.isdisjoint(glob.glob("archive/*.piece")))

    def test_given_up_members_find_the_recovery_once_the_archive_is_back(self):
        a, b, c = self.launch(*self.static(3, *FLAGS))
        self.archive(a, "early")
        kill(a, b, c)
        a.set("--force-new-cluster")
        reached = self.archive(*self.launch(a), "kept")
        kill(a)
        take_archive_down()
        self.launch(b, c)
        bring_archive_back(b, c)
        self.finds(reached, b, c)

    def test_former_and_emptied_members_find_the_other_cluster_once_the_archive_is_back(self):
        old, new = (self.static(1, *FLAGS)[0] for _ in range(2))
        self.archive(*self.launch(old), "early")
        old.do("snapshot", "save", "backup")
        kill(old)
        must(KEELCTL, "snapshot", "restore", "backup", *restore_flags(new))
        reached = self.archive(*self.launch(new), "kept", 5)
        lose(new)
        without_notes(new)  # That gives it an empty directory.
        unmount_archive()
        self.launch(old, new)
        bring_archive_back(old, new)
        self.finds(reached, old, new)

    def test_a_member_that_was_frozen_finds_the_writes_of_its_copy(self):
        original, twin = (self.static(1, *FLAGS)[0] for _ in range(2))
        self.archive(*self.launch(original), "early")
        original.pause()
        copy_tree(original.name, twin.name)
        reached = self.archive(*self.launch(twin), "kept", 5)
        pieces = len(glob.glob("archive/*.piece"))
        self.wait(lambda: len(glob.glob("archive/*.piece")) > pieces + 30)  # A shorter pause is an election.
        kill(twin)
        original.resume()
        self.finds(reached, original)


class PartlyArchivingTest(ArchiveCase):
    def three_with_one_archive(self):
        members = self.static(3)
        members[2].set(*FLAGS)
        return members

    def restore_elsewhere(self):
        """Returns stopped members of which the last one archives, after a restored cluster has taken their place."""
        members = self.three_with_one_archive()
        self.archive(self.launch(*members)[2], "early")
        members[0].do("snapshot", "save", "backup")
        for member in members:
            member.stop()
        self.reached = self.serve_backup()
        return members

    def serve_backup(self):
        (restored,) = self.static(1, *FLAGS)
        must(KEELCTL, "snapshot", "restore", "backup", *restore_flags(restored))
        reached = self.archive(*self.launch(restored), "kept")
        kill(restored)
        return reached

    def test_the_others_wait_for_the_restore_that_one_archive_shows(self):
        a, b, c = members = self.restore_elsewhere()
        c.launch()
        self.says(c, "has another cluster, a recovery or a restore")
        for member in a, b:
            member.launch()
        self.advice(f"(?s)of ({a.name}|{b.name}) is an older copy.* once without --archive-dir.* restore the --archive-dir", *members)
        kill(c)
        c.set("--archive-dir=")
        c.launch()
        self.assertFalse(self.has(a))

    def test_the_member_that_archives_warns_if_the_others_have_begun_without_it(self):
        a, b, c = self.restore_elsewhere()
        self.launch(a, b)
        self.finds(self.reached, *self.launch(c))

    def test_the_member_that_archives_finds_one_lost_write_behind_many_of_the_same_term(self):
        a, b, c = members = self.three_with_one_archive()
        self.archive(self.launch(*members)[2], "early")
        for member in members:
            member.stop()
        for member in members:
            copy_tree(member.name, member.name + ".copy")
        reached = self.archive(self.launch(*members)[2], "kept")
        kill(*members)
        without_notes(*members)
        self.launch(a, b)
        for _ in range(20):
            self.put(a, "new")
        self.assertEqual(self.restored_keys(self.finds(reached, *self.launch(c))), ["early", "kept"])

    def lose_archivist(self, *members, flags=FLAGS):
        """Loses the last member, and starts the others on older machines. Returns the revision that they have lost."""
        *others, archivist = members
        archivist.set(*flags)
        self.launch(*members[:3])
        self.launch(*members[3:])
        self.archive(archivist, "early")
        self.assertTrue(all(self.has(member, "early") for member in members))
        copy(*others)
        reached = self.archive(archivist, "kept", 30)
        kill(*others)
        lose(archivist)
        self.launch(*without_notes(*others))
        for _ in range(40):
            self.put(others[0], "new")
        return reached

    def test_the_successor_of_a_voter_or_an_observer_finds_its_lost_writes(self):
        for count in 3, 4:
            shutil.rmtree("archive", ignore_errors=True)
            members = self.members(count, *QUICK)
            reached = self.lose_archivist(*members)
            self.assertEqual(self.restored_keys(self.finds(reached, *self.launch(members[-1]))), ["early", "kept"])
            kill(*members)

    def restart_only_voter(self, voter, observer):
        voter.stop()
        before = last_leader(voter)
        self.launch(voter)
        self.wait(lambda: self.put(voter, "early") or before != last_leader(voter) == last_leader(observer))

    def test_the_successor_of_an_observer_needs_no_clock_whatever_term_the_sides_have_reached(self):
        for elections, new_writes in (1, 40), (1, 0), (3, 0):
            shutil.rmtree("archive", ignore_errors=True)
            voter, observer = self.members(2, *QUICK, size=1)
            observer.set(*FLAGS)
            self.launch(voter)
            self.launch(observer)
            copy(voter)
            for _ in range(elections):
                self.restart_only_voter(voter, observer)
            reached = self.archive(observer, "kept", 20)
            kill(voter)
            lose(observer)
            self.launch(*without_notes(voter))
            for _ in range(new_writes):
                self.put(voter, "new")
            self.finds(reached, *self.launch(observer))
            kill(voter, observer)

    def test_a_member_that_begins_to_archive_finds_the_lost_writes_of_a_removed_one(self):
        a, _, c = members = self.static(3)
        reached = self.lose_archivist(*members)
        a.stop()
        a.set(*FLAGS)
        self.launch(a)[0].do("member", "remove", f"{int(listed(a)[c.name]['ID']):x}")
        self.finds(reached, a)

    def test_a_member_that_begins_to_archive_finds_the_lost_writes_of_a_dead_one(self):
        a, *_ = members = self.static(3)
        reached = self.lose_archivist(*members)
        a.stop()
        a.set(*FLAGS)
        self.finds(reached, *self.launch(a))

    def test_a_member_that_begins_to_archive_in_a_recovery_finds_an_earlier_loss(self):
        a, b, _ = members = self.static(3)
        reached = self.lose_archivist(*members)
        kill(a, b)
        a.set(*FLAGS, "--force-new-cluster")
        self.finds(reached, *self.launch(a))

    def test_prune_notes_the_branch_of_a_lost_member_but_not_one_that_a_recovery_has_given_up(self):
        for is_recovery in False, True:
            command = by_command()
            a, b, c = members = self.static(3)
            c.set(*command)
            self.archive(self.launch(*members)[2], "early")
            self.assertTrue(self.has(a, "early") and self.has(b, "early"))
            kill(a) if is_recovery else copy(a, b)
            reached = self.archive(c, "kept", 30)
            kill(*members)
            a.set(*command, f"--force-new-cluster={str(is_recovery).lower()}")
            self.launch(a) if is_recovery else self.launch(*without_notes(a, b))
            self.archive(a, "new", 2)
            refusal = run(KEELCTL, "archive", "prune", "archive", "--retention=1h").text
            self.assertEqual(f"lacks writes at revision {reached}," in refusal, not is_recovery, refusal)
            kill(a, b)

    def go_back_on_purpose(self, member, key):
        """Starts the member on its copy, and writes the key before it archives again."""
        member.stop()
        shutil.rmtree(member.name)
        copy_tree(member.name + ".copy", member.name)
        remove_note(member.name)
        del member.settings["archive-dir"]
        self.put(*self.launch(member), key)
        member.stop()
        member.set(FLAGS[0])
        self.launch(member)

    def test_a_restore_follows_a_deliberate_rollback_before_the_first_regular_piece(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        self.archive(a, "early")
        copy(a)
        self.archive(a, "bad", 5)
        a.set("--archive-interval=1h")
        self.go_back_on_purpose(a, "good")
        self.wait(lambda: "to revision 3 " in run(KEELCTL, "archive", "status", "archive").text.rpartition("history ")[2])
        kill(a)
        self.assertEqual(self.restored_keys(self.choices()[1]), ["early", "good"])

    def test_a_restore_to_a_time_names_the_branch_that_has_served_then(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        self.archive(a, "early")
        copy(a)
        self.archive(a, "first", 5)
        then = f"--to-time={datetime.datetime.now(datetime.UTC).isoformat()}"
        a.do("del", "early")
        for key in "second", "third":
            self.go_back_on_purpose(a, key)
            self.archive(a, key, len(key) * 2)
        a.stop()
        self.choices(then)
        prune_with_consent(retention="1h")
        restore = KEELCTL, "restore", "--from=archive", "--data-dir=restored"
        self.assertIn("--history", run(*restore, "--to-before-delete=early").text)
        branch = re.search(r"--history (\w+)` gives the writes of that time", run(*restore, then).text)[1]
        self.assertEqual(self.restored_keys(then, f"--history={branch}"), ["early", "first"])

    def test_prune_notes_the_writes_that_known_copies_have_lost_although_they_skip_revisions(self):
        members = self.launch(*self.static(3, *by_command()))
        self.archive(members[0], "early")
        copy(*members)
        reached = self.archive(members[0], "kept", 5)
        for member in members:
            member.stop()
        put_back(*members)
        self.assertGreater(self.archive(self.launch(*members)[0], "new"), 10**6)
        self.assertIn(f"lacks writes at revision {reached},", run(KEELCTL, "archive", "prune", "archive", "--retention=1h").text)

    def test_restore_from_does_not_follow_an_accidental_rollback_without_consent(self):
        (a,) = self.launch(*self.static(1, *by_command()))
        self.archive(a, "early")
        copy(a)
        reached = self.archive(a, "kept", 5)
        a.stop()
        self.archive(*self.launch(*without_notes(a)), "new")
        a.stop()
        (restored,) = self.members(1, "--restore-from=archive", size=1)
        restored.launch()
        self.says(restored, f"lacks writes at revision {reached},")
        first = run(KEELCTL, "archive", "accept-loss", "archive")
        self.assertRegex(first.text, f"nothing was accepted.* lacks writes at revision {reached},")
        self.assertEqual((first.returncode, glob.glob("archive/*.accepted")), (1, []))
        must(KEELCTL, "archive", "accept-loss", "archive")
        self.assertTrue(self.has(restored, "new"))

    def test_restore_from_takes_neither_a_rehearsal_nor_an_old_directory_unasked(self):
        for is_rehearsal in True, False:
            (a,) = self.launch(*self.static(1, *by_command()))
            self.archive(a, "early")
            self.archive(a, "kept")
            a.stop()
            (b,) = self.static(1, f"--archive-command={a.settings['archive-command']}", FLAGS[1])
            must(KEELCTL, "restore", "--from=archive", "--advance-revision", *["--to-revision=2"] * is_rehearsal, *restore_flags(b))
            self.archive(*self.launch(b), "new", int(not is_rehearsal))
            b.stop()
            if not is_rehearsal:
                self.archive(*self.launch(a), "session")
                a.stop()
            (restored,) = self.members(1, "--restore-from=archive", size=1, first=int(is_rehearsal))
            restored.launch()
            self.says(restored, "The last one " + ("has taken no write" if is_rehearsal else "may have writes that the others lack"))
            restored.stop()
            advised = re.findall(r"--history=\w+", restored.log())[-1]
            self.assertEqual(self.restored_keys(advised), ["early", "kept"] + ["new"] * (not is_rehearsal))
            restored.set("--repeat-restore")
            self.assertTrue(self.has(*self.launch(restored), "early" if is_rehearsal else "session"))

    def test_restore_from_passes_over_a_rehearsal_only_if_no_client_has_written_to_it(self):
        (a,) = self.launch(*self.static(1, *by_command()))
        self.archive(a, "early")
        a.do("snapshot", "save", "backup")
        a.stop()
        copy_tree("archive", "first")

        def rehearse(source, size, *command):
            members = self.static(size, f"--archive-command={a.settings['archive-command']}", FLAGS[1])
            for member in members:
                must(KEELCTL, *source, "--advance-revision", *restore_flags(member))
            self.launch(*members)
            if command:
                members[0].do(*command)
            self.archive(members[0], "new", 0)
            for member in members:
                member.stop()

        backup, archive = ("snapshot", "restore", "backup"), ("restore", "--from=first")
        rehearse(backup, 3)
        rehearse(archive, 1)
        (restored,) = self.launch(*self.members(1, "--restore-from=archive", size=1))
        self.assertTrue(self.has(restored, "early"))
        rehearse(backup, 1, "role", "add", "readers")
        with_role = json.loads(must(KEELCTL, "archive", "status", "archive", "-w", "json"))["histories"][-1]["id"]
        rehearse(archive, 1)
        (restored,) = self.members(1, "--restore-from=archive", size=1, first=1)
        restored.launch()
        self.says(restored, f"--advance-revision` and --history={with_role} ")

    def test_restore_from_names_the_lost_branch_of_an_earlier_cluster(self):
        (a,) = self.launch(*self.static(1, *by_command()))
        self.archive(a, "early")
        copy(a)
        self.archive(a, "kept", 5)
        a.stop()
        self.archive(*self.launch(*without_notes(a)), "new")
        a.stop()
        _, last = self.choices()
        self.assertIn("needs " + last.replace("=", " "), run(KEELCTL, "archive", "status", "archive").text)
        (b,) = self.static(1, f"--archive-command={a.settings['archive-command']}", FLAGS[1])
        must(KEELCTL, "restore", "--from=archive", "--advance-revision", last, *restore_flags(b))
        self.archive(*self.launch(b), "later")
        b.stop()
        (restored,) = self.members(1, "--restore-from=archive", size=1)
        restored.launch()
        self.says(restored, "To keep another one instead")
        advised = dict.fromkeys(re.findall(r"--history=\w+", restored.log()))
        self.assertEqual([self.restored_keys(each) for each in advised], [["early", "kept"], ["early", "new"]])

    def test_restore_from_goes_on_from_a_copy_of_the_archive_that_lacks_only_a_restart(self):
        (a,) = self.launch(*self.static(1, *FLAGS))
        self.archive(a, "early")
        a.stop()
        copy_tree("archive", "backup")
        self.launch(a)[0].stop()
        for number, source in enumerate(("backup", "archive")):
            (restored,) = self.launch(*self.members(1, *FLAGS, f"--restore-from={source}", size=1, first=number))
            self.archive(restored, source)
            restored.stop()
        self.assertEqual(self.launch(restored)[0].do("get", "", "--prefix", "--keys-only").split(), ["archive", "backup", "early"])

    def test_a_note_stops_no_restore_once_the_members_with_its_writes_are_back(self):
        (a,) = self.launch(*self.static(1, *by_command()))
        self.archive(a, "early")
        copy(a)
        self.archive(a, "kept", 5)
        a.stop()
        self.launch(*without_notes(a))
        self.wait(lambda: "abandoned" in run(KEELCTL, "archive", "status", "archive").text)
        a.stop()
        self.assertIn("lacks writes", run(*PRUNE).text)
        remove_note(a.name + ".copy")
        a.set(f"--data-dir={a.name}")
        self.archive(*self.launch(a), "new")
        a.stop()
        self.assertEqual(self.restored_keys(), ["early", "kept", "new"])

    def test_a_restore_does_not_follow_an_idle_copy_unasked(self):
        (a,) = self.launch(*self.static(1, *by_command()))
        self.archive(a, "early")
        copy(a)
        self.archive(a, "kept", 5)
        a.stop()
        self.launch(*without_notes(a))
        self.wait(lambda: "abandoned" in run(KEELCTL, "archive", "status", "archive").text)
        a.stop()
        (lineage,) = (each["id"] for each in json.loads(must(KEELCTL, "archive", "status", "archive", "-w", "json"))["histories"][1:])
        for flags in [], [f"--history={lineage}"], ["--to-revision=2"], ["--to-before-delete=early"]:
            choices = self.choices(*flags)
        self.assertEqual([self.restored_keys(each) for each in choices], [["early", "kept"], ["early"]])
        self.assertNotEqual(run(*PRUNE).returncode, 0)  # It leaves a note.
        self.assertEqual([self.restored_keys(each) for each in self.choices()], [["early", "kept"], ["early"]])
        must(KEELCTL, "archive", "accept-loss", "archive")
        self.assertEqual(self.restored_keys(), ["early"])

    def test_prune_notes_no_branch_on_which_no_client_has_written(self):
        (a,) = self.launch(*self.static(1, *by_command()))
        self.archive(a, "early")
        a.stop()
        copy_tree(a.name, a.name + ".copy")
        for _ in range(2):
            files = len(os.listdir("archive"))
            self.launch(a)
            self.wait(lambda files=files: len(os.listdir("archive")) > files + 2)
            a.stop()
        self.archive(*self.launch(*without_notes(a)), "new", 5)
        self.archive(a, "new")
        self.assertIn(b"abandoned", must(KEELCTL, "archive", "status", "archive"))
        must(KEELCTL, "archive", "prune", "archive", "--retention=1h")

    def test_prune_takes_no_lost_writes_for_a_gap(self):
        for count, elections in (3, 0), (3, 2), (4, 0):
            *others, successor = members = self.members(count, *QUICK)
            reached = self.lose_archivist(*members, flags=by_command())
            lost = set(os.listdir("archive"))
            for _ in range(elections):
                kill(*others)
                self.launch(*others)
            successor.set(BRIEF[0])
            self.archive(*self.launch(successor), "new")
            # A joiner takes its first base before it is up to date, and only a base beyond the lost branch replaces that.
            end = last_index(lost)
            self.wait(lambda member=successor, end=end: self.archive(member, "new") and last_index(glob.glob("archive/*.base")) > end)
            self.archive(successor, "new")
            self.assertIn(f"lacks writes at revision {reached},", run(*PRUNE).text)
            self.assertLessEqual(lost, set(os.listdir("archive")))
            must(KEELCTL, "archive", "accept-loss", "archive")
            must(*PRUNE)
            self.assertTrue(lost.isdisjoint(os.listdir("archive")))
            kill(*members)

    def test_a_restore_does_not_go_on_with_the_lost_writes_of_a_replaced_observer(self):
        voter, observer = self.members(2, *QUICK, size=1)
        observer.set(*by_command())
        self.put(*self.launch(voter), "early")
        voter.stop()
        copy_tree(voter.name, voter.name + ".copy")
        self.launch(voter)
        self.archive(*self.launch(observer), "kept", 30)
        kill(voter)
        lose(observer)
        self.put(*self.launch(*without_notes(voter)), "new")
        bases = len(glob.glob("archive/*.base"))
        self.put(*self.launch(observer), "last")
        self.wait(lambda: len(glob.glob("archive/*.base")) > bases)
        observer.stop()
        self.assertEqual(self.restored_keys(self.choices()[1]), ["early", "last", "new"])

    def test_prune_takes_no_gap_for_lost_writes(self):
        a, b, c = members = self.members(3, *QUICK)
        c.set(*by_command())
        self.archive(self.launch(*members)[2], "early")
        lose(c)
        early = set(os.listdir("archive"))
        kill(a, b)
        self.put(self.launch(a, b)[0], "new")
        self.archive(*self.launch(c), "new")
        must(*PRUNE)
        self.assertTrue(early.isdisjoint(os.listdir("archive")))

    def test_a_second_recovery_does_not_report_what_the_first_has_given_up(self):
        a, b, c = members = self.members(3, *QUICK, *FLAGS)
        self.put(self.launch(*members)[0], "early")
        for _ in range(2):
            self.wait(lambda: not any(each.get("isLearner") for each in listed(a).values()))
            a.stop()
            self.archive(b, "kept", 10)
            lose(b)
            lose(c)
            a.launch()
            a.set(self.advice(r"--recover=\S+", a)[0])
            a.stop()
            self.archive(*self.launch(a), "new")
            self.launch(b, c)
        pieces = len(glob.glob("archive/*.piece"))
        self.wait(lambda: len(glob.glob("archive/*.piece")) > pieces + 90)  # Each member has then had a look.
        self.assertEqual(glob.glob("archive/lost-*"), [])

    def test_members_that_have_served_beside_a_rehearsal_do_not_wait_for_it(self):
        a, b, c = members = self.three_with_one_archive()
        self.archive(self.launch(*members)[2], "early")
        a.do("snapshot", "save", "backup")
        for member in members:
            member.stop()
        self.launch(a, b)
        self.serve_backup()
        for member in a, b:
            member.stop()
        c.launch()
        self.says(c, "has another cluster, a recovery or a restore")
        self.launch(a, b)

    def test_a_cluster_that_shares_the_archive_is_no_successor_once_its_first_files_have_expired(self):
        (other,), (a,) = self.static(1, *FLAGS, *BRIEF), self.static(1, *FLAGS)
        self.archive(*self.launch(other), "other")
        self.archive(*self.launch(a), "kept")
        a.stop()
        files = f"archive/{int(other.call('maintenance/status')['header']['cluster_id']):016x}-*"
        earlier = set(glob.glob(files))
        self.assertTrue(earlier)
        self.wait(lambda: self.put(other) or earlier.isdisjoint(glob.glob(files)))
        self.assertTrue(self.has(*self.launch(a)))

    def test_the_original_of_a_moved_member_stops_nobody(self):
        (a, b, c), (twin,) = self.three_with_one_archive(), self.static(1, *FLAGS, "--initial-cluster-state=existing")
        self.archive(self.launch(a, b, c)[2], "early")
        c.stop()
        copy_tree(c.name, c.name + ".copy")
        twin.set(f"--data-dir={c.name}.copy", f"--name={c.name}", f"--initial-cluster={c.name}={twin.peer_url}")
        self.archive(*self.launch(twin), "kept")
        for member in twin, a, b:
            member.stop()
        c.launch()
        self.says(c, "if that was a rehearsal")
        self.assertTrue(all(map(self.has, self.launch(a, b))))

    def test_the_only_voter_waits_for_a_member_that_has_followed_its_copy(self):
        (original,), (twin,), (added,) = self.static(1, *FLAGS), self.static(1), self.static(1, *FLAGS)
        self.archive(*self.launch(original), "early")
        original.stop()
        copy_tree(original.name, twin.name)
        self.launch(twin)[0].do("member", "add", added.name, f"--peer-urls={added.peer_url}")
        added.set(f"--initial-cluster={twin.name}={twin.peer_url},{added.name}={added.peer_url}", "--initial-cluster-state=existing")
        self.archive(*self.launch(added), "kept", 3)
        kill(added, twin)
        original.launch()
        self.says(original, "has files of a copy of this directory")
