"""Members, command lines and certificates for all Python tests, benchmarks and scripts. Everything listens on loopback."""

import base64
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import pty
import signal
import socket
import ssl
import subprocess
import tempfile
import time
import unittest

SOURCE = pathlib.Path(__file__).resolve().parents[2]
KEELD = os.environ.get("KEELD", f"{SOURCE}/build/dev/tools/keeld/keeld")
KEELCTL = os.environ.get("KEELCTL", f"{SOURCE}/build/dev/tools/keelctl/keelctl")
RELEASES = {"0.2": "a74aae2", "0.3": "d9ba6ca"}
AUTHORITY = "basicConstraints=critical,CA:true"
LOOPBACK = "subjectAltName=IP:127.0.0.1"
END_WITH_PARENT = "setpriv", "--pdeathsig=KILL"
UNSHARE = ["unshare", "--map-root-user", "--mount"]
_numbers = itertools.count(1)


def run(*argv, env=None, stdin=b"", inherited=os.environ):
    """Returns the finished process. Its `text` is stdout followed by stderr."""
    env = {**inherited, **(env or {})}
    done = subprocess.run(argv, env=env, input=stdin, capture_output=True, timeout=120, check=False)
    done.text = (done.stdout + done.stderr).decode(errors="replace")
    return done


def must(*argv, **options):
    done = run(*argv, **options)
    assert done.returncode == 0, f"{argv}: {done.text}"
    return done.stdout


def eventually(holds, seconds=60, describe=None, ignoring=()):
    """Returns the first true result of holds(), which may raise `ignoring`. describe() gives the message for a timeout."""
    deadline = time.monotonic() + seconds
    while True:
        with contextlib.suppress(*ignoring):
            if result := holds():
                return result
        assert time.monotonic() < deadline, describe() if describe else f"the condition did not hold within {seconds} seconds"
        time.sleep(0.02)


def pause(process):
    """Returns once every thread has stopped. A thread first completes its system call, which may change a file."""
    process.send_signal(signal.SIGSTOP)
    if process.returncode is None:
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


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


def tool(package, program):
    """Returns the path of a program from conda-forge, or skips the test if that cannot be reached."""
    found = subprocess.run([SOURCE / "scripts/conda-tool", package], capture_output=True, text=True, check=False)
    if found.returncode == 3:
        raise unittest.SkipTest(f"Skipped: {package} is not available: {found.stderr}")
    assert found.returncode == 0, found.stderr
    return f"{found.stdout.strip()}/{program}"


def certify(name, *extensions, by="ca", subject=None, key="P-256", days=2, strings="utf8only", digest="sha256"):
    """Writes NAME.crt and NAME.key with openssl. A certificate that is `by` itself is self-signed."""
    kind = ["ec", "-pkeyopt", f"ec_paramgen_curve:{key}"] if key.startswith("P-") else [key]
    write("request.cnf", f"[req]\ndistinguished_name=dn\nstring_mask={strings}\n[dn]\n")
    write("extensions.cnf", "\n".join(extensions))
    new_key = ["-newkey", *kind, "-nodes", "-keyout", f"{name}.key"]
    request = must("openssl", "req", *new_key, "-utf8", "-config", "request.cnf", "-subj", subject or f"/CN={name}")
    signer = ["-key", f"{name}.key"] if by == name else ["-CA", f"{by}.crt", "-CAkey", f"{by}.key"]
    terms = ["-days", str(days), "-set_serial", str(next(_numbers)), f"-{digest}", "-extfile", "extensions.cnf"]
    if days < 0 and "-not_before" in run("openssl", "x509", "-help").text:  # Newer versions refuse an end before the start.
        terms[:2] = ["-not_before", "20200101000000Z", "-not_after", time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400))]
    must("openssl", "x509", "-req", *signer, *terms, "-out", f"{name}.crt", stdin=request)


def serving(name, port=""):
    return [f"--{port}cert-file={name}.crt", f"--{port}key-file={name}.key", f"--{port}trusted-ca-file=ca.crt"]


def showing(name):
    return ["--cacert=ca.crt", f"--cert={name}.crt", f"--key={name}.key"]


def after_mounting(what):
    return [*UNSHARE, "sh", "-c", f'mount {what} && exec "$0" "$@"']


def notes_of(data_dir):
    """Yields what the host has noted about the runs on this directory (docs/damage.md, "Volumes")."""
    for note in pathlib.Path(os.environ.get("CACHE_DIRECTORY", f"/var/tmp/keel-{os.geteuid()}")).glob("*.volume"):
        with contextlib.suppress(FileNotFoundError):  # The members of other tests remove old notes.
            if f'"{os.path.abspath(data_dir)}/"' in read(note):
                yield note


def remove_note(data_dir):
    for note in notes_of(data_dir):
        note.unlink(missing_ok=True)


def on_terminal(server, *words):
    ours, theirs = pty.openpty()
    with subprocess.Popen([KEELCTL, f"--endpoints={server.url}", *words], stdin=theirs, stdout=theirs, stderr=theirs):
        os.close(theirs)
        shown = b""
        with contextlib.suppress(OSError):  # Linux reports the end of a terminal as an error.
            while part := os.read(ours, 65536):
                shown += part
    os.close(ours)
    return shown.decode()


