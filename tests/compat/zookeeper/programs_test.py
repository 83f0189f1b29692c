"""Unmodified programs use the cluster while its members fail. `run_programs` runs this suite."""

import collections
import contextlib
import json
import os
import subprocess
import sys

import discovery
import kubernetes_test
import wire
from ensemble import CLIENTS, Member, ZooKeeperCase, java
from harness import eventually, must, read, run, write
from moving import repeating, urls


def addresses(members):
    return ",".join(f"127.0.0.1:{member.zookeeper}" for member in members)


class ClientsTest(ZooKeeperCase):
    def setUp(self):
        super().setUp()
        self.members = self.cluster()

    def kill_leader(self):
        """Kills a member that has a client of the program, after making it the leader. Returns a client of another member."""
        victim, other, _ = sorted(self.members, key=lambda member: -member.metric("keel_zookeeper_connections"))
        if victim is not self.members[0]:
            self.members[0].do("move-leader", f"{int(victim.call('maintenance/status')['header']['member_id']):x}")
        eventually(lambda: victim.mode() == "leader")
        victim.process.kill()
        victim.process.wait()
        eventually(lambda: other.ctl("put", "failed-over", "").returncode == 0)
        return self.client(other)

    def follow_story(self, *command):
        """The program takes a lock and waits for the node /go. It then checks its recipes and ends its sessions."""
        story = self.spawn("story.log", *command, addresses(self.members))
        try:
            eventually(lambda: "ready" in read("story.log") or story.poll())
            holders = self.members[0].do("zookeeper", "tree", "/lock").split()[1:]
            self.assertTrue(holders)
            client = self.kill_leader()
            self.assertEqual(client.children("/lock"), holders)
            client.create("/go")
            self.assertEqual(story.wait(60), 0)
        except (AssertionError, subprocess.TimeoutExpired):
            self.fail(read("story.log")[-5000:])
        eventually(lambda: not client.ask(wire.CHILDREN, "/lock", False).value, seconds=10)

    def test_curator(self):
        self.follow_story(*java("-Pcurator"), "-ea", CLIENTS / "Story.java")

    def test_kazoo(self):
        self.follow_story(sys.executable, CLIENTS / "story.py")

    def test_go(self):
        must("go", "build", "-C", CLIENTS / "go", "-o", os.path.abspath("story"))
        self.follow_story("./story")

    def test_c_client(self):
        must("cc", "-DTHREADED", CLIENTS / "story.c", "-lzookeeper_mt", "-o", "story")
        self.follow_story("./story")

    def test_command_line(self):
        with open("shell.log", "w") as log:
            shell = self.enterContext(subprocess.Popen([*java(), "org.apache.zookeeper.ZooKeeperMain", "-server", addresses(self.members)],
                                                       stdin=subprocess.PIPE, stdout=log, stderr=log, text=True))

        def enter(lines, answer):
            print(lines.replace("; ", "\n"), file=shell.stdin, flush=True)
            eventually(lambda: answer in read("shell.log"))

        enter("addauth digest u:p; addWatch /go; create -c /box; create -t 600000 /ttl; create -e -s /box/e- kept auth::r", "Created /box/e-0000000000")
        client = self.kill_leader()
        eventually(lambda: read("shell.log").count("state:SyncConnected type:None") >= 2)
        enter("get -s /box/e-0000000000", "kept\ncZxid")
        client.create("/go")
        enter("sync /", "type:NodeCreated path:/go")
        enter("whoami; config; deleteall /box; ls /; quit", "[go, ttl, zookeeper]")
        self.assertEqual(shell.wait(60), 0)

    def test_a_million_children(self):
        client, bystander = self.client(self.members[0]), self.client(self.members[0], timeout=4000)
        with repeating(lambda _: bystander.must(wire.GET, "/", False)):
            client.create("/q")
            for _ in range(500):
                client.must(*wire.multi([wire.create("/q/", flags=wire.SEQUENTIAL)] * 2000))
            self.assertEqual(len(client.children("/q")), 1_000_000)
        self.assertEqual(client.must(wire.DESCENDANTS, "/q"), 1_000_000)
        self.assertLess(self.members[0].memory(), 500)


