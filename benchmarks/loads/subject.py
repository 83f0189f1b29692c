"""One cluster under mutual TLS, together with the generator that loads it."""

import contextlib
import importlib
import json
import os
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import usage
from setups import IDLE, Setup

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "benchmarks/compare"))
clusters = importlib.import_module("cluster")
processes = importlib.import_module("processes")

Figures = dict[str, float]
QUIET_CORES = 0.2
QUIET_SECONDS = 0.25
SETTLE_SECONDS_MAX = 20


@dataclass(frozen=True)
class Place:
    generator: Path
    keelctl: Path
    data: Path
    scale: float  # Multiplies the number of objects and the length of rounds.

    @property
    def certs(self) -> Path:
        return self.data / "certs"


def _member_flags(certs: Path) -> dict[str, object]:
    tls = {"cert-file": certs / "member.crt", "key-file": certs / "member.key", "trusted-ca-file": certs / "ca.crt",
           "client-cert-auth": "true"}
    return {**tls, **{f"peer-{name}": value for name, value in tls.items()}, "watch-progress-notify-interval": "5s"}


class Subject:
    """`stack` stops its processes."""

    def __init__(self, stack: contextlib.ExitStack, system: Any, setup: Setup, place: Place) -> None:
        self.name = system.name
        self._scale = place.scale
        slow_syncs = [place.generator, "-slow-syncs", f"-delay={setup.sync_delay_us}us"] if setup.sync_delay_us else []
        self.cluster = clusters.Cluster(system, place.data, _member_flags(place.certs), scheme="https",
                                        relayed=setup.is_distant, wrapper=slow_syncs)
        stack.callback(self.cluster.stop)
        if setup.is_distant:
            relays = ",".join(map("=".join, self.cluster.relays.items()))
            stack.callback(processes.stop, processes.start([place.generator, f"-relay={relays}"]))
        endpoints = "--endpoints=" + ",".join(self.cluster.endpoints)
        health = subprocess.run([place.keelctl, endpoints, f"--certs-dir={place.certs}", "endpoint", "health", "--wait=60s"],
                                env={"KEELCTL_CONFIG": os.devnull}, capture_output=True, text=True, check=False)
        if health.returncode != 0:
            sys.exit(f"bench-loads: {self.name} has not started: {health.stderr}{self.cluster.log_tails()}")
        command = [place.generator, endpoints, f"-certs={place.certs}", f"-count={max(10, round(setup.count * place.scale))}"]
        # An API server's heap is so large that it collects rarely. The generator's is not, unless it is told.
        self._generator = processes.start([*command, *setup.flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                          env={"GOGC": "off", "GOMEMLIMIT": "512MiB"})
        stack.callback(processes.stop, self._generator)
        self._answer()
        self._settle()

    def _answer(self) -> Figures:
        line = self._generator.stdout.readline()
        if not line:
            sys.exit(f"bench-loads: the load on {self.name} has failed. The members' logs end with:\n{self.cluster.log_tails()}")
        return dict(json.loads(line))

    def _cpu_seconds(self) -> float:
        return sum(map(usage.cpu_seconds, self.cluster.pids))

    def _written_bytes(self) -> float:
        return statistics.mean(map(usage.written_bytes, self.cluster.pids))

    def _settle(self) -> None:
        """Waits for background work, so that it counts for this round and does not disturb the other system's."""
        for _ in range(round(SETTLE_SECONDS_MAX / QUIET_SECONDS)):
            before = self._cpu_seconds()
            time.sleep(QUIET_SECONDS)
            if self._cpu_seconds() - before < QUIET_CORES * QUIET_SECONDS:
                return

    def round(self, rate: int, seconds: float) -> Figures:
        """CPU time is that of all members. Bytes and memory are one member's, on average."""
        seconds *= self._scale
        cpu, written = self._cpu_seconds(), self._written_bytes()
        if rate == IDLE:
            time.sleep(seconds)
            figures = {"operations": seconds}
        else:
            print(rate, seconds, file=self._generator.stdin, flush=True)
            figures = self._answer()
            self._settle()
        memory = [processes.memory(pid) for pid in self.cluster.pids]
        folder, mebibytes = Path(self.cluster.dir), len(memory) << 20
        return {**figures,
                "cpu_us": (self._cpu_seconds() - cpu) * 1e6 / figures["operations"],
                "written_kb": (self._written_bytes() - written) / 1e3 / figures["operations"],
                "state_mib": usage.stored_bytes(folder, "m?/state/gen-*/*", "m?/member/snap/*") / mebibytes,
                "directory_mib": usage.stored_bytes(folder, "m?/**/*") / mebibytes,
                "resident_mib": sum(each.resident for each in memory) / mebibytes,
                "anonymous_mib": sum(each.own for each in memory) / mebibytes}
