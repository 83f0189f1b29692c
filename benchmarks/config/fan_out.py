"""Measures how long a release takes to reach its instances, on three members on loopback.

Each HTTP instance has a connection of its own, on which it waits for the next release. Each agent is a process of
`keelctl config pull --watch`. The time runs from the start of `keelctl config apply` until the last instance has the
files, and then until the reports of all are stored.
"""

import argparse
import asyncio
import contextlib
import json
import os
import statistics
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig

PREFIX = "/config/bench/"
FILES = 5
FILE_BYTES = 2000


class HttpInstance:
    def __init__(self, name: str, streams: tuple[asyncio.StreamReader, asyncio.StreamWriter]) -> None:
        self.name, (self.reader, self.writer), self.known = name, streams, ""

    async def request(self, line: str, body: str = "") -> bytes:
        self.writer.write(f"{line} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        head = (await self.reader.readuntil(b"\r\n\r\n")).lower()
        if not head.startswith(b"http/1.1 200"):
            raise RuntimeError(f"{line}: {head!r}")
        return await self.reader.readexactly(int(head.partition(b"content-length:")[2].split()[0]))

    async def take(self, number: int) -> float:
        """Waits for the release and reports it. Returns the time of its arrival."""
        offer = json.loads(await self.request(f"GET /v3/config/release?prefix={PREFIX}&instance={self.name}&known={self.known}"))
        arrived = time.monotonic()
        if offer["release"] != number or len(offer["files"]) != FILES:
            raise RuntimeError(f"{self.name} got release {offer['release']} instead of {number}")
        self.known = offer["id"]
        await self.request("POST /v3/config/report", json.dumps({"prefix": PREFIX, "instance": self.name, "running": self.known}))
        return arrived


async def agent_takes(folder: str, number: int) -> float:
    path = Path(folder, "0.txt")
    while not (path.exists() and path.read_text().startswith(f"{number} ")):
        await asyncio.sleep(0.01)
    return time.monotonic()


async def measure(cluster: rig.Cluster, args: argparse.Namespace) -> None:
    async def run(*words: str) -> str:
        return await asyncio.to_thread(cluster.keelctl, *words)

    async def apply(number: int) -> None:
        for i in range(FILES):
            Path(f"conf/{i}.txt").write_text(f"{number} ".ljust(FILE_BYTES, "x"))
        await run("config", "apply", "conf", PREFIX)

    os.mkdir("conf")
    await apply(1)
    agents = [f"agent-{i}" for i in range(args.agents)]
    for name in agents:
        cluster.space.spawn("agents.log", *cluster.command("config", "pull", PREFIX, "--watch", f"--dir={name}", f"--instance={name}"))
    instances = []
    for i in range(args.http):
        instances.append(HttpInstance(f"http-{i}", await asyncio.open_connection("127.0.0.1", cluster.members[i % 3].client)))
        await instances[-1].request("GET /version")  # A member closes a new connection that stays silent.

    def all_take(number: int) -> asyncio.Future[list[float]]:
        return asyncio.gather(*(each.take(number) for each in instances), *(agent_takes(name, number) for name in agents))

    await asyncio.wait_for(all_take(1), 60)
    reached, reported = [], []
    for number in range(2, 2 + args.rounds):
        arrivals = all_take(number)
        await asyncio.sleep(1)  # The requests reach the members and begin to wait.
        began = time.monotonic()
        await apply(number)
        reached.append(max(await asyncio.wait_for(arrivals, 60)) - began)
        while (await run("config", "status", PREFIX)).count(" accepted ") < args.http + args.agents:
            if time.monotonic() > began + 60:
                raise RuntimeError("some instances have not reported within a minute")
        reported.append(time.monotonic() - began)
    print(f"{args.http} HTTP instances, {args.agents} agents, {FILES} files of {FILE_BYTES} bytes, {args.rounds} releases")
    for what, times in ("the last instance has the files", reached), ("config status shows all as accepted", reported):
        print(f"{what}: median {statistics.median(times) * 1000:.0f} ms, worst {max(times) * 1000:.0f} ms")


def main() -> None:
    parser = rig.parser(__doc__, rounds=7)
    parser.add_argument("--keeld", type=os.path.abspath)
    parser.add_argument("--keelctl", type=os.path.abspath)
    parser.add_argument("--http", type=int, default=980)
    parser.add_argument("--agents", type=int, default=20)
    args = rig.prepare(parser)
    with rig.cluster(args, args.keeld) as cluster, contextlib.chdir(cluster.space.home):
        cluster.space.keelctl_path = args.keelctl or cluster.space.keelctl_path
        asyncio.run(measure(cluster.start(), args))


if __name__ == "__main__":
    main()
