"""Members that serve every protocol, on loopback."""

import importlib
import sys

from harness import SOURCE, Case, eventually

# The clients of the protocols are those of their own tests.
sys.path += [str(SOURCE / "tests/compat" / name) for name in ("consul", "zookeeper")]
discovery, wire = importlib.import_module("discovery"), importlib.import_module("wire")


class Member(discovery.Member):
    def __init__(self, case, *flags):
        super().__init__(case, *flags)
        self.zookeeper, self.starts = case.port(), 0
        self.set(f"--listen-zookeeper-addresses=127.0.0.1:{self.zookeeper}", "--zookeeper-max-session-timeout=10m", "--zookeeper-min-session-timeout=1s")

    def launch(self, *wrapper, env=None):
        self.starts += 1
        super().launch(*wrapper, env=env)

    def await_ready(self):
        eventually(lambda: self.process.poll() is not None or (self.log().count("ready to serve client requests") >= self.starts and self.probe("/health") == 200))
        assert self.process.poll() is None, self.log()
        return self

    def up(self, *flags):
        self.set(*flags)
        self.launch()
        return self.await_ready()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def leads(self):
        status = self.call("maintenance/status")
        return status.get("leader") == status["header"]["member_id"]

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
        members = [Member(self, *flags) for _ in range(size)]
        for member in members:
            member.set("--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in members))
            member.launch()
        return sorted([member.await_ready() for member in members], key=lambda member: not member.leads())

    def assert_refused(self, done, pattern):
        self.assertNotEqual(done.returncode, 0, done.text)
        self.assertRegex(done.text, pattern)
