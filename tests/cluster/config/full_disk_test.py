"""An instance on a small file system of its own."""

import os

from config_case import ConfigCase
from harness import UNSHARE, after_mounting, read, run


class FullDisk(ConfigCase):
    def test_the_last_good_files_stay_until_there_is_space(self):
        if (tried := run(*UNSHARE, "true")).returncode != 0:
            self.skipTest("Skipped: no mount namespaces here: " + tried.text)
        self.apply({"a": "1"})
        os.mkdir("d")
        mounted = after_mounting("-t tmpfs -o size=1m none d && head -c 800000 /dev/zero > d/filler")
        agent = self.background("agent", "run", "/c/", "--dir=d", "--settle=0", "--", "sleep", "600", wrapper=mounted)
        self.await_status("release 1 | accepted")
        inside = f"/proc/{agent.pid}/cwd/d/"
        self.apply({"a": "2", "large": "x" * 500000})
        self.await_status("No space left on device")
        self.await_log("agent", "No space left on device; the last good copy stays in force")
        self.assertEqual((read(inside + "a"), os.path.lexists(inside + "large")), ("1", False))
        os.remove(inside + "filler")
        self.await_status("release 2 | accepted")
        self.assertEqual(read(inside + "a"), "2")
