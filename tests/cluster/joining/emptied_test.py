"""What any member knows of an earlier cluster keeps empty members from passing over its writes (docs/joining.md)."""

import glob
import os
import re
import shutil
import tempfile

from backups import restore_flags
from harness import KEELCTL, Server, b64, introduce, must, remove_note, run, write
from members import copy_tree, lose
from outage_test import QUICK, OutageCase, kill
from with_log_test import restore


def restart(member, *flags):
    kill(member)
    member.set(*flags)
    member.launch()


class ArchivesTest(OutageCase):
    def archive(self, member, key="kept"):
        self.put(member, key)
        revision = member.call("kv/range", key=b64(key))["header"]["revision"]
        self.wait(lambda: f"revision {revision} " in run(KEELCTL, "archive", "status", member.settings["archive-dir"]).text)

    def test_the_archives_of_empty_members_count(self):
        a, b, c = members = self.members(3, *QUICK)
        for member, folder in (a, "short"), (c, "long"):
            member.set(f"--archive-dir={folder}", "--archive-interval=100ms")
        self.launch(*members)
        self.archive(a, "early")
        a.stop()
        self.archive(c)
        lose(b, c)
        os.rename("long", "unmounted")
        for member in members:
            member.launch()
        self.advice("the archive of n11 has not been read", *members)
        os.rename("unmounted", "long")
        self.advice("restore the --archive-dir of n11", *members)

        lose(a)
        del a.settings["archive-dir"], a.settings["archive-interval"]
        a.launch()
        self.says(a, "but n11 has an --archive-dir")
        restart(a, "--archive-dir=short", "--restore-from=short")
        self.says(a, "copy its files into short")
        copy_tree("long", "short", dirs_exist_ok=True)
        self.assertTrue(self.has(a))

    def test_a_restore_flag_on_another_member_forms_no_empty_cluster(self):
        a, _, c = members = self.members(3, *QUICK)
        c.set("--restore-from=backup")
        for member in members:
            member.launch()
        self.says(a, "but n11 has --restore-from")
        self.wait(lambda: "n9 is forming the cluster" in c.log())
        self.assertIn("so it needs --restore-from", a.ctl("--command-timeout=1s", "doctor").text)
        restart(a, "--form-empty")
        self.wait(lambda: "but n11 has --restore-from" in a.log()[a.log_start:])
        restart(c, "--restore-from=")
        self.ready(*members)

    def test_form_empty_passes_over_the_archive_only_once(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", "--form-empty", size=1))
        self.archive(a)
        a.stop()
        lose(a)
        a.launch()
        self.advice("its --form-empty is left over", a)

    def test_the_archive_shows_a_leftover_flag_to_members_on_new_hosts(self):
        self.launch(*self.static(1))[0].do("snapshot", "save", "backup")
        for number, (a,) in enumerate(
            (self.members(1, "--restore-from=backup", size=1), self.members(1, "--form-empty", size=1), self.static(1, "--form-empty"))
        ):
            a.set(f"--archive-dir=archive{number}", "--archive-interval=100ms")
            self.launch(a)[0].do("snapshot", "save", "backup")  # A job renews the file.
            self.archive(a)
            a.stop()
            lose(a)
            remove_note(a.name)
            a.launch()
            self.says(a, ("--restore-from" if "restore-from" in a.settings else "--form-empty") + " is left over")
            restart(a, "--repeat-restore")
            self.assertFalse(self.has(a))
            a.stop()

    def test_a_late_archive_shows_that_the_flag_was_left_over(self):
        self.launch(*self.static(1))[0].do("snapshot", "save", "backup")
        for number, (a,) in enumerate(
            (self.members(1, "--restore-from=backup", size=1), self.members(1, "--form-empty", size=1), self.static(1, "--form-empty"))
        ):
            a.set(f"--archive-dir=archive{number}", "--archive-interval=100ms")
            self.archive(*self.launch(a))
            a.stop()
            lose(a)
            remove_note(a.name)
            os.rename(f"archive{number}", f"volume{number}")
            self.assertFalse(self.has(*self.launch(a)))
            self.wait(lambda a=a: a.metric("keel_archive_lag_seconds") == 0)
            a.stop()
            copy_tree(f"volume{number}", f"archive{number}", dirs_exist_ok=True)
            self.advice("has found writes in its archive", *self.launch(a))
            a.stop()

    def test_a_joiner_finds_the_earlier_cluster_in_its_late_archive(self):
        self.launch(*self.static(1))[0].do("snapshot", "save", "backup")
        for number, members in enumerate((self.members(3, *QUICK), self.members(3, *QUICK, "--restore-from=backup"))):
            b = members[1]
            b.set(f"--archive-dir=archive{number}", "--archive-interval=100ms")
            self.launch(*members)
            self.archive(b)
            lose(*members)
            for member in members:
                remove_note(member.name)
            os.rename(f"archive{number}", f"volume{number}")
            self.launch(*members)
            self.wait(lambda b=b: b.metric("keel_archive_lag_seconds") == 0)
            copy_tree(f"volume{number}", f"archive{number}", dirs_exist_ok=True)
            self.advice("has found writes in its archive", *members)
            self.wait(lambda b=b: b.metric("keel_archive_held"))
            must(KEELCTL, "archive", "accept-loss", f"archive{number}")
            self.wait(lambda b=b: not b.metric("keel_archive_held") and not b.metric("keel_archive_passed_over_info"))
            kill(*members)

    def test_repeat_restore_loads_a_backup_from_before_the_last_restore(self):
        self.launch(*self.static(1))[0].do("snapshot", "save", "backup")
        (a,) = self.launch(*self.members(1, "--restore-from=backup", "--archive-dir=archive", "--archive-interval=100ms", size=1))
        self.archive(a)
        used = int(a.call("kv/range", key=b64("kept"))["header"]["revision"])
        lose(a)
        restart(a, "--repeat-restore")
        self.assertFalse(self.has(a))
        self.assertGreater(int(a.call("kv/range", key=b64("kept"))["header"]["revision"]), used)

    def test_a_restore_does_not_take_an_empty_start_for_the_cluster(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1))
        self.archive(a)
        a.stop()
        lose(a)
        restart(a, "--form-empty")
        self.wait(lambda: len(glob.glob("archive/*.base")) == 2)
        a.stop()
        lose(a)
        restart(a, "--form-empty=false", "--restore-from=archive")
        self.says(a, "has never had a key")

    def test_a_client_that_reconnects_does_not_make_an_empty_start_the_cluster_to_restore(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1))
        self.archive(a)
        a.stop()
        lose(a)
        restart(a, "--form-empty")
        self.ready(a)
        self.put(a, "session")
        a.stop()
        lose(a)
        restart(a, "--form-empty=false", "--restore-from=archive")
        self.says(a, "has served for less than a day")
        branch = re.findall(r"--history=\w+", a.log())[-1]
        (restored,) = self.static(1)
        must(KEELCTL, "restore", "--from=archive", branch, *restore_flags(restored))
        self.assertTrue(self.has(*self.launch(restored)))

    def test_only_a_restore_from_the_archive_takes_the_place_of_its_cluster(self):
        for source in "archive", "unrelated", "drill":
            archive = source if source == "archive" else f"archive-{source}"
            (a,) = self.launch(*self.members(1, f"--archive-dir={archive}", "--archive-interval=100ms", size=1))
            a.stop()
            if source != archive:
                other = Server(self, "--drill", f"--data-dir={a.name}") if source == "drill" else self.static(1)[0]
                other.up()
                for number in range(20):
                    other.call("kv/put", key=b64(f"k{number}"))
                other.do("snapshot", "save", source)
                other.stop()
            self.archive(*self.launch(a))
            a.stop()
            lose(a)
            restart(a, f"--restore-from={source}")
            self.ready(a)
            self.archive(a, "later")
            a.stop()
            lose(a)
            restart(a, f"--restore-from={archive}")
            if source == archive:
                self.assertTrue(self.has(a, "later"))
            else:
                self.says(a, "has served for less than a day")
            kill(a)

    def test_a_restore_does_not_pass_over_the_users_of_a_cluster_without_keys(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1))
        a.do("user", "add", "root:pw")
        a.do("auth", "enable")
        a.stop()
        lose(a)
        restart(a, "--form-empty")
        self.ready(a)
        self.archive(a, "session")
        a.stop()
        lose(a)
        restart(a, "--form-empty=false", "--restore-from=archive")
        self.says(a, "has served for less than a day")

    def test_a_flag_that_the_archived_cluster_has_dropped_counts_again(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", "--form-empty", size=1))
        self.archive(a, "early")
        restart(a, "--form-empty=false")
        self.ready(a)
        self.archive(a)
        a.stop()
        lose(a)
        restart(a, "--form-empty")
        self.assertFalse(self.has(a))
        # A member looks for lost writes before it removes a file.
        restart(a, "--archive-base-interval=1s", "--archive-retention=1s")
        self.wait(lambda: "removed expired files" in a.log())
        self.assertEqual(glob.glob("archive/lost-*"), [])

    def test_static_members_on_new_hosts_heed_the_archive_of_a_waiting_one(self):
        a, _, c = members = self.static(3)
        c.set("--archive-dir=archive", "--archive-interval=100ms")
        self.launch(*members)
        self.archive(c)
        lose(*members)
        for member in c, a:
            restart(member, f"--data-dir={member.name}.new")
            self.says(member, "the archive holds writes of this cluster")

    def test_a_late_member_warns_of_the_archive_that_the_founding_has_passed_over(self):
        for members in self.static(3), self.members(4, *QUICK):
            *early, late = members
            late.set("--archive-dir={name}.archive", "--archive-interval=100ms")
            self.launch(*early)
            self.launch(late)
            self.archive(late)
            if "join" in late.settings:  # The only archiver is replaced, and its cluster goes on.
                lose(late)
                self.launch(late)
            self.assertNotIn("founded without", late.log())
            lose(*members)
            for member in members:
                member.set(f"--data-dir={member.name}.new")
            self.launch(*early)
            self.launch(late)
            self.advice("gone back .*founded without the writes in the --archive-dir", *members)
            kill(*members)

    def test_the_sources_of_all_restoring_members_are_compared(self):
        a, b, c = members = self.members(3, *QUICK)
        a.set("--archive-dir=archive", "--archive-interval=100ms")
        self.launch(*members)
        self.archive(a, "early")
        a.do("snapshot", "save", "older")
        copy_tree("archive", "shorter", ignore=shutil.ignore_patterns(".*", "*.partial"))
        self.archive(a)
        a.do("snapshot", "save", "newer")
        shutil.copy("newer", "copy")
        lose(*members)
        del a.settings["archive-dir"], a.settings["archive-interval"]
        b.launch()
        for own, theirs, text in ("older", "newer", "same backup as older"), ("shorter", "newer", "same backup as shorter"), \
                ("shorter", "archive", "but that of n11 reaches"):
            kill(a, c)
            restart(c, f"--restore-from={theirs}")
            restart(a, f"--restore-from={own}")
            self.says(a, text)
        kill(a)
        restart(c, "--restore-from=copy")
        restart(a, "--restore-from=newer")
        self.assertTrue(self.has(b))

    def test_a_rehearsal_that_shares_the_archive_is_not_restored(self):
        real, rehearsal = (self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1)[0] for _ in range(2))
        rehearsal.set("--form-empty")
        self.archive(*self.launch(real), "early")
        self.launch(rehearsal)
        self.wait(lambda: len({name.split("-")[1] for name in os.listdir("archive") if name.endswith(".base")}) == 2)
        self.archive(real)
        lose(real)
        self.put(rehearsal)
        self.put(rehearsal)
        self.archive(rehearsal)
        restart(real, "--restore-from=archive")
        self.says(real, "have written into the archive at the same time")

    def test_a_cluster_from_before_a_restore_is_not_taken_for_the_last_one(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1))
        self.archive(a, "early")
        a.stop()
        os.rename(a.name, "before")
        a.set("--restore-from=archive")
        self.archive(*self.launch(a))
        a.stop()
        lose(a)
        os.rename("before", a.name)
        restart(a, "--restore-from=")
        self.advice("which has later writes of another cluster", a)
        self.assertNotEqual(a.probe("/readyz"), 200)

    def test_a_restore_passes_the_revisions_of_every_cluster_in_the_archive(self):
        (a,) = self.launch(*self.static(1, "--archive-dir=archive", "--archive-interval=100ms"))
        self.archive(a)
        a.do("snapshot", "save", "backup")
        a.stop()
        first = re.search(r"history (\w+)", run(KEELCTL, "archive", "status", "archive").text)[1]
        ahead = 10**14  # A clock that is years ahead gives such a revision.
        restore(a, "snapshot", "restore", "backup", f"--bump-revision={ahead}", "--mark-compacted", log="")
        self.archive(*self.launch(a))
        a.stop()
        shutil.rmtree(f"{a.name}.restored")
        restore(a, "restore", "--from=archive", f"--history={first}", log="")
        self.assertGreater(int(self.launch(a)[0].call("kv/put", key=b64("later"))["header"]["revision"]), ahead + 3)

    def test_a_restored_backup_passes_the_revisions_in_the_archive_without_a_note(self):
        (a,) = self.launch(*self.static(1, "--archive-dir=archive", "--archive-interval=100ms"))
        a.do("snapshot", "save", "backup")
        ahead = 10**14
        for flags in (f"--bump-revision={ahead}", "--mark-compacted"), ():
            a.stop()
            shutil.rmtree(a.settings["data-dir"])
            restore(a, "snapshot", "restore", "backup", *flags, log="")
            a.launch(env={"CACHE_DIRECTORY": tempfile.mkdtemp(dir=os.getcwd())})
            self.ready(a)
            self.archive(a)
        self.assertGreater(int(a.call("kv/put", key=b64("later"))["header"]["revision"]), ahead + 1000)

    def test_given_up_members_wait_if_their_archive_shows_a_recovery(self):
        flags = "--archive-dir=archive", "--archive-interval=100ms"
        for members in self.static(3, *flags), self.members(3, *QUICK, *flags):
            shutil.rmtree("archive", ignore_errors=True)
            a, b, c = self.launch(*members)
            self.wait(lambda: len(glob.glob("archive/*.base")) == 3)
            kill(b, c)
            restart(a, self.advice(r"--recover=\S+", a)[0])
            self.ready(a)
            self.archive(a)
            kill(a)
            for member in b, c:
                member.launch()
                self.says(member, "has another cluster, a recovery or a restore from after this member's last run")
            kill(c)
            restart(b, self.advice(rf"impossible or unwanted, .*restore the --archive-dir .* {b.settings['name']} with (--recover=\S+)", b)[1])
            self.ready(b)
            self.archive(b, "other side")
            kill(b)
            a.launch()
            self.says(a, "has another cluster, a recovery or a restore from after this member's last run")
            kill(*members)

    def test_former_members_wait_for_a_restore_that_has_skipped_no_revisions(self):
        old, new = (self.static(1, "--archive-dir=archive", "--archive-interval=100ms")[0] for _ in range(2))
        self.archive(*self.launch(old), "early")
        old.do("snapshot", "save", "backup")
        self.archive(old, "later")
        kill(old)
        must(KEELCTL, "snapshot", "restore", "backup", *restore_flags(new))
        self.archive(*self.launch(new))
        new.stop()
        old.launch()
        self.advice("restore the --archive-dir .* later writes of another cluster", old)

    def test_an_original_with_pieces_in_its_spool_waits_for_its_copy(self):
        original, twin = (self.static(1, "--archive-dir=archive", "--archive-interval=100ms")[0] for _ in range(2))
        self.archive(*self.launch(original), "early")
        original.stop()
        copy_tree(original.name, twin.name)
        original.set("--archive-dir=unmounted")
        write("unmounted", "")
        self.launch(original)
        while len(glob.glob(f"{original.name}/archive/*.piece")) < 10:
            self.put(original)
        kill(original)
        twin.set("--archive-interval=1h")
        self.launch(twin)[0].do("role", "add", "has no revision")
        twin.stop()
        original.set("--archive-dir=archive")
        original.launch()
        self.says(original, "has files of a copy of this directory")

    def test_originals_wait_for_the_archive_of_one_member(self):
        originals, twins = self.static(3), self.static(3)
        for archivist in originals[2], twins[2]:
            archivist.set("--archive-dir=archive", "--archive-interval=100ms")
        self.archive(self.launch(*originals)[2], "early")
        for original, twin in zip(originals, twins):
            original.stop()  # A kill could come before the member has noted that the last one has started.
            copy_tree(original.name, twin.name)
        self.archive(self.launch(*twins)[2])
        kill(*twins)
        a, b, c = originals
        c.launch()
        self.says(c, "but the member has archived entry")
        for member in a, b:
            member.launch()
        self.advice(f"(?s)of ({a.name}|{b.name}) is an older copy.* once without --archive-dir.* restore the --archive-dir", *originals)
        restart(c, "--archive-dir=")
        self.ready(a)
        self.assertFalse(self.has(a))

    def test_a_copy_that_writes_into_the_archive_does_not_stop_its_original(self):
        def sequences():
            return [name.split("-")[2] for name in glob.glob("archive/*.piece")]

        original, twin = (self.static(1, "--archive-dir=archive", "--archive-interval=100ms")[0] for _ in range(2))
        self.archive(*self.launch(original), "early")
        self.wait(lambda: glob.glob("archive/*.base"))
        original.pause()
        copy_tree(original.name, twin.name)
        before = len(sequences())
        self.launch(twin)
        self.wait(lambda: len(sequences()) > before)
        original.resume()
        self.put(original)
        original.stop()
        last = max(sequences())
        for _ in range(20):
            self.put(twin, "rehearsal")
        self.wait(lambda: int(max(sequences())) > int(last) + 2)
        twin.stop()
        self.assertTrue(self.has(*self.launch(original)))

    def test_the_advice_weighs_the_own_history_beside_a_rehearsal_in_the_archive(self):
        flags = "--archive-dir=archive", "--archive-interval=100ms"
        a, b, c = self.launch(*self.static(3, *flags))
        (rehearsal,) = self.static(1, *flags)
        self.archive(a, "early")
        a.do("snapshot", "save", "backup")
        restore(rehearsal, "snapshot", "restore", "backup", log="")
        self.archive(*self.launch(rehearsal))
        c.stop()
        for key in "lacking", "kept":
            self.put(a, key)
        a.stop()
        b.stop()
        self.archive(rehearsal, "last")
        for member, step in (c, "restore the --archive-dir .* with `keelctl restore --history`"), (a, "restart .* --recover="):
            member.launch()
            self.advice(f"If that is impossible, {step}", member)
            self.assertNotIn("taken over", member.log())
            member.stop()

    def test_a_restore_waits_while_a_cluster_writes_into_its_archive(self):
        live, new = (self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1)[0] for _ in range(2))
        self.archive(*self.launch(live), "early")
        new.set("--restore-from=archive")
        new.launch()
        self.says(new, "is still writing into the archive")
        self.archive(live)
        live.stop()
        self.assertTrue(self.has(new))

    def test_former_members_wait_for_a_restore_on_other_hosts_but_not_for_a_rehearsal(self):
        old, rehearsal, new = (self.static(1, "--archive-dir=archive", "--archive-interval=100ms")[0] for _ in range(3))
        self.archive(*self.launch(old), "early")
        old.do("snapshot", "save", "backup")
        for restored in rehearsal, new:
            restore(restored, "snapshot", "restore", "backup", log="")
        self.archive(*self.launch(rehearsal))
        self.put(old, "later")
        old.stop()
        self.put(rehearsal)
        rehearsal.stop()
        self.launch(old)[0].stop()
        self.archive(*self.launch(new))
        reached = int(new.call("kv/put", key=b64("later"))["header"]["revision"])
        new.stop()
        old.launch()
        self.advice("what to do: if only a rehearsal.* start the members once without --archive-dir", old)
        restart(old, self.advice(r"has left \S+ behind(?s:.*)restore the --archive-dir .*(--recover=\S+)", old)[1])
        self.ready(old)
        self.put(old)
        self.assertGreater(int(old.call("kv/put", key=b64("later"))["header"]["revision"]), reached)

    def test_a_restore_passes_the_revisions_that_the_note_of_any_member_shows(self):
        members = self.launch(*self.static(3))
        members[0].do("snapshot", "save", "backup")
        ahead = 10**14
        for flags in (f"--bump-revision={ahead}", "--mark-compacted"), ():
            for member in members:
                member.stop()
                shutil.rmtree(member.settings["data-dir"])
                restore(member, "snapshot", "restore", "backup", *flags, log="")
            if not flags:  # The two that are a majority have been moved to new hosts.
                for member in members[:2]:
                    member.launch(env={"CACHE_DIRECTORY": os.path.abspath("new host")})
                self.ready(*members[:2])
            late = self.launch(*(members if flags else members[2:]))[-1]
            self.wait(lambda late=late: int(late.call("kv/put", key=b64("later")).get("header", {}).get("revision", 0)) > ahead)
        self.assertGreater(int(late.call("kv/put", key=b64("later"))["header"]["revision"]), ahead + 1000)

    def test_doctor_names_the_data_that_a_wrong_path_on_all_members_passes_over(self):
        for members in self.static(3), self.members(3, *QUICK):
            self.put(self.launch(*members)[0])
            self.assertTrue(all(map(self.has, members)))
            elsewhere = self.enterContext(tempfile.TemporaryDirectory())
            for path, passed_over in ("{name}.typo", "{name}"), ("{name}", "{name}.typo"), (elsewhere + "/{name}", None):
                for member in members:
                    member.stop()
                for member in members:
                    member.set(f"--data-dir={path}")
                self.put(self.launch(*members)[0])
                self.assertTrue(all(map(self.has, members)))
                for member in members:
                    named = re.findall(r'"other-data-dir":"(.*?)/"', member.log()[member.log_start:])
                    self.assertEqual(named, [os.path.abspath(member.fill(passed_over))] if passed_over else [])
                if passed_over:
                    self.advice("gone back .*another data directory has served at the address", *members)
            kill(*members)

    def test_doctor_says_that_the_same_backup_has_been_restored_again(self):
        (a,) = self.launch(*self.members(1, size=1))
        a.do("snapshot", "save", "backup")
        a.set("--restore-from=backup", "--repeat-restore")
        for _ in range(2):
            self.assertNotIn("had served revision", a.log())
            a.stop()
            lose(a)
            self.put(*self.launch(a))
        self.advice("gone back .* had served revision", a)

    def test_a_leftover_flag_restores_only_a_new_backup(self):
        (source,) = self.launch(*self.static(1))
        source.do("snapshot", "save", "backup")
        a, _, c = members = self.launch(*self.members(3, *QUICK, "--restore-from=backup"))
        self.put(a)
        a.do("snapshot", "save", "newer")
        for member in members:
            member.stop()
        lose(*members)
        for member in members:
            member.launch()
        self.says(a, "--restore-from is left over, because n9")
        kill(a)
        a.launch(env={"CACHE_DIRECTORY": os.path.abspath("new host")})
        self.says(a, "--restore-from is left over, because n1")
        for member in members:
            restart(member, "--restore-from=newer")
        self.assertTrue(self.has(c))

    def test_a_job_that_renews_the_backup_does_not_renew_a_leftover_flag(self):
        self.launch(*self.static(1))[0].do("snapshot", "save", "backup")
        (a,) = self.launch(*self.members(1, "--restore-from=backup", size=1))
        self.put(a)
        a.do("snapshot", "save", "backup")
        a.do("role", "add", "later")  # This moves no revision.
        a.stop()
        lose(a)
        a.launch()
        self.says(a, "--restore-from is left over")
        restart(a, "--repeat-restore")
        self.assertTrue(self.has(a))

    def test_a_flag_is_used_up_from_the_first_moment_of_service(self):
        self.launch(*self.static(1))[0].do("snapshot", "save", "backup")
        (a,) = self.members(1, "--restore-from=backup", size=1)
        self.assertTrue(a.start(), a.log())
        restart(a, f"--data-dir={a.name}.typo")
        self.says(a, "--restore-from is left over")

    def test_a_wrong_path_does_not_renew_a_leftover_flag(self):
        self.launch(*self.static(1))[0].do("snapshot", "save", "backup")
        for flags, text in (
            (["--restore-from=backup"], "--restore-from is left over"),
            (["--form-empty", "--archive-dir=archive", "--archive-interval=100ms"], "its --form-empty is left over"),
        ):
            (a,) = self.launch(*self.members(1, *flags, size=1))
            (self.archive if "archive-dir" in a.settings else self.put)(a)
            a.stop()
            os.rename(a.name, a.name + ".moved")
            restart(a, f"--data-dir={a.name}.typo")
            self.says(a, text)
            restart(a, f"--data-dir={a.name}.moved")
            self.assertTrue(self.has(a))

    def test_a_leftover_flag_restores_no_archive_that_ends_before_the_note(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1))
        self.archive(a, "early")
        lose(a)
        a.set("--restore-from=archive")
        self.archive(*self.launch(a), "restored")
        copy_tree("archive", "below the mount")
        self.archive(a)
        a.stop()
        lose(a)
        os.rename("archive", "volume")
        os.rename("below the mount", "archive")
        a.launch()
        self.says(a, "--restore-from is left over")
        copy_tree("volume", "archive", dirs_exist_ok=True)
        self.assertTrue(self.has(a))

    def test_a_leftover_flag_restores_only_an_archive_that_has_kept_up(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1))
        self.archive(a, "early")
        lose(a)
        copy_tree("archive", "fetched")
        a.set("--restore-from=fetched")
        self.archive(*self.launch(a))
        a.stop()
        lose(a)
        a.launch()
        self.advice("--restore-from is left over", a)
        kill(a)
        copy_tree("archive", "fetched", dirs_exist_ok=True)
        self.assertTrue(self.has(*self.launch(a)))

    def test_a_leftover_consent_and_another_cluster_id_found_nothing(self):
        a, b, _ = members = self.static(3, "--form-empty")
        a.set("--archive-dir=archive", "--archive-interval=100ms")
        self.launch(*members)
        self.archive(a)
        for member in members:
            member.stop()
        lose(a, b)
        for member, text in (b, "a founding needs 3"), (a, "the archive holds writes of this cluster"):
            restart(member, "--initial-cluster-token=other")
            self.says(member, text)


