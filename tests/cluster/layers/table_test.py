"""Every operation on every kind of data.

Each row of TABLE is a test, which runs its operation once on a cluster that holds all kinds (kinds.py). Each cell names
the check for that kind: a method `is_WORD`, or a function that the test passes to check_row(). A new layer needs a
column, and a new command of keelctl needs an entry in COMMANDS.
"""

import json
import os
import pathlib
import random
import re
import time
import unittest

from backups import restore_flags
from harness import KEELCTL, KEELD, SOURCE, b64, eventually, must, read, released
from kinds import KINDS, Ephemeral, Refused
from protocols import LayersCase, Member

TABLE = """
                  Key      Lock     Znode     Ephemeral  ConsulKey  Session   Catalog   Eureka    Config   Token
restore           kept     deposed  kept      deposed    wakes      deposed   kept      kept      kept     kept
restore_etcd      kept     deposed  kept      deposed    wakes      deposed   kept      kept      kept     named
restore_in_time   kept     deposed  kept      deposed    wakes      deposed   kept      kept      kept     kept
forced_cluster    kept     deposed  kept      deposed    kept       deposed   kept      kept      kept     kept
undo              back     skipped  back      skipped    back       refused   skipped   skipped   back     gone
compaction        kept     kept     kept      kept       kept       kept      kept      kept      kept     kept
rewrites          history  history  endless   kept       endless    kept      kept      kept      history  kept
short_history     history  history  kept      kept       history    history   history   history   history  kept
full_store        frees    frees    frees     frees      frees      frees     frees     frees     frees    kept
namespaces        limited  limited  slowed    slowed     limited    limited   limited   limited   limited  kept
lease_revoke      kept     gone     kept      gone       kept       gone      relisted  gone      kept     kept
lock_break        kept     broken   kept      broken     kept       broken    kept      kept      kept     kept
delete_private    kept     kept     closed    closed     closed     closed    closed    closed    kept     kept
delete_all        gone     deleted  kept      kept       gone       deleted   relisted  relisted  gone     kept
mirror            copied   copied   named     named      copied     named     named     named     copied   gone
observer          kept     kept     kept      kept       kept       kept      kept      kept      kept     kept
encryption        kept     kept     kept      kept       kept       kept      kept      kept      kept     kept
repair            kept     kept     kept      kept       kept       kept      kept      kept      kept     kept
downgrade         kept     kept     kept      kept       kept       kept      kept      kept      kept     kept
downgrade_to_0_2  kept     kept     kept      kept       kept       kept      named     named     kept     named
monitoring        watched  kept     watched   watched    watched    watched   watched   watched   kept     kept
"""
COLUMNS, *_lines = [line.split() for line in TABLE.strip().splitlines()]
ROWS = {row: dict(zip(COLUMNS, cells, strict=True)) for row, *cells in _lines}

# The rows that cover each command of keelctl.
COMMANDS = {
    "snapshot": "restore restore_etcd", "restore": "restore_in_time", "archive": "restore_in_time", "undo": "undo", "zookeeper": "undo",
    "compaction": "compaction", "alarm": "full_store", "namespace": "namespaces short_history", "lease": "lease_revoke", "locks": "lock_break",
    "put": "delete_private", "txn": "delete_private", "del": "delete_private delete_all", "make-mirror": "mirror", "member": "observer",
    "scrub": "repair", "upgrade": "downgrade", "downgrade": "downgrade downgrade_to_0_2", "doctor": "monitoring",
}
# These only read, touch no stored data, or are the client of one kind.
OTHER_COMMANDS = """agent audit auth can cert check cluster completion config context defrag diff elect endpoint get help history import lock man migrate
                    move-leader role service token top user version watch"""


class CompletenessTest(unittest.TestCase):
    def test_every_layer_and_kind_has_a_column(self):
        self.assertCountEqual(COLUMNS, KINDS)
        layers = {folder.name for folder in (SOURCE / "server/layers").iterdir() if folder.is_dir()}
        self.assertEqual({kind.layer for kind in KINDS.values()}, layers | {None})

    def test_every_operation_has_a_row(self):
        self.assertCountEqual(ROWS, [name.removeprefix("test_") for name in vars(TableTest) if name.startswith("test_")])
        commands = {line.split()[0] for line in must(KEELCTL, "__complete", "").decode().splitlines()}
        self.assertEqual(commands | {"help"}, {*COMMANDS, *OTHER_COMMANDS.split()})
        self.assertLessEqual(set(" ".join(COMMANDS.values()).split()), set(ROWS))


