"""Members that serve every protocol, on loopback."""

import importlib
import sys

from harness import SOURCE, Case, leader_first, start_cluster

# The clients of the protocols are those of their own tests.
sys.path += [str(SOURCE / "tests/compat" / name) for name in ("consul", "zookeeper")]
discovery, wire = importlib.import_module("discovery"), importlib.import_module("wire")


class Member(discovery.Member):
    def __init__(self, case, *flags):
        super().__init__(case, *flags)
        self.zookeeper = case.port()
        self.set(f"--listen-zookeeper-addresses=127.0.0.1:{self.zookeeper}", "--zookeeper-max-session-timeout=10m", "--zookeeper-min-session-timeout=1s")

    def must(self, method, token="", **body):
        answer = self.call(method, token, **body)
        assert "header" in answer.get("result", answer), f"{method}: {answer}"
        return answer.get("result", answer)

    def renew(self, lease):
        return int(self.must("lease/keepalive", ID=lease).get("TTL", 0))

    def session(self, **options):
        """Opens or resumes a session of ZooKeeper's protocol."""
        client = wire.Client(self.zookeeper, **options)
        self.case.addCleanup(client.close)
        return client


class LayersCase(Case):
    maxDiff = None

    def member(self, *flags):
        return Member(self).up(*flags)

    def cluster(self, *flags, size=3):
        """Returns the members, the leader first."""
        return leader_first(start_cluster([Member(self, *flags) for _ in range(size)]))

    def assert_refused(self, done, pattern):
        self.assertNotEqual(done.returncode, 0, done.text)
        self.assertRegex(done.text, pattern)
