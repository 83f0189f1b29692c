"""Members with the ports for Consul, Eureka and DNS, a real Consul, and instances to check. All are on loopback."""

import contextlib
import gzip
import http.client
import http.server
import json
import socket
import struct
import threading

from harness import (
    KEELCTL,
    Case,
    Server,
    eventually,
    leader_first,
    must,
    read,
    start_cluster,
    tool,
)


def dig(port, name, kind="A", style="+short"):
    return sorted(must("dig", "-r", "@127.0.0.1", "-p", str(port), style, "+time=30", "-q", name, "-t", kind).decode().splitlines())


class Answer:
    """Reads the response on a connection, and closes it."""

    def __init__(self, connection):
        with contextlib.closing(connection):
            response = connection.getresponse()
            self.status, self.headers, body = response.status, response.headers, response.read()
        self.text = (gzip.decompress(body) if self.headers["Content-Encoding"] == "gzip" else body).decode(errors="replace")
        self.index = int(self.headers.get("X-Consul-Index", 0))
        self.value = json.loads(self.text) if self.text and "json" in self.headers.get("Content-Type", "") else self.text


class Api:
    """A client of one port. `source` is its address, and so its node."""

    def __init__(self, port, root="/v1/", source="127.0.0.1", headers=None):
        self.port, self.root, self.source, self.headers = port, root, source, headers or {}
        self.address = f"127.0.0.1:{port}"

    def but(self, source=None, **headers):
        return Api(self.port, self.root, source or self.source, self.headers | {name.replace("_", "-"): value for name, value in headers.items()})

    def send(self, method, path, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=90, source_address=(self.source, 0))
        connection.connect()
        # Without this, thousands of closed connections would hold ports that other tests need.
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.request(method, self.root + path, json.dumps(body) if isinstance(body, dict | list) else body, self.headers)
        return connection

    def ask(self, method, path, body=None):
        return Answer(self.send(method, path, body))

    def must(self, method, path, body=None):
        answer = self.ask(method, path, body)
        assert answer.status in (200, 204), f"{method} {path}: {answer.status} {answer.text}"
        return answer.value

    def get(self, path):
        return self.must("GET", path)

    def put(self, path, body=None):
        return self.must("PUT", path, body)

    def poll(self, path):
        """Returns None while the server cannot answer."""
        with contextlib.suppress(OSError, AssertionError):
            return self.get(path)

    def watch(self, path):
        """Sends a query that waits for the next change, and returns its connection."""
        return self.send("GET", f"{path}{'&' if '?' in path else '?'}index={self.ask('GET', path).index}")

    def session(self, **fields):
        return self.put("session/create", fields)["ID"]

    def register(self, name, **fields):
        self.put("agent/service/register", {"Name": name, **fields})

    def checks(self, service, field="Status"):
        return {check["ServiceID"]: check[field] for check in self.poll(f"health/checks/{service}") or []}


class Member(Server):
    def __init__(self, case, *flags):
        super().__init__(case)
        self.consul, self.dns = Api(case.port()), case.port()
        self.eureka = Api(case.port(), "/eureka/", headers={"Accept": "application/json"})
        self.set(f"--listen-consul-urls=http://{self.consul.address}", f"--listen-eureka-urls=http://{self.eureka.address}",
                 f"--listen-dns-addresses=127.0.0.1:{self.dns}", *flags)

    def dig(self, name, kind="A"):
        return dig(self.dns, name, kind)

    def keys(self, prefix):
        return self.do("get", "--prefix", "--keys-only", prefix).split()

    def revision(self):
        return int(self.call("maintenance/status")["header"]["revision"])

    def await_waiters(self, count):
        eventually(lambda: self.metric("keel_client_waiters") == count)


class Agent(Api):
    """`keelctl agent` for the host 127.0.0.NUMBER, whose node is hostNUMBER by default."""

    def __init__(self, case, members, number, *flags, node=None):
        super().__init__(case.port())
        self.case = case
        self.command = (KEELCTL, "agent", f"--listen={self.address}", "--node=" + (node or f"host{number}"), f"--address=127.0.0.{number}",
                        "--members=" + ",".join(member.consul.address for member in members), *flags)
        self.start()

    def start(self, ready="agent/self"):
        self.process = self.case.spawn(f"agent-{self.port}.log", *self.command)
        eventually(lambda: self.process.poll() is not None or self.poll(ready))
        assert self.process.poll() is None, self.log()

    def restart(self, ready="agent/self"):
        self.process.kill()
        self.process.wait()
        self.start(ready)

    def flush(self):
        """Waits for the earlier changes, which the agent answers itself if a member is slow. A reload queues behind them."""
        self.put("agent/reload")

    def log(self):
        return read(f"agent-{self.port}.log")


class Instance(http.server.ThreadingHTTPServer):
    """Answers with `status`, or as the path says: /hang, /cut, /stream, or /to/URL for a redirect."""

    request_queue_size = 1024

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.server.requests.append((self.command, self.path, self.headers.get("X-Probe"), self.headers.get("Accept"), body))
            with contextlib.suppress(OSError):
                if self.path == "/hang":
                    self.rfile.read()
                    return
                self.send_response(302 if self.path.startswith("/to/") else self.server.status)
                self.send_header("Location", self.path.removeprefix("/to/"))
                if self.path == "/cut":
                    self.send_header("Content-Length", "1000")
                self.end_headers()
                self.wfile.write(f"answer {len(self.server.requests)} of {self.server.host}".encode())
                while self.path == "/stream":
                    self.wfile.write(b"x" * 1000)

        do_POST = do_GET

        def log_message(self, *_):
            pass

    def __init__(self, case, host="127.0.0.1", tls=None):
        super().__init__((host, 0), self.Handler)
        self.host, self.port, self.status, self.requests = host, self.server_address[1], 200, []
        self.url = f"http://{host}:{self.port}"
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        case.addCleanup(self.stop)

    def server_bind(self):
        super(http.server.HTTPServer, self).server_bind()  # HTTPServer would look its own name up.

    def stop(self):
        self.shutdown()
        self.server_close()

    def register(self, api, name, **fields):
        api.register(name, ID=self.host, Address=self.host, Port=self.port, Check={"HTTP": self.url, "Interval": "1s", "Timeout": "1m"}, **fields)


class DiscoveryCase(Case):
    maxDiff = None

    def member(self, *flags):
        return Member(self, *flags).up()

    def cluster(self, *flags):
        """Returns three members, the leader first."""
        return leader_first(start_cluster([Member(self, "--election-timeout=2500", *flags) for _ in range(3)]))

    def real_consul(self, server=None, number=1):
        """Starts Consul's server or, for the host 127.0.0.NUMBER, an agent of `server`."""
        api = Api(self.port())
        api.dns, api.serf = self.port(), self.port()
        ports = f"ports {{ http={api.port} serf_lan={api.serf} server={self.port()} serf_wan=-1 dns={api.dns} grpc=-1 }}"
        role = (f"-node=host{number}", f"-data-dir=consul{number}", f"-join=127.0.0.1:{server.serf}") if server else ("-dev", "-node=127.0.0.1")
        api.process = self.spawn("consul.log", tool("consul=1.7.3", "consul"), "agent", *role, f"-bind=127.0.0.{number}", "-log-level=err",
                                 "-hcl", ports + " disable_update_check=true connect { enabled=false }")
        eventually(lambda: api.poll("health/service/consul"))
        return api

    def assert_refused(self, answer, status, text):
        self.assertEqual(answer.status, status, answer.text)
        self.assertIn(text, answer.text)
