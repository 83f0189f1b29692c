"""Sends the same random requests to Keel and to Consul, and compares the answers. $KEEL_SEED chooses the requests."""

import contextlib
import json
import operator
import os
import random
import re
import urllib.parse

from discovery import Agent, DiscoveryCase, dig
from harness import b64, eventually

KEYS = ["a", "ab", "a/b", "a/c/d", "a/c/", "b"]
VERBS = ["set", "cas", "lock", "unlock", "get", "get-tree", "check-index", "check-session", "check-not-exists", "delete", "delete-tree", "delete-cas"]
HEALTHS = ["passing", "passing", "warning", "critical"]
UNKNOWN_SESSION = "00000000-0000-0000-0000-000000000000"
COMPARISONS = ["x in Service.Tags", 'Service.Tags not contains "y"', "Service.Tags is empty", "Service.Meta is not empty", "Service.Port == 80",
               'Service.Meta["env"] != prod', "Service.Meta.env == `prod`", "env not in Service.Meta", "Checks.Status != passing",
               "Checks.Status == warning", 'Service.ID matches "[12]$"', "Node.Node not matches `^e`", "ex in Node.Node"]


class Side:
    """One server. It has its own sessions and indexes, so requests and answers name those by placeholders."""

    def __init__(self, api):
        self.api, self.sessions, self.step, self.first_seen = api, {"<session0>": UNKNOWN_SESSION}, 0, {}

    def fill(self, text):
        text = re.sub(r"<session\d+>", lambda found: self.sessions.get(found[0], UNKNOWN_SESSION), text)
        return re.sub(r'"?<index of (.*?)>"?', lambda found: str((self.api.poll("kv/" + found[1]) or [{"ModifyIndex": 0}])[0]["ModifyIndex"]), text)

    def ask(self, method, path, body):
        answer = self.api.ask(method, self.fill(path), self.fill(body if isinstance(body, str) else json.dumps(body)))
        if path == "session/create" and answer.status == 200:
            self.sessions[f"<session{len(self.sessions)}>"] = answer.value["ID"]
        text = re.sub(r"modify index \d+ != \d+", "", json.dumps(answer.value))
        if path == "txn" and any(op["KV"]["Verb"] in ("set", "cas", "lock") for op in body):
            # For a write that changes nothing, Consul reports an index that the key does not get. The next list has the stored one.
            text = re.sub(r'"ModifyIndex": \d+', '"ModifyIndex": 0', text)
        for placeholder, session in self.sessions.items():
            text = text.replace(session, placeholder)
        return answer.status, (self.normal_keys if path.startswith(("kv/", "txn")) else normal_catalog)(json.loads(text))

    def normal_keys(self, value):
        """Replaces each index by the step at which it appeared. Drops the fields that only a read-only txn has."""
        if isinstance(value, list):
            return [self.normal_keys(each) for each in value]
        if not isinstance(value, dict):
            return value
        return {name: self.first_seen.setdefault(field, self.step) if name in ("CreateIndex", "ModifyIndex") else self.normal_keys(field)
                for name, field in value.items() if name not in ("Index", "LastContact", "KnownLeader", "ConsistencyLevel")}


def normal_catalog(value):
    """Drops the differences that docs/consul.md lists: order, indexes, empty fields, and what an agent says of itself."""
    if isinstance(value, list):
        return sorted(map(normal_catalog, value), key=lambda each: json.dumps(each, sort_keys=True))
    if not isinstance(value, dict):
        return value
    dropped = {"CreateIndex", "ModifyIndex", "TaggedAddresses", "ServiceTaggedAddresses", "Proxy", "ServiceProxy", "consul-network-segment"}
    dropped |= {"ID"} if "Datacenter" in value else {"Output"} if value.get("CheckID") == "serfHealth" else set()
    fields = {name: normal_catalog(field) for name, field in value.items() if name not in dropped}
    return {name: field for name, field in fields.items() if field or name.islower()}


