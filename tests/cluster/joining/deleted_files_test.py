"""A running member notices that its files are gone, and gives up nothing that only its process holds (docs/damage.md)."""

import glob
import os
import shutil
import time

from harness import b64, leader_first, must, run
from members import copy_tree, listed
from outage_test import QUICK, OutageCase, kill, set_aside


def delete(member, pattern):
    files = glob.glob(f"{member.name}/{pattern}")
    assert files, pattern
    for file in files:
        os.remove(file)


class DeletedFilesTest(OutageCase):
    def test_members_replace_deleted_files_before_a_crash_can_lose_them(self):
        a, _, _ = members = self.launch(*self.static(3))
        self.put(a)
        for member in members:
            delete(member, "log/*.log")
        self.wait(lambda: all("has been repaired" in member.log() for member in members))
        self.ready(*members)
        delete(a, "state/gen-*/*.sst")
        self.wait(lambda: a.log().count("has been repaired") > 1)
        kill(*members)
        self.assertTrue(all(map(self.has, self.launch(*members))))

    def test_a_member_that_the_quorum_needs_keeps_the_writes_of_a_deleted_log_in_its_state(self):
        a, b, c = self.launch(*self.static(3))
        kill(c)
        self.put(a)
        delete(a, "log/*.log")
        self.says(a, "found damage")
        self.put(b, "later")
        kill(a, b)
        must("grep", "-rqF", "kept", f"{a.name}/state")

    def test_no_member_gives_up_its_open_state_while_no_other_has_a_sound_one(self):
        a, _, _ = members = self.launch(*self.static(3))
        self.put(a)
        for member in members:
            os.rename(f"{member.name}/state", member.name + ".away")
        for member in members:
            self.says(member, "copy the keys out")
        end = time.monotonic() + 4  # Each member has had its turn to leave by then.
        while time.monotonic() < end:
            self.assertTrue(all(member.do("get", "kept") for member in members))
        for member in members:
            self.assertNotIn("restarting the member", member.log())
            self.assertFalse(os.path.exists(f"{member.name}/state"))
            self.assertIn("takes no writes", member.call("kv/put", key="aw==")["message"])
            self.assertRegex(member.ctl("endpoint", "health").text, "is unhealthy.*files of the member are missing")
        for member in members:
            member.pause()
            os.rename(member.name + ".away", f"{member.name}/state")
        for member in members:
            member.resume()
        self.ready(*members)

    def test_doctor_names_a_running_member_that_cannot_open_its_files(self):
        (a,) = self.launch(*self.static(1))
        (manifest,) = glob.glob(f"{a.name}/state/gen-*/MANIFEST-*")
        a.pause()
        os.rename(manifest, "manifest")
        os.symlink(os.path.basename(manifest), manifest)  # Not even root can open a link to itself.
        a.resume()
        self.advice(f"problem .*{a.name} .* cannot open its own files", a)
        self.assertRegex(a.log(), "cannot open its own files.*MANIFEST")
        os.replace("manifest", manifest)
        self.advice("no member has found damage", a)

    def test_the_advice_restarts_no_member_whose_process_has_the_last_state(self):
        a, b, c = self.launch(*self.static(3))
        self.put(a)
        kill(b, c)
        shutil.rmtree(f"{a.name}/state")
        self.assertNotIn("--recover", self.advice(f"copy the keys out of {a.name} .*", a)[0])
        self.assertIn("kept", a.do("get", "kept", "--consistency=s"))

    def test_a_member_without_state_and_log_takes_no_state_of_a_lagging_peer(self):
        a, b, c = self.launch(*self.static(3))
        self.put(c, "early")
        c.stop()
        self.put(a)
        kill(b)
        delete(a, "log/*.log")
        shutil.rmtree(f"{a.name}/state")
        self.assertNotIn("--with-log and", self.advice(f"copy the keys out of {a.name} .*", a)[0])
        self.assertTrue(self.has(*self.launch(c)))

    def test_a_member_outlasts_the_end_of_a_deleted_segment(self):
        must("openssl", "rand", "-out", "key", "32")
        for flags in (), ("--encryption-key-file=key",):
            a, b, c = self.launch(*self.static(3, *flags))
            kill(c)
            self.put(b)
            os.rename(f"{a.name}/log", "away")
            for number in range(6):  # The first segment has 4 MiB.
                self.wait(lambda number=number, b=b: "header" in b.call("kv/put", key=b64(str(number)), value=b64("x" * 1000000)))
            os.rename("away", f"{a.name}/log")
            self.put(a, "later")
            kill(a, b)
            self.launch(a, c)
            self.assertTrue(self.has(c, "5") and self.has(c, "later"))
            self.assertEqual(set_aside(), [])
            kill(a, c)

    def test_a_member_saves_its_state_if_a_write_to_its_erased_log_fails(self):
        members = self.launch(*self.static(3))
        kill(members[2])
        b, a = leader_first(members[:2])
        self.put(b)
        shutil.rmtree(f"{a.name}/log")
        os.symlink("log", f"{a.name}/log")  # No further segment can be made there.

        def fails_to_append():
            b.call("kv/put", key=b64("large"), value=b64("x" * 1000000))
            return "cannot write the Raft log" in a.log()

        self.wait(fails_to_append)
        self.wait(lambda: "restarting the member" in a.log() or a.process.poll() is not None)
        self.assertIsNone(a.process.poll())
        kill(a)
        must("grep", "-rqF", "kept", f"{a.name}/state")

    def test_the_state_keeps_the_writes_of_a_log_that_an_older_copy_replaces(self):
        for accident in "cp -a old/. {0}", "mv {0} gone && mv old {0}":
            (a,) = self.launch(*self.static(1))
            a.pause()
            copy_tree(f"{a.name}/log", "old", dirs_exist_ok=True)
            a.resume()
            self.put(a)
            a.pause()
            must("sh", "-c", accident.format(a.name + "/log"))
            a.resume()
            self.wait(lambda a=a: run("grep", "-rqF", "kept", f"{a.name}/state").returncode == 0)
            kill(a)

    def test_a_single_member_keeps_the_writes_of_a_deleted_log(self):
        (a,) = self.launch(*self.static(1))
        self.put(a)
        delete(a, "log/*.log")
        a.set(self.advice(r"--accept-data-loss=\S+", a)[0])
        kill(a)
        self.assertTrue(self.has(*self.launch(a)))

    def test_no_write_is_acknowledged_into_logs_that_are_deleted_replaced_or_cut(self):
        def replace(member):
            for segment in glob.glob(f"{member.name}/log/*.log"):
                os.replace(shutil.copy(segment, "copy"), segment)

        def cut(member):
            for segment in glob.glob(f"{member.name}/log/*.log"):
                os.truncate(segment, 0)

        for size, accident in (1, replace), (1, cut), (3, lambda member: delete(member, "log/*.log")):
            a, *_ = members = self.launch(*self.static(size))
            self.put(a)
            for member in members:
                accident(member)
            self.assertRegex(str(a.call("kv/put", key="aw==")), "request timed out|takes no writes")
            if size == 3:
                self.assertRegex(a.ctl("user", "add", "ann:pw").text, "request timed out")
            kill(*members)

    def test_a_single_member_serves_a_state_that_is_gone_and_needs_no_command_if_it_returns(self):
        (a,) = self.launch(*self.static(1))
        self.put(a)
        os.rename(a.name, "away")
        self.says(a, "copy the keys out")
        self.assertIn("takes no writes", a.call("kv/put", key="aw==")["message"])
        os.rename("away", a.name)
        self.put(a, "later")
        shutil.rmtree(a.name)
        self.assertIn("No such file", a.ctl("snapshot", "save", "backup").text)
        self.wait(lambda: a.log().count("copy the keys out") > 1)
        self.assertIn("later", a.do("get", "later"))
        self.assertNotIn("restarting the member", a.log())

    def test_a_shrink_waits_for_the_repair_of_a_member_whose_files_have_just_gone(self):
        for part in "state", "log":
            a, b, _ = members = self.launch(*self.members(3, *QUICK, "--stabilization-time=6s"))
            self.wait(lambda a=a: a.ctl("move-leader", "n9").returncode == 0 or a.leads())
            shutil.rmtree(f"{a.name}/{part}")
            self.wait(lambda b=b: b.ctl("cluster", "resize", "1").returncode == 0)
            self.wait(lambda a=a: "has been repaired" in a.log())
            self.wait(lambda a=a: [name for name, each in listed(a).items() if not each.get("isObserver")] == ["n9"])
            self.put(a)
            kill(*members)
