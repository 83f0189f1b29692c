"""The columns of table_test.py. Each class is one kind of data, as the clients of its own protocol see it."""

import abc
import base64
import contextlib
import itertools
import json
import os

from harness import b64, eventually, write
from protocols import wire

_versions = itertools.count(1)


class Refused(Exception):
    """The member has answered that it did not carry out a request."""


def accepted(answer):
    if answer.status in (403, 429):
        assert answer.text, "a refusal has no reason"
        raise Refused(answer.text)
    assert answer.status in (200, 204, 404), f"{answer.status} {answer.text}"
    return None if answer.status == 404 else answer.value or answer.value == ""


def called(member, method, **body):
    answer = member.call(method, **body)
    if "header" not in answer:
        raise Refused(answer["message"])
    return answer


def commanded(member, *words):
    done = member.ctl(*words)
    if done.returncode != 0:
        raise Refused(done.text)
    return done.stdout.decode()


class Kind(abc.ABC):
    layer = None  # The folder in server/layers, or None for the core.
    prefix = None  # The keys by which an operator names the object.
    private = None  # The records that only its own protocol may write.
    metrics = None  # How the names of its series begin.
    lock = None  # Its name in `keelctl locks`.

    def fill(self, member):
        self.change(member)

    def change(self, member, padding=""):
        self.write(member, f"v{next(_versions)}{padding}")

    @abc.abstractmethod
    def write(self, member, value):
        """Changes the object so that read() shows `value`, or raises Refused."""

    @abc.abstractmethod
    def read(self, member):
        """Returns all that a client knows of the object apart from revisions, or None if it is gone."""

    @abc.abstractmethod
    def remove(self, member):
        """Deletes, releases or deregisters the object."""

    def beat(self, member):
        """Renews the object, and returns whether that is confirmed. Returns None if it needs no renewals."""

    def withdraw(self, member):
        """Takes an instance out of service."""


class Key(Kind):
    prefix, metrics = "/app/", "etcd_mvcc_"
    key, lease = "/app/key", 0

    def write(self, member, value):
        called(member, "kv/put", key=b64(self.key), value=b64(value), lease=self.lease)

    def read(self, member):
        pairs = called(member, "kv/range", key=b64(self.key)).get("kvs")
        return pairs and base64.b64decode(pairs[0]["value"]).decode()

    def remove(self, member):
        called(member, "kv/deleterange", key=b64(self.key))


class Lock(Key):
    prefix, lock = "/locks/", "/locks/job"
    key, lease = "/locks/job/1f", 0x1F

    def fill(self, member):
        called(member, "lease/grant", ID=self.lease, TTL=280)
        self.change(member)

    def remove(self, member):
        called(member, "lease/revoke", ID=self.lease)

    def beat(self, member):
        return member.renew(self.lease) > 0


class Znode(Kind):
    layer, prefix, private, metrics = "zookeeper", "/keel/zookeeper/", "/keel/zookeeper/", "keel_zookeeper_"
    path = "/shop/rate"

    @staticmethod
    def ask(member, *requests):
        with contextlib.closing(member.session()) as client:
            replies = client.pipeline([*requests, (wire.CLOSE,)])
        for reply in replies:
            if reply.error not in (0, wire.NO_NODE):
                assert reply.error >= -119, f"the error {reply.error} kills the connection thread of kazoo 2.8"
                raise Refused(reply.error)
        return [reply.value for reply in replies[:-1]]

    def fill(self, member):
        self.ask(member, wire.create("/shop"), wire.create(self.path, b"first", acl=[(27, "world", "anyone")]))

    def write(self, member, value):
        self.ask(member, (wire.SET, self.path, value, -1))

    def read(self, member):
        node, acl, parent = self.ask(member, (wire.GET, self.path, False), (wire.GET_ACL, self.path), (wire.CHILDREN2, os.path.dirname(self.path), False))
        assert parent is None or len(parent[0]) == parent[1].children == (node is not None), parent
        return node and (node[0].decode(), node[1].owner, acl[0])

    def remove(self, member):
        self.ask(member, (wire.DELETE, self.path, -1), (wire.DELETE, "/shop", -1))


class Ephemeral(Znode):
    path = lock = "/election/leader"

    def fill(self, member):
        self.client = member.session(timeout=280_000)
        self.client.create("/election")
        self.client.create(self.path, b"first", wire.EPHEMERAL)

    def remove(self, member):
        member.session(of=self.client).must(wire.CLOSE)

    def beat(self, member):
        # An expired session gets no answer until its nodes are deleted.
        resumed = eventually(lambda: member.session(of=self.client, timeout=280_000), ignoring=[ConnectionError])
        with contextlib.closing(resumed):
            return resumed.timeout > 0 and not resumed.is_closed()


