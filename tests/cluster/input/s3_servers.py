"""An S3 server, and a relay that plants faults in front of it. Both listen only on loopback."""

import contextlib
import http.client
import http.server
import json
import os
import pathlib
import re
import ssl
import threading

from harness import eventually, run, tool, write

SECRET = "secret/of+the=test"


class Seaweed:
    """SeaweedFS with the bucket "backups". It checks signatures, and knows the access keys "member" and "reader"."""

    def __init__(self, case):
        self.case, self.dir = case, os.getcwd()
        rights = {"admin": ["Admin"], "member": ["Read", "List", "Write"], "reader": ["Read", "List"]}
        users = [{"name": name, "credentials": [{"accessKey": name, "secretKey": SECRET}], "actions": may} for name, may in rights.items()]
        write("s3.json", json.dumps({"identities": users}))
        ports = {f"{part}.port{kind}": case.port() for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        self.port = ports["s3.port"]
        self.argv = [tool("seaweedfs=4.18", "weed"), "-logtostderr", "server", "-s3", f"-dir={self.dir}"]
        self.argv += ["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none", "-s3.port.iceberg=0"]
        self.argv += ["-volume.max=100", "-volume.minFreeSpace=0", f"-s3.config={self.dir}/s3.json"]
        self.argv += [f"-{part}.localSocket={self.dir}/{part}.sock" for part in ("filer", "s3")]
        self.argv += [f"-{name}={port}" for name, port in ports.items()]
        for port in ports.values():  # SeaweedFS has no flag for the place of these sockets.
            case.addCleanup(lambda port=port: [path.unlink() for path in pathlib.Path("/tmp").glob(f"seaweedfs-*-grpc-{port}.sock")])
        self.start()

    def start(self):
        self.process = self.case.spawn(self.dir + "/weed.log", *self.argv)
        eventually(self.answers)
        eventually(lambda: self.curl("/ready", "-XPUT", "-dx").returncode == 0)  # An admin's upload makes the bucket.

    def answers(self):
        assert self.process.poll() is None, pathlib.Path(self.dir, "weed.log").read_text()[-2000:]
        with contextlib.suppress(OSError):
            return self.forward("GET", "/status", None, {})

    def kill(self):
        self.process.kill()
        self.process.wait()

    def forward(self, *request):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request(*request)
            response = connection.getresponse()
            return response.status, response.read(), dict(response.getheaders())

    def curl(self, path, *flags):
        signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"admin:{SECRET}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        return run("curl", "-sSf", "--noproxy", "*", *signing, *flags, f"http://127.0.0.1:{self.port}/backups{path}")

    def get(self, path):
        done = self.curl(path)
        assert done.returncode == 0, done.text
        return done.stdout

    def keys(self, prefix):
        return re.findall("<Key>(.*?)</Key>", self.get(f"?list-type=2&prefix={prefix}").decode())


class Relay(http.server.ThreadingHTTPServer):
    """Gives each request to `hook`, which returns the status, body and headers, or None to ask `upstream`."""

    request_queue_size = 64

    def __init__(self, case, upstream=None, certificate=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.upstream, self.hook, self.seen = upstream, lambda request: None, []
        self.url = f"http{'s' if certificate else ''}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(f"{certificate}.crt", f"{certificate}.key")
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=[0.05]).start()
        case.addCleanup(self.server_close)
        case.addCleanup(self.shutdown)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError, http.client.HTTPException):  # A dead upstream breaks the client's connection.
            super().handle()

    def answer(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append(f"{self.command} {self.path}")
        del self.headers["Expect"]
        status, body, headers = self.server.hook(self) or self.server.upstream.forward(self.command, self.path, self.body, self.headers)
        self.send_response_only(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_DELETE = answer