class TableTest(LayersCase):
    def fill(self, member):
        """Gives the cluster one object of each kind. The checks ask `self.asked`."""
        self.asked, self.kinds, self.is_checked = member, {name: kind() for name, kind in KINDS.items()}, False
        self.addCleanup(lambda: self.assertTrue(self.is_checked, "the test has not checked its row"))
        for kind in self.kinds.values():
            kind.fill(member)
            kind.before = kind.read(member)
            self.assertIsNotNone(kind.before, kind)
        self.filled = member.revision()
        self.stored = {kind.prefix: member.do("get", "--prefix", kind.prefix) for kind in self.kinds_with("history")}
        return member

    def cells(self):
        return ROWS[self.id().rpartition(".test_")[2]]

    def kinds_with(self, word):
        return [self.kinds[name] for name, cell in self.cells().items() if cell == word]

    def check_row(self, **checks):
        self.is_checked = True
        for name, word in self.cells().items():
            with self.subTest(f"{name}: {word}"):
                (checks.get(word) or getattr(self, "is_" + word))(self.kinds[name])

    def is_kept(self, kind):
        """The object is as it was, and can be renewed and changed."""
        self.assertEqual(kind.read(self.asked), kind.before)
        self.assertIn(kind.beat(self.asked), (True, None))
        kind.change(self.asked)
        earlier, kind.before = kind.before, kind.read(self.asked)
        self.assertNotIn(kind.before, (earlier, None))

    def is_deleted(self, kind):
        eventually(lambda: kind.read(self.asked) is None, 15)

    def is_deposed(self, kind):
        self.assertIs(kind.beat(self.asked), False)

    def is_gone(self, kind):
        self.is_deleted(kind)
        self.assertFalse(kind.beat(self.asked))

    def is_relisted(self, kind):
        """An instance whose heartbeat is confirmed is listed. Otherwise its client registers again."""
        eventually(lambda: not kind.beat(self.asked) or kind.read(self.asked) == kind.before, 15)

    def is_history(self, kind):
        self.is_kept(kind)
        self.assertEqual(self.asked.do("get", "--prefix", kind.prefix, f"--rev={self.filled}"), self.stored[kind.prefix])

    def check_restore(self, member, *words, said=""):
        for kind in self.kinds.values():
            kind.change(member)
        index = member.consul.ask("GET", self.kinds["ConsulKey"].path).index
        member.stop()
        self.asked = Member(self)
        said += member.do(*words, *restore_flags(self.asked), "--bump-revision=1000", "--mark-compacted")
        self.asked.up()

        def wakes(kind):
            began = time.monotonic()
            self.assertGreater(self.asked.consul.ask("GET", f"{kind.path}?index={index}&wait=15s").index, index)
            self.assertLess(time.monotonic() - began, 15)
            self.is_kept(kind)

        self.check_row(wakes=wakes, named=lambda _: self.assertIn("token", said))

    def test_restore(self):
        member = self.fill(self.member())
        member.do("snapshot", "save", "backup")
        self.check_restore(member, "snapshot", "restore", "backup")

    def test_restore_etcd(self):
        member = self.fill(self.member())
        self.check_restore(member, "snapshot", "restore", "backup", said=member.do("snapshot", "save", "backup", "--format=etcd"))

    def test_restore_in_time(self):
        member = self.member("--archive-dir=archive")
        eventually(lambda: member.metric("keel_archive_last_base_timestamp_seconds") > 0)
        self.fill(member)
        member.do("put", "/last", "1")  # A token has no revision of its own.
        self.check_restore(member, "restore", "--from=archive", f"--to-revision={member.revision()}")

    def test_forced_cluster(self):
        survivor, lost = self.cluster(size=2)
        self.fill(survivor)
        lost.kill()
        survivor.kill()
        survivor.up("--force-new-cluster")
        self.check_row()

    def test_undo(self):
        member = self.fill(self.member())
        for kind in self.kinds.values():
            kind.remove(member)
        # The keys for gRPC's resolver outlast their instances on a short lease, whose end takes a revision.
        eventually(lambda: not member.keys("web/") and not member.keys("shop/"))

        def undo(kind, prefix=None):
            words = ("zookeeper", "undo", os.path.dirname(kind.path)) if kind.layer == "zookeeper" else ("undo", prefix or kind.prefix)
            return member.ctl(*words, f"--to-revision={self.filled}", "--overwrite", "--yes")

        def back(kind):
            done = undo(kind)
            self.assertEqual(done.returncode, 0, done.text)
            self.is_kept(kind)

        def skipped(kind):
            revision = member.revision()
            self.assertRegex(undo(kind).text, r"skipped .*(lease|session|ephemeral|register)")
            self.assertEqual(member.revision(), revision)
            self.is_gone(kind)

        def refused(kind):
            revision = member.revision()
            self.assert_refused(undo(kind, kind.private), "private records")
            self.assertEqual(member.revision(), revision)
            undo(kind)  # The value may come back, but not its lock.
            self.is_gone(kind)

        self.check_row(back=back, skipped=skipped, refused=refused)

    def test_compaction(self):
        member = self.fill(self.member())
        member.do("compaction", "--physical", str(member.revision()))
        self.check_row()

    def test_rewrites(self):
        """Clients that can neither read nor compact their history write more than the quota, at 3 MB a second."""
        member = self.fill(self.member("--quota-backend-bytes=8000000"))
        noise = random.Random(1)

        def endless(kind):
            for _ in range(100):
                kind.change(member, b64(noise.randbytes(75_000)))
                time.sleep(0.03)

        self.check_row(endless=endless)
        self.assertEqual(member.do("alarm", "list"), "")
        self.is_history(self.kinds["Key"])

    def test_short_history(self):
        member = self.fill(self.member())
        member.do("namespace", "set", "/keel/zookeeper/", "--history=1s")
        self.kinds["Znode"].read(member)  # Each session writes to the tree.
        eventually(lambda: "compacted" in member.ctl("get", "/keel/zookeeper/head", f"--rev={self.filled}").text)
        self.check_row()
        self.assertIn("/app/key", member.do("get", "--prefix", "/", "--keys-only", f"--rev={self.filled}"))
        member.do("namespace", "set", "/keel/zookeeper/", "--history=5m")  # This is the default.
        member.do("namespace", "set", "/", "--max-keys=1000")

    def test_full_store(self):
        member = self.fill(self.member("--quota-backend-bytes=2000000"))
        noise = random.Random(1)
        last = next(i for i in range(100) if member.consul.ask("PUT", f"kv/big/{i}", noise.randbytes(100_000)).status == 429)
        self.assertEqual(member.consul.ask("GET", f"kv/big/{last}").status, 404)
        self.assertIn("NOSPACE", member.do("alarm", "list"))

        def frees(kind):
            self.assertRaises(Refused, kind.change, member)
            self.assertEqual(kind.read(member), kind.before)
            self.assertIn(kind.beat(member), (True, None))
            kind.withdraw(member)
            kind.remove(member)
            self.is_gone(kind)

        self.check_row(frees=frees)

    def test_namespaces(self):
        member = self.fill(self.member())

        def limited(kind):
            """The rate of the object's prefix refuses changes, which then have no effect, and never a renewal."""
            member.must("keel/namespace/set", definition={"prefix": b64(kind.prefix), "requests_per_second": 1})
            try:
                with self.assertRaises(Refused):
                    for attempt in range(50):
                        kind.write(member, f"attempt{attempt}")
                self.assertNotIn(False, [kind.beat(member) for _ in range(5)])
            finally:
                member.must("keel/namespace/remove", prefix=b64(kind.prefix))
            self.assertNotRegex(repr(kind.read(member)), f"attempt{attempt}|{re.escape(b64(f'attempt{attempt}'))}")

        def slowed(kind):
            """ZooKeeper's clients know no refusal for a rate, so their requests wait."""
            member.must("keel/namespace/set", definition={"prefix": b64(kind.prefix), "requests_per_second": 10})
            began = time.monotonic()
            for _ in range(20):
                kind.change(member)
                self.assertIn(kind.beat(member), (True, None))
            self.assertGreater(time.monotonic() - began, 0.8)
            self.assertNotIn(kind.read(member), (kind.before, None))

        self.check_row(limited=limited, slowed=slowed)

    def test_lease_revoke(self):
        member = self.fill(self.member())
        for lease in member.must("lease/leases")["leases"]:
            member.call("lease/revoke", ID=lease["ID"])
        self.is_deleted(self.kinds["Catalog"])
        self.check_row()

    def test_lock_break(self):
        member = self.fill(self.member())
        names = [lock["name"] for lock in json.loads(member.do("locks", "-w", "json"))["locks"]]
        self.assertCountEqual(names, [kind.lock for kind in self.kinds_with("broken")])
        for name in names:
            member.do("locks", "break", name, "--yes", "--no-wait")

        def broken(kind):
            if isinstance(kind, Ephemeral):  # Its client is only disconnected while the node remains.
                self.assertRaises(ConnectionError, member.session, of=kind.client)
            else:
                self.is_deposed(kind)
            self.assertEqual(kind.read(member), kind.before)

        self.check_row(broken=broken)

    def test_delete_private(self):
        member = self.fill(self.member())

        def closed(kind):
            key, revision = b64(member.keys(kind.private)[0]), member.revision()
            self.assert_refused(member.ctl("del", "--prefix", kind.private), "only .* may change")
            for method, body in ("kv/put", {"key": key}), ("kv/txn", {"success": [{"request_delete_range": {"key": key}}]}):
                self.assertRegex(str(member.call(method, **body)), "only .* may change")
            self.assertEqual(member.revision(), revision)
            self.is_kept(kind)

        self.check_row(closed=closed)

    def test_delete_all(self):
        self.fill(self.member()).do("del", "--prefix", "/")
        self.check_row()

    def test_mirror(self):
        source = self.fill(self.member())
        self.asked = self.member()
        mirror = self.spawn("mirror.log", KEELCTL, f"--endpoints={source.url}", "make-mirror", self.asked.url)

        def copied(kind):
            for _ in "the first copy", "a later change":
                eventually(lambda: kind.read(self.asked) == kind.read(source), 15)
                kind.change(source)

        def named(kind):
            kind.change(source)
            copied(self.kinds["Key"])
            self.assertIsNone(kind.read(self.asked))
            self.assertRegex(read("mirror.log"), "Warning: the mirror leaves out .*" + re.match("/keel/[a-z]+/", kind.private)[0])
            if kind.prefix.startswith("/keel/services/"):
                self.assertIn("registered instances", read("mirror.log"))

        self.check_row(copied=copied, named=named)
        self.assertIn("the leases of locks", read("mirror.log"))
        self.assertIsNone(mirror.poll(), read("mirror.log"))

    def test_observer(self):
        voter = self.fill(self.member())
        observer = self.asked = Member(self)
        voter.do("member", "add", observer.name, "--observer", f"--peer-urls={observer.peer_url}")
        observer.up(f"--initial-cluster={voter.name}={voter.peer_url},{observer.name}={observer.peer_url}", "--initial-cluster-state=existing")
        self.check_row()

    def test_encryption(self):
        member = self.fill(self.member())
        for name in "ab":
            pathlib.Path(name).write_bytes(random.Random(name).randbytes(32))
        for flags in ["--encryption-key-file=a"], ["--encryption-key-file=b", "--encryption-old-key-file=a"]:
            member.stop()
            member.up(*flags)
            eventually(lambda: member.metric("keel_encryption_rewriting") == 0)
        self.check_row()

    def test_repair(self):
        member = self.fill(self.cluster()[-1])
        member.stop()
        for table in pathlib.Path(member.name).rglob("*.sst"):
            table.write_bytes(bytes(byte ^ 1 for byte in table.read_bytes()))
        member.up()
        self.assertTrue(list(pathlib.Path(member.name).rglob("damaged-*")))
        self.check_row()

    def test_downgrade(self):
        older = released("keeld", "0.3")
        member = self.fill(self.member())
        member.do("downgrade", "enable", "0.3")
        eventually(lambda: "ready to be downgraded" in member.do("upgrade", "status"))
        for program in older, KEELD:
            member.stop()
            member.program = program
            member.up()
            self.check_row()

    def test_downgrade_to_0_2(self):
        """The check names all that version 0.2 would mishandle, and not only the first."""
        member = self.fill(self.member())
        validated = member.ctl("downgrade", "validate", "0.2")
        self.assert_refused(member.ctl("downgrade", "enable", "0.2"), "token")

        def named(kind):
            self.assert_refused(validated, "token" if kind.layer is None else "instance")
            self.is_kept(kind)

        self.check_row(named=named)

    def test_monitoring(self):
        member = self.fill(self.member())
        exported = set(re.findall(r"^\w+", member.get("/metrics")[1], re.MULTILINE))

        def watched(kind):
            for name in "alerts.yaml", "dashboard.json":
                queried = set(re.findall(kind.metrics + r"\w+", read(SOURCE / "packaging/monitoring" / name)))
                self.assertTrue(queried, f"{name} has no series that begins with {kind.metrics}")
                self.assertLessEqual(queried, exported)

        self.check_row(watched=watched)
        # A leader without Consul's port runs no health checks.
        member.consul.register("probed", Check={"TCP": f"127.0.0.1:{member.metrics}", "Interval": "1s"})
        member.stop()
        del member.settings["listen-consul-urls"]
        member.up()
        eventually(lambda: "listen-consul-urls" in member.ctl("doctor").text, 15)
        self.assert_refused(member.ctl("doctor"), "listen-consul-urls")