class DifferentialTest(DiscoveryCase):
    def setUp(self):
        super().setUp()
        self.server = self.member()
        self.consul, self.keel = Side(self.real_consul()), Side(self.server.consul)
        seed = int(os.environ.get("KEEL_SEED", "1"))
        print(f"KEEL_SEED={seed}")
        self.random, self.history = random.Random(seed), []
        self.pick = lambda *choices: self.random.choice(choices)

    def both(self, method, path, body=""):
        if method != "GET":
            self.history.append(f"{method} {path} {body}")
            self.consul.step = self.keel.step = len(self.history)
        expected, answer = self.consul.ask(method, path, body), self.keel.ask(method, path, body)
        if answer != expected and method == "GET" and path.startswith(("health/", "catalog/")):
            with contextlib.suppress(AssertionError):  # Consul's catalog may lag behind its agent.
                eventually(lambda: self.consul.ask(method, path, body) == answer, seconds=20)
                return
        self.assertEqual(answer, expected, "\n".join(["", *self.history[-8:], f"differs: {path}"]))

    def session(self):
        return f"<session{max(0, len(self.keel.sessions) - self.random.randint(1, 3))}>"

    def operation(self):
        key = self.pick(*KEYS)
        return {"Verb": self.pick(*VERBS), "Key": key, "Value": self.pick(None, b64("v")), "Flags": self.pick(0, 0, 2**64 - 1),
                "Index": self.pick(0, 1, f"<index of {key}>", f"<index of {key}>"), "Session": self.session()}

    def test_keys_and_sessions(self):
        for _ in range(1000):
            op = self.operation()
            path, cas, session = f"kv/{op['Key']}?flags={op['Flags']}", f"&cas={op['Index']}", op["Session"]
            self.both(*self.pick(
                *[("PUT", path + self.pick("", cas, f"&acquire={session}", f"&acquire={session}", f"&release={session}"), self.pick("", "v", "w"))] * 5,
                *[("PUT", "txn", [{"KV": self.operation()} for _ in range(self.random.randint(1, 3))])] * 4,
                ("DELETE", path + self.pick("", cas, "&recurse")),
                ("GET", path + self.pick("", "&raw", "&recurse", "&keys", "&keys&separator=/", "&dc=other", "&stale&consistent", "&index=x")),
                ("PUT", "session/create", {"behavior": self.pick("release", "delete", "delete", "x"), "TTL": self.pick("", "1h", "1h", "1s"), "LockDelay": "0s"}),
                self.pick(("PUT", f"session/destroy/{session}"), ("PUT", f"session/renew/{session}"), ("GET", f"session/info/{session}"), ("GET", "session/list")),
            ))
            self.both("GET", "kv/?recurse")

    def expression(self, depth=2):
        if depth == 0:
            return self.pick("", "not ") + self.pick(*COMPARISONS)
        return self.pick("{}", "{} and {}", "{} or {}", "not ({} or {})").format(self.expression(depth - 1), self.expression(depth - 1))

    def test_services_and_checks(self):
        for _ in range(200):
            number = self.random.randrange(4)
            name, id_ = ("web", "db")[number % 2], f"i{number}"
            service = {"ID": id_, "Port": self.pick(0, 80), "Address": self.pick("", "127.0.0.7"), "Tags": [[], ["x"], ["x", "y"], ["y"]][number],
                       "Meta": self.pick(None, {"env": "prod"}, {"env": "test"}), "Weights": self.pick(None, {"Passing": 3, "Warning": 2})}
            check = self.pick(f"service:{id_}", f"service:{id_}:1", f"extra{number}")
            self.both("PUT", *self.pick(
                *[("agent/service/register" + self.pick("", "?replace-existing-checks"), {**service, "Name": name, "Checks": [{"TTL": "1h"}] * self.random.randrange(3)})] * 3,
                *[(f"agent/check/{self.pick('pass', 'pass', 'warn', 'fail')}/{check}",)] * 4,
                (f"agent/service/deregister/{id_}",),
                (f"agent/check/deregister/{check}",),
                ("agent/check/register", {"Name": f"extra{number}", "TTL": "1h", "ServiceID": id_ if number else ""}),
                (f"agent/{self.pick('maintenance', f'service/maintenance/{id_}')}?enable={self.pick('true', 'false', 'false')}&reason=work",),
                ("catalog/register", {"Node": "external", "Address": self.pick("127.0.0.8", "127.0.0.9"), "NodeMeta": {"rack": self.pick("1", "2")},
                                      "Service": {**service, "ID": id_, "Service": name}, "Check": {"Name": id_, "ServiceID": id_, "Status": self.pick(*HEALTHS)}}),
                ("catalog/deregister", {"Node": "external", **self.pick({}, {"ServiceID": id_}, {"CheckID": id_})}),
            ))
            self.both("GET", f"health/service/{name}?" + self.pick("", "passing", "tag=x&tag=Y", "node-meta=rack:1"))
            self.both("GET", f"health/service/{name}?filter=" + urllib.parse.quote(self.expression()))
            self.both("GET", self.pick("catalog/services", f"catalog/service/{name}", f"health/checks/{name}", "health/state/critical",
                                       "catalog/node/external", "agent/services", "agent/checks", "health/service/web?filter=Unknown==1"))

    def same_dns(self, name, kind):
        def answers():
            return [dig(port, name, kind) for port in (self.server.dns, self.consul.api.dns)]

        with contextlib.suppress(AssertionError):  # Consul's catalog lags behind its agents, and a death takes time.
            eventually(lambda: operator.eq(*answers()), seconds=30)
            return
        self.assertEqual(*answers(), "\n".join(["", *self.history[-8:], f"differs: {name} {kind}"]))

    def test_hosts_their_deaths_and_dns(self):
        hosts = {n: (Agent(self, [self.server], n), self.real_consul(self.consul.api, n)) for n in (2, 3, 4)}
        for step in range(60):
            number, id_ = self.pick(*hosts), self.pick("web", "other")
            service = {"Name": "web", "ID": id_, "Port": 80 + len(id_), "Address": self.pick("", f"127.0.1.{number}"), "Check": {"TTL": "1h", "Status": "passing"},
                       "Tags": self.pick([], ["x"], ["X", "a=b"]), "Meta": self.pick(None, {"x": "y"}, {"x": ""}),
                       "Weights": self.pick(None, {"Passing": 9000, "Warning": 0})}
            path, body = self.pick(*[("service/register", service)] * 3, (f"service/deregister/{id_}", None),
                                   (f"check/{self.pick('pass', 'warn', 'fail')}/service:{id_}", None), (f"maintenance?enable={step % 4 == 0}", None))
            self.history.append(f"host{number} {path} {body}")
            self.assertEqual(*(api.ask("PUT", "agent/" + path, body).status for api in hosts[number]), self.history[-1])
            self.assertEqual(*(api.ask("GET", f"agent/health/service/id/{id_}").status for api in hosts[number]), self.history[-1])
            self.same_dns(self.pick("web", "web", "x.web", "a=b.web", "a-b.web", "_web._tcp") + ".service.consul", self.pick("A", "SRV"))
        for number, pair in hosts.items():
            for api in pair:
                api.put("agent/maintenance?enable=false")
                api.register("db", Port=5432)
                api.put(f"kv/{number}?acquire={api.session(Behavior='delete')}")
            self.same_dns(f"host{number}.node.consul", "A")
            self.same_dns(f"{number}.0.0.127.in-addr.arpa", "PTR")
        self.both("GET", "health/service/db")
        for api in *hosts[2], *hosts[3]:
            api.process.kill()
        eventually(lambda: self.server.dig("db.service.consul") == ["127.0.0.4"], seconds=15)
        self.same_dns("db.service.consul", "SRV")
        self.both("GET", "health/service/db")
        self.both("GET", "kv/?keys")


