"""A running Kafka with SASL and ACLs moves from ZooKeeper to Keel and back. `run_programs` runs this suite."""

import wire
from ensemble import (
    CLIENTS,
    DIGEST_MODULE,
    SASL_PROVIDER,
    RealZooKeeper,
    ZooKeeperCase,
    java,
)
from harness import eventually, read, write

SECURED = "java.security.auth.login.config=jaas", "zookeeper.fips-mode=false"


class KafkaTest(ZooKeeperCase):
    def use(self, stage, port):
        write(stage, "")
        eventually(lambda: f"used {stage}" in read("traffic.log") or self.traffic.poll(), 240)
        self.assertIn(f"used {stage}", read("traffic.log"), read("kafka.log")[-5000:])
        stranger, path = self.client(port), f"/brokers/topics/{stage}"
        self.assertCountEqual(stranger.must(wire.GET_ACL, path)[0], [(31, "sasl", "kafka"), (1, "world", "anyone")])
        self.assertEqual(stranger.ask(wire.SET, path, b"", -1).error, wire.NO_AUTH)

    def test_there_and_back(self):
        write("jaas", f'Server {{ {DIGEST_MODULE} user_kafka="pw"; }}; Client {{ {DIGEST_MODULE} username="kafka" password="pw"; }};')
        source, broker = RealZooKeeper(self, SASL_PROVIDER, *SECURED), f"127.0.0.1:{self.port()}"
        port = source.zookeeper
        write("kafka.properties", f"""broker.id=0\nlisteners=PLAINTEXT://{broker}\nlog.dirs=kafka\nlog.cleaner.enable=false\nzookeeper.connect=127.0.0.1:{port}
              zookeeper.set.acl=true\nzookeeper.session.timeout.ms=60000""")
        self.spawn("kafka.log", *java("-Pkafka"), *(f"-D{each}" for each in SECURED), "kafka.Kafka", "kafka.properties")
        client = self.client(port)
        eventually(lambda: client.ask(wire.EXISTS, "/controller", False).value, 240)
        self.traffic = self.spawn("traffic.log", *java("-Pkafka"), CLIENTS / "Traffic.java", broker, "before", "moved", "returned")
        self.use("before", port)
        registered = self.client(port).must(wire.EXISTS, "/brokers/ids/0", False)

        source.process.kill()
        source.process.wait()
        member = self.member(f"--listen-zookeeper-addresses=127.0.0.1:{port}", "--zookeeper-jaas-file=jaas")
        member.do("import", "zookeeper", "--config=zookeeper.cfg")
        self.use("moved", port)
        self.assertEqual(self.client(port).must(wire.EXISTS, "/brokers/ids/0", False), registered)

        member.stop()
        member.set("--listen-zookeeper-addresses=")
        self.assertTrue(member.start(), member.log())
        member.do("zookeeper", "export", "back", "--without-sessions")
        RealZooKeeper(self, SASL_PROVIDER, *SECURED, name="back", port=port)
        client = self.client(port)
        eventually(lambda: client.children("/brokers/ids") == ["0"], 240)
        self.use("returned", port)
        self.assertEqual(client.children("/brokers/topics"), ["before", "moved", "numbers", "returned"])
        self.assertEqual(self.traffic.wait(120), 0, read("traffic.log"))
        print(read("traffic.log").splitlines()[-1])
