"""Limits and the audit log go by what a layer's request really does, and no request makes a large entry."""

import json
import random

from harness import b64, eventually, read
from protocols import LayersCase, wire


class ChargesTest(LayersCase):
    def test_a_user_without_rights_spends_no_rate(self):
        member = self.member()
        member.consul.register("pay", Check={"TTL": "10m"})
        for prefix in "/consul/pay/", "/keel/services/pay/":
            member.do("namespace", "set", prefix, "--requests-per-second=1")
        member.enable_auth()
        token = member.ctl("--user=root:pw", "token", "create", "bob").stdout.decode().strip()
        for _ in range(3):
            consul, eureka = (api.but(X_Consul_Token=token) for api in (member.consul, member.eureka))
            answers = [consul.ask("GET", "kv/pay/?recurse"), consul.ask("GET", "health/service/pay"), eureka.ask("GET", "apps/PAY"),
                       consul.ask("PUT", "agent/service/deregister/pay"), consul.ask("PUT", "agent/check/deregister/service:pay")]
            self.assertEqual([answer.status for answer in answers], [404, 200, 404, 403, 403])
        for prefix in "/consul/pay/", "/keel/services/pay/":
            self.assertEqual(member.metric(f'keel_namespace_requests_total{{prefix="{prefix}"}}'), 0)

    def test_a_service_pays_for_its_registrations(self):
        member = self.member()
        api, check = member.consul, {"TTL": "10m", "Notes": "n" * 7000}
        member.do("namespace", "set", "/keel/services/shop/", "--max-bytes=20KB")
        statuses = [api.ask("PUT", "agent/service/register", {"Name": "Shop", "ID": name, "Check": check}).status for name in "abca"]
        self.assertEqual(statuses, [200, 200, 429, 200])
        self.assertEqual(api.ask("PUT", "agent/check/register", {"Name": "more", "ServiceID": "a", **check}).status, 429)
        for path in "check/pass/service:a", "service/maintenance/a?enable=true", "check/deregister/service:a", "service/deregister/b":
            api.put("agent/" + path)
        self.assertEqual(member.metric('keel_namespace_requests_total{prefix="/keel/services/shop/"}'), 9)

    def test_a_release_passes_a_full_namespace_unless_it_stores_more(self):
        member = self.member()
        session = member.consul.session()
        member.consul.put(f"kv/lock?acquire={session}", "holder")
        member.do("namespace", "set", "/consul/", "--max-bytes=1")
        self.assertEqual([member.consul.ask("PUT", f"kv/lock?release={session}", value).status for value in ("x" * 1000, "holder")], [429, 200])

    def test_a_refused_put_is_not_stored(self):
        member, noise = self.member("--quota-backend-bytes=1000000"), random.Random(1)
        calls = {f"{number:02}": member.consul.send("PUT", f"kv/{number:02}", noise.randbytes(50_000)) for number in range(60)}
        statuses = {key: call.getresponse().status for key, call in calls.items()}
        for call in calls.values():
            call.close()
        # During one slow sync, all of these puts are admitted before the first counts.
        statuses["last"] = member.consul.ask("PUT", "kv/last", noise.randbytes(50_000)).status
        self.assertEqual(set(statuses.values()), {200, 429})
        self.assertEqual(member.consul.get("kv/?keys"), [key for key, status in statuses.items() if status == 200])

    def test_the_audit_log_has_the_real_keys_and_outcomes(self):
        member = self.member("--audit-log=audit")
        api, client = member.consul, member.session()
        client.pipeline([wire.create("/closed", acl=[(31, "digest", wire.DIGEST)]), (wire.SET, "/closed", b"", -1), wire.create("/no/parent"),
                         wire.multi([wire.create("/undone"), wire.create("/closed/a")]), wire.create("/own", flags=wire.EPHEMERAL),
                         (wire.GET, "/closed", False), (wire.CLOSE,)])
        session = api.session()
        for path in f"kv/lock?acquire={session}", "kv/lock?cas=0", f"session/destroy/{session}":
            api.put(path)
        for name in "one", "replaced", "all":
            api.register(name)
        api.put("agent/service/deregister/one")
        api.register("other", ID="replaced")
        api.put("catalog/deregister", {"Node": "127.0.0.1"})
        member.stop()
        lines = [json.loads(line) for line in read("audit").splitlines()]
        expected = {"//closed": "ok denied denied", "//parent": "error", "//undone": "denied", "nodes//own": "ok ok", "/consul/lock": "ok error ok",
                    "/services/one/": "ok ok", "/services/replaced/": "ok ok", "/services/all/": "ok ok"}
        found = {end: " ".join(line["outcome"] for line in lines if any(each["key"].endswith(end) for each in line.get("keys", []))) for end in expected}
        self.assertEqual(found, expected)
        self.assertRegex(member.ctl("audit", "audit", "--rpc=deregister").stdout.decode(), " deregister .*/keel/services/one/")


class StepsTest(LayersCase):
    def test_a_large_tree_of_keys_goes_in_steps(self):
        member = self.member("--max-txn-ops=5000")
        for folder in "abc":
            member.must("kv/txn", success=[{"request_put": {"key": b64(f"/consul/t/{folder}/{number}")}} for number in range(5000)])
        before = member.revision()
        refused = member.consul.ask("PUT", "txn", [{"KV": {"Verb": "delete-tree", "Key": "t/"}}])
        self.assertEqual((refused.status, "?recurse" in refused.text, member.revision()), (400, True, before))
        self.assertIs(member.consul.must("DELETE", "kv/t/?recurse"), True)
        self.assertEqual((member.keys("/consul/"), member.revision()), ([], before + 2))

    def test_a_crowded_node_changes_in_steps(self):
        member = self.member()
        for port in range(1, 41):
            member.consul.register("web", ID=str(port), Port=port, Checks=[{"TTL": "10m", "Status": "passing", "Notes": "n" * 8000}] * 30)
        before = member.revision()
        member.consul.put("agent/maintenance?enable=true")
        self.assertEqual(member.do("get", "--prefix", "/keel/services/", f"--rev={before + 1}").count('"failing"'), 17)
        member.kill()
        member.up()
        eventually(lambda: member.do("get", "--prefix", "/keel/services/").count('"failing"') == 40)
        member.consul.put("catalog/deregister", {"Node": "127.0.0.1"})
        self.assertEqual([key for key in member.keys("/keel/consul/") if "/departures/" not in key] + member.keys("/keel/services/"), [])

    def test_a_session_with_large_nodes_ends_in_steps(self):
        member = self.member()
        client = member.session()
        for number in range(60):
            client.create(f"/{number}", bytes(1_000_000), wire.EPHEMERAL)
        before = member.revision()
        client.must(wire.CLOSE)
        self.assertEqual((member.revision(), member.session().children("/")), (before + 2, ["zookeeper"]))
