"""Real members on loopback, and a client of their JSON gateway. $KEELD and $KEELCTL name the programs."""

import base64
import json
import os
import random
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

PATIENCE_SECONDS = 90
END_WITH_PARENT = ["setpriv", "--pdeathsig=KILL"]

_claims = []
_opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def free_port():
    """Claims the port as tools/local_cluster/free_port.cc does, so that tests that run at once get different ones."""
    while True:
        port = random.randint(10000, 32767)
        claim = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        try:
            claim.bind(f"\0keel-free-port-{port}")
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port))
        except OSError:
            claim.close()
            continue
        _claims.append(claim)
        return port


def until(condition, describe, ignoring=()):
    """Returns the first true result of condition(). describe() gives the message for a timeout."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            if result := condition():
                return result
        except ignoring:
            pass
        if time.monotonic() > deadline:
            raise AssertionError(describe())
        time.sleep(0.03)


def as_bytes(data):
    return data.encode() if isinstance(data, str) else data


def b64(data):
    return base64.b64encode(as_bytes(data)).decode()


def fetch(url, data=None, headers=None, method=None):
    """(status, headers, body)"""
    try:
        response = _opener.open(urllib.request.Request(url, data, headers or {}, method=method), timeout=PATIENCE_SECONDS)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.headers, response.read()


class Member:
    def __init__(self, name, folder):
        self.name = name
        self.url = f"http://127.0.0.1:{free_port()}"
        self.peer_url = f"http://127.0.0.1:{free_port()}"
        self.folder = folder
        self.flags = []
        self.environment = {}
        self.process = None

    def start(self):
        flags = [f"--name={self.name}", f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}",
                 f"--listen-peer-urls={self.peer_url}", f"--initial-advertise-peer-urls={self.peer_url}", *self.flags]
        with open(os.path.join(self.folder, f"{self.name}.log"), "a") as log:
            self.process = subprocess.Popen([*END_WITH_PARENT, os.environ["KEELD"], *flags], cwd=self.folder,
                                            stdout=log, stderr=log, env={**os.environ, **self.environment})

    def kill(self):
        self.process.kill()
        self.process.wait()

    def await_health(self):
        until(lambda: fetch(f"{self.url}/health")[0] == 200, lambda: f"{self.name} does not serve", OSError)


class Cluster:
    """Calls go to the first member, with `token` if there is one."""

    def __init__(self, size=3, flags=()):
        self.folder = tempfile.mkdtemp(prefix="keel-console-")
        self.members = [Member(f"n{i + 1}", self.folder) for i in range(size)]
        self.url = self.members[0].url
        self.token = None
        self.zookeeper_port = free_port()
        peers = ",".join(f"{member.name}={member.peer_url}" for member in self.members)
        for member in self.members:
            # The long election timeout keeps a busy machine from changing the leader in the middle of a test.
            member.flags = [f"--initial-cluster={peers}", "--election-timeout=3000", "--bcrypt-cost=4", *flags]
            if member is self.members[0]:
                member.flags += [f"--listen-zookeeper-addresses=127.0.0.1:{self.zookeeper_port}", "--zookeeper-max-session-timeout=10m"]
            member.start()
        for member in self.members:
            member.await_health()

    def close(self):
        for member in self.members:
            member.kill()
        shutil.rmtree(self.folder)

    def call(self, path, **request):
        headers = {"Authorization": self.token} if self.token else {}
        status, _, body = fetch(f"{self.url}/v3/{path}", json.dumps(request).encode(), headers)
        assert status == 200, f"{path}: {body}"
        return json.loads(body)

    def put(self, key, value="", lease=0):
        """Returns the revision."""
        return int(self.call("kv/put", key=b64(key), value=b64(value), lease=str(lease))["header"]["revision"])

    def put_all(self, keys, value=""):
        keys = list(keys)
        for i in range(0, len(keys), 128):
            self.call("kv/txn", success=[{"request_put": {"key": b64(key), "value": b64(value)}} for key in keys[i:i + 128]])

    def pair(self, key):
        return self.call("kv/range", key=b64(key)).get("kvs", [None])[0]

    def value(self, key):
        pair = self.pair(key)
        return pair and base64.b64decode(pair.get("value", ""))

    def delete(self, key):
        return int(self.call("kv/deleterange", key=b64(key))["header"]["revision"])

    def grant(self, lease=0):
        return int(self.call("lease/grant", TTL=3600, ID=str(lease))["ID"])

    def sign_in(self, name, password):
        return self.call("auth/authenticate", name=name, password=password)["token"]

    def enable_auth(self):
        """The users root and alice, each with the password NAME-secret; alice may use /billing/ and read one more key."""
        self.call("auth/role/add", name="root")
        self.call("auth/role/add", name="billing")
        self.call("auth/role/grant", name="billing",
                  perm={"permType": "READWRITE", "key": b64("/billing/"), "range_end": b64("/billing0")})
        self.call("auth/role/grant", name="billing", perm={"permType": "READ", "key": b64("/shared/motd")})
        for user, role in (("root", "root"), ("alice", "billing")):
            self.call("auth/user/add", name=user, password=f"{user}-secret")
            self.call("auth/user/grant", user=user, role=role)
        self.call("auth/enable")
        self.token = self.sign_in("root", "root-secret")

    def keelctl(self, *arguments, stderr=None):
        """Starts the command, and returns its process."""
        return subprocess.Popen([*END_WITH_PARENT, os.environ["KEELCTL"], f"--endpoints={self.url}", *arguments],
                                stdout=subprocess.DEVNULL, stderr=stderr)