def introduce(members):
    """Makes the members one initial cluster, and returns them."""
    for member in members:
        member.set("--initial-cluster=" + ",".join(f"{each.settings['name']}={each.peer_url}" for each in members))
    return members


def start_cluster(members, *flags):
    """Starts the members as a new cluster, and returns them once all serve."""
    for member in introduce(members):
        member.set(*flags)
        member.launch()
    return [member.await_ready() for member in members]


def leader_first(members):
    leader = eventually(lambda: next((member for member in members if member.leads()), None))
    return sorted(members, key=lambda member: member is not leader)


class Owner:
    """Owns ports and processes. A subclass provides enterContext() and addCleanup(), as unittest.TestCase does."""

    keeld_path, keelctl_path, inherited = KEELD, KEELCTL, os.environ
    home = ""  # This directory holds the logs and the members' data.

    def port(self):
        """Reserves a port. A server can still bind it, because the reservation does not listen."""
        held = self.enterContext(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return held.getsockname()[1]

    def spawn(self, output, *argv, env=None, cwd=None):
        with open(os.path.join(self.home, output), "ab") as file:
            process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=file, stderr=file, cwd=cwd, env={**self.inherited, **(env or {})})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process


class Workspace(Owner, contextlib.ExitStack):
    """An owner with a temporary directory, for use outside a test case. Its programs see none of the user's settings."""

    enterContext, addCleanup = contextlib.ExitStack.enter_context, contextlib.ExitStack.callback

    def __init__(self, build=None, parent=None):
        super().__init__()
        self.home = os.path.abspath(self.enter_context(tempfile.TemporaryDirectory(prefix="keel-", dir=parent)))
        kept = [name for name in os.environ if name in ("PATH", "LD_LIBRARY_PATH") or name.endswith("SAN_OPTIONS")]
        self.inherited = {"HOME": self.home, **{name: os.environ[name] for name in kept}}
        if build:
            self.keeld_path, self.keelctl_path = (os.path.abspath(f"{build}/tools/{name}/{name}") for name in ("keeld", "keelctl"))

    def spawn(self, output, *argv, **options):
        """The kernel kills the process when the calling thread ends."""
        return super().spawn(output, *END_WITH_PARENT, *argv, **options)


class Case(Owner, unittest.TestCase):
    """Runs each test in an empty directory, and ends what the test has started."""

    def setUp(self):
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.enterContext(tempfile.TemporaryDirectory(prefix="keel-test-")))

    def started(self, *flags, **options):
        server = Server(self, *flags, **options)
        self.assertTrue(server.start(), server.log())
        return server


class Server:
    """One member. In its flags, {client} and {peer} stand for its ports and {name} for its name."""

    def __init__(self, case, *flags, scheme="http", peer_scheme="http", program=None, name=None, stock=False):
        """`case` is an Owner. A `stock` member keeps the program's defaults: it has no metrics port, and hashes at full cost."""
        self.case, self.program, self.name = case, program or case.keeld_path, name or f"m{next(_numbers)}"
        self.client, self.peer = case.port(), case.port()
        self.metrics = self.client if stock else case.port()
        self.url, self.peer_url = f"{scheme}://127.0.0.1:{self.client}", f"{peer_scheme}://127.0.0.1:{self.peer}"
        self.settings = {
            "name": self.name,
            "data-dir": os.path.join(case.home, self.name),
            "listen-client-urls": self.url,
            "advertise-client-urls": self.url,
            "listen-peer-urls": self.peer_url,
            "initial-advertise-peer-urls": self.peer_url,
            "initial-cluster": f"{self.name}={self.peer_url}",
        }
        if not stock:
            self.set(f"--listen-metrics-urls=http://127.0.0.1:{self.metrics}", "--bcrypt-cost=4")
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
        self.log_start = len(self.log())
        self.process = self.case.spawn(self.name + ".log", *wrapper, *self.argv(), env=env)

    def start(self, *wrapper, env=None):
        """Returns True once the member is healthy, or False once it has exited."""
        self.launch(*wrapper, env=env)
        eventually(lambda: self.process.poll() is not None or self.probe("/health") == 200)
        return self.process.poll() is None

    def await_ready(self):
        """Waits until the last launch is healthy and has opened the ports of all protocols."""
        def is_ready():
            assert self.process.poll() is None, self.log()
            return "ready to serve client requests" in self.log()[self.log_start:] and self.probe("/health") == 200

        eventually(is_ready, 120, lambda: f"{self.name} does not serve: {self.log()[-3000:]}")
        return self

    def up(self, *flags):
        self.set(*flags)
        self.launch()
        return self.await_ready()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def pause(self):
        pause(self.process)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def log(self):
        path = os.path.join(self.case.home, self.name + ".log")
        return read(path) if os.path.exists(path) else ""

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

    def leads(self):
        status = self.call("maintenance/status")
        return status.get("leader") == status["header"]["member_id"]

    def ctl(self, *words, **options):
        return run(self.case.keelctl_path, f"--endpoints={self.url}", "--command-timeout=30s", *words, inherited=self.case.inherited, **options)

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
