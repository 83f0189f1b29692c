"""Released programs and these work on one configuration."""

import json

from config_case import workers
from fleet_test import FleetCase
from harness import must, released


class Upgrade(FleetCase):
    def test_agents_and_a_member_of_0_3_go_through_waves(self):
        self.server = self.started(program=released("keeld", "0.3"))
        self.start_fleet(4, [self.server], released("keelctl", "0.3"))
        with self.load(down_max=1):
            self.apply({"app": "two"}, "--label=zone=0", "--auto", "--healthy-for=0")
        self.assertEqual(self.answers(), ["two"] * 4)

    def test_each_version_goes_on_from_what_the_other_has_left(self):
        older = released("keelctl"), f"--endpoints={self.server.url}", "--command-timeout=30s", "config"

        def assert_released(count):
            self.assertEqual(json.loads(self.server.get("/v3/config/release?prefix=/c/")[1])["files"], workers(count))

        self.prepare(workers(1))
        must(*older, "apply", "conf", "/c/")
        self.apply(workers(2))
        must(*older, "rollback", "/c/")
        assert_released(1)
        self.config("rollback")
        assert_released(2)

        self.apply(workers(3), "--percent=10")
        self.assertIn(b"staged for 10% of the instances", must(*older, "status", "/c/"))
        must(*older, "promote", "/c/")
        assert_released(3)
        self.assertEqual(self.history("state")[-1], ("released",))

        self.prepare(workers(4))
        must(*older, "apply", "conf", "/c/", "--percent=10")
        self.config("promote")
        assert_released(4)
        self.config("rollback", "--to=1")
        assert_released(1)
