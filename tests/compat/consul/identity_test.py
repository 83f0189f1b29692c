"""Which instance a caller without an agent means."""

from discovery import DiscoveryCase

PASSING = {"TTL": "1h", "Status": "passing"}


class IdentityTest(DiscoveryCase):
    def setUp(self):
        super().setUp()
        self.api = self.member("--consul-trusted-proxies=127.0.0.8/30").consul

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
