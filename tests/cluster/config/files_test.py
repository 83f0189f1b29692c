"""Everyday files, environments and rights."""

import json
import os
import stat

from config_case import ConfigCase, workers
from harness import eventually, read


class Files(ConfigCase):
    def offer(self, prefix="/c/", token=""):
        return json.loads(self.server.get("/v3/config/release?prefix=" + prefix, {"Authorization": token})[1])

    def pulled_modes(self):
        self.config("pull", "--dir=d")
        return [stat.S_IMODE(os.stat("d/" + name).st_mode) for name in (".env", "hook")]

    def test_hidden_files_modes_and_what_is_not_checked(self):
        self.addCleanup(os.umask, os.umask(0o022))
        self.prepare({".env": "KEY=secret", "hook": "true", "odd.toml": "["})
        os.chmod("conf/.env", 0o600)
        os.chmod("conf/hook", 0o4777)
        self.refused("odd.toml: line 1", "apply", "conf", "/c/")
        apply = ["apply", "conf", "/c/", "--unchecked=*.toml"]
        said = self.server.do("config", *apply, "--include=.env")
        self.assertRegex(said, "not checked: hook.*\nnot checked: odd.toml")
        self.assertNotIn("KEY=secret", said)
        self.assertEqual((self.pulled_modes(), read("d/.env")), ([0o600, 0o755], "KEY=secret"))
        self.assertEqual((self.offer()["modes"], len(self.offer()["files"])), ({".env": "600", "hook": "755"}, 3))
        self.refused("skipping it would delete it", *apply)
        self.server.do("config", *apply, "--include=.env", "--no-modes")
        self.assertEqual(self.pulled_modes(), [0o644, 0o644])
        self.config("rollback")
        self.assertEqual(self.pulled_modes(), [0o600, 0o755])

    def test_a_short_prefix_deletes_no_other_keys(self):
        self.assertIn("a prefix of its own", self.server.ctl("check", "perf", "--prefix", "", "--duration=1s").text)
        self.assertIn("the session is empty", self.server.ctl("locks", "break", "job", "--session", "", "--yes").text)
        self.server.do("put", "/c/orders/1", "data")
        self.prepare(workers(1))
        self.refused("keys that no release has written, such as /c/orders/1", "apply", "conf", "/c/")
        self.assertEqual(self.offer()["files"], {"orders/1": "data"})

    def test_a_copy_must_meet_the_targets_schema(self):
        self.apply({**workers(1), "schema.json": '{"properties": {"workers": {"minimum": 1}}}'})
        self.prepare(workers(0))
        self.server.do("config", "apply", "conf", "/test/")
        self.refused("does not match", "copy", "/test/", "/c/")

    def test_production_gets_what_runs_in_test(self):
        self.apply({**workers(1), "db": "production"})
        self.prepare({**workers(2), "db": "test", "schema.json": '{"required": ["workers"]}'})
        self.server.do("config", "apply", "conf", "/test/web/")
        self.assertRegex(self.config("diff", "/test/web"), r"(?s)--- /c/db\n\+\+\+ /test/web/db.*-production.*\+test.*schema.json")
        copy = ["copy", "/test/web/", "/c/", "--keep=db"]
        self.refused("matches no file", *copy, "--keep=bd")
        self.refused("nothing is released", "copy", "/tset/web/", "/c/")
        self.refused("a configuration of its own", "copy", "/test/", "/c/")
        self.server.do("put", "/test/web/app.json", "{}")
        self.refused("does not match", *copy)
        self.server.do("config", *copy, "--release=1", "--percent=10")
        self.config("promote")
        self.assertEqual(self.offer()["files"], {**workers(2), "db": "production"})
        self.assertIn("copied from release 1 of /test/web/", self.config("log"))

    def test_granted_roles_release_and_pull_and_the_leader_lends_no_rights(self):
        server, root, ann = self.server, "--user=root:pw", "--user=ann:pw"
        server.enable_auth()
        for role, task in ("ann", "release"), ("ann", "view"), ("bob", "pull"):
            server.do(root, "config", "grant", role, task, "/c/")
        self.apply(workers(1), ann)
        self.assertIn("accepted release 1", self.config("pull", "--dir=d", "--user=bob:pw"))
        self.refused("config grant", "apply", "conf", "/c/", "--user=bob:pw")
        bob = server.login("bob")

        def report():
            self.assertIn("ttl", server.call("config/report", bob, prefix="/c/", instance="i", running=self.offer("/c/&instance=i", bob)["id"], ttl=600))

        def begin(count, awaited):
            self.prepare(workers(count))
            keelctl = self.background(f"apply{count}", "apply", "conf", "/c/", "--auto", "--healthy-for=0", ann)
            for text in "accepted by 0 of 1", awaited:
                self.await_log(f"apply{count}", text)
            keelctl.kill()
            keelctl.wait()
            report()

        report()
        begin(2, "in waves")
        eventually(lambda: self.offer(token=bob)["files"] == workers(2))
        server.do(root, "role", "grant-permission", "bob", "write", "--prefix", "/keel/config/")
        begin(3, "the user bob may write its record")
        self.assertEqual(self.offer(token=bob)["files"], workers(2))
        self.config("status", "--wait", ann)
        self.assertEqual(self.offer(token=bob)["files"], workers(3))
