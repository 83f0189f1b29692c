"""`keelctl import zookeeper` takes over the files of a real ZooKeeper, which wrote its snapshots under load."""

import pathlib
import shutil

import wire
from ensemble import RealZooKeeper, ZooKeeperCase
from script import Script


def files(pattern):
    return sorted(pathlib.Path().glob(pattern), key=lambda path: int(path.name.split(".")[1], 16))


def flip(path, position):
    content = bytearray(path.read_bytes())
    content[position] ^= 1
    path.write_bytes(content)


class ImportTest(ZooKeeperCase):
    def record(self, name, compression):
        """Returns a client whose session was open when ZooKeeper was killed, and the nodes."""
        source = RealZooKeeper(self, "zookeeper.snapCount=400", f"zookeeper.snapshot.compression.method={compression}", name=name)
        script, root = Script(), self.client(source).log_in("super:pw")
        root.pipeline([wire.create("/q"), *[wire.create("/q/", bytes(300), wire.SEQUENTIAL)] * 1200, (wire.DELETE, "/q/0000000007", -1),
                       wire.create("/lock", flags=wire.EPHEMERAL), (wire.CONTAINER, "/box", None, wire.OPEN, 4), (wire.TTL, "/ttl", b"", wire.OPEN, 5, wire.Long(10**9))])
        for _ in range(20):
            self.client(source).log_in("super:pw").pipeline([*(script.write() for _ in range(100)), (wire.CLOSE,)])
        nodes = root.dump()
        source.process.kill()
        source.process.wait()
        return root, nodes

    def test_nodes_counters_and_sessions_go_on(self):
        member = self.member("--zookeeper-sweep-interval=1h")
        for compression in "gz", "snappy":
            former, nodes = self.record(compression, compression)
            self.assertEqual(files(f"{compression}/*/snapshot.*")[-1].suffix, "." + compression)
            words = "import", "zookeeper", compression, f"--log-dir={compression}-log"
            if compression == "snappy":
                self.assert_refused(member.ctl(*words), "--overwrite")
                words = *words, "--overwrite"
            self.assertIn(f"Nodes: {len(nodes)}\nSessions: 1\nLast zxid: {former.zxid:#x}", member.do(*words))
            client = self.client(member, of=former).log_in("super:pw")
            self.assertEqual(client.dump(), nodes)
            path, stat = client.must(wire.CREATE2, "/q/", b"", wire.OPEN, wire.SEQUENTIAL)
            self.assertEqual((path, stat.czxid > former.zxid), ("/q/0000001200", True))
            self.assertIn("container", member.do("zookeeper", "get", "/box"))
            self.assertIn("TTL 277h46m40s", member.do("zookeeper", "get", "/ttl"))
            client.must(wire.CLOSE)
            self.assert_refused(member.ctl("zookeeper", "get", "/lock"), "there is no node /lock")

    def test_zookeeper_starts_from_an_export(self):
        member, script = self.member("--zookeeper-sweep-interval=1h"), Script()
        root = self.client(member).log_in("super:pw")
        root.pipeline([*(script.write() for _ in range(1000)), wire.create("/q"), wire.create("/q/", None, wire.SEQUENTIAL), wire.create("/lock", flags=wire.EPHEMERAL),
                       (wire.CONTAINER, "/box", None, wire.OPEN, 4), (wire.TTL, "/ttl", b"", wire.OPEN, 5, wire.Long(10**9))])
        self.assertIn("extendedTypesEnabled", member.do("zookeeper", "export", "back"))
        target = RealZooKeeper(self, name="back")
        client = self.client(target, zxid=root.zxid).log_in("super:pw")
        self.assertEqual(client.dump(), root.dump())
        self.assertEqual(client.create("/q/", flags=wire.SEQUENTIAL), "/q/0000000001")
        target.process.kill()
        target.process.wait()
        member.do("import", "zookeeper", "--config=back.cfg", "--overwrite")
        self.assertRegex(member.do("zookeeper", "get", "/box") + member.do("zookeeper", "get", "/ttl"), "(?s)container.*TTL 277h46m40s")

    def test_damaged_files_are_made_up_for_or_refused(self):
        member, (_, nodes) = self.member("--zookeeper-sweep-interval=1h"), self.record("data", "")
        words = "import", "zookeeper", "data", "--overwrite"
        self.assert_refused(member.ctl("import", "zookeeper", "absent"), "cannot read absent")
        self.assert_refused(member.ctl(*words), "--log-dir")
        shutil.copytree("data-log", "data", dirs_exist_ok=True)

        small = self.member("--max-request-bytes=100000")
        self.assert_refused(small.ctl(*words), "--max-request-bytes")
        self.assertEqual(self.client(small).children("/"), ["zookeeper"])

        # Each older snapshot leads to the same tree.
        for snapshot in reversed(files("data/*/snapshot.*")[1:]):
            snapshot.write_bytes(snapshot.read_bytes()[:100])
            self.assertIn(f"{snapshot} is not used", member.do(*words))
            self.assertEqual(self.client(member).log_in("super:pw").dump(), nodes)

        logs = files("data/*/log.*")
        logs[-1].write_bytes(logs[-1].read_bytes().rstrip(b"\0") + bytes(7) + b"\1")
        self.assertIn("is incomplete and left out", member.do(*words, "--dry-run"))
        flip(logs[1], 40)
        self.assert_refused(member.ctl(*words), f"{logs[1]}: the entry at byte 16 is damaged")
        logs[1].unlink()
        self.assert_refused(member.ctl(*words), "are missing")
        flip(files("data/*/snapshot.*")[0], 12)
        self.assert_refused(member.ctl(*words), "its checksum is wrong")
        self.assertEqual(self.client(member).log_in("super:pw").dump(), nodes)
