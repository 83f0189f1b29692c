"""Servers, command lines and certificates for the tests of this folder. Everything listens on loopback."""

import base64
import http.client
import itertools
import json
import os
import pathlib
import socket
import ssl
import subprocess
import tempfile
import time
import unittest

KEELD = os.environ["KEELD"]
KEELCTL = os.environ["KEELCTL"]
SOURCE = pathlib.Path(__file__).resolve().parents[3]
RELEASES = {"0.2": "a74aae2", "0.3": "d9ba6ca"}
AUTHORITY = "basicConstraints=critical,CA:true"
LOOPBACK = "subjectAltName=IP:127.0.0.1"
_numbers = itertools.count(1)


def run(*argv, env=None, stdin=b""):
    """Returns the finished process. Its `text` is stdout followed by stderr."""
    env = {**os.environ, **(env or {})}
    done = subprocess.run(argv, env=env, input=stdin, capture_output=True, timeout=120, check=False)
    done.text = (done.stdout + done.stderr).decode(errors="replace")
    return done


def must(*argv, **options):
    done = run(*argv, **options)
    assert done.returncode == 0, f"{argv}: {done.text}"
    return done.stdout


def eventually(holds, seconds=60):
    deadline = time.monotonic() + seconds
    while not (result := holds()):
        assert time.monotonic() < deadline, f"the condition did not hold within {seconds} seconds"
        time.sleep(0.02)
    return result


def read(name):
    return pathlib.Path(name).read_text(errors="replace")


def write(name, text):
    pathlib.Path(name).write_text(text)


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def released(name, version="0.2"):
    """Unpacks a released program into the current directory. tests/compat/upgrade/released.h says where it is found."""
    named = os.environ.get("KEEL_RELEASED")
    places = [pathlib.Path(named)] if named else [parent / "shared/released" for parent in SOURCE.parents]
    packed = next((file for place in places if (file := place / f"{RELEASES[version]}/{name}.zst").exists()), None)
    if packed is None:
        raise unittest.SkipTest("Skipped: there are no released programs: see tests/compat/upgrade/released.h")
    program = os.path.abspath(f"{name}-{version}")
    must("zstd", "-d", "-q", "-o", program, packed)
    os.chmod(program, 0o700)
    if (tried := run(program, "--help")).returncode != 0:
        assert 'VERSION_ID="12"' not in read("/etc/os-release"), f"scripts/setup must install what {name} of {version} needs: {tried.text}"
        raise unittest.SkipTest(f"Skipped: built for Debian 12: {tried.text}")
    return program


def certify(name, *extensions, by="ca", subject=None, key="P-256", days=2, strings="utf8only", digest="sha256"):
    """Writes NAME.crt and NAME.key with openssl. A certificate that is `by` itself is self-signed."""
    kind = ["ec", "-pkeyopt", f"ec_paramgen_curve:{key}"] if key.startswith("P-") else [key]
    write("request.cnf", f"[req]\ndistinguished_name=dn\nstring_mask={strings}\n[dn]\n")
    write("extensions.cnf", "\n".join(extensions))
    new_key = ["-newkey", *kind, "-nodes", "-keyout", f"{name}.key"]
    request = must("openssl", "req", *new_key, "-utf8", "-config", "request.cnf", "-subj", subject or f"/CN={name}")
    signer = ["-key", f"{name}.key"] if by == name else ["-CA", f"{by}.crt", "-CAkey", f"{by}.key"]
    terms = ["-days", str(days), "-set_serial", str(next(_numbers)), f"-{digest}", "-extfile", "extensions.cnf"]
    must("openssl", "x509", "-req", *signer, *terms, "-out", f"{name}.crt", stdin=request)


def serving(name, port=""):
    return [f"--{port}cert-file={name}.crt", f"--{port}key-file={name}.key", f"--{port}trusted-ca-file=ca.crt"]


def showing(name):
    return ["--cacert=ca.crt", f"--cert={name}.crt", f"--key={name}.key"]


class Case(unittest.TestCase):
    """Runs each test in an empty directory, and ends what the test has started."""

    def setUp(self):
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.enterContext(tempfile.TemporaryDirectory(prefix="keel-test-")))

    def port(self):
        """Reserves a port. A server can still bind it, because the reservation does not listen."""
        held = self.enterContext(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return held.getsockname()[1]

    def spawn(self, output, *argv, env=None):
        with open(output, "ab") as file:
            process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=file, stderr=file, env={**os.environ, **(env or {})})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def started(self, *flags, **options):
        server = Server(self, *flags, **options)
        self.assertTrue(server.start(), server.log())
        return server


