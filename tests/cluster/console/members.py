"""A cluster for the console's tests and benchmarks, and a client of its JSON gateway."""

import base64
import json
import subprocess
import urllib.error
import urllib.request

from harness import END_WITH_PARENT, Server, Workspace, b64, eventually, start_cluster

PATIENCE_SECONDS = 90

_opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def until(condition, describe, ignoring=()):
    return eventually(condition, PATIENCE_SECONDS, describe, [ignoring])


def as_bytes(data):
    return data.encode() if isinstance(data, str) else data


def fetch(url, data=None, headers=None, method=None):
    """(status, headers, body)"""
    try:
        response = _opener.open(urllib.request.Request(url, data, headers or {}, method=method), timeout=PATIENCE_SECONDS)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.headers, response.read()


class Member(Server):
    """Uses the default data directory. `flags` follow its settings on the command line."""

    def __init__(self, cluster, name):
        super().__init__(cluster, name=name, stock=True)
        del self.settings["data-dir"], self.settings["initial-cluster"]
        self.flags = []

    def argv(self):
        return [*super().argv(), *self.flags]


class Cluster(Workspace):
    """Calls go to the first member, with `token` if there is one. In `flags`, {spare} stands for the URL `spare`."""

    def __init__(self, size=3, flags=(), **options):
        super().__init__(**options)
        self.folder, self.token = self.home, None
        self.members = [Member(self, f"n{i + 1}") for i in range(size)]
        self.url, self.spare, self.zookeeper_port = self.members[0].url, f"http://127.0.0.1:{self.port()}", self.port()
        self.members[0].set(f"--listen-zookeeper-addresses=127.0.0.1:{self.zookeeper_port}", "--zookeeper-max-session-timeout=10m")
        # The long election timeout keeps a busy machine from changing the leader in the middle of a test.
        start_cluster(self.members, "--election-timeout=3000", "--bcrypt-cost=4", *(flag.replace("{spare}", self.spare) for flag in flags))

    def spawn(self, *arguments, **options):
        return super().spawn(*arguments, cwd=self.folder, **options)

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
        return subprocess.Popen([*END_WITH_PARENT, self.keelctl_path, f"--endpoints={self.url}", *arguments],
                                stdout=subprocess.DEVNULL, stderr=stderr)
