"""A restore keeps the writes of a log that has outlasted every state (docs/outage.md)."""

import concurrent.futures
import glob
import os
import pathlib
import re
import shutil
import struct

from harness import KEELCTL, b64, leader_first, must, remove_note, run, write
from members import copy_tree, lose
from outage_test import (
    QUICK,
    OutageCase,
    accept_any_loss,
    cut_tables,
    kill,
    prune_with_consent,
    spoil_log,
)


def lose_states(*members):
    kill(*members)
    for member in members:
        shutil.rmtree(f"{member.name}/state")


def founding_flags(member):
    return [f"--{name}={value}" for name, value in member.settings.items() if name == "name" or name.startswith("initial-")]


def restore(member, *words, log):
    """Restores into NAME.restored, which becomes the member's data directory if that succeeds. `log` may name several."""
    flags = founding_flags(member)
    if "join" in member.settings:
        flags.append(f"--initial-cluster={member.settings['name']}={member.peer_url}")
    done = run(KEELCTL, *words, *flags, *(f"--with-log={each}" for each in log.split()), f"--data-dir={member.name}.restored",
               *([] if "--mark-compacted" in words else ["--advance-revision"]))
    if done.returncode == 0:
        member.set(f"--data-dir={member.name}.restored")
    else:
        assert not os.path.exists(f"{member.name}.restored")
    return done.text


