"""Measures Consul's API and DNS on Keel and on Consul, three members each. $CONSUL names another Consul than conda-forge's."""

import argparse
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import selectors
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))
import rig

MANY = 10_000
PUTS = 'n = 0 request = function() n = n + 1 return wrk.format("PUT", "/v1/kv/k" .. n % 10000, nil, string.format("%016d", os.time() * 100000 + n):rep(16)) end'
# Keel keeps the answer to a list until it changes. A parameter that differs each time makes it build every answer.
UNSHARED = 'n = 0 request = function() n = n + 1 return wrk.format("GET", wrk.path .. "&n=" .. os.time() .. n) end'


def ask(port: int, path: str, body: object = None) -> str:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET" if body is None else "PUT", path, None if body is None else json.dumps(body))
        response = connection.getresponse()
        if response.status != 200:
            raise OSError(f"{path}: {response.status} {response.read()!r}")
        return response.read().decode()


def wait_until(holds: Callable[[], object]) -> None:
    rig.harness.eventually(holds, 120, ignoring=[OSError])


class Cluster:
    """Three members on loopback. All requests go to the leader, which saves Consul its forwarding."""

    def __init__(self, space: Any, options: argparse.Namespace, consul: str | None = None) -> None:
        self.space, self.seconds, self.pids = space, options.seconds, []
        api, dns, peer, other = ([space.port() for _ in range(3)] for _ in range(4))
        if consul:
            for i in range(3):
                flags = ["agent", "-server", "-bootstrap-expect=3", f"-node=c{i}", f"-data-dir=c{i}", "-bind=127.0.0.1", "-retry-interval=1s"]
                flags += [f"-retry-join=127.0.0.1:{other[0]}", "-hcl=disable_update_check=true limits { http_max_conns_per_client=20000 }"]
                flags += [f"-hcl=ports {{ http={api[i]} dns={dns[i]} server={peer[i]} serf_lan={other[i]} serf_wan=-1 }}"]
                self.pids.append(space.spawn(os.devnull, consul, *flags).pid)
        else:
            self.keel = rig.Cluster(space, options.build)
            for i, member in enumerate(self.keel.members):
                member.set(f"--listen-consul-urls=http://127.0.0.1:{api[i]}", f"--listen-dns-addresses=127.0.0.1:{dns[i]}")
                peer[i] = member.peer
            self.pids = [member.process.pid for member in self.keel.start().members]
        wait_until(lambda: all(ask(port, "/v1/kv/ready", 1) for port in api))
        leader = peer.index(int(json.loads(ask(api[0], "/v1/status/leader")).rpartition(":")[2]))
        self.port, self.dns, self.leader = api[leader], dns[leader], leader
        for n in range(10):
            check = {"TTL": "1h", "Status": "passing"}
            ask(self.port, "/v1/agent/service/register", {"Name": "web", "ID": f"web{n}", "Address": f"127.0.1.{n}", "Port": 80, "Check": check})

    def megabytes(self) -> float:
        return float(sum(rig.processes.memory(pid).resident for pid in self.pids)) / 1e6

    def cpu_seconds(self) -> float:
        return float(sum(map(rig.processes.cpu_seconds, self.pids)))

    def metric(self, name: str) -> float:
        return float(self.keel.members[self.leader].metric(name))


def http_rate(cluster: Cluster, path: str, *options: str) -> float:
    text = subprocess.check_output(["wrk", "-t1", "-c64", f"-d{cluster.seconds}", *options, f"http://127.0.0.1:{cluster.port}{path}"], text=True)
    if "Non-2xx" in text or "Socket errors" in text:
        raise SystemExit(text)
    return float(re.findall(r"Requests/sec:\s+(\S+)", text)[0])


def dns_rate(cluster: Cluster) -> float:
    text = subprocess.check_output(["dnsperf", "-s127.0.0.1", f"-p{cluster.dns}", "-dnames", "-e", "-q64", f"-l{cluster.seconds}"], text=True)
    if not re.search(r"NOERROR \d+ \(100", text):
        raise SystemExit(text)
    return float(re.findall(r"Queries per second:\s+(\S+)", text)[0])


