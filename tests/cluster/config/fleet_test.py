"""Rollouts to programs that restart for each release, under a steady load."""

import contextlib
import itertools
import pathlib
import socket
import sys
import threading

from config_case import ConfigCase
from harness import KEELCTL, Case, Server, eventually, leader_first, read, start_cluster

PROGRAM = str(pathlib.Path(__file__).resolve().with_name("web_program.py"))


def ask(port):
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=30) as connection:
            return connection.recv(100).decode()
    except OSError:
        return ""


class FleetCase(ConfigCase):
    def start_fleet(self, count, members, keelctl=KEELCTL):
        self.apply({"app": "one"})
        self.ports = [self.port() for _ in range(count)]
        for i, port in enumerate(self.ports):
            self.spawn(f"i{i}.log", keelctl, "--endpoints=" + ",".join(each.url for each in members), "config", "run", "/c/",
                       f"--dir=i{i}", f"--instance=i{i}", f"--label=zone={i % 2}", "--settle=0.1s", "--timeout=10m",
                       f"--check=tcp://127.0.0.1:{port}", "--", sys.executable, "-SE", PROGRAM, f"i{i}/app", str(port))
        self.await_all("one")

    def answers(self):
        return [ask(port) for port in self.ports]

    def await_all(self, settings):
        eventually(lambda: set(self.answers()) == {settings} and self.config("status").count("accepted") == len(self.ports))

    def loads(self, settings):
        return sum(read(f"i{i}.log").count("loaded " + settings) for i in range(len(self.ports)))

    @contextlib.contextmanager
    def load(self, down_max):
        """Asks all instances again and again. Those that fail in two rounds in a row were down together."""
        rounds, done = [], threading.Event()

        def work():
            while not done.wait(0.02):
                rounds.append({i for i, answer in enumerate(self.answers()) if not answer})

        thread = threading.Thread(target=work)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        down = max(len(one & other) for one, other in itertools.pairwise(rounds))
        print(f"{len(rounds) * len(self.ports)} requests; at most {down} of {len(self.ports)} instances were down")
        self.assertLessEqual(down, down_max)


class TwentyInstances(FleetCase):
    setUp = Case.setUp

    def kill_in_the_middle(self, members, settings, loads, *flags):
        """The rollout cannot pass its first wave in zone 1 before keelctl and the leader are dead."""
        holds = [pathlib.Path(f"hold-{port}") for port in self.ports[1::2]]
        for hold in holds:
            hold.touch()
        leader, self.server, _ = leader_first(members)
        self.prepare({"app": settings})
        keelctl = self.background("apply", "apply", "conf", "/c/", "--auto", "--healthy-for=0.3s", *flags)
        eventually(lambda: self.loads(settings) >= loads)
        keelctl.kill()
        leader.kill()
        self.assertEqual(eventually(lambda: self.history("state"))[-1], ("staged",))
        for hold in holds:
            hold.unlink()
        self.assertTrue(leader.start())
        eventually(lambda: self.server.call("config/console/list").get("configs", [{}])[0].get("is_staged") is False, 120)

    def test_a_good_and_a_bad_release_end_rightly_without_keelctl_and_the_leader(self):
        members = [Server(self) for _ in range(3)]
        start_cluster(members)
        self.server = members[0]
        self.start_fleet(20, members)
        with self.load(down_max=5):
            self.kill_in_the_middle(members, "two", 15, "--label=zone=0")
            self.await_all("two")
            self.assertEqual((self.loads("one"), self.loads("two")), (20, 20))
            self.kill_in_the_middle(members, "bad", 5, "--label=zone=1")
            self.await_all("two")
        self.assertEqual((self.loads("bad"), self.loads("two")), (5, 25))
        self.assertEqual(self.history("state"), [("released",), ("released",), ("aborted",)])


class FourInstances(FleetCase):
    def test_no_command_restarts_all_together(self):
        self.start_fleet(4, [self.server])
        with self.load(down_max=1):
            self.assertRegex(self.apply({"app": "two"}, "--healthy-for=0"), "(?s)in waves.*released 1 change to all instances")
            self.assertIn("in waves", self.config("rollback"))
            self.await_all("one")
            self.apply({"app": "three"}, "--label=zone=0")
            self.assertEqual(self.answers(), ["three", "one"] * 2)
            self.prepare({"app": "other"})
            self.refused("config abort", "apply", "conf", "/c/")
            self.assertIn("in waves", self.config("promote", "--dry-run"))
            self.assertRegex(self.config("abort"), "(?s)in waves.*removed the staged release")
            self.await_all("one")
        self.assertNotIn("in waves", self.apply({"app": "four"}, "--now"))

    def test_a_late_fault_and_a_bad_rollback_harm_one_instance(self):
        self.start_fleet(4, [self.server])
        self.apply({"app": "two"}, "--now")
        self.await_all("two")
        pathlib.Path("bad-one").touch()
        self.prepare({"app": "late"})
        with self.load(down_max=1):
            self.refused("fails with the earlier files", "rollback", "/c/")
            self.await_all("two")
            self.refused("the release was aborted", "apply", "conf", "/c/")
            self.await_all("two")
        self.assertEqual((self.loads("one"), self.loads("late")), (5, 1))
