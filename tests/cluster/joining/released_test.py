"""An outage loses no more because members or logs are those of version 0.3 (docs/outage.md)."""

import shutil

from harness import KEELD, released
from members import lose
from outage_test import QUICK, OutageCase, kill, spoil_log
from with_log_test import restore


class ReleasedTest(OutageCase):
    def mixed(self):
        members = self.members(3, *QUICK)
        members[2].program = released("keeld", "0.3")
        return self.launch(*members)

    def upgrade_as_advised(self, older, *others):
        for member in older, *others:
            member.launch()
        self.advice("restart n11 with the newer version", older, *others)
        kill(older)
        older.program = KEELD
        older.launch()

    def test_an_upgrade_lets_a_lagging_member_lend_its_state(self):
        a, b, c = self.mixed()
        c.stop()
        self.put(a)
        kill(a, b)
        shutil.rmtree(f"{a.name}/state")
        self.upgrade_as_advised(c, a)
        self.assertTrue(self.has(c))

    def test_a_damaged_member_does_not_count_as_sound(self):
        a, b, c = self.mixed()
        for key in "SPOILT", "kept":
            self.put(a, key)
            self.assertTrue(self.has(c, key))
        kill(a, b, c)
        spoil_log(c, b"SPOILT")
        self.upgrade_as_advised(c, a)
        self.advice("--accept-data-loss=", a, c)

    def test_a_forced_start_before_the_upgrade_has_spent_the_flag(self):
        a, b, c = members = self.static(3)
        a.program = b.program = c.program = released("keeld", "0.3")
        kill(*self.launch(*members))
        for member in a, b:
            member.set("--force-new-cluster")
        self.launch(a)
        a.stop()
        for member, text in (a, "ignoring --force-new-cluster"), (b, "forced a new cluster"):
            member.program = KEELD
            kill(*self.launch(member))
            self.assertIn(text, member.log())

    def test_a_trusted_log_must_still_be_of_the_backups_cluster(self):
        (a,) = self.static(1)
        a.program = released("keeld", "0.3")
        self.put(*self.launch(a), "foreign")
        a.do("snapshot", "save", "foreign")
        lose(a)
        self.launch(a)
        self.put(a, "early")
        a.do("snapshot", "save", "later")
        self.put(a)
        kill(a)
        self.assertIn("a member that the backup knows", restore(a, "snapshot", "restore", "foreign", "--trust-log", log=a.name))
        self.assertIn("restored 2 keys", restore(a, "snapshot", "restore", "later", "--trust-log", log=a.name))
