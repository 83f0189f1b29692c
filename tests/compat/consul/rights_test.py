"""Tokens, rights, TLS and the audit log at the ports for Consul and Eureka."""

import json
import os
import re
import shutil

from discovery import Agent, Answer, DiscoveryCase, Instance, Member
from eureka_test import document
from harness import (
    AUTHORITY,
    LOOPBACK,
    SOURCE,
    b64,
    certify,
    eventually,
    read,
    run,
    serving,
    write,
)

ROOT = "--user=root:pw"


class RightsTest(DiscoveryCase):
    """The users ann and bob each own the keys and the service of their name."""

    def setUp(self):
        super().setUp()
        self.server = self.member("--audit-log=audit.log")
        self.server.enable_auth()
        for user in "ann", "bob":
            for prefix in "/consul/", "/keel/services/", "/skydns/internal/keel/":
                self.server.do(ROOT, "role", "grant-permission", user, "readwrite", f"{prefix}{user}/", "--prefix")
        self.tokens = {user: self.token(user) for user in ("ann", "bob", "root")}
        self.ann, self.bob, self.root = (self.server.consul.but(X_Consul_Token=token["secret"]) for token in self.tokens.values())

    def token(self, user):
        return json.loads(self.server.do(ROOT, "token", "create", user, "-w", "json"))

    def test_a_name_with_capitals_needs_the_right_to_that_prefix_for_its_second_key(self):
        for api, keys in (self.ann, []), (self.root, ["Ann/127.0.0.1:80"]):
            api.register("Ann", Port=80)
            self.assertEqual(self.server.do(ROOT, "get", "--prefix", "--keys-only", "Ann/").split(), keys)

    def test_every_route_needs_a_token(self):
        routes = re.findall(r'\{"(GET|PUT|DELETE)", "([^"]+)"', read(SOURCE / "server/layers/discovery/consul/api.cc"))
        self.assertGreater(len(routes), 35)
        for method, path in routes:
            if path in ("status/leader", "status/peers", "catalog/datacenters"):
                self.assertTrue(self.server.consul.get(path))
                continue
            body = {"txn": [], "agent/service/register": {"Name": "x"}, "agent/check/register": {"Name": "x", "TTL": "1h"},
                    "agent/check/update/": {"Status": "passing"}}.get(path, {"Node": "x", "Address": "x"})
            for token, text in ("", "Permission denied"), ("wrong", "ACL not found"):
                with self.subTest(path):
                    self.assert_refused(self.server.consul.ask(method, f"{path}{'x' * path.endswith('/')}?enable=1&token={token}", body), 403, text)
        for request in "GET apps", "POST apps/WEB", "PUT apps/WEB/a", "DELETE apps/WEB/a", "PUT apps/WEB/a/metadata":
            self.assert_refused(self.server.eureka.ask(*request.split(), document()), 403, "Permission denied")

    def test_a_user_neither_sees_nor_changes_what_is_anothers(self):
        session = self.ann.session(TTL="1h")
        self.ann.put(f"kv/ann/a?acquire={session}", "v")
        self.ann.register("ann", Meta={"private": "yes"}, Check={"TTL": "1h", "Status": "passing"})
        self.bob.put("kv/bob/b")
        self.bob.register("bob")
        for path in "kv/?keys", "kv/?recurse", "catalog/services", "health/state/any", "health/service/ann", "agent/services", "agent/checks", "catalog/node/127.0.0.1":
            self.assertEqual(['"ann' in api.ask("GET", path).text for api in (self.ann, self.bob, self.root)], [True, False, True], path)
        self.assertEqual([len(api.get("session/list")) for api in (self.ann, self.bob, self.root)], [1, 0, 1])
        for request, body in [
            ("GET kv/ann/a", None), ("PUT kv/ann/a", "v"), ("DELETE kv/?recurse", None), (f"PUT kv/bob/b?acquire={session}", None),
            ("PUT txn", [{"KV": {"Verb": "set", "Key": "bob/b"}}, {"KV": {"Verb": "get-tree", "Key": "a"}}]),
            (f"PUT session/renew/{session}", None), (f"PUT session/destroy/{session}", None), ("GET agent/service/ann", None),
            ("PUT agent/service/register", {"Name": "ANN", "ID": "x"}), ("PUT agent/service/register", {"Name": "bob", "ID": "ann"}),
            ("PUT agent/service/register", {"Name": "bob", "Check": {"CheckID": "service:ann", "TTL": "1h"}}),
            ("PUT agent/check/register", {"Name": "x", "ServiceID": "ann", "TTL": "1h"}), ("PUT agent/check/pass/service:ann", None),
            ("PUT agent/check/deregister/service:ann", None), ("PUT agent/service/deregister/ann", None), ("PUT agent/maintenance?enable=1", None),
            ("PUT catalog/deregister", {"Node": "127.0.0.1"}), ("PUT catalog/register", {"Node": "127.0.0.1", "Address": "127.0.0.9"}),
        ]:
            with self.subTest(request):
                self.assert_refused(self.bob.ask(*request.split(), body), 403, "Permission denied")
        self.server.do("--user=bob:pw", "put", "/keel/services/bob/127.0.0.1:0", json.dumps({"node": "127.0.0.1", "id": "ann"}))
        self.assertNotIn("private", self.bob.ask("GET", "health/service/bob").text)
        eureka = self.server.eureka.but(Authorization="Basic " + b64("any:" + self.tokens["bob"]["secret"]))
        self.assertEqual([app["name"] for app in eureka.get("apps")["applications"]["application"]], ["BOB"])
        self.server.do(ROOT, "role", "revoke-permission", "ann", "/consul/ann/", "--prefix")
        self.assertEqual(self.ann.get("kv/?keys"), [])

    def test_a_team_neither_takes_nor_learns_anothers_id_vip_or_node(self):
        self.ann.but("127.0.0.2").register("ann", ID="one", Address="127.0.0.7")
        self.assertEqual([self.bob.ask("PUT", f"agent/service/deregister/{name}").status for name in ("one", "none")], [200, 200])
        self.bob.but("127.0.0.3").register("bob", ID="one", Address="127.0.0.7")
        self.assertEqual(self.ann.get("agent/service/one")["Service"], "ann")
        self.root.put("catalog/register", {"Node": "127.0.0.9", "Address": "127.0.0.9", "NodeMeta": {"private": "yes"}})
        self.server.do("--user=bob:pw", "put", "/keel/services/bob/127.0.0.9:1", "{}")
        self.assertNotIn("private", self.bob.ask("GET", "catalog/nodes").text)
        eureka = self.server.eureka.but(X_Consul_Token=self.tokens["bob"]["secret"])
        self.assertEqual(eureka.ask("PUT", "apps/ANN/none").status, 403)
        self.assertNotIn("ANN", eureka.ask("GET", "apps/delta").text)

        def statuses():
            names = {}, {"vipAddress": "bob,ANN"}, {"secureVipAddress": "ann"}, {"ipAddr": "127.0.0.9"}
            return [*(eureka.ask("POST", "apps/BOB", document(**{"app": "BOB", "vipAddress": "bob", **each})).status for each in names),
                    self.bob.ask("PUT", "catalog/register", {"Node": "127.0.0.9", "SkipNodeUpdate": True, "Service": {"Service": "bob"}}).status]

        self.assertEqual(statuses(), [204, 403, 403, 403, 403])
        self.server.stop()
        self.server.set("--discovery-open-names=true")
        self.assertTrue(self.server.start())
        self.assertEqual(statuses(), [204, 204, 204, 204, 200])

    def test_an_agent_needs_only_the_right_to_its_node(self):
        token = "--token=" + self.tokens["bob"]["secret"]
        self.assertRaisesRegex(AssertionError, "/keel/nodes/host2", Agent, self, [self.server], 2, token)
        self.server.do(ROOT, "role", "grant-permission", "bob", "readwrite", "/keel/nodes/host2")
        agent = Agent(self, [self.server], 2, token)
        self.assertEqual([agent.ask("PUT", f"kv/{user}/a").status for user in ("ann", "bob")], [403, 200])
        Instance(self).register(agent.but(X_Consul_Token=self.tokens["ann"]["secret"]), "ann")
        eventually(lambda: self.ann.get("health/service/ann?passing"))
        elsewhere = self.ann.but(X_Keel_Node="host2", X_Keel_Agent="other")
        self.assert_refused(elsewhere.ask("PUT", "agent/service/register", {"Name": "ann"}), 500, "not registered as its node")
        for secret in "misspelt", self.tokens["ann"]["secret"]:
            self.assertEqual([agent.but(X_Consul_Token=secret).ask("PUT", "agent/" + path).status for path in ("reload", "leave")], [403, 403])
        agent.but(X_Consul_Token=self.tokens["bob"]["secret"]).put("agent/leave")
        self.assertEqual((self.ann.get("catalog/service/ann"), agent.process.wait(60)), ([], 0))

    def test_a_restore_lets_no_waiting_change_take_anothers_instance(self):
        self.server.do(ROOT, "role", "grant-permission", "bob", "readwrite", "/keel/nodes/host2")
        agent = Agent(self, [self.server], 2, "--token=" + self.tokens["bob"]["secret"])
        self.server.do(ROOT, "snapshot", "save", "backup")
        agent.but(X_Consul_Token=self.tokens["ann"]["secret"]).register("ann")
        agent.flush()
        self.server.stop()
        agent.put("agent/service/deregister/ann")
        shutil.rmtree(self.server.name)
        self.server.do("snapshot", "restore", "backup", f"--data-dir={self.server.name}", "--advance-revision")
        self.assertTrue(self.server.start())
        eventually(lambda: "is refused now" in agent.log() and self.ann.poll("health/service/ann?passing"))

    def test_an_agent_removes_the_instance_of_a_deleted_file_without_its_token(self):
        self.server.do(ROOT, "role", "grant-permission", "bob", "readwrite", "/keel/nodes/host2")
        os.mkdir("d")
        write("d/a.json", json.dumps({"service": {"name": "ann", "check": {"ttl": "1h"}, "token": self.tokens["ann"]["secret"]}}))
        agent = Agent(self, [self.server], 2, "--config-dir=d", "--token=" + self.tokens["bob"]["secret"])
        eventually(lambda: self.ann.get("catalog/service/ann"))
        for path in "service/deregister/ann", "check/deregister/service:ann":
            self.assertEqual(agent.ask("PUT", "agent/" + path).status, 403)
        os.remove("d/a.json")
        agent.restart()
        eventually(lambda: not self.ann.get("catalog/service/ann"))

    def test_a_session_from_before_authentication_is_guarded_by_its_keys(self):
        self.server.do(ROOT, "auth", "disable")
        first, second = (self.server.consul.session(TTL="1h") for _ in range(2))
        for session in first, second:
            self.server.consul.put(f"kv/ann/{session}?acquire={session}")
        self.server.do("auth", "enable")

        def statuses(api, user, session):
            return [api.ask("PUT", path).status for path in (f"session/renew/{session}", f"kv/{user}/a?acquire={session}", f"session/destroy/{session}")]

        self.assertEqual([len(api.get("session/list")) for api in (self.ann, self.bob, self.root)], [2, 0, 2])
        self.assertEqual(statuses(self.bob, "bob", first), [403] * 3)
        self.assertEqual(statuses(self.ann, "ann", first), [200] * 3)
        self.server.stop()
        self.server.set("--consul-open-unowned-sessions=true")
        self.assertTrue(self.server.start())
        self.assertEqual(statuses(self.bob, "bob", second), [200] * 3)

    def test_a_token_lasts_until_it_is_revoked_or_its_user_goes(self):
        secret = "6f1c1f0a-52f7-4f0e-9d5b-0c7c6f1f8a11"
        self.server.do(ROOT, "token", "create", "ann", "--read-secret", "--note=moved", stdin=secret.encode() + b"\r\n")
        self.assertIn("32 or more", self.server.ctl(ROOT, "token", "create", "ann", "--read-secret", stdin=b"short\n").text)
        self.assertIn("permission denied", self.server.ctl("--user=ann:pw", "token", "create", "root").text)
        self.assertIn("keelctl token list", self.server.ctl(ROOT, "downgrade", "enable", "0.2").text)
        self.server.stop()
        self.server.start()
        second = self.server.consul.but(Authorization="Bearer " + secret)
        waiting = self.ann.watch("kv/ann/?keys")
        self.server.await_waiters(1)
        self.server.do(ROOT, "token", "revoke", self.tokens["ann"]["id"])
        second.put("kv/ann/a")
        self.assert_refused(Answer(waiting), 403, "ACL not found")
        self.assertEqual(second.get("kv/ann/?keys"), ["ann/a"])
        self.assertEqual(self.server.call("kv/range", secret, key=b64("/consul/ann/a"))["count"], "1")
        eventually(lambda: any(all(word in line for word in ("static_token", "consul/kv/", "/consul/ann/a")) for line in read("audit.log").splitlines()))
        self.assertEqual(run("grep", "-rl", secret, ".").stdout, b"")
        self.assertRegex(self.server.do(ROOT, "token", "list"), "ann.*moved")
        self.server.do(ROOT, "user", "delete", "ann")
        self.server.do(ROOT, "user", "add", "ann:pw")
        self.assert_refused(second.ask("GET", "agent/self"), 403, "ACL not found")


