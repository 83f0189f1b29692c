"""An outage loses no more because members or logs are those of version 0.3 (docs/outage.md)."""

import re
import shutil

from backups import restore_flags
from harness import KEELD, RELEASES, SOURCE, b64, must, read, released
from members import lose
from outage_test import QUICK, OutageCase, kill, spoil_log
from with_log_test import restore


class ReleasedTest(OutageCase):
    def test_the_releases_restore_files_that_name_their_leader(self):
        (a,) = self.launch(*self.static(1, "--archive-dir=archive", "--archive-interval=100ms"))
        self.put(a)
        self.wait(lambda: a.metric("keel_archive_lag_seconds") == 0)
        a.stop()
        for version in RELEASES:
            (member,) = self.static(1)
            must(released("keelctl", version), "restore", "--from=archive", *restore_flags(member))
            self.assertTrue(self.has(*self.launch(member)))

    def test_an_upgrade_lets_a_lagging_member_lend_its_state(self):
        a, b, c = self.members(3, *QUICK)
        c.program = released("keeld", "0.3")
        self.launch(a, b, c)
        c.stop()
        self.put(a)
        kill(a, b)
        shutil.rmtree(f"{a.name}/state")
        a.launch()
        c.launch()
        self.advice("restart n11 with the newer version", c, a)
        kill(c)
        c.program = KEELD
        self.assertTrue(self.has(*self.launch(c)))

    def test_a_damaged_member_keeps_its_intact_entries_and_revisions_grow(self):
        a, b, c = members = self.members(3, *QUICK)
        b.program = c.program = released("keeld", "0.3")
        self.put(self.launch(*members)[0], "SPOILT")
        a.stop()
        self.put(c)
        kill(c)
        lose(b)
        spoil_log(c, b"SPOILT")
        a.launch()
        c.launch()
        self.advice("restart n11 with the newer version and its former log", a, c)
        kill(c)
        must("sh", "-c", re.search("cd DATA_DIR.*", read(SOURCE / "docs/upgrades.md"))[0].replace("DATA_DIR", c.name))
        for member in b, c:
            member.program = KEELD
            member.launch()
        c.set(self.advice(r"n11 has the newest log.*\n.*(--accept-data-loss=\S+).*Revisions may also repeat, because n10", a, c)[1])
        kill(c)
        self.assertTrue(self.has(*self.launch(c)))
        self.assertGreater(int(c.call("kv/range", key=b64("kept"))["header"]["revision"]), 10**12)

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
