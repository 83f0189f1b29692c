"""A drill changes no file of the directory that it is given (docs/outage.md)."""

import glob
import os
import pathlib
import re
import shutil

from harness import KEELCTL, Server, must, run, write
from members import copy_tree, lose
from outage_test import OutageCase, kill, spoil_log


def contents(*folders):
    return {path: path.read_bytes() for folder in folders for path in pathlib.Path(folder).rglob("*") if path.is_file()}


class DrillTest(OutageCase):
    def drill(self, folder, *flags):
        """Returns a drill that has been launched. It keeps its copy in the folder `cache`."""
        drill = Server(self, "--drill", f"--data-dir={folder}", *flags)
        drill.launch(env={"CACHE_DIRECTORY": os.path.abspath("cache")})
        return drill

    def refusal(self, folder, *flags):
        drill = self.drill(folder, *flags)
        self.assertEqual(drill.process.wait(120), 1)
        return drill.log().splitlines()[-1]

    def test_a_drill_makes_its_copy_nowhere_in_the_original(self):
        (a,) = self.launch(*self.static(1))
        a.stop()
        os.symlink(f"{a.name}/state", "cache")
        self.assertIn("would make its copy in", self.refusal(a.name))

    def test_a_flag_that_is_left_over_from_a_rehearsal_takes_no_real_client(self):
        (a,) = self.launch(*self.static(1))
        a.do("snapshot", "save", "backup")
        lose(a)
        must(KEELCTL, "snapshot", "restore", "backup", f"--data-dir={a.name}")
        a.set("--drill")
        self.refuses(a, "remove --drill")
        self.advice("is a drill, so its writes end", self.drill(a.name))

    def test_older_data_takes_no_port_to_which_its_member_has_moved(self):
        (a,) = self.launch(*self.static(1))
        a.stop()
        copy_tree(a.name, "older")
        a.url = f"http://127.0.0.1:{self.port()}"
        a.up(f"--listen-client-urls={a.url}", f"--advertise-client-urls={a.url}").stop()
        self.refuses(Server(self, "--drill", "--data-dir=older", f"--listen-client-urls={a.url}"), "an original member has that of")

    def test_a_restored_backup_takes_no_port_of_a_stopped_member(self):
        consul = f"--listen-consul-urls=http://127.0.0.1:{self.port()}"
        (a,) = self.launch(*self.static(1, consul))
        a.do("snapshot", "save", "backup")
        must(KEELCTL, "snapshot", "restore", "backup", "--data-dir=restored", "--initial-cluster-token=drill")
        a.stop()
        for flag in consul, f"--listen-client-urls={a.url}":
            self.refuses(Server(self, "--drill", "--data-dir=restored", flag), "an original member has that of")

    def test_no_directory_is_changed_whoever_has_run_on_it(self):
        a, _, _ = members = self.static(3, "--wal-dir={name}.wal")
        consul = f"http://127.0.0.1:{self.port()}"
        a.set(f"--listen-consul-urls={consul}")
        self.launch(*members)
        self.put(a)
        a.do("snapshot", "save", "backup")
        must(KEELCTL, "snapshot", "restore", "backup", "--data-dir=restored")
        self.assertIn("a member runs on", self.refusal(a.name))
        a.stop()
        for flag in (
            f"--initial-advertise-peer-urls={a.peer_url}",
            f"--advertise-client-urls={a.url}",
            f"--listen-client-urls=http://localhost:{a.client}",
            f"--listen-consul-urls={consul}",
        ):
            self.assertIn("an original member has that of", self.refusal(a.name, flag))
        check = Server(self, "--drill", f"--data-dir={a.name}", f"--advertise-client-urls={members[1].url}")
        self.assertIn("an original member has that of", run(*check.argv(), "--check").text)
        self.assertIn("needs a new --audit-log", self.refusal(a.name, f"--audit-log={a.name}.log"))
        os.symlink(f"{a.name}/keel.log", "link")
        for flag in f"--log-outputs={a.name}/keel.log", f"--audit-log={a.name}/keel.log", "--log-outputs=link", f"--log-outputs={a.name}.wal/keel.log":
            self.assertIn("only reads --data-dir", self.refusal(a.name, flag))
        self.assertFalse(os.path.exists(f"{a.name}/keel.log"))
        write("settings", "".join(f"{name}: {value}\n" for name, value in a.settings.items()))
        self.assertIn("--drill would be ignored", self.refusal(a.name, "--config-file=settings"))
        self.assertIn("holds no member", self.refusal("mistyped"))
        self.assertFalse(os.path.exists("mistyped"))
        shutil.copytree(a.name, "linked", copy_function=os.link)
        copy_tree(a.name, "without-join", symlinks=True, ignore=shutil.ignore_patterns("JOIN"))
        os.rename(a.name, "renamed")
        for folder in "renamed", "linked", "without-join", "restored":
            before = contents(folder, f"{a.name}.wal")
            drill = self.drill(folder).await_ready()
            self.assertEqual(drill.do("del", "kept"), "1\n")
            drill.stop()
            self.assertTrue(contents(folder, f"{a.name}.wal") == before, folder)
            self.assertEqual(os.listdir("cache"), [])
        os.rename("renamed", a.name)
        self.assertTrue(self.has(*self.launch(a)))

    def test_a_damaged_copy_takes_its_token_and_a_killed_drill_is_cleaned_up(self):
        (a,) = self.launch(*self.static(1))
        self.put(a)
        self.put(a, "LAST")
        kill(a)
        kill(self.drill(a.name).await_ready())
        self.assertEqual(len(os.listdir("cache")), 1)
        os.makedirs("cache/drill-of-monday/data")
        spoil_log(a, b"LAST")
        name = "--name=drill", "--initial-cluster="
        token = re.search(r"--accept-data-loss=[\w-]+", self.refusal(a.name, *name))[0]
        self.assertEqual(os.listdir("cache"), ["drill-of-monday"])
        self.assertTrue(self.has(self.drill(a.name, *name, token)))

    def test_former_data_is_read_with_the_log_on_its_own_volume(self):
        a, _, c = self.launch(*self.members(3, "--wal-dir={name}.wal"))
        self.put(c)
        a.do("member", "remove", f"{int(c.call('maintenance/status')['header']['member_id']):x}")
        self.wait(lambda: "set the former member's data aside" in c.log())
        (former,) = glob.glob(f"{c.name}/former-*")
        self.assertTrue(self.has(self.drill(former).await_ready()))