class EnsembleTest(ZooKeeperCase):
    def test_import_after_a_change_of_leader(self):
        ports, servers = [self.port() for _ in range(3)], {}
        peers = "".join(f"server.{n}=127.0.0.1:{self.port()}:{self.port()};127.0.0.1:{port}\n" for n, port in enumerate(ports, 1))
        for n, port in enumerate(ports, 1):
            os.mkdir(str(port))
            write(f"{port}/myid", str(n))
            write(f"{port}.cfg", f"dataDir=./{port}\ninitLimit=20\nsyncLimit=20\nadmin.enableServer=false\n{peers}")
            servers[port] = self.spawn("ensemble.log", *java(), "org.apache.zookeeper.server.quorum.QuorumPeerMain", f"{port}.cfg")
        former = None
        for _ in range(2):
            leader = eventually(lambda: [port for port in ports if "Mode: leader" in wire.word(port, "srvr", seconds=2)], 180)[0]
            former = self.client(leader, of=former)
            former.pipeline([wire.create("/a"), wire.create("/a/", flags=3), (wire.SET, "/a", b"x", -1)] * 50)
            nodes = former.dump("/a")
            servers[leader].kill()
            servers[leader].wait()
        member = self.member()
        self.assertIn(f"Last zxid: {former.zxid:#x}", member.do("import", "zookeeper", str(leader)))
        client = self.client(member, of=former)
        self.assertEqual((client.dump("/a"), client.must(wire.GET, "/zookeeper/config", False)[0]), (nodes, b""))
        self.assertGreater(client.zxid, 2 << 32)


class ClickHouse:
    """One replica of the table `numbers`."""

    def __init__(self, case, name, members):
        self.api = discovery.Api(case.port(), "/")
        nodes = "".join(f"<node><host>127.0.0.1</host><port>{member.zookeeper}</port></node>" for member in members)
        write(f"{name}.xml", f"""<yandex><listen_host>127.0.0.1</listen_host><http_port>{self.api.port}</http_port><tcp_port>{case.port()}</tcp_port><path>./{name}/</path>
            <interserver_http_host>127.0.0.1</interserver_http_host><interserver_http_port>{case.port()}</interserver_http_port>
            <logger><level>warning</level><console>1</console></logger><mark_cache_size>1000000</mark_cache_size><zookeeper>{nodes}</zookeeper>
            <users><default><password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota></default></users>
            <profiles><default/></profiles><quotas><default/></quotas></yandex>""")
        process = case.spawn(f"{name}.log", "/usr/sbin/clickhouse-server", f"--config-file={name}.xml")
        eventually(lambda: case.assertIsNone(process.poll(), read(f"{name}.log")) or self.api.poll("ping"))
        self.api.must("POST", "", f"CREATE TABLE numbers (n UInt64) ENGINE = ReplicatedMergeTree('/clickhouse/numbers', '{name}') ORDER BY n")

    def insert(self, number):
        """A repeated insert has no effect, because ClickHouse keeps the hashes of recent ones in the tree."""
        eventually(lambda: self.api.ask("POST", "", f"INSERT INTO numbers VALUES ({number})").status == 200, seconds=180)

    def numbers(self):
        return [int(line) for line in self.api.must("POST", "", "SELECT n FROM numbers ORDER BY n").split()]


class OneClusterTest(ZooKeeperCase, kubernetes_test.ApiServer):
    def test_kubernetes_consul_and_clickhouse_through_restarts_and_a_kill(self):
        agents = [discovery.Api(self.port()) for _ in range(3)]
        members = self.cluster([Member(self, f"--listen-consul-urls=http://{agent.address}") for agent in agents])
        self.start_apiserver(discovery.tool("kubernetes-server", "kube-apiserver"), urls(members))
        consul = discovery.tool("consul=1.7.3", "consul")
        replicas, done = [ClickHouse(self, name, members) for name in ("one", "two")], collections.Counter()

        def add_map(number):
            eventually(lambda: self.ask("POST", kubernetes_test.MAPS, {"metadata": {"name": f"map-{number}"}})[0] in (201, 409))
            done["maps"] += 1

        def add_key(number):
            eventually(lambda: any(run(consul, "kv", "put", f"-http-addr={agent.address}", f"keys/{number}").returncode == 0 for agent in agents))
            done["keys"] += 1

        def add_row(number):
            replicas[number % 2].insert(number)
            done["rows"] += 1

        def await_progress():
            before = done.copy()
            eventually(lambda: all(done[kind] >= before[kind] + 10 for kind in ("maps", "keys", "rows")), seconds=180)

        with repeating(add_map), repeating(add_key), repeating(add_row):
            await_progress()
            for member in members:
                member.stop()
                self.assertTrue(member.start())
                await_progress()
            next(member for member in members if member.mode() == "leader").process.kill()
            await_progress()

        self.assertEqual(len(json.loads(self.ask("GET", kubernetes_test.MAPS)[1])["items"]), done["maps"])
        self.assertEqual(sorted(len(agent.poll("kv/keys/?keys") or []) for agent in agents), [0, done["keys"], done["keys"]])
        for replica in replicas:
            with contextlib.suppress(AssertionError):
                eventually(lambda replica=replica: len(replica.numbers()) >= done["rows"], seconds=300)
            self.assertEqual(replica.numbers(), list(range(done["rows"])))
        print(dict(done))