class Server:
    """One member. In its flags, {client} and {peer} stand for its ports and {name} for its name."""

    def __init__(self, case, *flags, scheme="http", peer_scheme="http", program=KEELD):
        self.case, self.program, self.name = case, program, f"m{next(_numbers)}"
        self.client, self.peer, self.metrics = case.port(), case.port(), case.port()
        self.url, self.peer_url = f"{scheme}://127.0.0.1:{self.client}", f"{peer_scheme}://127.0.0.1:{self.peer}"
        self.settings = {
            "name": self.name,
            "data-dir": self.name,
            "listen-client-urls": self.url,
            "advertise-client-urls": self.url,
            "listen-peer-urls": self.peer_url,
            "initial-advertise-peer-urls": self.peer_url,
            "initial-cluster": f"{self.name}={self.peer_url}",
            "listen-metrics-urls": f"http://127.0.0.1:{self.metrics}",
            "bcrypt-cost": 4,
        }
        self.set(*flags)

    def fill(self, text):
        for field in "client", "peer", "name":
            text = text.replace("{" + field + "}", str(getattr(self, field)))
        return text

    def set(self, *flags):
        for flag in flags:
            name, equals, value = self.fill(flag)[2:].partition("=")
            self.settings[name] = value if equals else "true"

    def argv(self):
        return [self.program, *(f"--{name}={value}" for name, value in self.settings.items())]

    def launch(self, *wrapper, env=None):
        self.process = self.case.spawn(self.name + ".log", *wrapper, *self.argv(), env=env)

    def start(self, *wrapper, env=None):
        """Returns True once the member is healthy, or False once it has exited."""
        self.launch(*wrapper, env=env)
        eventually(lambda: self.process.poll() is not None or self.probe("/health") == 200)
        return self.process.poll() is None

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def log(self):
        return read(self.name + ".log")

    def connect(self, certificate=None, port=None, source="127.0.0.1"):
        options = {"host": "127.0.0.1", "port": port or self.client, "timeout": 60, "source_address": (source, 0)}
        if certificate is None:
            connection = http.client.HTTPConnection(**options)
        else:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.load_verify_locations("ca.crt")
            context.load_cert_chain(f"{certificate}.crt", f"{certificate}.key")
            connection = http.client.HTTPSConnection(**options, context=context)
        self.case.addCleanup(connection.close)
        return connection

    def get(self, path, headers=None, over=None, **options):
        """Returns the status and the body, or (0, "") if the connection fails."""
        connection = over or self.connect(**options)
        try:
            connection.request("GET", path, headers=headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode()
        except OSError:
            return 0, ""
        finally:
            if over is None:
                connection.close()

    def probe(self, path):
        return self.get(path, port=self.metrics)[0]

    def metric(self, name):
        lines = self.get("/metrics", port=self.metrics)[1].splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith(name + " "))

    def send(self, method, token="", body=None, headers=None, **options):
        """Sends a request to the JSON gateway, and returns its connection. A list is a stream of requests."""
        connection = self.connect(**options)
        text = "\n".join(map(json.dumps, body if isinstance(body, list) else [body or {}]))
        connection.request("POST", "/v3/" + method, text, {"Authorization": token, **(headers or {})})
        return connection

    def call(self, method, token="", **body):
        connection = self.send(method, token, body)
        answer = json.loads(connection.getresponse().read())
        connection.close()
        return answer

    def ctl(self, *words, **options):
        return run(KEELCTL, f"--endpoints={self.url}", "--command-timeout=30s", *words, **options)

    def do(self, *words, **options):
        done = self.ctl(*words, **options)
        assert done.returncode == 0, f"{words}: {done.text}"
        return done.text

    def enable_auth(self, *flags):
        """Makes root, ann with the prefix ann/, and bob with bob/. Every password is "pw"."""
        self.do(*flags, "user", "add", "root:pw")
        for user in "ann", "bob":
            for words in "user add X:pw", "role add X", "role grant-permission X readwrite X/ --prefix", "user grant-role X X":
                self.do(*flags, *words.replace("X", user).split())
        self.do(*flags, "auth", "enable")

    def login(self, user):
        return self.call("auth/authenticate", name=user, password="pw")["token"]