class ConsulKey(Kind):
    layer, prefix, private, metrics = "discovery", "/consul/team/", "/keel/consul/sides/", "keel_consul_"
    path, query = "kv/team/key", "?flags=42"

    def write(self, member, value):
        assert accepted(member.consul.ask("PUT", self.path + self.query, value))

    def read(self, member):
        entries = accepted(member.consul.ask("GET", self.path))
        return entries and (base64.b64decode(entries[0]["Value"] or "").decode(), entries[0]["Flags"], entries[0].get("Session"))

    def remove(self, member):
        assert accepted(member.consul.ask("DELETE", self.path))


class Session(ConsulKey):
    prefix, private, lock = "/consul/jobs/", "/keel/consul/sessions/", "jobs/leader"
    path = "kv/jobs/leader"

    def fill(self, member):
        self.id = member.consul.session(TTL="140s")
        self.query = "?acquire=" + self.id
        self.change(member)

    def read(self, member):
        entry = super().read(member)
        return entry if entry and entry[2] else None

    def remove(self, member):
        assert accepted(member.consul.ask("PUT", f"{self.path}?release={self.id}"))
        assert accepted(member.consul.ask("PUT", "session/destroy/" + self.id))

    def beat(self, member):
        return bool(accepted(member.consul.ask("PUT", "session/renew/" + self.id)))


class Catalog(Kind):
    layer, prefix, private, metrics = "discovery", "/keel/services/web/", "/keel/consul/catalog/", "keel_consul_"

    def write(self, member, value):
        service = {"Name": "web", "Address": "127.0.0.2", "Port": 80, "Meta": {"v": value}, "Check": {"TTL": "280s", "Status": "passing"}}
        assert accepted(member.consul.ask("PUT", "agent/service/register", service))

    def read(self, member):
        found = accepted(member.consul.ask("GET", "health/service/web?passing"))
        return (found[0]["Service"]["Meta"], sorted(check["CheckID"] for check in found[0]["Checks"])) if found else None

    def remove(self, member):
        assert accepted(member.consul.ask("PUT", "agent/service/deregister/web"))

    def beat(self, member):
        answer = member.consul.ask("PUT", "agent/check/pass/service:web")
        return "does not have associated TTL" not in answer.text and bool(accepted(answer))

    def withdraw(self, member):
        assert accepted(member.consul.ask("PUT", "agent/service/maintenance/web?enable=true"))
        assert self.read(member) is None


class Eureka(Kind):
    layer, prefix, private, metrics = "discovery", "/keel/services/shop/", "/keel/consul/catalog/", "keel_eureka_"

    def write(self, member, value):
        instance = {"instanceId": "a", "app": "SHOP", "hostName": "h", "ipAddr": "127.0.0.3", "port": {"$": 81, "@enabled": "true"},
                    "metadata": {"v": value}, "leaseInfo": {"durationInSecs": 280}}
        assert accepted(member.eureka.ask("POST", "apps/SHOP", {"instance": instance}))

    def read(self, member):
        found = accepted(member.eureka.ask("GET", "apps/SHOP"))
        return found and [(each["instanceId"], each["status"], each["metadata"]) for each in found["application"]["instance"]]

    def remove(self, member):
        assert accepted(member.eureka.ask("DELETE", "apps/SHOP/a"))

    def beat(self, member):
        return bool(accepted(member.eureka.ask("PUT", "apps/SHOP/a")))

    def withdraw(self, member):
        assert accepted(member.eureka.ask("PUT", "apps/SHOP/a/status?value=OUT_OF_SERVICE"))
        assert self.read(member)[0][1] == "OUT_OF_SERVICE"


class Config(Kind):
    layer, prefix = "config", "/config/web/"

    def write(self, member, value):
        os.makedirs("conf", exist_ok=True)
        write("conf/app.txt", value)
        commanded(member, "config", "apply", "conf", self.prefix)

    def read(self, member):
        status, text = member.get(f"/v3/config/release?prefix={self.prefix}&instance=i")
        if status not in (200, 404):
            raise Refused(text)
        return json.loads(text).get("files") or None

    def remove(self, member):
        commanded(member, "del", "--prefix", self.prefix)


class Token(Kind):
    def fill(self, member):
        called(member, "auth/user/add", name="app", password="pw")
        self.change(member)

    def write(self, member, value):
        commanded(member, "token", "create", "app", "--note", value)

    def read(self, member):
        return called(member, "keel/token/list").get("tokens")

    def remove(self, member):
        for token in self.read(member):
            commanded(member, "token", "revoke", base64.b64decode(token["hash"])[:8].hex())


KINDS = {name: kind for name, kind in list(globals().items()) if isinstance(kind, type) and issubclass(kind, Kind) and kind is not Kind}
