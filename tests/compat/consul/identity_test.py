"""Which instance a caller without an agent means."""

from discovery import DiscoveryCase
from harness import eventually

PASSING = {"TTL": "1h", "Status": "passing"}


class IdentityTest(DiscoveryCase):
    def setUp(self):
        super().setUp()
        self.server = self.member("--consul-trusted-proxies=127.0.0.8/30")
        self.api = self.server.consul

    def host(self, number, **headers):
        return self.api.but(f"127.0.0.{number}", **headers)

    def nodes(self, service):
        return [entry["Node"] for entry in self.api.get(f"catalog/service/{service}")]

    def test_the_node_is_the_callers_address(self):
        for number, hop in (2, "127.0.0.3"), (9, "127.0.0.3"), (9, "127.0.0.4:5000"), (9, "[fd00::5]:5000"):
            self.host(number, X_Forwarded_For=f"127.0.0.66, {hop}, 127.0.0.10").register("web", Port=80)
        self.assertEqual(self.nodes("web"), ["127.0.0.2", "127.0.0.3", "127.0.0.4", "fd00::5"])
        self.assertEqual([len(self.host(n).get("agent/services")) for n in (1, 2, 3)], [0, 1, 1])
        self.assert_refused(self.host(9, X_Forwarded_For="unknown").ask("GET", "agent/services"), 400, "X-Forwarded-For")

    def test_a_loopback_address_is_another_instance_on_each_host(self):
        hosts = ["192.0.2.1", "192.0.2.2"]
        for host in hosts:
            self.host(9, X_Forwarded_For=host).register("web", Address="127.0.0.1", Port=80)
        self.assertEqual(self.nodes("web"), hosts)

    def test_dns_gives_the_tagged_address_of_the_other_ip_version(self):
        for address in "fd00::9", "fd00::1":
            self.api.register("web", Address="127.0.0.4", TaggedAddresses={"lan_ipv6": {"Address": address}})
            self.assertEqual(self.server.dig("web.service.consul", "AAAA"), [address])
        self.api.put("catalog/register", {"Node": "n", "Address": "fd00::1", "TaggedAddresses": {"lan_ipv4": "127.0.0.4"}, "Service": {"Service": "db"}})
        for name in "web.service.consul", "db.service.consul", "n.node.consul":
            self.assertEqual([self.server.dig(name, kind) for kind in ("A", "AAAA")], [["127.0.0.4"], ["fd00::1"]], name)

    def test_the_names_of_nodes_ignore_case(self):
        for node in "db.example", "DB.example":
            self.api.put("catalog/register", {"Node": node, "Address": "127.0.0.9", "Service": {"Service": "db"}})
        self.assertEqual(self.nodes("db"), ["db.example"])
        self.api.put("catalog/deregister", {"Node": "db.EXAMPLE", "ServiceID": "db"})
        self.assertEqual(self.nodes("db"), [])

    def test_no_request_reaches_another_host_by_an_id_that_hosts_share(self):
        for name, id_, declares, hosts in ("a", "a1", False, (2, 3)), ("b", "b-dev", True, (2, 3)), ("c", "c-80", True, (2,)), ("d", "d", True, (2,)):
            for n in hosts:
                self.host(n).register(name, ID=id_, Port=80, Address=f"127.0.0.{n}" * declares, Check=PASSING)
            for path in [f"service/deregister/{id_}"] * 2 + [f"check/fail/service:{id_}", f"check/deregister/service:{id_}", f"service/maintenance/{id_}?enable=1"]:
                self.host(3).ask("PUT", "agent/" + path)
            self.assertEqual([(each["Node"], each["Status"]) for each in self.api.get(f"health/checks/{name}")], [("127.0.0.2", "passing")], id_)
        self.assert_refused(self.host(3).ask("PUT", "agent/service/deregister/d"), 404, "catalog/deregister")

    def test_an_instance_with_its_own_id_and_address_is_one_for_all_callers(self):
        fields = {"ID": "pay-7", "Address": "127.0.0.7", "Checks": [{"TTL": "1h"}] * 2}
        self.host(2).register("pay", **fields)
        self.host(3).put("agent/check/register", {"Name": "disk", "ServiceID": "pay-7", "TTL": "1h"})
        for check in "service:pay-7:1", "service:pay-7:2", "disk":
            self.host(4).put(f"agent/check/pass/{check}")
        self.host(4).put("agent/service/maintenance/pay-7?enable=1")
        self.host(3).register("pay", **fields)
        self.assertEqual([each["Status"] for each in self.api.get("health/checks/pay")], ["critical", "passing", "passing", "passing"])
        session = self.host(4).session(Checks=["disk"])
        self.host(2).register("pay", **fields, Port=81)
        self.api.put(f"session/renew/{session}")
        self.assertEqual((len(self.nodes("pay")), self.api.get("agent/service/pay-7")["Port"]), (1, 81))
        self.host(5).put("agent/service/deregister/pay-7")
        self.assertEqual(self.nodes("pay"), [])

    def test_late_requests_of_former_owners_spare_an_id_that_has_moved(self):
        self.host(2).register("pay", ID="main", Address="127.0.0.3", Check=PASSING)
        self.host(4).put("agent/service/deregister/main")
        self.host(5).register("pay", ID="main", Address="127.0.0.6", Check=PASSING)
        self.host(5).register("pay", ID="main", Address="127.0.0.5", Check=PASSING)
        for former in 2, 3, 4, 6:
            for path in "service/deregister/main", "check/fail/service:main", "check/deregister/service:main", "service/maintenance/main?enable=1":
                self.host(former).ask("PUT", "agent/" + path)
            self.assertEqual([each["Status"] for each in self.api.get("health/checks/pay")], ["passing"], former)
        self.assertEqual([self.host(n).ask("PUT", "agent/check/pass/service:main").status for n in (2, 3)], [200, 500])
        for _ in range(2):
            self.host(7).put("agent/service/deregister/main")
            self.assertEqual(self.nodes("pay"), [])
            self.host(5).register("pay", ID="main", Address="127.0.0.5")

    def test_gos_resolver_finds_the_registered_spelling(self):
        self.server.do("put", "Orders/127.0.0.3:80", "another client's")
        for n in 2, 3:
            self.host(n).register("Orders", Port=80, Check=PASSING)
        self.assertIn('"health":"passing"', self.server.do("get", "Orders/127.0.0.2:80"))
        self.assertIn("Orders/127.0.0.2:80", self.server.ctl("downgrade", "validate", "0.3").text)
        self.host(2).put("agent/check/fail/service:Orders")
        self.assertNotIn("passing", self.server.do("get", "--prefix", "Orders/"))
        self.host(2).put("agent/check/pass/service:Orders")
        self.assertIn("passing", self.server.do("get", "--prefix", "Orders/"))
        for n in 2, 3:
            self.host(n).put("agent/service/deregister/Orders")
        eventually(lambda: self.server.do("get", "--prefix", "Orders/") == "Orders/127.0.0.3:80\nanother client's\n")


