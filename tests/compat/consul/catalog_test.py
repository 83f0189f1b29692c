"""One catalog for all protocols."""

from discovery import Answer, DiscoveryCase, dig
from harness import KEELCTL, eventually

PASSING = {"TTL": "1h", "Status": "passing"}


class CatalogTest(DiscoveryCase):
    def test_an_instance_from_consul_is_found_by_every_reader_until_it_fails(self):
        member = self.member()
        api = member.consul.but("127.0.0.2")
        api.register("Web", Port=80, Tags=["v1.2"], Meta={"zone": "a"}, Weights={"Passing": 3, "Warning": 1}, Check=PASSING)
        self.assertEqual(member.do("service", "resolve", "web", "--tag=zone=a"), "127.0.0.2:80\n")
        # Apply makes these bytes, so members of different versions must agree on them.
        metadata = '"metadata":{"v1.2":"","zone":"a"}'
        for prefix, value in {
            "web/127.0.0.2:80": '{"Addr":"127.0.0.2:80","Metadata":{"health":"passing",' + metadata + ',"retained":false,"weight":3},"Op":0}',
            "/skydns/internal/keel/web/": '{"host":"127.0.0.2","port":80,"ttl":5,"weight":300}',
            "/keel/services/web/127.0.0.2:80": '{"address":"127.0.0.2:80","health":"passing","id":"Web",' + metadata
                                               + ',"node":"127.0.0.2","output":"","retained":false,"service":"web","weight":3'
                                               + ',"name":"Web","checks":{"service:Web":"passing"}}',
        }.items():
            self.assertEqual(member.do("get", "--prefix", "--print-value-only", prefix), value + "\n")
        self.assertEqual(member.dig("v1.2.web.service.consul", "SRV"), ["1 3 80 127.0.0.2.node.dc1.consul."])
        api.put("agent/check/warn/service:Web")
        self.assertEqual((api.get("health/service/web?passing"), member.dig("web.keel.internal")), ([], ["127.0.0.2"]))
        self.assertRegex(member.do("service", "list", "Web"), r"warning .* Web .* 127.0.0.2 .* service:Web=warning")
        self.assertRegex(member.do("service", "list"), r"Web\W+0\W+0\W+0\W+1")
        api.put("agent/check/fail/service:Web?note=disk+full")
        self.assertRegex(member.do("service", "list", "web"), "failing.*disk full")
        self.assertEqual(member.eureka.get("apps/WEB")["application"]["instance"][0]["status"], "DOWN")
        self.assertEqual(member.dig("web.service.consul") + member.keys("/skydns/"), [])
        eventually(lambda: not member.keys("web/"))
        api.put("agent/service/deregister/Web")
        self.assertEqual((member.keys(""), member.do("lease", "list")), ([], "found 0 leases\n"))

    def test_an_instance_from_keelctl_is_found_by_consuls_clients(self):
        member = self.member()
        waiting = member.consul.watch("catalog/services")
        program = self.spawn("run.log", KEELCTL, f"--endpoints={member.url}", "service", "run", "db", "--port=5432", "--tag=zone=a", "--ttl=60")
        self.assertEqual(Answer(waiting).value, {"consul": [], "db": ["zone=a"]})
        (entry,) = eventually(lambda: member.consul.get("health/service/db?passing&filter=Service.Meta.zone==a"))
        self.assertEqual((entry["Service"]["Address"], entry["Service"]["Port"]), ("127.0.0.1", 5432))
        self.assertEqual(member.consul.get("agent/services"), {})
        program.terminate()
        eventually(lambda: member.consul.get("health/service/db") == [])

    def test_two_ids_may_share_an_address(self):
        member = self.member()
        member.consul.register("web", ID="a", Port=80)
        member.consul.register("web", ID="b", Port=80)
        member.consul.register("web", ID="failing", Port=80, Check={"TTL": "1h"})
        for leaving in "a", "b":
            self.assertEqual(member.do("service", "resolve", "web"), "127.0.0.1:80\n")
            self.assertEqual(len(member.dig("web.service.consul", "SRV")), 1)
            member.consul.put(f"agent/service/deregister/{leaving}")
        self.assertEqual((list(member.consul.get("agent/services")), member.dig("web.service.consul")), (["failing"], []))

    def test_a_name_with_capitals_is_found_in_any_spelling(self):
        member = self.member()
        waiting = member.consul.watch("health/service/payroll")
        member.await_waiters(1)
        for name in "PayRolls", "payRoll":
            member.do("put", f"/keel/services/{name}/127.0.0.2:80", "{}")
        Answer(waiting)
        self.assertEqual([entry["ServiceName"] for entry in member.consul.get("catalog/service/PAYROLL")], ["payRoll"])
        self.assertEqual(len(member.eureka.get("apps/PAYROLL")["application"]["instance"]), 1)
        self.assertEqual(member.dig("payroll.service.consul"), ["127.0.0.2"])
        waiting = member.consul.watch("health/service/payroll")
        member.do("del", "/keel/services/payRoll/127.0.0.2:80")
        self.assertEqual(Answer(waiting).value, [])

    def test_dns_has_tags_weights_nodes_and_aliases(self):
        member = self.member()
        api = member.consul
        api.register("web", ID="a", Address="127.0.0.2", Tags=["new", "v1.2"], Meta={"new": "no"}, Weights={"Passing": 1000})
        api.register("web", ID="b", Address="127.0.0.3", Meta={"new": ""}, Weights={"Passing": 5000})
        api.register("loop", Address="loop.service.consul")
        api.register("alias", Address="db.rack.node.consul")
        api.register("url", Address="https://shop.example/a#b", Port=443)
        api.put("catalog/register", {"Node": "DB.rack", "Address": "127.0.0.9", "NodeMeta": {"a": "b"}})
        for question, expected in {
            "new.web.service.consul": ["127.0.0.2"],
            "web.keel.internal SRV": ["1 13107 0 7f000002.addr.keel.internal.", "1 65535 0 7f000003.addr.keel.internal."],
            "alias.service.consul": ["127.0.0.9", "db.rack.node.consul."],
            "loop.service.consul": ["loop.service.consul."],
            "url.service.consul": [],
            "db.rack.node.dc1.consul TXT": ['"a=b"'],
            "9.0.0.127.in-addr.arpa PTR": ["db.rack.node.dc1.consul."],
            "consul NS": ["127.0.0.1.node.dc1.consul."],
        }.items():
            self.assertEqual(member.dig(*question.split()), expected, question)
        for port in 1, 2:
            api.register("front", ID=f"front{port}", Address="web.service.consul", Port=port)
        lines = dig(member.dns, "front.service.consul", "SRV", "+additional")
        self.assertEqual([line.split()[-1] for line in lines if line.startswith("web.")], ["127.0.0.2", "127.0.0.3"])
        for name, status in {"2.web.service": "NOERROR", "rack.node": "NOERROR", "db.node": "NXDOMAIN"}.items():
            self.assertIn(status, "".join(dig(member.dns, name + ".consul", style="+comments")), name)
        self.assertEqual((api.get("catalog/service/url")[0]["ServiceAddress"], member.keys("url/")), ("https://shop.example/a#b", []))

    def test_a_caller_reads_its_own_node(self):
        member = self.member()
        api = member.consul.but("127.0.0.2", Accept_Encoding="gzip")
        self.assertEqual(api.get("catalog/node/" + api.get("agent/self")["Config"]["NodeName"])["Services"], {})
        self.assertIsNone(member.consul.get("catalog/node/127.0.0.2"))
        api.register("web", Tags=["x" * 2000], Check=PASSING)
        first = api.ask("GET", "agent/service/web")
        self.assertEqual([first.headers["Content-Encoding"], api.but(Accept_Encoding="gzip;q=0").ask("GET", "agent/service/web").headers["Content-Encoding"]], ["gzip", None])
        known = "agent/service/web?hash=" + first.headers["X-Consul-ContentHash"]
        self.assertEqual(api.get(known + "&wait=10ms"), first.value)
        waiting = api.send("GET", known)
        member.await_waiters(1)
        api.put("agent/check/warn/service:web")
        self.assert_refused(api.ask("GET", "agent/health/service/name/web?format=text"), 429, "warning")
        api.register("web", Port=81)
        self.assertEqual(Answer(waiting).value["Port"], 81)
