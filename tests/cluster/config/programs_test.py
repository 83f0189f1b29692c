"""`config run`, `config pull` and `config apply --auto`."""

import os
import pathlib
import signal
import sys

from config_case import ConfigCase, workers
from harness import eventually, read, write

PROGRAM = str(pathlib.Path(__file__).resolve().with_name("plain_program.py"))
AUTO = ["--percent=10", "--auto"]
CANARY = "web-11"  # This name is within 10% for /c/, and "other" is not.


class Programs(ConfigCase):
    def run_program(self, name, *flags):
        # The check passes once the program uses the files in force, so no test depends on how fast it is.
        check = f"--check-command=cmp {name}/app.json {name}.used"
        return self.background(name, "run", "/c/", f"--dir={name}", f"--instance={name}", "--settle=0.1s", check, *flags,
                               "--", sys.executable, PROGRAM, f"{name}/app.json", f"{name}.used")

    def watch(self, name, *flags):
        return self.background(name, "pull", "/c/", "--watch", f"--dir={name}", f"--instance={name}", "--settle=0", *flags)

    def await_loads(self, name, *counts):
        wanted = ["loaded " + workers(count)["app.json"] for count in counts]
        self.await_text(lambda: str([line for line in read(name + ".log").splitlines() if line.startswith("loaded")]), str(wanted))

    def test_a_plain_program_takes_a_good_stage_and_a_bad_one_aborts_by_itself(self):
        self.apply(workers(4))
        agents = [self.run_program(name, "--signal=HUP") for name in (CANARY, "other")]
        for name in CANARY, "other":
            self.await_status(f"{name} | | release 1 | accepted")
        self.assertRegex(self.apply(workers(8), *AUTO, "--healthy-for=0.3s"), "selected instances\nreleased 1 change to all")
        self.await_status("other | | release 2 | accepted")

        self.prepare(workers(999))
        self.refused(f"aborted: {CANARY} refused it: the program ended with status 1", "apply", "conf", "/c/", *AUTO)
        self.assertIn("nothing is staged", self.config("status"))
        self.assertEqual(self.history("number", "state"), [(1, "released"), (2, "released"), (3, "aborted")])
        self.assertIn("refused it", self.config("log"))
        self.await_loads(CANARY, 4, 8, 8)
        self.await_loads("other", 4, 8)
        self.assertNotIn("too many", read("other.log"))
        for agent in agents:
            agent.terminate()
            self.assertEqual(agent.wait(60), 128 + signal.SIGTERM)
        self.assertNotIn("INSTANCE", self.config("status"))

    def test_a_program_starts_from_the_last_good_copy(self):
        agent = self.run_program("a")
        self.await_log("a", "nothing is released")
        self.apply(workers(1))
        self.await_status("release 1 | accepted")
        self.apply(workers(999))
        self.await_status("a: refused: release 2: the program ended")
        self.await_loads("a", 1, 1)
        agent.send_signal(signal.SIGUSR1)
        self.assertEqual(agent.wait(60), 7)
        self.assertEqual(self.run_program("fresh").wait(60), 1)

        self.apply(workers(3))
        self.server.stop()
        self.assertIn("the last good copy stays", self.config("pull", "--dir=a"))
        self.refused("Error", "pull", "/c/", "--dir=a", "--require-current")
        self.refused("Error", "pull", "/c/", "--dir=fresh")
        self.run_program("a")
        self.await_loads("a", 1, 1, 1)
        self.assertTrue(self.server.start())
        self.await_status("release 3 | accepted")
        self.await_loads("a", 1, 1, 1, 3)

    def test_a_release_on_trial_does_not_outlive_a_killed_agent(self):
        self.apply({"a": "good"})
        self.config("pull", "--dir=d")
        self.apply({"a": "untried", "b": ""})
        agent = self.watch("d", "--check-command=false", "--timeout=1h")
        eventually(lambda: read("d/a") == "untried")
        self.refused("another keelctl", "pull", "/c/", "--dir=d")
        agent.kill()
        agent.wait()
        self.server.stop()
        eventually(lambda: self.server.ctl("config", "pull", "/c/", "--dir=d").returncode == 0)
        self.assertEqual((read("d/a"), os.path.lexists("d/b")), ("good", False))
        write("d/a", "damaged")
        self.refused("Error", "pull", "/c/", "--dir=d")

    def test_failing_checks_refuse_no_return_and_no_rollback(self):
        self.apply({"a": "1"})
        self.watch("d", "--check-command=! test -e sick", "--timeout=0.1s", "--interval=50ms")
        self.await_status("release 1 | accepted")
        for flags, way_back in (["--percent=100"], "abort"), ([], "rollback"):
            self.apply({"a": "2"}, *flags)
            eventually(lambda: read("d/a") == "2")
            self.await_status("| accepted")
            write("sick", "")
            self.config(way_back)
            self.await_status(f"release {1 if flags else 4} | unhealthy")
            self.assertEqual(read("d/a"), "1")
            os.remove("sick")
            self.await_status("| accepted")
        self.assertNotIn("refused", read("d.log"))

    def test_a_staged_release_is_no_last_good_copy(self):
        pull = ["pull", "--dir=d", "--exec=cat d/app.json >> told"]
        self.apply(workers(1))
        self.config(*pull)
        agent = self.run_program("a")
        self.await_status("release 1 | accepted")
        self.apply(workers(2), "--percent=100")
        self.await_status("release 2 | accepted")
        agent.send_signal(signal.SIGUSR1)
        self.await_status("refused: release 2: the program ended with status 7")
        self.await_loads("a", 1, 2, 1)
        self.config(*pull)
        self.config(*pull)
        self.config("promote")
        self.apply(workers(3), "--percent=100")
        self.config(*pull)
        self.server.stop()
        self.config(*pull)
        self.assertEqual(read("told"), "".join(workers(count)["app.json"] for count in (1, 2, 3, 2)))

    def test_the_first_files_stay_for_a_program_that_starts_later(self):
        self.apply({"a": "1"})
        self.watch("d", "--exec=test -e started")
        self.await_status("nothing | refused")
        write("started", read("d/a"))
        self.await_status("release 1 | accepted")

    def test_the_status_lists_instances_by_name(self):
        self.apply({"a": "1"})
        for name in "web-10", "web-1":
            self.watch(name)
            self.await_status(f"{name} | | release 1 | accepted")
        self.assertRegex(self.config("status"), r"(?s)web-1 .*web-10 ")

    def test_commands_refuse_a_release(self):
        self.apply({"a": "1", "old/x": ""})
        self.config("pull", "--dir=d")
        self.apply({"a": "2", "old": "now a file"})
        pull = ["pull", "/c/", "--dir=d"]
        self.refused("--validate ended with status 3: 12", *pull, '--validate=cat d/a "$KEEL_CONFIG_DIR/a"; exit 3')
        self.refused("--exec ended with status 1", *pull, "--exec=cat d/a >> seen; grep 1 d/a")
        self.assertEqual(read("seen"), "21")
        self.refused("did not end within 50ms", *pull, "--validate=sleep 600", "--timeout=50ms")
        self.refused("a check fails", *pull, "--check-command=false", "--settle=0", "--timeout=50ms")
        self.refused("--validate is empty", *pull, "--validate", "")
        self.refused("not HUP", "run", "/c/", "--dir=d", "--signal=KILL", "--", "true")
        self.assertEqual((read("d/a"), os.listdir("d/old")), ("1", ["x"]))
        self.config("run", "--dir=d", "--settle=1m", "--", "sh", "-c", "cat d/old >> job")
        self.assertEqual(read("job"), "now a file")
        self.assertEqual(self.server.ctl("config", "run", "/c/", "--dir=d", "--", "./missing").returncode, 127)

    def test_nothing_is_written_outside_the_directory_or_over_other_files(self):
        self.apply({"a": "1"})
        self.config("pull", "--dir=top/d")
        for name in "../../../out", os.path.abspath("top/out"), "x/../../../../out", "", "x/", ".keel/good", ".current", "a/b", "n" * 256:
            self.server.do("put", "/c/" + name, "x")
            self.refused("cannot be a file's name", "pull", "/c/", "--dir=top/d")
            self.assertEqual(self.server.get("/v3/config/release?prefix=/c/")[0], 400)
            self.server.do("del", "/c/" + name)
        os.symlink("..", "top/d/link")
        self.apply({"a": "2", "b": "", "link/out": "x"})
        self.refused("is in the way", "pull", "/c/", "--dir=top/d")
        self.refused("holds the files of the prefix /c/", "pull", "/other/", "--dir=top/d")
        self.server.do("del", "--prefix", "/c/")
        self.refused("nothing is released", "pull", "/c/", "--dir=top/d")
        self.assertEqual((os.listdir("top"), read("top/d/a")), (["d"], "1"))
        self.assertCountEqual(os.listdir("top/d"), [".keel", ".current", "a", "link"])

    def test_a_reader_never_sees_part_of_a_release(self):
        names = [f"f{i}" for i in range(20)]
        self.apply(dict.fromkeys(names, "0"))
        self.watch("d")
        self.await_log("d", "accepted")
        for number in "12345":
            self.prepare(dict.fromkeys(names, number))
            applying = self.background("apply", "apply", "conf", "/c/")
            seen = []
            while applying.poll() is None or seen[-1:] != [number]:
                seen = seen[-1:] + [read("d/" + name) for name in names]
                self.assertEqual(seen, sorted(seen))
                self.assertFalse(applying.poll())
        self.assertEqual(sum(path.is_dir() and not path.is_symlink() for path in pathlib.Path("d/.keel").iterdir()), 3)

    def test_an_automatic_stage_ends_when_anything_goes_wrong(self):
        self.apply(workers(0))
        self.prepare(workers(1))
        self.refused("no instance that reports", "apply", "conf", "/c/", *AUTO)
        self.refused("--now excludes", "apply", "conf", "/c/", "--auto", "--now")
        agent = self.watch(CANARY, "--check-command=! cmp -s sick " + CANARY + "/app.json", "--interval=50ms")

        for count, (mishap, note) in enumerate([
            (lambda _: write("sick", read("conf/app.json")), "is unhealthy"),
            (lambda judge: judge.terminate(), "was interrupted"),
            (lambda _: self.config("abort", "-m", "by hand"), "by hand"),
            (lambda _: agent.terminate(), "has ended or stopped reporting"),
        ], 1):
            self.await_status("release 1 | accepted")
            self.prepare(workers(count))
            judge = self.background(f"judge{count}", "apply", "conf", "/c/", *AUTO, "--healthy-for=1h")
            self.await_log(f"judge{count}", "accepted by 1 of 1")
            mishap(judge)
            self.assertNotEqual(judge.wait(60), 0)
            self.assertIn(note, self.history("note")[-1][0])
        self.server.call("config/report", prefix="/c/", instance=CANARY, ttl=600)
        self.refused("has not accepted it within 100ms", "apply", "conf", "/c/", *AUTO, "--timeout=0.1s")
        self.assertEqual(self.history("state"), [("released",)] + 5 * [("aborted",)])