class WithLogTest(OutageCase):
    def await_hash(self, member):
        """Waits until the member has noted the hash of its last entry, which it does in the background."""
        index = int(member.call("maintenance/status")["raftIndex"])
        file = pathlib.Path(member.settings["data-dir"], "log/HASHES")
        self.wait(lambda: file.exists() and any(each >= index for (each,) in struct.iter_unpack("<Q24x", file.read_bytes())))

    def go_on_behind_the_archive(self, *members):
        """Starts members that a recovery has given up, and lets them archive again."""
        for member in members:
            member.set("--archive-dir=")
        self.launch(*members)
        for member in members:
            member.stop()
            member.set("--archive-dir=archive")
        self.launch(*members)

    def test_the_directory_of_a_stopped_member_stands_for_a_backup(self):
        def restored(source):
            return restore(*self.static(1), "snapshot", "restore", source, log="")

        (a,) = self.launch(*self.static(1))
        self.put(a, "flushed")
        a.stop()
        self.assertIn("restored 1 keys", restored(a.name))
        self.put(*self.launch(a))
        for source in a.name, f"{a.name}/state":
            self.assertIn("a member runs on", restored(source))
        kill(a)
        files = sorted((file, file.stat().st_mtime_ns) for file in pathlib.Path(a.name).rglob("*"))
        self.assertIn("restored 2 keys", restored(a.name))
        self.assertRegex(restored(f"{a.name}/state/"), "(?s)lacks the last writes.*restored 1 keys")
        self.assertEqual(sorted((file, file.stat().st_mtime_ns) for file in pathlib.Path(a.name).rglob("*")), files)
        self.assertIn("without a member's state", restored(f"{a.name}/log"))
        cut_tables(a)
        self.assertIn(f"Error: the state of {a.name}: ", restored(a.name))

    def test_the_advice_names_all_damaged_logs_if_no_state_is_left(self):
        keys = "FIRST", "SECOND", "THIRD", "kept"
        members = self.launch(*self.static(3, "--archive-dir=archive", "--archive-interval=1h"))
        for key in keys:
            self.put(members[0], key)
        for member in members:
            self.assertTrue(self.has(member))
            self.await_hash(member)
        lose_states(*members)
        for member, key in zip(members, keys):
            spoil_log(member, key.encode())
            member.launch()
        logs = self.advice(r"--with-log and the data directory of (\w+), .* that of (\w+), .* that of (\w+) ", *members).groups()
        kill(*members)
        self.assertIn("restored 4 keys", restore(members[0], "restore", "--from=archive", log=" ".join(logs)))

    def test_the_archive_shows_whether_a_recovery_has_left_one_write_behind(self):
        for lags in False, True:
            shutil.rmtree("archive", ignore_errors=True)
            members = self.launch(*self.static(3, "--archive-dir=archive", "--archive-interval=1h"))
            b, a, c = leader_first(members)
            self.put(c)
            self.wait(lambda: len(glob.glob("archive/*.base")) == 3)
            bases = set(glob.glob("archive/*.base"))
            if lags:
                kill(c)
                self.put(a, "behind")
            a.stop()
            kill(b, c)
            c.set(self.token_despite_archive(c) if lags else "--force-new-cluster")
            self.put(*self.launch(c))
            c.stop()
            for base in set(glob.glob("archive/*.base")) - bases:  # It may or may not be from before the skip.
                os.remove(base)
            branches = re.findall(r"--history (\w+)", restore(*self.static(1), "restore", "--from=archive", log=""))
            self.assertEqual(len(branches), lags)
        self.assertIn("restored 2 keys", restore(*self.static(1), "restore", "--from=archive", f"--history={branches[0]}", log=""))

    def test_the_advice_adds_a_log_that_reaches_no_further_than_the_archive(self):
        (a,) = self.launch(*self.static(1, "--archive-dir=archive", "--archive-interval=100ms"))
        for revision, key in enumerate(("early", "SPOILT", "kept"), 2):
            self.put(a, key)
            self.wait(lambda revision=revision: f"to revision {revision} " in run(KEELCTL, "archive", "status", "archive").text)
        self.await_hash(a)
        lose_states(a)
        for piece in pathlib.Path("archive").glob("*.piece"):
            piece.write_bytes(piece.read_bytes().replace(b"SPOILT", b"spoilt"))
        a.launch()
        self.advice("impossible, restore the --archive-dir of .* with --with-log", a)
        kill(a)
        self.assertIn("(`keelctl restore --with-log`)", restore(a, "restore", "--from=archive", log=""))
        self.assertIn("restored 3 keys", restore(a, "restore", "--from=archive", log=a.name))

    def test_the_waiting_pieces_of_an_encrypted_member_complete_the_archive(self):
        must("openssl", "rand", "-out", "key", "32")
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", "--encryption-key-file=key", size=1))
        self.put(a, "early")
        self.wait(lambda: "to revision 2 " in run(KEELCTL, "archive", "status", "archive").text)
        a.stop()
        os.rename("archive", "away")
        write("archive", "")
        self.put(*self.launch(a))
        a.stop()
        os.remove("archive")
        os.rename("away", "archive")
        for piece in glob.glob(f"{a.name}/archive/*.piece"):
            shutil.copy(piece, "archive")
        self.assertIn("still under the key of the data directory", restore(a, "restore", "--from=archive", log=""))
        lose(a)
        a.set("--restore-from=archive")
        self.assertTrue(self.has(*self.launch(a)))

    def test_a_whole_log_needs_no_backup(self):
        for members in self.static(3), self.members(3, *QUICK):
            a, b, c = self.launch(*members)
            self.put(a, "gone")
            a.do("del", "gone")
            self.put(a)
            self.assertTrue(all(map(self.has, members)))
            keys = a.do("get", "--prefix", "", "-w", "json").partition('"kvs"')[2]
            self.assertIn("is in use", restore(a, "restore", log=a.name))
            lose_states(*members)
            for member in members:
                member.launch()
            self.advice("impossible, restore the newest backup with --with-log and the data directory of .* also without a backup", *members)
            kill(*members)
            if "join" in a.settings:
                self.assertIn("add the log of the member that has formed it", restore(a, "restore", log=b.name))
            for member in [a] if "join" in a.settings else members:
                self.assertIn("restored 1 keys", restore(member, "restore", log=a.name))
            for member in members:
                member.set(f"--data-dir={member.name}.restored")
            self.launch(*members)
            self.assertEqual(c.do("get", "--prefix", "", "-w", "json").partition('"kvs"')[2], keys)
            kill(*members)
            os.rename(f"{a.name}.restored", f"{a.name}.second")
            self.assertIn("has begun with restored data", restore(a, "restore", log=f"{a.name}.second"))

    def test_an_encrypted_log_goes_on_from_a_backup_or_the_archive(self):
        write("key", b64(os.urandom(32)))
        key = "--encryption-key-file=key"
        (a,) = self.launch(*self.static(1, key, "--wal-dir=wal", "--archive-dir=archive", "--archive-interval=1h"))
        (other,) = self.launch(*self.static(1))
        self.put(a, "early")
        self.put(other, "foreign")
        a.do("snapshot", "save", "backup")
        other.do("snapshot", "save", "foreign")
        self.wait(lambda: glob.glob("archive/*.base"))
        self.put(a)
        self.await_hash(a)
        kill(a)
        shutil.rmtree(a.name)
        first, second = self.static(1, key)[0], self.static(1, key)[0]
        self.assertIn("give it with --encryption-key-file", restore(first, "snapshot", "restore", "backup", log="wal"))
        self.assertIn("a member that the backup knows", restore(first, "snapshot", "restore", "foreign", key, log="wal"))
        self.assertIn("holds no log", restore(first, "snapshot", "restore", "backup", log="archive"))
        self.assertIn("takes an earlier moment only", restore(first, "restore", "--from=archive", "--to-revision=1", key, log="wal"))
        self.assertIn("is not an empty directory", restore(first, "snapshot", "restore", "backup", key, "--wal-dir=wal", log="wal"))
        self.assertIn("replayed the log", restore(first, "snapshot", "restore", "backup", key, "--wal-dir=new", log="wal"))
        self.assertIn("is not an empty directory", restore(second, "snapshot", "restore", "backup", "--wal-dir=new", log=""))
        write("new key", b64(os.urandom(32)))
        keys = "--encryption-key-file=new key", "--encryption-old-key-file=key"
        self.assertIn("replayed the log", restore(self.static(1)[0], "snapshot", "restore", "backup", *keys, log="wal"))
        self.assertIn("replayed the log", restore(second, "restore", "--from=archive", key, log="wal"))
        for member in self.launch(first, second):
            self.assertEqual((self.has(member, "early"), self.has(member)), (True, True))
        self.assertTrue(glob.glob("new/0*.log"))

    def test_a_restored_cluster_goes_on_from_the_backup_that_it_has_begun_with(self):
        (a,) = self.launch(*self.members(1, size=1))
        a.do("snapshot", "save", "older")
        self.put(a, "early")
        a.do("snapshot", "save", "backup")
        lose(a)
        a.set("--restore-from=backup")
        self.put(*self.launch(a))
        lose_states(a)
        self.assertIn("a member that the backup knows", restore(a, "snapshot", "restore", "older", log=a.name))
        self.assertIn("restored 2 keys", restore(a, "snapshot", "restore", "backup", log=a.name))

    def test_a_moved_log_and_a_backup_of_another_side_are_named(self):
        a, b, c = self.launch(*self.static(3, "--wal-dir={name}.wal"))
        self.put(c, "early")
        c.stop()
        self.put(a, "given up")
        a.do("snapshot", "save", "backup")
        kill(a, b)
        c.set("--force-new-cluster")
        self.launch(c)
        for number in range(10):
            self.put(c, f"key{number}")
        kill(c)
        self.assertIn("has gone on from other entries", restore(a, "snapshot", "restore", "backup", log=c.name))
        os.rename(f"{c.name}.wal", "moved")
        self.assertIn(f"ln -sfn NEW_PLACE {c.name}/log", restore(a, "restore", log=c.name))
        os.remove(f"{c.name}/log")
        os.symlink("../moved", f"{c.name}/log")
        self.assertIn("restored 11 keys", restore(a, "restore", log=c.name))

    def test_the_first_restore_is_repeated_with_its_flags(self):
        (source,) = self.launch(*self.static(1, "--archive-dir=archive", "--archive-interval=100ms"))
        self.put(source, "early")
        source.do("snapshot", "save", "backup")
        source.do("snapshot", "export-etcd", "backup", "etcd.db")
        self.put(source, "undone")
        source.stop()
        bump = "--bump-revision=1000", "--mark-compacted"
        for command, flags in ((("snapshot", "restore", "backup"), bump), (("snapshot", "import-etcd", "etcd.db"), bump),
                               (("restore", "--from=archive"), ("--to-revision=2",))):
            (a,) = self.static(1)
            must(KEELCTL, *command, *flags, f"--data-dir={a.name}", *founding_flags(a))
            self.put(*self.launch(a))
            lose_states(a)
            self.assertIn("repeat all flags of that command", restore(a, *command, log=a.name))
            self.assertIn("restored 2 keys", restore(a, *command, *flags, log=a.name))
            self.launch(a)
            self.assertEqual([self.has(a, key) for key in ("early", "undone", "kept")], [True, False, True])
            kill(a)

    def test_the_log_of_a_joiner_goes_on_from_that_of_the_member_that_has_formed_the_cluster(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK))
        (stranger,) = self.launch(*self.static(1))
        self.put(a, "early")
        self.assertTrue(self.has(b, "early"))
        a.stop()
        self.put(b)
        lose_states(*members, stranger)
        for member in members:
            member.launch()
        self.advice("and another --with-log and that of n9 .* keeps the writes up to entry .* also without a backup", *members)
        kill(*members)
        self.assertIn("is of another cluster", restore(a, "restore", log=f"{a.name} {stranger.name}"))
        self.assertIn("name it once", restore(a, "restore", log=f"{a.name} {a.name}"))
        self.assertRegex(restore(a, "restore", log=f"{c.name} {b.name} {a.name}"), r"^replayed the log to entry \d+\nrestored 2 keys")

    def test_a_later_term_outranks_a_longer_log_and_logs_fill_each_others_damage(self):
        a, b, c = self.launch(*self.static(3))
        for key in "FIRST", "SECOND":
            self.put(a, key)
        self.assertTrue(self.has(b, "SECOND") and self.has(c, "SECOND"))
        leader = next(each for each in (a, b, c) if each.metric("etcd_server_is_leader") == 1)
        first, second = (each for each in (a, b, c) if each is not leader)
        kill(first, second)
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            list(pool.map(lambda number: leader.ctl("--command-timeout=1s", "put", f"unacknowledged{number}", ""), range(12)))
        kill(leader)
        self.put(self.launch(first, second)[0])
        lose_states(first, second)
        spoil_log(first, b"FIRST")
        spoil_log(second, b"SECOND")
        self.assertRegex(restore(a, "restore", log=f"{leader.name} {first.name} {second.name}"), r"^replayed the log to entry \d+\nrestored 3 keys")
        # The later term is lost, but its member still knows that it has replaced the longer log's end.
        for segment in pathlib.Path(second.name, "log").glob("0*.log"):
            if b"FIRST" not in (content := segment.read_bytes()):
                segment.unlink()
            else:
                segment.write_bytes(content[:content.index(b"FIRST") + 100])
        self.assertRegex(restore(b, "restore", log=f"{leader.name} {second.name}"), "(?s)had reached entry.*restored 2 keys")

    def test_a_backup_of_one_side_is_not_mixed_with_a_log_of_the_other_in_the_same_term(self):
        (a,) = self.launch(*self.static(1))
        self.put(a, "early")
        a.stop()
        copy_tree(a.name, "copy")
        self.put(*self.launch(a), "one side")
        a.do("snapshot", "save", "backup")
        a.stop()
        self.assertIn("restored 2 keys", restore(*self.static(1), "snapshot", "restore", "backup", log=a.name))
        remove_note(a.name)
        a.set("--data-dir=copy")
        self.launch(a)
        for number in range(5):
            self.put(a, f"other side {number}")
            self.await_hash(a)
        a.stop()
        copy_tree("copy/log", "cut")
        for segment in pathlib.Path("cut").glob("0*.log"):
            segment.write_bytes(segment.read_bytes().partition(b"other side 4")[0])
        for log in "copy", "copy/log", "cut":
            self.assertIn("had another state at entry", restore(a, "snapshot", "restore", "backup", "--trust-log", log=log))
        os.remove("copy/log/HASHES")
        self.assertIn("nothing proves that it goes on", restore(a, "snapshot", "restore", "backup", log="copy"))
        self.assertIn("Warning: no hash has proved", restore(*self.static(1), "snapshot", "restore", "backup", "--trust-log", log="copy"))
        self.assertIn("restored 6 keys", restore(a, "restore", log="copy"))

    def archive_keys(self, member, numbers):
        """Returns the pieces that each write has added."""
        added = []
        for number in numbers:
            before = set(glob.glob("archive/*.piece"))
            self.put(member, f"key{number}")
            archived = f"to revision {member.call('maintenance/status')['header']['revision']} "
            self.wait(lambda archived=archived: archived in run(KEELCTL, "archive", "status", "archive").text)
            added.append(set(glob.glob("archive/*.piece")) - before)
        return added

    def test_a_restore_returns_to_the_archive_where_the_log_ends_and_names_what_it_leaves_out(self):
        (a,) = self.launch(*self.static(1, "--archive-dir=archive", "--archive-interval=100ms"))
        pieces = self.archive_keys(a, range(3))
        a.stop()
        copy_tree(a.name, "lagging")
        pieces += self.archive_keys(*self.launch(a), range(3, 6))
        a.stop()
        for piece in pieces[1]:
            os.truncate(piece, 0)
        self.assertIn("restored 6 keys", restore(*self.static(1), "restore", "--from=archive", log="lagging"))
        for piece in glob.glob("archive/*.piece"):
            if piece >= min(pieces[5]):
                os.remove(piece)
                os.symlink("nowhere", piece)
        text = restore(*self.static(1), "restore", "--from=archive", log="lagging")
        self.assertRegex(text, "(?s)the newest file of a member.*are left out.*restored 5 keys")

    def test_a_restore_after_a_recovery_takes_no_piece_of_the_members_that_were_given_up(self):
        a, b, c = self.launch(*self.static(3, "--archive-dir=archive", "--archive-interval=100ms"))
        self.archive_keys(a, [0])
        a.stop()
        self.archive_keys(b, ["lost"])
        b.stop()
        c.stop()
        token = self.token_despite_archive(a)
        before = set(glob.glob("archive/*"))
        a.set(token, "--archive-interval=1h")
        self.launch(a)
        for number in range(1, 9):
            self.put(a, f"key{number}")
        a.stop()
        for piece in set(glob.glob("archive/*.piece")) - before:
            pathlib.Path(piece).write_bytes(pathlib.Path(piece).read_bytes()[:-1] + b"!")
        self.assertIn("--to-revision 2 restores", restore(*self.static(1), "restore", "--from=archive", log=""))
        self.assertIn("restored 9 keys", restore(*self.static(1), "restore", "--from=archive", log=a.name))
        self.assertIn("later writes are left out", restore(*self.static(1), "restore", "--from=archive", log=b.name))

    def test_a_restore_follows_the_kept_side_although_a_recovery_that_was_given_up_has_more_entries(self):
        a, b, c = self.launch(*self.static(3, "--archive-dir=archive", "--archive-interval=100ms"))
        self.archive_keys(a, [0])
        kill(a, b, c)
        a.set("--force-new-cluster")
        self.launch(a)
        for number in range(20):
            self.put(a, f"lost{number}")
        self.archive_keys(a, ["lost"])
        a.stop()
        self.go_on_behind_the_archive(b, c)
        self.archive_keys(b, [1, 2])
        self.assertIn("abandoned", run(KEELCTL, "archive", "status", "archive").text)
        prune_with_consent(retention="1h")
        self.assertIn("restored 3 keys", restore(*self.static(1), "restore", "--from=archive", log=""))

    def test_the_base_of_a_given_up_recovery_replaces_no_file_of_the_kept_side(self):
        a, b, c = self.launch(*self.static(3, "--archive-dir=archive", "--archive-interval=100ms"))
        self.archive_keys(a, [0])
        self.wait(lambda: len(glob.glob("archive/*.base")) == 3)
        kill(a, b, c)
        a.set("--force-new-cluster", "--archive-base-interval=1s")
        self.launch(a)
        for number in range(20):
            self.put(a, f"lost{number}")
        bases = len(glob.glob("archive/*.base"))
        self.wait(lambda: len(glob.glob("archive/*.base")) > bases + 1)
        a.stop()
        for member in b, c:
            member.set("--archive-base-interval=1s", "--archive-retention=1s")
        self.go_on_behind_the_archive(b, c)
        self.archive_keys(b, [1, 2])
        copy_tree("archive", "pruned", ignore=shutil.ignore_patterns(".*", "*.partial"))
        prune_with_consent("pruned")
        self.assertIn("restored 3 keys", restore(*self.static(1), "restore", "--from=pruned", log=""))

        # The kept side must not remove only the beginning of the other one, whose rest would then look like its future.
        self.wait(lambda: b.ctl("member", "remove", a.name).returncode == 0)
        self.wait(accept_any_loss)
        seen = set(glob.glob("archive/*.base"))
        enough = len(seen) + 8
        self.wait(lambda: seen.update(glob.glob("archive/*.base")) or len(seen) >= enough)
        self.wait(lambda: not accept_any_loss() and "keeping expired files" in b.log())
        kill(b, c)
        self.assertIn("restored 3 keys", restore(*self.static(1), "restore", "--from=archive", log=""))

    def test_a_restore_does_not_choose_between_two_sides_that_write_at_once(self):
        a, b, c = self.launch(*self.static(3, "--archive-dir=archive", "--archive-interval=100ms"))
        self.archive_keys(a, [0])
        kill(a, b, c)
        elsewhere = f"http://127.0.0.1:{self.port()}"
        a.set("--force-new-cluster", f"--listen-peer-urls={elsewhere}", f"--initial-advertise-peer-urls={elsewhere}")
        del a.settings["initial-cluster"]
        a.set("--archive-base-interval=1s")
        self.launch(a)
        self.archive_keys(a, ["recovered"])
        a.pause()  # The recovered member would otherwise find the other side, which would then stop.
        self.go_on_behind_the_archive(b, c)
        for number in range(19):
            self.put(b, f"old{number}")
        self.archive_keys(b, ["old"])
        b.stop()
        c.stop()
        a.resume()
        self.archive_keys(a, ["resumed"])
        self.wait(lambda: "contested" in run(KEELCTL, "archive", "status", "archive").text)
        a.stop()
        self.assertIn("contested", run(KEELCTL, "archive", "status", "archive").text)
        self.assertIn("removed 0 files", prune_with_consent())
        refused = run(KEELCTL, "restore", "--from=archive", "--data-dir=refused")
        self.assertNotEqual(refused.returncode, 0)
        sides = [restore(*self.static(1), "restore", "--from=archive", f"--history={side}", log="")
                 for side in re.findall(r"--history (\w+)", refused.text)]
        self.assertCountEqual(re.findall(r"restored (\d+) keys", str(sides)), ["3", "21"], sides)
        (fresh,) = self.members(1, "--restore-from=archive", size=1)
        fresh.launch()
        self.says(fresh, "two sides of the cluster have written")

    def test_restore_from_takes_no_older_cluster_for_one_whose_files_are_unreadable(self):
        (a,) = self.launch(*self.members(1, "--archive-dir=archive", "--archive-interval=100ms", size=1))
        self.archive_keys(a, [0])
        lose(a)
        older = set(glob.glob("archive/*"))
        a.set("--restore-from=archive", "--repeat-restore")
        self.archive_keys(*self.launch(a), [1])
        lose(a)
        for file in set(glob.glob("archive/*")) - older:
            os.truncate(file, 0)
        a.launch()
        self.says(a, "it may have written last")

    def test_a_log_covers_a_gap_in_the_archive_and_a_second_outage_needs_no_new_backup(self):
        (a,) = self.launch(*self.static(1, "--archive-dir=archive", "--archive-interval=100ms"))
        pieces = self.archive_keys(a, range(3))
        lose_states(a)
        for piece in pieces[1]:
            os.remove(piece)
        self.assertIn("restored 3 keys", restore(a, "restore", "--from=archive", log=a.name))
        a.set("--archive-dir=")
        self.put(*self.launch(a))
        kill(a)
        os.rename(f"{a.name}.restored", "second")
        self.assertIn("restored 4 keys", restore(a, "restore", "--from=archive", log=f"{a.name} second"))

    def test_an_imported_cluster_goes_on_from_the_file_of_etcd(self):
        source, a = self.static(1)[0], self.static(1)[0]
        self.put(*self.launch(source), "early")
        source.do("snapshot", "save", "backup")
        source.do("snapshot", "export-etcd", "backup", "etcd.db")
        source.do("snapshot", "import-etcd", "etcd.db", f"--data-dir={a.name}", *founding_flags(a))
        self.put(*self.launch(a))
        lose_states(a)
        a.launch()
        self.advice("--with-log .* the data from which the cluster was restored or imported", a)
        kill(a)
        self.assertIn("restored 2 keys", restore(a, "snapshot", "restore", "etcd.db", log=a.name))

    def test_damage_in_the_log_is_reported_and_a_backup_bridges_it(self):
        a, b, c = self.launch(*self.static(3))
        c.stop()
        for key in "early", "SPOILT":
            self.put(a, key)
        b.do("snapshot", "save", "backup")
        for key in "late", "LAST":
            self.put(a, key)
            self.await_hash(a)
        kill(a, b)
        spoil_log(a, b"SPOILT")
        a.launch()
        c.launch()
        self.advice(f"directory of {a.name}, .* keeps the writes behind the damage, if the backup or archive reaches entry", a, c)
        kill(a, c)
        self.assertRegex(restore(c, "restore", log=a.name), "(?s)later entries behind damage.*restored 1 keys")
        self.assertRegex(restore(b, "snapshot", "restore", "backup", log=a.name), r"^replayed the log to entry \d+\nrestored 4 keys")
        for segment in pathlib.Path(a.name, "log").glob("0*.log"):
            segment.write_bytes(segment.read_bytes().partition(b"LAST")[0])
        for log, warning in (a.name, f"{a.name} had reached entry"), (f"{a.name}/log", "later entries may be lost"):
            self.assertRegex(restore(*self.static(1), "snapshot", "restore", "backup", log=log), f"(?s){warning}.*restored 3 keys")
