"""The longest log may be that of a former leader, and lack writes of a later term (docs/outage.md)."""

import glob
import os
import pathlib
import shutil

from harness import KEELCTL, b64, leader_first, run
from members import copy_tree, lose
from outage_test import QUICK, OutageCase, kill
from uneven_restore_test import restore
from with_log_test import restore as restore_offline


class FormerLeaderTest(OutageCase):
    def strand(self, *flags):
        """The first member runs, with 40 entries that never commit. The others are down."""
        a, b, c = leader_first(self.launch(*self.static(3, "--election-timeout=2000", *flags)))
        self.put(a, "EARLY")
        kill(b, c)
        for number in range(40):
            a.send("kv/put", body={"key": b64(f"UNSURE{number}")})
        self.wait(lambda: not a.leads())
        for member in a, b, c:
            member.set("--election-timeout=500")
        return a, b, c

    def depose(self, *flags):
        """The first member is down now. The others have gone on, and have copies from before."""
        a, b, c = self.strand(*flags)
        kill(a)
        for member in b, c:
            copy_tree(member.name, member.name + ".copy")
        self.launch(b, c)
        self.put(b)
        self.assertTrue(self.has(c))
        return a, b, c

    def set_back(self, *members):
        for member in members:
            member.stop()
        for member in members:
            shutil.rmtree(member.name)
            os.rename(member.name + ".copy", member.name)

    def test_older_copies_beside_it_advance_the_revision(self):
        a, b, c = self.depose()
        self.set_back(b, c)
        self.launch(a, b, c)
        self.advice("gone back", a, b, c)
        self.wait(lambda: int(a.call("kv/range", key=b64("kept")).get("header", {}).get("revision", 0)) > 1_000_000)

    def test_its_copy_knows_that_it_is_older(self):
        a, b, c = self.strand()
        a.pause()
        copy_tree(a.name, a.name + ".copy")
        self.launch(b, c)
        self.put(b)
        a.resume()
        self.assertTrue(self.has(a))
        self.set_back(a)
        kill(b, c)
        a.launch()
        self.says(a, "is an older copy")

    def test_the_archive_outranks_it(self):
        a, b, c = self.depose("--archive-dir=archive", "--archive-interval=100ms")
        self.wait(lambda: "to revision 3 " in run(KEELCTL, "archive", "status", "archive").text)
        self.set_back(b, c)
        for member in a, b, c:
            member.launch()
        self.advice("restore the --archive-dir", a, b, c)
        kill(b, c)
        self.advice("impossible, restore the --archive-dir", a)

    def test_a_restored_backup_outranks_it(self):
        a, b, c = self.depose()
        b.do("snapshot", "save", "backup")
        lose(b, c)
        a.launch()
        self.advice("the quorum is lost", a)
        restore(b, "backup")
        self.advice(f"restore them like {b.name}", a)

    def test_a_restore_with_its_log_warns_of_the_entries_that_never_committed(self):
        a, _, _ = self.strand()
        kill(a)
        self.assertIn("are not known to be committed", restore_offline(a, "restore", log=a.name))

    def test_a_log_that_is_damaged_where_the_later_term_begins_outranks_it(self):
        a, b, c = self.depose()
        self.put(b, "behind")
        b.stop()
        lose(c)
        shutil.rmtree(f"{b.name}/state")
        segment = min(pathlib.Path(b.name).glob("log/0*.log"))
        data = segment.read_bytes()
        begin, end = data.index(b"EARLY"), data.index(b"kept") + 4
        segment.write_bytes(data[:begin] + b"x" * (end - begin) + data[end:])
        a.launch()
        b.launch()
        self.advice(f"--with-log and the data directory of {b.name}", a, b)


class ArchiveAdviceTest(OutageCase):
    def test_a_given_up_member_does_not_outrank_the_shorter_branch_of_a_recovery(self):
        for folder, holder in ("shared", r"\w+ .*later writes of another"), ("{name}.archive", "n9"):
            a, b, c = self.launch(*self.members(3, *QUICK, f"--archive-dir={folder}", "--archive-interval=100ms"))
            self.put(a)
            a.stop()
            for number in range(20):
                self.put(b, f"given up {number}")
            b.stop()
            kill(c)
            a.launch()
            token = self.advice(r"--recover=\S+", a)[0]
            a.stop()
            a.set(token)
            self.put(*self.launch(a))
            a.stop()
            lose(a)
            b.launch()
            if folder != "shared":
                a.launch()
            self.advice(f"impossible.*restore the --archive-dir of {holder}", b)
            kill(a, b)

    def test_the_advice_names_pieces_that_have_not_reached_the_archive(self):
        a, b, c = self.static(3)
        b.set("--archive-dir=archive", "--archive-interval=100ms")
        self.launch(a, b, c)
        self.wait(lambda: glob.glob("archive/*.piece"))
        c.stop()
        os.rename("archive", "away")
        os.symlink("missing/archive", "archive")
        self.put(a)
        self.wait(lambda: any(b"kept" in piece.read_bytes() for piece in pathlib.Path(b.name).glob("archive/*.piece")))
        lose(a)
        kill(b)
        for part in "log", "state":
            shutil.rmtree(f"{b.name}/{part}")
        os.remove("archive")
        os.rename("away", "archive")
        b.launch()
        c.launch()
        self.advice(rf"copy archive/\*.piece from the data directory of {b.name}", b, c)
        for piece in glob.glob(f"{b.name}/archive/*.piece"):
            shutil.copy(piece, "archive")
        self.advice("impossible, restore the --archive-dir", b, c)
