"""Measures Consul's API and DNS on Keel and on Consul, three members each. scripts/bench-consul runs it."""

import argparse
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import resource
import selectors
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

ROUNDS = 5
ROUND_SECONDS = 3
MANY = 10_000
PUTS = 'n = 0 request = function() n = n + 1 return wrk.format("PUT", "/v1/kv/k" .. n % 10000, nil, string.format("%016d", os.time() * 100000 + n):rep(16)) end'
# Keel keeps the answer to a list until it changes. A parameter that differs each time makes it build every answer.
UNSHARED = 'n = 0 request = function() n = n + 1 return wrk.format("GET", wrk.path .. "&n=" .. os.time() .. n) end'

stack = contextlib.ExitStack()


def reserve_port() -> int:
    held = stack.enter_context(socket.socket())
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    return int(held.getsockname()[1])


def spawn(*command: str) -> int:
    process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    stack.callback(process.kill)
    return process.pid


def ask(port: int, path: str, body: object = None) -> str:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET" if body is None else "PUT", path, None if body is None else json.dumps(body))
        response = connection.getresponse()
        if response.status != 200:
            raise OSError(f"{path}: {response.status} {response.read()!r}")
        return response.read().decode()


def wait_until(holds: Callable[[], object]) -> None:
    for _ in range(600):
        with contextlib.suppress(OSError):
            if holds():
                return
        time.sleep(0.2)
    raise SystemExit("the cluster did not reach the expected state in two minutes")


