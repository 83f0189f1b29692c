"""Eureka's REST API. programs_test.py drives it with Spring's client."""

from xml.etree import ElementTree

from discovery import DiscoveryCase
from harness import eventually


def document(**fields):
    return {"instance": {"instanceId": "h:1", "app": "WEB", "hostName": "h", "ipAddr": "127.0.0.2", "port": {"$": 80, "@enabled": "true"},
                         "vipAddress": "web,shop", "lastDirtyTimestamp": "5", "leaseInfo": {"durationInSecs": 900}, **fields}}


class EurekaTest(DiscoveryCase):
    def setUp(self):
        super().setUp()
        self.server = self.member()
        self.api = self.server.eureka

    def register(self, **fields):
        self.assertEqual(self.api.ask("POST", "apps/" + fields.get("app", "WEB"), document(**fields)).status, 204)

    def test_every_read_in_json_and_xml(self):
        self.assertEqual(self.api.get("apps/")["applications"]["application"], [])
        self.register(metadata={"zone": "<a>", "no name": "b"}, extra={"kept": True})
        self.register(app="DB", status="DOWN", instanceId="h:2", vipAddress="db")
        instance = self.api.get("instances/h:1")["instance"]
        self.assertEqual((instance["extra"], instance["metadata"]["no name"], instance["status"]), ({"kept": True}, "b", "UP"))
        self.assertEqual(self.api.get("v2/apps/web/h:1"), {"instance": instance})
        self.assertEqual(self.api.get("vips/shop")["applications"]["application"], [{"name": "WEB", "instance": [instance]}])
        self.assertEqual(self.api.get("apps")["applications"]["apps__hashcode"], "DOWN_1_UP_1_")
        web = ElementTree.fromstring(self.api.but(Accept="*/*").get("apps")).find("application[name='WEB']/instance")
        self.assertEqual((web.findtext("port[@enabled='true']"), web.findtext("metadata/zone")), ("80", "<a>"))
        self.assertEqual([self.api.ask("GET", path).status for path in ("apps/delta", "apps/NONE", "apps/DB/h:1")], [403, 404, 404])

    def test_a_heartbeat_writes_nothing_and_silence_removes(self):
        self.register()
        revision = self.server.revision()
        self.api.put("apps/WEB/h:1?status=UP&lastDirtyTimestamp=5")
        self.assertEqual(self.server.revision(), revision)
        self.assertEqual(self.api.ask("PUT", "apps/WEB/h:1?lastDirtyTimestamp=6").status, 404)
        self.register(leaseInfo={"durationInSecs": 1})
        eventually(lambda: not self.server.keys(""))
        self.assertEqual(self.api.ask("PUT", "apps/WEB/h:1").status, 404)

    def test_changes_reach_the_other_protocols(self):
        self.register()
        self.register(ipAddr="127.0.0.3")
        self.api.put("apps/WEB/h:1/status?value=OUT_OF_SERVICE")
        self.register(ipAddr="127.0.0.3")
        self.assertEqual((self.api.get("apps/WEB/h:1")["instance"]["status"], self.server.dig("web.service.consul")), ("OUT_OF_SERVICE", []))
        self.api.must("DELETE", "apps/WEB/h:1/status")
        self.assertEqual(self.server.dig("web.service.consul"), ["127.0.0.3"])
        self.api.put("apps/WEB/h:1/metadata?zone=b")
        self.assertEqual([entry["Service"]["Meta"] for entry in self.server.consul.get("health/service/web?passing")], [{"zone": "b"}])
        self.api.must("DELETE", "apps/WEB/h:1")
        self.assertEqual(self.server.consul.get("health/service/web"), [])

    def test_no_registrant_can_spoil_the_registry_for_others(self):
        for fields in {"app": "DB"}, {"ipAddr": ""}, {"port": {"$": "x"}}, {"vipAddress": [1]}, {"leaseInfo": 1}, {"metadata": {"a": {}}}:
            self.assert_refused(self.api.ask("POST", "apps/WEB", document(**fields)), 400, "must be")
        self.register(dataCenterInfo={"@class": "some.Class", "name": "x"}, metadata={"@class": "some.Class"})
        self.assertNotIn("some.Class", self.api.ask("GET", "apps").text)
