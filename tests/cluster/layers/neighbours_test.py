"""The use of one protocol changes nothing for the clients of another."""

import base64
import concurrent.futures
import itertools
import json
import random

from harness import b64, eventually
from protocols import LayersCase, wire

KEYS = ["/a", "/keel/a", "/keel/consul", "/keel/consul0", "/keel/m", "/keel/zookeeper-", "/keel/zookeeper0", "z"]
WIDE = [("\0", "\0"), ("/", "0"), ("/keel/", "/keel0"), ("/a", "/keel/zookeeper/nodes0"), ("/keel/d", "\0")]


def span(first, end):
    return {"key": b64(first), "range_end": b64(end)}


def without_headers(answer):
    return json.loads(json.dumps(answer), object_hook=lambda fields: {name: value for name, value in fields.items() if name != "header"})


def keys_in(pairs):
    return [base64.b64decode(pair["key"]).decode() for pair in pairs]


class NeighboursTest(LayersCase):
    def filled(self, *flags):
        member = self.member(*flags)
        for number, key in enumerate(KEYS):
            member.must("kv/put", key=b64(key), value=b64(str(number * 3 % 8)))
        return member

    def test_only_one_of_many_wide_compares_finds_the_last_key(self):
        member = self.member()
        member.session().create("/node")
        take = {"compare": [{**span("/", "0"), "target": "VERSION", "result": "GREATER"}], "success": [{"request_delete_range": span("/", "0")}]}
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for key in ["/a", "/z"] * 5:
                member.must("kv/put", key=b64(key))
                answers = pool.map(lambda _: member.must("kv/txn", **take, failure=[{"request_range": {"key": b64("x")}}]), range(8))
                self.assertEqual(sorted(kind for answer in answers for kind in answer["responses"][0]), ["response_delete_range"] + ["response_range"] * 7)

    def test_wide_requests_get_the_answers_of_a_store_without_layers(self):
        plain, shared = self.filled(), self.filled()
        revision = plain.revision()
        client, session = shared.session(), shared.consul.session()
        client.create("/node")

        def compare(method, **body):
            self.assertEqual(*(without_headers(member.must(method, **body)) for member in (plain, shared)), body)

        orders = {}, {"sort_order": "DESCEND"}, {"sort_target": "VALUE", "sort_order": "ASCEND"}, {"count_only": True}
        for keys, order, limit, at in itertools.product(WIDE, orders, (0, 1, 4), (0, revision - 1)):
            compare("kv/range", **span(*keys), **order, limit=limit, revision=at)
        for keys in reversed(WIDE):
            unchanged = [{**span(*keys), "target": "MOD", "result": "LESS", "mod_revision": revision + 1}]
            read, delete = {"request_range": span(*keys)}, {"request_delete_range": {**span(*keys), "prev_kv": True}}
            compare("kv/txn", compare=unchanged, success=[read])
            compare("kv/txn", compare=unchanged, success=[read, {"request_txn": {"success": [delete]}}, read])
            for _ in "no key", "one key":
                for test in {"target": "VERSION", "result": "GREATER"}, {"target": "VALUE", "value": b64("v")}:
                    compare("kv/txn", compare=[{**span(*keys), **test}], success=[{"request_delete_range": {"key": b64("absent")}}])
                for member in plain, shared:
                    member.must("kv/put", key=b64("/keel/e"), value=b64("v"))
            compare("kv/deleterange", key=b64("/keel/e"))
        for key in KEYS:
            compare("kv/put", key=b64(key))
        self.assertEqual(keys_in(shared.must("kv/deleterange", **span("/", "0"), prev_kv=True)["prev_kvs"]), KEYS[:-1])
        self.assertIn("node", client.children("/"))
        self.assertIn(f"/keel/consul/sessions/{session}", shared.keys("/keel/consul"))

    def test_wide_watches_and_old_revisions_outlast_the_history_of_the_tree(self):
        member = self.filled()

        def watch():
            connection = member.send("watch", body={"create_request": {**span("\0", "\0"), "start_revision": 2}})
            self.addCleanup(connection.close)
            answers = (json.loads(line)["result"] for line in connection.getresponse())
            return (event["kv"] for answer in itertools.takewhile(lambda each: not each.get("canceled"), answers) for event in answer.get("events", []))

        live = watch()
        member.session().pipeline([wire.create("/node")])
        member.do("put", "last", "")
        member.do("namespace", "set", "/keel/zookeeper/", "--history=1s")
        old_tree = "get", "--prefix", "/keel/zookeeper/", "--rev=2"
        eventually(lambda: "compacted" in member.ctl(*old_tree).text)
        for events in live, watch():
            self.assertEqual(keys_in(itertools.islice(events, len(KEYS) + 1)), [*KEYS, "last"])

        member.do("snapshot", "save", "backup", "--format=etcd")
        member.stop()
        member.do("snapshot", "restore", "backup", "--data-dir=restored", f"--name={member.name}",
                  f"--initial-cluster={member.name}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")
        member.up("--data-dir=restored")
        self.assertEqual(member.do("get", "--prefix", "/", "--rev=3", "--keys-only").split(), KEYS[:2])
        self.assert_refused(member.ctl(*old_tree), "compacted")

    def test_only_the_automatic_namespace_gives_way_to_a_wider_one(self):
        member = self.member()
        member.session()
        member.do("namespace", "set", "/app/")
        self.assert_refused(member.ctl("namespace", "set", "/"), "overlap")
        member.do("namespace", "show", "/keel/zookeeper/")
        for words in "remove /app/", "set /", "remove /", "set /keel/zookeeper/ --history=5m --max-keys=100":
            member.do("namespace", *words.split())
        self.assert_refused(member.ctl("namespace", "set", "/"), "overlap")

    def test_the_switch_opens_private_records(self):
        member = self.member("--open-layer-records")
        member.do("put", "/keel/consul/mine", "")
        self.assertEqual(member.keys("/"), ["/keel/consul/mine"])
        self.assertEqual((member.do("del", "--prefix", "/"), member.do("del", "/keel/consul/mine")), ("0\n", "1\n"))

    def test_rewrites_at_all_members_cost_only_their_own_history(self):
        members, noise = self.cluster("--quota-backend-bytes=6000000", "--election-timeout=2500"), random.Random(1)
        members[0].do("namespace", "set", "/consul/kept/", "--history=24h")
        for value in "old", "new":
            members[0].consul.put("kv/kept/a", value)
            members[0].do("put", "/app", value)
        clients = [member.session() for member in members]
        clients[0].create("/node")
        for member, client in list(zip(members, clients, strict=True)) * 30:
            member.consul.put("kv/large", noise.randbytes(100_000))
            client.must(wire.SET, "/node", noise.randbytes(100_000), -1)
        for member, key in itertools.product(members, ("/app", "/consul/kept/a")):
            self.assertEqual(member.do("get", key, "--rev=3", "--print-value-only"), "old\n")

    def test_deleted_catalog_records_come_back(self):
        member = self.member()
        member.consul.register("quiet", Port=1)
        member.consul.register("web", Port=2, Check={"TTL": "10m", "Status": "passing"})
        member.do("del", "--prefix", "/")
        member.consul.put("agent/check/pass/service:web")
        self.assertEqual(member.consul.checks("web"), {"web": "passing"})
        eventually(lambda: member.dig("quiet.service.consul") == ["127.0.0.1"])
