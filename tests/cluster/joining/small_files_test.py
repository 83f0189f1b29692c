"""The loss of a small file that others repeat costs no write, even on all members at once (docs/damage.md)."""

import glob
import os
import pathlib

from harness import b64, must, write
from members import listed
from outage_test import OutageCase, kill


def garble(path):
    pathlib.Path(path).write_bytes(b"\0" * 7)


class SmallFilesTest(OutageCase):
    def test_all_members_lose_the_files_that_name_their_state_and_themselves(self):
        write("key", b64(os.urandom(32)))
        members = self.static(3)
        members[0].set("--encryption-key-file=key")
        self.launch(*members)
        ids = {name: each["ID"] for name, each in listed(members[0]).items()}
        faults = [(spoil, names) for names in ("state/CURRENT", "state/gen-*/CURRENT", "MEMBER*") for spoil in (os.remove, garble)]
        faults += [(lambda path: write(path, "gen-9\n"), "state/CURRENT"), (garble, "[MJ][EO]*")]
        for number, (spoil, names) in enumerate(faults):
            self.put(members[0], f"key{number}")
            self.assertTrue(all(self.has(member, f"key{number}") for member in members))
            for member in members:
                member.stop() if number == 0 else kill(member)
            for member in members:
                for path in glob.glob(f"{member.name}/{names}"):
                    spoil(path)
                must(*member.argv(), "--check")
            self.launch(*members)
            self.assertEqual(members[2].call("kv/range", key=b64(f"key{number}"))["header"]["revision"], str(number + 2))
        self.assertEqual({name: each["ID"] for name, each in listed(members[0]).items()}, ids)
        self.assertEqual(glob.glob("*/state/damaged-[0-9]*") + glob.glob("*/log/damaged-*"), [])
        self.assertIn("keel-member 3", pathlib.Path(members[0].name, "MEMBER").read_text())

    def test_an_older_copy_without_its_member_files_is_still_older(self):
        (a,) = self.launch(*self.static(1))
        a.stop()
        must("cp", "-a", a.name, "older")
        self.put(*self.launch(a))
        a.stop()
        must("rm", "-r", a.name, *glob.glob("older/MEMBER*"), "older/JOIN")
        os.rename("older", a.name)
        self.launch(a)
        self.assertIn("starting from an older copy", a.log())

    def test_the_member_files_of_another_log_are_not_guessed(self):
        a, b = self.launch(*self.static(2))
        kill(a, b)
        must("rm", "-r", f"{a.name}/log", *glob.glob(f"{a.name}/MEMBER*"))
        os.rename(f"{b.name}/log", f"{a.name}/log")
        self.assertFalse(a.start())
        self.assertEqual(glob.glob(f"{a.name}/MEMBER*"), [])
