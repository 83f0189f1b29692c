"""The health checks that the cluster runs, against the test's own listeners."""

import socket
import ssl
import time

from discovery import DiscoveryCase, Instance
from harness import AUTHORITY, LOOPBACK, certify, eventually


def first_result(api, name, address="", **check):
    api.register(name, Address=address, Check={"Interval": "1h", "Timeout": "1m", **check})
    output = eventually(lambda: api.checks(name, "Output").get(name))
    return f"{api.checks(name)[name]}: {output}"


class ChecksTest(DiscoveryCase):
    def test_every_kind_of_probe(self):
        certify("ca", AUTHORITY, by="ca")
        certify("instance", LOOPBACK)
        member = self.member("--check-ca-file=ca.crt")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain("instance.crt", "instance.key")
        plain, secure = Instance(self), Instance(self, tls=context)
        for number, (check, expected) in enumerate([
            ({"HTTP": plain.url, "Method": "POST", "Body": "b", "Header": {"X-Probe": ["h"]}}, "^passing: .*answer 1"),
            ({"HTTP": plain.url + "/stream"}, "^passing: .{4096}$"),
            ({"HTTP": plain.url + "/cut"}, "^passing"),
            ({"HTTP": plain.url + "/a b", "TCP": "127.0.0.1:1", "SuccessBeforePassing": 1000}, "^passing"),
            ({"HTTP": plain.url + "/hang", "Timeout": "100ms"}, "^critical: no answer within 100ms"),
            ({"HTTP": plain.url + "/to//"}, "^passing"),
            ({"HTTP": plain.url + "/to//", "DisableRedirects": True}, "^critical: HTTP status 302"),
            ({"HTTP": f"https://127.0.0.1:{secure.port}"}, "^passing"),
            ({"HTTP": f"https://localhost:{secure.port}"}, "^critical: .*certificate"),
            ({"HTTP": f"https://localhost:{secure.port}", "TLSSkipVerify": True}, "^passing"),
            ({"TCP": f":{plain.port}"}, "^passing"),
            ({"TCP": f"localhost:{self.port()}"}, "^critical: Connection refused"),
            ({"GRPC": f"127.0.0.1:{member.client}"}, "^passing"),
            ({"GRPC": f"127.0.0.1:{member.client}/unknown"}, "^critical: the server does not know"),
        ]):
            self.assertRegex(first_result(member.consul, f"s{number}", **check), expected)
        self.assertEqual(plain.requests[0], ("POST", "/", "h", "text/plain, text/*, */*", b"b"))

    def test_a_check_calls_only_what_it_may(self):
        api = self.member("--check-networks=127.0.0.4").consul.but("127.0.0.2")
        foreign, node, own, listed, other = (Instance(self, f"127.0.0.{n}") for n in range(1, 6))
        for number, (url, expected) in enumerate({
            f"http://localhost:{node.port}": "^passing: .* of 127.0.0.2",
            f"{own.url}/to/{listed.url}": "^passing: .* of 127.0.0.4",
            f"{own.url}/to/{other.url}": "^critical: a check may not call 127.0.0.5",
            f"http://name.localhost:{foreign.port}": "^critical: a check may not call",
            f"{own.url}/to/ftp://{own.host}:{own.port}/": "^critical: Unsupported protocol",
        }.items()):
            self.assertRegex(first_result(api, f"s{number}", own.host, HTTP=url), expected)
        # An instance's name is good for that name only, and not for the host of a redirect.
        self.assertRegex(first_result(api, "named", "localhost", HTTP=f"http://localhost:{node.port}/to/{other.url}"), "may not call 127.0.0.5")
        for check, text in [
            ({"HTTP": other.url}, "--check-networks"),
            ({"HTTP": "file:///"}, "must be a URL"),
            ({"HTTP": node.url, "Header": {"A": ["b\r\nC: d"]}}, "one line"),
            ({"Args": ["true"]}, "no scripts"),
        ]:
            self.assert_refused(api.ask("PUT", "agent/service/register", {"Name": "x", "Check": {"Interval": "1s", **check}}), 400, text)
            self.assert_refused(api.ask("PUT", "agent/check/register", {"Name": "x", "Interval": "1s", **check}), 400, text)
        self.assertEqual(foreign.requests + other.requests, [])

    def test_only_changes_are_written_also_by_the_next_leader(self):
        leader, member, _ = self.cluster()
        api, instance = member.consul, Instance(self)
        instance.register(api, "web")
        api.register("job", Check={"TTL": "1h", "Status": "passing"})
        eventually(lambda: api.checks("web") == {instance.host: "passing"})
        revision, seen = member.revision(), len(instance.requests)
        api.put("agent/check/pass/service:job?note=fine")
        leader.process.kill()
        eventually(lambda: len(instance.requests) > seen + 3)
        self.assertEqual(member.revision(), revision)
        for instance.status, expected in (429, "warning"), (503, "critical"):
            eventually(lambda expected=expected: api.checks("web") == {instance.host: expected})

    def test_the_end_of_a_ttl_ends_the_sessions_of_its_check(self):
        api = self.member().consul
        api.register("job", Check={"TTL": "1h", "Status": "passing"})
        api.put(f"kv/lock?acquire={api.session(Behavior='delete', ServiceChecks=[{'ID': 'service:job'}])}")
        began = time.monotonic()
        api.register("job", Check={"TTL": "2s"})
        eventually(lambda: api.checks("job", "Output") == {"job": "TTL expired"})
        self.assertGreaterEqual(time.monotonic() - began, 2)
        self.assertEqual((api.get("session/list"), api.ask("GET", "kv/lock").status), ([], 404))

    def test_the_guard_keeps_only_silent_instances_without_locks_and_only_if_asked(self):
        member, plain = self.member("--check-guard-percent=50"), self.member().consul
        api, url, closed = member.consul, Instance(self).url + "/hang", self.port()
        for each in api, plain:
            for name, failing in ("silent", {"HTTP": url, "Timeout": "100ms"}), ("refusing", {"TCP": f":{closed}"}):
                for n in range(3):
                    check = failing if n else {"HTTP": url, "Timeout": "1m"}
                    each.register(name, ID=f"{name}{n}", Port=n, Check={**check, "Interval": "1s", "Status": "passing"})
        for each, name in (plain, "silent"), (api, "refusing"):
            eventually(lambda each=each, name=name: list(each.checks(name).values()).count("critical") == 2)
        eventually(lambda: member.do("service", "list", "silent").count("(retained)") == 2)
        self.assertEqual(set(api.checks("silent").values()), {"passing"})
        self.assertGreaterEqual(member.metric("keel_check_retentions_total"), 2)
        api.session(Checks=["service:silent1"])
        eventually(lambda: api.get("session/list") == [])

    def test_every_service_gets_its_turn_among_many_silent_ones(self):
        api = self.member().consul
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=1))
        for n in range(100):
            api.register(f"m{n}", Checks=[{"HTTP": f"http://127.0.0.1:{silent.getsockname()[1]}", "Interval": "1s", "Timeout": "2s"}] * 30)
        self.assertRegex(first_result(api, "web", HTTP=Instance(self).url), "^passing")

    def test_the_hanging_checks_of_one_service_do_not_hold_up_another(self):
        api, instance = self.member().consul, Instance(self)
        for n in range(40):
            api.register("stuck", ID=str(n), Checks=[{"HTTP": instance.url + "/hang", "Interval": "1s", "Timeout": "1m"}] * 30)
        eventually(lambda: len(instance.requests) >= 512)
        self.assertRegex(first_result(api, "web", HTTP=instance.url), "^passing")
        self.assertEqual(len(instance.requests), 513)
