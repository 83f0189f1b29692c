"""Clusters of three members on loopback."""

import re
import sys
import urllib.request
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/support"))
import processes
from harness import Server, Workspace, introduce

MEMBERS = 3
# Both refuse writes beyond it; what is measured is not how they refuse.
QUOTA_BYTES = 8 << 30


@dataclass(frozen=True)
class System:
    name: str  # "Keel 0.3.0", "etcd 3.4.23"
    binary: str

    @property
    def is_keel(self):
        return self.name.startswith("Keel")

    @property
    def folder(self):
        return re.sub(r"[^a-z0-9.]+", "-", self.name.lower())


class Cluster:
    """Started by its construction, with a data folder for each member; stop() leaves nothing behind."""

    def __init__(self, system, parent, more_flags=None, *, scheme="http", relayed=False, wrapper=()):
        """With `relayed`, the members reach each other only once the caller serves `relays`. `wrapper` is a command
        that the members run under."""
        self.system = system
        self._space = Workspace(parent=parent)
        self.dir = self._space.home
        self.members = [Server(self._space, f"--initial-cluster-token={system.folder}", f"--quota-backend-bytes={QUOTA_BYTES}",
                               scheme=scheme, peer_scheme=scheme, program=system.binary, name=f"m{i}", stock=True)
                        for i in range(MEMBERS)]
        self.endpoints = [f"127.0.0.1:{member.client}" for member in self.members]
        self.relays = {f"127.0.0.1:{self._space.port()}": f"127.0.0.1:{member.peer}" for member in self.members if relayed}
        for member, address in zip(self.members, self.relays):
            member.peer_url = member.settings["initial-advertise-peer-urls"] = f"{scheme}://{address}"
        for member in introduce(self.members):
            member.settings.update(more_flags or {})
            member.launch(*wrapper)
            processes.adopt(member.process)

    @property
    def pids(self):
        return [member.process.pid for member in self.members]

    def log_tails(self):
        return "\n".join("".join(member.log().splitlines(True)[-5:]) for member in self.members)

    def _metrics_page(self, i):
        with urllib.request.urlopen(f"http://{self.endpoints[i]}/metrics", timeout=30) as page:
            return page.read().decode()

    def metrics(self, i):
        """Values by name, summed over labels."""
        values = {}
        for line in self._metrics_page(i).splitlines():
            if line and not line.startswith("#"):
                name, value = re.split(r"[ {]", line, maxsplit=1)[0], line.rpartition(" ")[2]
                values[name] = values.get(name, 0) + float(value)
        return values

    def calls_by_code(self):
        """How many gRPC calls all members have finished, by the name of the status."""
        calls = Counter()
        for i in range(MEMBERS):
            for code, count in re.findall(r'^grpc_server_handled_total{.*grpc_code="(\w+)".* (\S+)$',
                                          self._metrics_page(i), re.MULTILINE):
                calls[code] += int(float(count))
        return calls

    def leader(self):
        for i in range(MEMBERS):
            if self.metrics(i).get("etcd_server_is_leader") == 1:
                return i
        raise RuntimeError(f"{self.system.name}: nobody leads")

    def stop(self):
        self._space.close()