class NodeIdTest(DiscoveryCase):
    def test_the_catalog_knows_a_node_by_its_id(self):
        member = self.member()

        def register(name, number, host, instance="Web", **more):
            return member.consul.ask("PUT", "catalog/register", {"Node": name, "ID": f"00000000-0000-0000-0000-{number:012}", "Address": f"127.0.0.{host}",
                                                                 "Service": {"Service": "web", "ID": instance}, **more})

        for count in range(300):
            self.assertEqual(register("old", 1, 2, f"web{count}").status, 200)
        register("new", 1, 3, Check={"CheckID": "serfHealth", "Name": "serf", "Status": "passing"})
        register("new", 1, 3, "WEB")
        self.assert_refused(register("new", 2, 4), 500, "Node name new is reserved")
        self.assertEqual(member.dig("web.service.consul"), ["127.0.0.3"])
        member.consul.put("catalog/deregister", {"Node": "new", "ServiceID": "WEB"})
        self.assertEqual(member.dig("web.service.consul"), [])
        for host in 5, 6:
            register(f"host{host}", 0, host, ID="web")
        self.assertCountEqual(member.dig("web.service.consul"), ["127.0.0.5", "127.0.0.6"])

    def test_a_failing_check_that_would_remove_its_instance_is_new_after_a_registration(self):
        api = self.member().consul
        for status, is_new in ("critical", True), ("passing", False):
            indexes = set()
            for _ in range(2):
                api.register(status, Check={"TTL": "1h", "Status": status, "DeregisterCriticalServiceAfter": "1m"})
                indexes.add(api.get("health/checks/" + status)[0]["CreateIndex"])
            self.assertEqual(len(indexes) == 2, is_new)
        api.put("agent/check/fail/service:critical")
        (check,) = api.get("health/checks/critical")
        self.assertGreater(check["ModifyIndex"], check["CreateIndex"])
