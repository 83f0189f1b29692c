"""Clusters of three members on loopback."""

import os
import random
import re
import shutil
import socket
import subprocess
import urllib.request
from collections import Counter
from dataclasses import dataclass

import processes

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


def _free_ports(count):
    """Below the ports of outgoing connections, so that none of those takes one while its server is being restarted."""
    ports = set()
    while len(ports) < count:
        port = random.randint(10000, 32767)
        with socket.socket() as s:
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                continue
        ports.add(port)
    return sorted(ports)


class Cluster:
    """Started by its construction, with a data folder for each member; stop() leaves nothing behind."""

    def __init__(self, system, parent, more_flags=None, *, scheme="http", relayed=False, wrapper=()):
        """With `relayed`, the members reach each other only once the caller serves `relays`. `wrapper` is a command
        that the members run under."""
        self.system = system
        self.dir = os.path.join(parent, system.folder)
        os.makedirs(self.dir)
        ports = _free_ports(3 * MEMBERS)
        self.endpoints = [f"127.0.0.1:{port}" for port in ports[:MEMBERS]]
        listening = [f"127.0.0.1:{port}" for port in ports[MEMBERS:2 * MEMBERS]]
        self.relays = {f"127.0.0.1:{port}": to for port, to in zip(ports[2 * MEMBERS:], listening) if relayed}
        peers = [f"{scheme}://{address}" for address in self.relays or listening]
        self.members = []
        for i in range(MEMBERS):
            client = f"{scheme}://{self.endpoints[i]}"
            flags = {
                "name": f"m{i}",
                "data-dir": os.path.join(self.dir, f"m{i}"),
                "listen-client-urls": client,
                "advertise-client-urls": client,
                "listen-peer-urls": f"{scheme}://{listening[i]}",
                "initial-advertise-peer-urls": peers[i],
                "initial-cluster": ",".join(f"m{k}={peer}" for k, peer in enumerate(peers)),
                "initial-cluster-token": system.folder,
                "initial-cluster-state": "new",
                "quota-backend-bytes": str(QUOTA_BYTES),
                **(more_flags or {}),
            }
            with open(self.log(i), "w") as log:
                self.members.append(processes.start(
                    [*wrapper, system.binary] + [f"--{name}={value}" for name, value in flags.items()],
                    env={"PATH": os.environ["PATH"], "HOME": self.dir}, stdout=log, stderr=subprocess.STDOUT))

    @property
    def pids(self):
        return [member.pid for member in self.members]

    def log(self, i):
        return os.path.join(self.dir, f"m{i}.log")

    def log_tails(self):
        tails = []
        for i in range(MEMBERS):
            with open(self.log(i), errors="replace") as log:
                tails.append("".join(log.readlines()[-5:]))
        return "\n".join(tails)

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
        for member in self.members:
            processes.stop(member)
        shutil.rmtree(self.dir, ignore_errors=True)
