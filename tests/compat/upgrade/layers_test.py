"""This build opens the encrypted directory and archive of version 0.3, and answers the same in every protocol."""

import json

from ensemble import Member, ZooKeeperCase
from harness import KEELCTL, RELEASES, SOURCE, eventually, must, read, released

KEY = "--encryption-key-file=layers.key"


class LayersTest(ZooKeeperCase):
    def setUp(self):
        super().setUp()
        must("tar", "--no-same-owner", "-xf", SOURCE / "tests/compat/released" / RELEASES["0.3"] / "layers.tar.zst")
        self.consul_port = self.port()
        self.server = Member(self, KEY, "--name=solo", "--initial-cluster=solo=http://127.0.0.1:{peer}", "--initial-cluster-state=existing",
                             f"--listen-consul-urls=http://127.0.0.1:{self.consul_port}")

    def consul(self, path, *fields):
        status, body = self.server.get(f"/v1/{path}", port=self.consul_port)
        self.assertEqual(status, 200, body)
        return [[entry[field] for field in fields] if fields else entry for entry in json.loads(body)]

    def answers(self):
        nodes = self.connected(self.server).log_in("app:app-secret").dump("/app")
        instance = "ServiceID", "ServiceAddress", "ServicePort", "ServiceTags", "ServiceMeta"
        return {
            "tree": [[path, data.hex(), list(stat), [list(entry) for entry in acl]] for path, (data, stat, acl) in sorted(nodes.items())],
            "keys": self.consul("kv/?recurse"),
            "sessions": self.consul("session/list", "ID", "Name", "Behavior"),
            "instances": self.consul("catalog/service/billing", *instance) + self.consul("catalog/service/web", *instance),
            "config": self.server.do("get", "/config/web.json"),
        }

    def assert_answers(self, directory):
        """Starts the member twice, because the first start may migrate the data."""
        self.server.set(f"--data-dir={directory}")
        for starts in 1, 2:
            self.assertTrue(self.server.start(), self.server.log())
            eventually(lambda starts=starts: self.server.log().count("ready to serve client requests") == starts)
            self.assertEqual(self.answers(), json.loads(read("layers.answers.json")))
            self.server.stop()

    def test_the_directory_opens_whole(self):
        self.assert_answers("layers")

    def test_the_release_opens_the_directory_again(self):
        programs = self.server.program, released("keeld", "0.3")
        self.server.set("--data-dir=layers")
        for starts, program in enumerate(programs * 2, 1):
            self.server.program = program
            self.assertTrue(self.server.start(), self.server.log())
            eventually(lambda starts=starts: self.server.ctl("put", f"/start/{starts}", "").returncode == 0)
            self.assertEqual(len(self.server.do("get", "--prefix", "--keys-only", "/start/").split()), starts)
            self.assertNotRegex(self.server.log(), "damage|torn")
            if program == programs[0]:
                self.server.do("downgrade", "enable", "0.3")
                eventually(lambda: "ready to be downgraded" in self.server.do("upgrade", "status"))
            self.server.stop()

    def test_the_archive_is_restored_whole(self):
        peer = self.server.peer_url
        must(KEELCTL, "restore", "--from=layers.archive", "--identity=layers.identity", "--data-dir=restored", KEY, "--name=solo",
             f"--initial-cluster=solo={peer}", f"--initial-advertise-peer-urls={peer}")
        self.assert_answers("restored")