class PortTest(DiscoveryCase):
    def test_tls(self):
        certify("ca", AUTHORITY, by="ca")
        certify("root", LOOPBACK)
        member = Member(self, *serving("root"), "--client-cert-auth")
        member.set(f"--listen-consul-urls=https://{member.consul.address}", f"--listen-eureka-urls=https://{member.eureka.address}")
        self.assertTrue(member.start(), member.log())

        def statuses():
            return [member.get(path, port=api.port, certificate="root")[0] for api, path in ((member.consul, "/v1/kv/?keys"), (member.eureka, "/eureka/apps"))]

        self.assertEqual(statuses(), [200, 200])
        agent = Agent(self, [member], 2, "--cacert=ca.crt", "--cert=root.crt", "--key=root.key")
        agent.put("kv/a", "x" * 500000)
        self.assertEqual(agent.get("kv/a?raw"), "x" * 500000)
        member.enable_auth()
        self.assertEqual(statuses(), [403, 403])  # The certificate may be a proxy's, so it names no user.

    def test_a_foreign_page_is_refused(self):
        member = self.member()
        self.assert_refused(member.eureka.but(Origin="http://other.example").ask("POST", "apps/WEB", document()), 403, "--cors")
        self.assert_refused(member.consul.but(Host="other.example").ask("GET", "kv/a"), 421, "--host-whitelist")
        self.assertEqual(member.metric("keel_eureka_refusals_total"), 1)
