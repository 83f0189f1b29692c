"""Members with the port for ZooKeeper's clients, and a real ZooKeeper. All are on loopback."""

import base64
import contextlib
import functools
import hashlib
import subprocess
import unittest

from harness import SOURCE, Case, Server, eventually, read, start_cluster, write
from wire import Client, word

CLIENTS = SOURCE / "tests/compat/zookeeper/clients"
SUPER = "super:" + base64.b64encode(hashlib.sha1(b"super:pw").digest()).decode()
SASL_PROVIDER = "zookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
DIGEST_MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required"


@functools.cache
def java(*profiles):
    found = subprocess.run([CLIENTS / "classpath", *profiles], capture_output=True, text=True, check=False)
    if found.returncode == 3:
        raise unittest.SkipTest(f"Skipped: ZooKeeper needs Java, Maven and Maven Central: {found.stderr}")
    assert found.returncode == 0, found.stderr
    return "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", found.stdout.strip()


class Member(Server):
    def __init__(self, case, *flags):
        super().__init__(case)
        self.zookeeper = case.port()
        self.set(f"--listen-zookeeper-addresses=127.0.0.1:{self.zookeeper}", f"--zookeeper-super-digest={SUPER}",
                 "--zookeeper-max-session-timeout=10m", *flags)

    def mode(self):
        return word(self.zookeeper, "srvr").partition("Mode: ")[2].partition("\n")[0]

    def memory(self):
        """Returns the most that the process has had, in MB."""
        return int(read(f"/proc/{self.process.pid}/status").split("VmHWM:")[1].split()[0]) // 1000


class RealZooKeeper:
    def __init__(self, case, *properties, name="zookeeper", port=None):
        self.zookeeper = port or case.port()
        write(f"{name}.cfg", f"""dataDir=./{name}\ndataLogDir=./{name}-log\nclientPortAddress=127.0.0.1\nclientPort={self.zookeeper}\ntickTime=2000
              maxSessionTimeout=600000\nadmin.enableServer=false\nforceSync=no\npreAllocSize=64\nextendedTypesEnabled=true""")
        properties = [*properties, f"zookeeper.DigestAuthenticationProvider.superDigest={SUPER}", "znode.container.checkIntervalMs=3600000"]
        self.process = case.spawn(f"{name}.log", *java(), *(f"-D{each}" for each in properties), "org.apache.zookeeper.server.ZooKeeperServerMain", f"{name}.cfg")
        eventually(lambda: "Mode: " in word(self.zookeeper, "srvr", seconds=2) or self.process.poll() is not None, 180)
        assert self.process.poll() is None, read(f"{name}.log")


class ZooKeeperCase(Case):
    maxDiff = None

    def member(self, *flags):
        return Member(self, *flags).up()

    def cluster(self, members=None):
        """Returns three members, the leader first."""
        members = start_cluster(members or [Member(self) for _ in range(3)], "--election-timeout=2500")
        return sorted(members, key=lambda member: eventually(member.mode) != "leader")

    def client(self, server, **options):
        client = Client(getattr(server, "zookeeper", server), **options)
        self.addCleanup(client.close)
        return client

    def connected(self, server, **options):
        """Like client(), but it tries again while the server closes the connection."""
        def attempt():
            with contextlib.suppress(ConnectionError):
                return self.client(server, **options)

        return eventually(attempt)

    def assert_refused(self, done, text):
        self.assertNotEqual(done.returncode, 0, done.text)
        self.assertIn(text, done.text)
