"""Eureka's REST API. programs_test.py drives it with Spring's client."""

import gzip
from xml.etree import ElementTree

from discovery import DiscoveryCase
from harness import eventually


def document(**fields):
    return {"instance": {"instanceId": "h:1", "app": "WEB", "hostName": "h", "ipAddr": "127.0.0.2", "port": {"$": 80, "@enabled": "true"},
                         "vipAddress": "web,shop", "lastDirtyTimestamp": "5", "leaseInfo": {"durationInSecs": 900}, **fields}}


# Each step is a registration or a request about the status. programs_test.py checks the story against Eureka's server.
STATUS_STORY = [
    ({"status": "STARTING"}, "STARTING"), ("PUT UP", "UP"), ({"status": "OUT_OF_SERVICE", "lastDirtyTimestamp": "6"}, "UP"),
    ({"status": "DOWN", "lastDirtyTimestamp": "7"}, "DOWN"), ("PUT OUT_OF_SERVICE", "OUT_OF_SERVICE"), ("DELETE UP", "UP"),
    ({"status": "DOWN", "lastDirtyTimestamp": "1"}, "UP"), ("PUT OUT_OF_SERVICE", "OUT_OF_SERVICE"),
    ({"status": "UP", "ipAddr": "127.0.0.3", "lastDirtyTimestamp": "8"}, "OUT_OF_SERVICE"), ("DELETE DOWN", "DOWN"),
]


def status_after(api, step):
    if isinstance(step, dict):
        center = {"@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", "name": "MyOwn"}
        api.but(Content_Type="application/json").must("POST", "apps/WEB", document(dataCenterInfo=center, **step))
    else:
        api.must(step.split()[0], "apps/WEB/h:1/status?value=" + step.split()[1])
    return api.get("apps/WEB/h:1")["instance"]["status"]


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
        self.assertEqual([self.api.ask("GET", path).status for path in ("apps/delta", "apps/NONE", "apps/DB/h:1")], [200, 404, 404])

    def test_consuls_routes_cannot_change_an_instances_lease(self):
        self.register(ipAddr="127.0.0.1")
        (check,) = self.server.consul.get("health/checks/web")
        for verb in "fail", "deregister":
            self.assert_refused(self.server.consul.ask("PUT", f"agent/check/{verb}/{check['CheckID']}"), 400, "Eureka")
        self.assert_refused(self.server.consul.ask("PUT", "catalog/deregister", {name: check[name] for name in ("Node", "CheckID")}), 400, "Eureka")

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

    def test_the_delta_has_every_change_and_the_hash_of_all(self):
        def delta():
            found = self.api.get("apps/delta")["applications"]
            self.assertEqual(found["apps__hashcode"], self.api.get("apps")["applications"]["apps__hashcode"])
            return found["versions__delta"], sorted((each["instanceId"], each["actionType"]) for app in found["application"] for each in app["instance"])

        for name in "abc":
            self.register(instanceId=name)
        before = delta()
        self.api.must("DELETE", "apps/WEB/a")
        self.register(instanceId="b", ipAddr="127.0.0.3")
        self.register(instanceId="c", status="DOWN")
        self.register(instanceId="d", port=81)
        self.assertNotEqual(delta()[0], before[0])
        self.assertEqual(delta()[1], [("a", "DELETED"), ("b", "MODIFIED"), ("c", "MODIFIED"), ("d", "ADDED")])

    def test_xml_and_gzip_in_both_directions(self):
        self.register(metadata={"zone": "<a>"})
        stored, answer = self.api.get("apps/WEB/h:1"), self.api.but(Accept="*/*", Accept_Encoding="gzip").ask("GET", "apps/WEB/h:1")
        self.api.must("DELETE", "apps/WEB/h:1")
        self.api.but(Content_Encoding="gzip").must("POST", "apps/WEB", gzip.compress(answer.text.encode()))
        self.assertEqual((answer.headers["Content-Encoding"], self.api.get("apps/WEB/h:1")), ("gzip", stored))
        for body, text in ("<instance>", "malformed"), ("<a>" * 100, "levels"), ("<!DOCTYPE a []><a/>", "DOCTYPE"):
            self.assert_refused(self.api.ask("POST", "apps/WEB", body), 400, text)

    def test_overrides_and_older_registrations(self):
        for step, expected in STATUS_STORY:
            self.assertEqual(status_after(self.api, step), expected, step)
            self.assertEqual(bool(self.server.dig("web.service.consul")), expected == "UP", step)