class ImportTest(DiscoveryCase):
    def test_keys_and_services_move_over(self):
        consul, member = self.real_consul(), self.member()
        keel, command = member.consul, ("import", "consul", f"--from=http://{consul.address}/")
        self.assertIn("--from-token", member.ctl(*command).text)
        for n in range(300):
            consul.put(f"kv/app/{n}?flags={n}", bytes(range(256)) * (2000 if n < 5 else 1))
        consul.put(f"kv/lock?acquire={consul.session()}")
        consul.register("web shop", ID="web", Port=80, Tags=["x"], Check={"TTL": "1h", "Status": "passing"})
        consul.put("catalog/register", {"Node": "external", "Address": "127.0.0.9", "Service": {"Service": "db"}})
        eventually(lambda: consul.checks("web%20shop"))
        keel.put("kv/app/7", "newer")
        self.assertEqual(json.loads(member.do(*command, "-w", "json")), {"keys": 300, "instances": 2, "existing": 1, "locks": 1, "checks": 1, "left_out": []})
        self.assertEqual(keel.get("kv/app/7?raw"), "newer")
        member.do(*command, "--overwrite")
        for path in "kv/app?recurse", "catalog/services", "catalog/service/db", "agent/services":
            self.assertEqual(normal_catalog(keel.get(path)), normal_catalog(consul.get(path)))
        keel.register("web shop", ID="web", Port=80, Check={"TTL": "1h"})
        consul.register("a/b")
        eventually(lambda: "a/b" in consul.get("catalog/services"))
        self.assertRegex(member.ctl(*command).text, "Left out: a/b on .*slash")
        self.assertEqual((keel.checks("web%20shop"), keel.checks("web%20shop", "Type")), ({"web": "passing"}, {"web": "ttl"}))

    def test_an_imported_instance_is_replaced_by_its_program_or_fails(self):
        consul, member = self.real_consul(), self.member()
        for n in 6, 7, 8:
            consul.register("web", ID=f"web-{n}", Address=f"127.0.0.{n}", Check={"TTL": "1h", "Status": "passing"})
        consul.register("unchecked")
        eventually(lambda: len(consul.checks("web")) == 3 and consul.get("catalog/service/unchecked"))
        member.consul.but("127.0.0.6").register("web", ID="web-6", Address="127.0.0.6")
        member.do("import", "consul", f"--from=http://{consul.address}", "--check-ttl=2s")
        member.consul.but("127.0.0.7").register("web", ID="web-7", Address="127.0.0.7")
        eventually(lambda: member.consul.checks("web") == {"web-8": "critical"} and member.consul.checks("unchecked") == {"unchecked": "critical"})
        self.assertEqual((len(member.consul.get("catalog/service/web")), member.dig("web.service.consul")), (3, ["127.0.0.6", "127.0.0.7"]))