class AddressesTest(OutageCase):
    def test_an_emptied_member_is_replaced_at_the_former_address_of_a_running_one(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK))
        self.put(a)
        for member in members:
            member.stop()
        lose(a)
        for member, other in (a, b), (b, c), (c, a):
            member.set(f"--listen-peer-urls={other.peer_url}", f"--initial-advertise-peer-urls={other.peer_url}")
        self.assertTrue(all(map(self.has, self.launch(*members))))


class FirstMemberTest(OutageCase):
    """The cluster has grown from one member, whose flags still name no other."""

    def test_doctor_says_that_the_others_have_no_vote(self):
        members = self.launch(*self.members(3, *QUICK, size=1))
        self.advice(r"warning +size +the cluster has 1 of 1 wanted voters, so a write needs only one disk", *members)

    def test_it_waits_for_those_that_have_joined_it(self):
        a, b, c = self.members(3, *QUICK, "--form-empty", size=1)
        self.launch(a)
        a.do("cluster", "resize", "3")
        self.launch(b, c)
        self.advice("has 3 of 3 wanted voters", a)
        self.put(a)
        kill(a, b, c)
        lose(a)
        a.launch()
        self.says(a, "n10, n11; start them, or restart this member with --form-empty")

        os.remove(re.search(r"the last run had it too.*?(/\S+\.volume)", a.log())[1])
        restart(a)
        self.assertFalse(self.has(a))
        self.launch(b, c)
        self.advice("--join leads only to cluster", a)
        kill(b)
        self.advice("the quorum is lost", c)
        kill(c)
        self.advice("is away now", a)
        self.assertEqual(a.log()[a.log_start:].count("ready to serve"), 1)
        restart(a)
        restart(a, self.advice(r"is away now.*(--recover=\S+)", a)[1])
        self.ready(a)

    def test_it_waits_for_an_added_member_unless_that_is_wiped_too(self):
        (a,), (b,) = self.launch(*self.static(1)), self.static(1)
        a.do("member", "add", b.name, f"--peer-urls={b.peer_url}")
        b.set(f"--initial-cluster={a.name}={a.peer_url},{b.name}={b.peer_url}", "--initial-cluster-state=existing")
        self.launch(b)
        self.put(a)
        kill(b)
        a.stop()
        lose(a)
        a.launch()
        self.says(a, f"has served with {b.name}")
        lose(b)
        self.assertFalse(self.has(a))

    def test_a_member_whose_list_is_left_out_founds_nothing_unasked(self):
        a, b, c = self.launch(*self.static(3))
        self.put(a)
        a.stop()
        kill(b, c)
        lose(a)
        del a.settings["initial-cluster"]
        a.launch()
        self.says(a, f"has served with {', '.join(sorted([b.name, c.name]))}, which its flags omit")
        restart(a, "--form-empty")
        self.assertFalse(self.has(a))

    def test_it_founds_no_second_cluster_after_its_removal(self):
        (a,) = self.launch(*self.static(1))
        flags = a.settings["initial-cluster"]
        members = [a]
        for new in self.static(2, "--initial-cluster-state=existing"):
            self.wait(lambda new=new: a.ctl("member", "add", new.name, f"--peer-urls={new.peer_url}").returncode == 0)
            members = introduce([*members, new])
            self.launch(new)
        a.stop()
        self.wait(lambda: members[1].ctl("member", "remove", a.name).returncode == 0)
        for member in members[1:]:  # After a restart they no longer call it.
            member.stop()
        self.launch(*members[1:])
        lose(a)
        a.set(f"--initial-cluster={flags}")
        self.refuses(a, "permanently removed")

    def test_doctor_hears_a_new_member_whose_cluster_has_not_opened(self):
        a, b, c = members = self.members(3, *QUICK)
        c.set(f"--initial-advertise-peer-urls=https://127.0.0.1:{self.port()}")  # It agrees, but is never admitted.
        for member in members:
            member.launch()
        self.says(b, "the cluster is forming")
        lose(a)
        self.advice("recovery +the quorum is lost", b)