def wake_waiters(cluster: Cluster, keys: int) -> tuple[float, float]:
    """Parks queries on `keys` keys. Returns their megabytes, and the milliseconds from a put until its key's are answered."""
    ask(cluster.port, "/v1/kv/wait/0", time.time())
    index, before = json.loads(ask(cluster.port, "/v1/kv/wait/0"))[0]["ModifyIndex"], cluster.megabytes()
    with contextlib.ExitStack() as sockets, selectors.DefaultSelector() as selector:
        for n in range(MANY):
            client = sockets.enter_context(socket.create_connection(("127.0.0.1", cluster.port)))
            client.sendall(f"GET /v1/kv/wait/{n % keys}?index={index} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
            if n % keys == 0:
                selector.register(client, selectors.EVENT_READ, client)
        time.sleep(2)
        megabytes, began, answered = cluster.megabytes() - before, time.monotonic(), 0
        ask(cluster.port, "/v1/kv/wait/0", "new")
        while answered < MANY // keys:
            ready = selector.select(60)
            if not ready or not all(b"Im5ldyI=" in key.data.recv(4096) for key, _ in ready):
                raise SystemExit("a waiting query did not get the new value")
            answered += len(ready)
        return megabytes, 1000 * (time.monotonic() - began)


def measure_checks(cluster: Cluster) -> None:
    port = cluster.space.port()
    Path("haproxy.cfg").write_text(f"frontend instances\nmode http\nbind 127.0.0.1:{port}\nhttp-request return status 200\n")
    cluster.space.spawn(os.devnull, "/usr/sbin/haproxy", "-db", "-n", "2000", "-f", "haproxy.cfg")
    check = {"HTTP": f"http://127.0.0.1:{port}/", "Interval": "10s"}
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        services = [{"Name": f"s{n % 500}", "ID": str(n), "Port": n + 1, "Check": check} for n in range(MANY)]
        list(pool.map(lambda service: ask(cluster.port, "/v1/agent/service/register", service), services))
    wait_until(lambda: ask(cluster.port, "/v1/health/state/critical") == "[]")
    cpu, probes = cluster.cpu_seconds(), cluster.metric("keel_check_probes_total")
    time.sleep(30)
    cpu, probes = cluster.cpu_seconds() - cpu, cluster.metric("keel_check_probes_total") - probes
    print(f"\n{MANY:,} HTTP checks every 10 s: {probes / 30:.0f} probes a second, {cpu / 30:.2f} cores for all members")


def measure(clusters: list[Cluster], rounds: int) -> None:
    Path("puts.lua").write_text(PUTS)
    Path("unshared.lua").write_text(UNSHARED)
    Path("names").write_text("web.service.consul A\n")
    loads: dict[str, Callable[[Cluster], float]] = {
        "puts of 256 bytes a second": lambda cluster: http_rate(cluster, "/", "-sputs.lua"),
        "health queries a second": lambda cluster: http_rate(cluster, "/v1/health/service/web?passing"),
        "DNS answers a second": dns_rate,
        "resident MB of all members after these": Cluster.megabytes,
        "health queries a second that all differ": lambda cluster: http_rate(cluster, "/v1/health/service/web?passing", "-sunshared.lua"),
    }
    rig.heading("Keel", "Consul")
    rig.row("resident MB of all members at the start", *(cluster.megabytes() for cluster in clusters))
    for name, load in loads.items():
        rig.compare(name, rounds, clusters, load)
    herds = [wake_waiters(cluster, keys=1) for cluster in clusters]
    rig.row(f"further MB for {MANY:,} waiting queries", *(megabytes for megabytes, _ in herds))
    rig.row("ms from a put until all of them are answered", *(milliseconds for _, milliseconds in herds))
    rig.row("the same if only 100 wait for that key", *(wake_waiters(cluster, keys=100)[1] for cluster in clusters))
    measure_checks(clusters[0])


def main() -> None:
    options = rig.prepare(rig.parser(__doc__, rounds=5, seconds=3))
    subprocess.run([rig.ROOT / "scripts/setup", "dnsperf", "haproxy", "wrk"], check=True)
    consul = os.path.abspath(os.environ.get("CONSUL") or rig.harness.tool("consul=1.7.3", "consul"))
    with rig.harness.Workspace(options.build, options.data) as space, contextlib.chdir(space.home):
        measure([Cluster(space, options), Cluster(space, options, consul)], options.rounds)


if __name__ == "__main__":
    main()