class Cluster:
    """Three members on loopback. All requests go to the leader, which saves Consul its forwarding."""

    def __init__(self, program: str, is_keel: bool) -> None:
        api, dns, peer, other = ([reserve_port() for _ in range(3)] for _ in range(4))
        self.pids = []
        for i in range(3):
            if is_keel:
                urls = {"listen-consul": api, "listen-client": other, "advertise-client": other, "listen-peer": peer, "initial-advertise-peer": peer}
                flags = [f"--{name}-urls=http://127.0.0.1:{ports[i]}" for name, ports in urls.items()]
                flags += [f"--name=k{i}", f"--listen-dns-addresses=127.0.0.1:{dns[i]}"]
                flags += ["--initial-cluster=" + ",".join(f"k{n}=http://127.0.0.1:{port}" for n, port in enumerate(peer))]
            else:
                flags = ["agent", "-server", "-bootstrap-expect=3", f"-node=c{i}", f"-data-dir=c{i}", "-bind=127.0.0.1", "-retry-interval=1s"]
                flags += [f"-retry-join=127.0.0.1:{other[0]}", "-hcl=disable_update_check=true limits { http_max_conns_per_client=20000 }"]
                flags += [f"-hcl=ports {{ http={api[i]} dns={dns[i]} server={peer[i]} serf_lan={other[i]} serf_wan=-1 }}"]
            self.pids.append(spawn(program, *flags))
        wait_until(lambda: all(ask(port, "/v1/kv/ready", 1) for port in api))
        leader = peer.index(int(json.loads(ask(api[0], "/v1/status/leader")).rpartition(":")[2]))
        self.port, self.dns, self.metrics = api[leader], dns[leader], other[leader]
        for n in range(10):
            check = {"TTL": "1h", "Status": "passing"}
            ask(self.port, "/v1/agent/service/register", {"Name": "web", "ID": f"web{n}", "Address": f"127.0.1.{n}", "Port": 80, "Check": check})

    def megabytes(self) -> float:
        return sum(int(Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in self.pids) * resource.getpagesize() / 1e6

    def cpu_seconds(self) -> float:
        ticks = [int(field) for pid in self.pids for field in Path(f"/proc/{pid}/stat").read_text().split()[13:15]]
        return sum(ticks) / os.sysconf("SC_CLK_TCK")

    def metric(self, name: str) -> float:
        return float(re.findall(rf"\n{name} (.*)", ask(self.metrics, "/metrics"))[0])


def http_rate(cluster: Cluster, path: str, *options: str) -> float:
    text = subprocess.check_output(["wrk", "-t1", "-c64", f"-d{ROUND_SECONDS}", *options, f"http://127.0.0.1:{cluster.port}{path}"], text=True)
    if "Non-2xx" in text or "Socket errors" in text:
        raise SystemExit(text)
    return float(re.findall(r"Requests/sec:\s+(\S+)", text)[0])


def dns_rate(cluster: Cluster) -> float:
    text = subprocess.check_output(["dnsperf", "-s127.0.0.1", f"-p{cluster.dns}", "-dnames", "-e", "-q64", f"-l{ROUND_SECONDS}"], text=True)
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
    port = reserve_port()
    Path("haproxy.cfg").write_text(f"frontend instances\nmode http\nbind 127.0.0.1:{port}\nhttp-request return status 200\n")
    spawn("/usr/sbin/haproxy", "-db", "-n", "2000", "-f", "haproxy.cfg")
    check = {"HTTP": f"http://127.0.0.1:{port}/", "Interval": "10s"}
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        services = [{"Name": f"s{n % 500}", "ID": str(n), "Port": n + 1, "Check": check} for n in range(MANY)]
        list(pool.map(lambda service: ask(cluster.port, "/v1/agent/service/register", service), services))
    wait_until(lambda: ask(cluster.port, "/v1/health/state/critical") == "[]")
    cpu, probes = cluster.cpu_seconds(), cluster.metric("keel_check_probes_total")
    time.sleep(30)
    cpu, probes = cluster.cpu_seconds() - cpu, cluster.metric("keel_check_probes_total") - probes
    print(f"\n{MANY:,} HTTP checks every 10 s: {probes / 30:.0f} probes a second, {cpu / 30:.2f} cores for all members")


def row(name: str, keel: float, consul: float) -> None:
    print(f"| {name} | {keel:,.0f} | {consul:,.0f} | {keel / consul:.2f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("keeld", type=os.path.abspath)
    parser.add_argument("consul", type=os.path.abspath)
    programs = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    os.chdir(stack.enter_context(tempfile.TemporaryDirectory(prefix="keel-bench-")))
    Path("puts.lua").write_text(PUTS)
    Path("unshared.lua").write_text(UNSHARED)
    Path("names").write_text("web.service.consul A\n")
    clusters = Cluster(programs.keeld, is_keel=True), Cluster(programs.consul, is_keel=False)
    loads: dict[str, Callable[[Cluster], float]] = {
        "puts of 256 bytes a second": lambda cluster: http_rate(cluster, "/", "-sputs.lua"),
        "health queries a second": lambda cluster: http_rate(cluster, "/v1/health/service/web?passing"),
        "DNS answers a second": dns_rate,
        "resident MB of all members after these": Cluster.megabytes,
        "health queries a second that all differ": lambda cluster: http_rate(cluster, "/v1/health/service/web?passing", "-sunshared.lua"),
    }
    print("| | Keel | Consul | ratio |\n| --- | ---: | ---: | ---: |")
    row("resident MB of all members at the start", *(cluster.megabytes() for cluster in clusters))
    for name, load in loads.items():
        rounds = [[load(cluster) for cluster in clusters] for _ in range(ROUNDS)]
        row(name, *(statistics.median(each[side] for each in rounds) for side in (0, 1)))
    herds = [wake_waiters(cluster, keys=1) for cluster in clusters]
    row(f"further MB for {MANY:,} waiting queries", *(megabytes for megabytes, _ in herds))
    row("ms from a put until all of them are answered", *(milliseconds for _, milliseconds in herds))
    row("the same if only 100 wait for that key", *(wake_waiters(cluster, keys=100)[1] for cluster in clusters))
    measure_checks(clusters[0])


if __name__ == "__main__":
    with stack:
        main()
