"""Measures ZooKeeper's protocol on Keel and on ZooKeeper 3.10, three members each. It needs Go and Maven."""

import importlib
import os
import subprocess
import sys
import threading
import time
from operator import methodcaller
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig

wire = importlib.import_module("wire")


def zookeeper_commands(space: Any, ports: list[int]) -> list[list[str]]:
    classpath = subprocess.check_output(rig.ROOT / "tests/compat/zookeeper/clients/classpath", text=True).strip()
    settings = "tickTime=2000\ninitLimit=10\nsyncLimit=5\nadmin.enableServer=false\nclientPortAddress=127.0.0.1\n"
    settings += "".join(f"server.{n}=127.0.0.1:{space.port()}:{space.port()}\n" for n in (1, 2, 3))
    for n, port in enumerate(ports, 1):
        (own := Path(space.home, f"z{n}")).mkdir()
        (own / "myid").write_text(str(n))
        (own / "zoo.cfg").write_text(f"{settings}dataDir={own}\nclientPort={port}")
    # zkServer.sh gives the server this heap.
    return [["java", "-Xmx1000m", "-cp", classpath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", f"{space.home}/z{n}/zoo.cfg"] for n in (1, 2, 3)]


class Ensemble:
    def __init__(self, space: Any, keel: rig.Cluster | None) -> None:
        self.space, self.ports = space, [space.port() for _ in range(3)]
        self.commands = [[*member.argv(), f"--listen-zookeeper-addresses=127.0.0.1:{port}"]
                         for member, port in zip(rig.harness.introduce(keel.members), self.ports)] if keel else zookeeper_commands(space, self.ports)
        self.processes = [space.spawn(os.devnull, *command) for command in self.commands]
        self.leader()
        self.load("fill", 0)

    def leader(self) -> int:
        """Waits until all members serve."""
        def modes() -> list[str]:
            found = [wire.word(port, "srvr", seconds=2).partition("Mode: ")[2].partition("\n")[0] for port in self.ports]
            return found if sorted(found) == ["follower", "follower", "leader"] else []

        return int(rig.harness.eventually(modes, 120).index("leader"))

    def load(self, name: str, number: int) -> float:
        return float(subprocess.check_output([f"{self.space.home}/load", name, str(number), *(f"127.0.0.1:{port}" for port in self.ports)]))

    def pause(self) -> float:
        leader = self.leader()
        threading.Thread(target=self.processes[leader].wait, daemon=True).start()
        milliseconds = self.load("pause", self.processes[leader].pid)
        self.processes[leader] = self.space.spawn(os.devnull, *self.commands[leader])
        self.leader()
        return milliseconds

    def megabytes(self, thousands: int) -> float:
        self.load("fill", thousands)
        time.sleep(15)
        return float(sum(rig.processes.memory(process.pid).resident for process in self.processes)) / 3e6


def main() -> None:
    parser = rig.parser(__doc__, rounds=5)
    parser.add_argument("--quick", action="store_true", help="skip the warm-up, and store few nodes")
    options = rig.prepare(parser)
    with rig.cluster(options) as keel:
        subprocess.run(["go", "build", "-buildvcs=false", "-o", f"{keel.space.home}/load"], cwd=Path(__file__).parent, check=True)
        pair = Ensemble(keel.space, keel), Ensemble(keel.space, None)
        rig.heading("Keel", "ZooKeeper")
        for load, sessions, warm_ups in ("write", 60, 12), ("write", 3, 2), ("read", 60, 3):
            measure = methodcaller("load", load, sessions)
            rig.alternate(0 if options.quick else warm_ups, pair, measure)  # These rounds let Java compile.
            rig.compare(f"{load}s a second, 60 callers on {sessions} sessions", options.rounds, pair, measure)
        rig.compare("ms from the leader's death until all sessions write again", options.rounds, pair, Ensemble.pause)
        thousands = 1 if options.quick else 1000
        rig.row(f"resident MB of a member with {thousands * 1000:,} nodes", *(each.megabytes(thousands) for each in pair))


if __name__ == "__main__":
    main()
