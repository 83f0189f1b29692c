"""One catalog for all protocols, and nodes without agents."""

from discovery import Answer, DiscoveryCase
from harness import KEELCTL, eventually

PASSING = {"TTL": "1h", "Status": "passing"}


def nodes(api, service):
    return [entry["Node"] for entry in api.get(f"catalog/service/{service}")]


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
                                               + ',"node":"127.0.0.2","output":"","retained":false,"service":"web","weight":3}',
        }.items():
            self.assertEqual(member.do("get", "--prefix", "--print-value-only", prefix), value + "\n")
        self.assertEqual(member.dig("v1.2.web.service.consul", "SRV"), ["1 300 80 7f000002.addr.dc1.consul."])
        api.put("agent/check/warn/service:Web")
        self.assertEqual((api.get("health/service/web?passing"), member.dig("web.keel.internal")), ([], ["127.0.0.2"]))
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

    def test_the_node_is_the_callers_address(self):
        api = self.member("--consul-trusted-proxies=127.0.0.8/30").consul
        for source in "127.0.0.2", "127.0.0.9":
            api.but(source, X_Forwarded_For="127.0.0.66, 127.0.0.3, 127.0.0.10").register("web", Port=80, Check=PASSING)
        self.assertEqual(nodes(api, "web"), ["127.0.0.2", "127.0.0.3"])
        self.assertEqual([len(api.but(f"127.0.0.{n}").get("agent/services")) for n in (1, 2, 3)], [0, 1, 1])
        self.assert_refused(api.ask("PUT", "agent/service/deregister/web"), 404, "several")
        api.but("127.0.0.2").put("agent/service/deregister/web")
        self.assertEqual(nodes(api, "web"), ["127.0.0.3"])
        self.assert_refused(api.ask("PUT", "agent/check/pass/service:web"), 500, "TTL")
        api.put("agent/service/deregister/web")
        self.assertEqual(nodes(api, "web"), [])
