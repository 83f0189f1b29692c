"""KEELD and KEELCTL work with the programs of the build folder OTHER_BUILD, which has other libraries."""

import json
import os
import random

from harness import KEELCTL, KEELD, Case, Server, b64, eventually, must

OWN = KEELD, KEELCTL
OTHER = tuple(os.path.abspath(f"{os.environ['OTHER_BUILD']}/tools/{name}/{name}") for name in ("keeld", "keelctl"))


def content(member):
    return json.loads(member.do("get", "", "--prefix", "-w=json"))["kvs"]


class TwoBuilds(Case):
    def restored(self, programs, backup):
        member = Server(self, program=programs[0])
        flags = [f"--{name}={member.settings[name]}" for name in ("name", "data-dir", "initial-cluster", "initial-advertise-peer-urls")]
        must(programs[1], "snapshot", "restore", backup, *flags)
        return member.up()

    def hand_over(self, writer, reader):
        source, noise = Server(self, program=writer[0]).up(), random.Random(1)
        for number in range(300):
            source.call("kv/put", key=b64(f"k{number % 200}"), value=b64(noise.randbytes(500).hex() * 9))
        source.do("del", "k199")
        source.do("compact", "150", "--physical")
        source.do("snapshot", "save", "backup")
        expected = content(source)
        self.assertEqual(len(expected), 199)
        self.assertEqual(content(self.restored(reader, "backup")), expected)

        source.stop()
        source.program = reader[0]
        self.assertEqual(content(source.up()), expected)

        # A restored member has no log, so a new member needs its snapshot.
        first, second = self.restored(writer, "backup"), Server(self, "--initial-cluster-state=existing", program=reader[0])
        first.do("member", "add", second.name, f"--peer-urls={second.peer_url}")
        second.up(f"--initial-cluster={first.name}={first.peer_url},{second.name}={second.peer_url}")
        self.assertEqual(content(second), expected)
        self.assertRegex(second.get("/metrics")[1], r"snapshot_receive_success\S* 1")
        second.do("lock", "job", "true")
        eventually(lambda: first.call("maintenance/hashkv")["hash"] == second.call("maintenance/hashkv")["hash"])

    def test_the_other_build_reads_this_one(self):
        self.hand_over(OWN, OTHER)

    def test_this_build_reads_the_other(self):
        self.hand_over(OTHER, OWN)
