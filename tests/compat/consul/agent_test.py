"""`keelctl agent` stands for its host, runs its checks, and loads its files."""

import base64
import contextlib
import hashlib
import http.client
import http.server
import json
import os
import re
import shutil
import signal
import socketserver
import threading

from discovery import Agent, Answer, Api, DiscoveryCase, Instance
from harness import KEELCTL, SOURCE, b64, eventually, must, read, run, write


class Gate(socketserver.ThreadingTCPServer):
    """Stands for a member, and passes an agent's requests on to it."""

    daemon_threads, request_queue_size = True, 128

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            with contextlib.suppress(OSError, http.client.HTTPException):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                if self.server.refuses(self.path):
                    self.send_error(503)
                    return
                with contextlib.closing(Api(self.server.target, "", headers=dict(self.headers)).send(self.command, self.path, body)) as connection:
                    answer = connection.getresponse()
                    self.send_response(answer.status)
                    for header in filter(answer.getheader, ("Content-Type", "X-Consul-Index")):
                        self.send_header(header, answer.getheader(header))
                    self.end_headers()
                    self.wfile.write(answer.read())

        do_PUT = do_GET

        def log_message(self, *_):
            pass

    def __init__(self, case, member):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.consul, self.target, self.lock = Api(self.server_address[1]), member.consul.port, threading.Lock()
        self.block("/", renewals=0)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        case.addCleanup(self.server_close)
        case.addCleanup(self.shutdown)

    def block(self, part, renewals=float("inf")):
        """Refuses the paths that contain `part`, until the agent has sent that many renewals."""
        with self.lock:
            self.part, self.renewals = part, renewals

    def refuses(self, path):
        with self.lock:
            self.renewals -= "keel/alive" in path
            return self.renewals > 0 and self.part in path


def obstruct_the_state_file():
    """Puts a folder in the place of the temporary file, which the agent may just be writing."""
    eventually(lambda: os.makedirs("state/registrations.tmp/obstacle") is None, ignoring=(OSError,))


class AgentTest(DiscoveryCase):
    def test_a_silent_host_leaves_dns_and_frees_its_locks_until_it_is_back(self):
        member = self.member()
        api, agent = member.consul, Agent(self, [member], 2, "--ttl=6s", "--node-meta=rack=a")
        api.but("127.0.0.2").register("web", Port=80)
        agent.register("web", Port=80)
        agent.flush()
        self.assertEqual([(each["Node"], each["NodeMeta"]) for each in api.get("catalog/service/web")], [("host2", {"rack": "a"})])
        self.assertTrue(agent.put(f"kv/a%20b%3F?acquire={agent.session(Behavior='delete')}"))
        self.assertEqual((member.dig("web.service.consul"), api.get("kv/?keys")), (["127.0.0.2"], ["a b?"]))
        agent.process.send_signal(signal.SIGSTOP)
        eventually(lambda: not api.get("kv/?keys"))
        self.assertEqual(member.dig("web.service.consul"), [])
        self.assert_refused(api.ask("PUT", "session/create", {"Node": "host2"}), 500, "critical")
        self.assert_refused(api.ask("PUT", "catalog/deregister", {"Node": "host2", "CheckID": "serfHealth"}), 400, "whole node")
        self.assertIn("has instances", self.rival(member, "127.0.0.3"))
        agent.process.send_signal(signal.SIGCONT)
        eventually(lambda: member.dig("web.service.consul") == ["127.0.0.2"])
        self.assertIn("does not serve agents", member.ctl("downgrade", "validate", "0.3").text)
        api.put("catalog/deregister", {"Node": "host2"})
        eventually(lambda: member.dig("host2.node.consul") == ["127.0.0.2"])

    def test_a_failed_node_passes_only_after_its_news_but_does_not_wait_for_ever(self):
        member, instance = self.member(), Instance(self)

        def count_live():
            return len(member.consul.get("health/service/live?passing"))

        # Each row has the route that is late, the renewals for which it is, and whether the agent restarts.
        rows = [("deregister", 12, False), ("deregister", 12, True), ("report", 12, False), ("report", 12, True), ("check/register", float("inf"), False)]
        gates = [Gate(self, member) for _ in rows]
        agents = [Agent(self, [gate], n + 2, f"--ttl={ttl}s", f"--data-dir=state{n}") for n, (gate, ttl) in enumerate(zip(gates, (4, 4, 4, 4, 2), strict=True))]
        for n, agent in enumerate(agents):
            agent.register("live")
            agent.register(f"dead{n}", Checks=[{"HTTP": instance.url, "Interval": "1h", "Timeout": "1m"}] if rows[n][0] == "report" else [])
        eventually(lambda: count_live() == len(rows) and all(member.dig(f"dead{n}.service.consul") for n in range(len(rows))))
        for gate in gates:
            gate.block("/")
        for n, agent in enumerate(agents):
            if rows[n][0] != "report":
                agent.put(f"agent/service/deregister/dead{n}")
        agents[-1].put("agent/check/register", {"Name": "refused", "TTL": "1h"})
        eventually(lambda: count_live() == 0)
        instance.status, since = 503, member.revision()
        for agent, gate, (route, renewals, restarts) in zip(agents, gates, rows, strict=True):
            if restarts:
                agent.restart(ready="agent/services")
            gate.block(route, renewals)
        eventually(lambda: count_live() == len(rows))
        self.assertEqual(self.ever_healthy(member, since), {"live"})
        self.assertEqual(["waits no longer" in agent.log() for agent in agents], [False, False, False, False, True])

    def test_the_checks_of_a_failed_node_must_pass_anew_and_do_not_hold_it_back(self):
        member, instance = self.member(), Instance(self)
        os.mkdir("d")
        write("d/a.json", json.dumps({"service": {"name": "script", "check": {"args": ["true"], "interval": "1h"}}}))
        agent = Agent(self, [member], 2, "--ttl=4s", "--config-dir=d", "--enable-local-script-checks")
        agent.register("live", Check={"TCP": member.consul.address, "Interval": "1h"})
        agent.register("patient", Check={"HTTP": instance.url, "Interval": "1h", "FailuresBeforeCritical": 5})
        eventually(lambda: all(member.dig(f"{name}.service.consul") for name in ("live", "patient", "script")))
        agent.process.kill()
        eventually(lambda: not member.dig("live.service.consul"))
        instance.status = 503
        write("d/a.json", "{,}")
        agent.restart()
        eventually(lambda: member.dig("live.service.consul"))
        self.assertEqual([member.dig(f"{name}.service.consul") for name in ("patient", "script")], [[], []])
        self.assertNotIn("waits no longer", agent.log())

    def test_a_cut_off_agent_describes_itself_also_after_a_restart(self):
        member = self.member()
        agent = Agent(self, [member], 2, "--data-dir=state", "--node-meta=rack=a", "--ttl=1m")
        agent.register("web")
        served = agent.get("agent/self")
        member.kill()
        own = agent.get("agent/self")
        self.assertEqual(own | {"Stats": None}, served | {"Stats": None})
        self.assertEqual(own["Stats"]["consul"], {"acl": "disabled", "known_servers": "0", "server": "false"})
        agent.restart(ready="agent/services")
        self.assertEqual(agent.get("agent/self"), own)
        agent.command = [str(each).replace("--node=host2", "--node=other") for each in agent.command]
        agent.restart(ready="agent/services")
        self.assertEqual(agent.ask("GET", "agent/self").status, 500)

    def rival(self, member, address, node="host2"):
        done = run(KEELCTL, "agent", f"--members={member.consul.address}", f"--listen=127.0.0.1:{self.port()}", f"--node={node}", f"--address={address}")
        self.assertEqual(done.returncode, 1)
        return done.text

    def test_a_restart_a_rival_and_bad_requests_change_nothing(self):
        member, instance = self.member(), Instance(self)
        agent = Agent(self, [member], 2, "--ttl=1m")
        agent.register("web", Check={"HTTP": instance.url, "Interval": "1s", "Timeout": "1m"})
        session = agent.session()
        eventually(lambda: agent.checks("web") == {"web": "passing"})
        for address in "127.0.0.2", "127.0.0.3":
            self.assertIn("another agent has the node name host2", self.rival(member, address))
        self.assertIn("names ignore case", self.rival(member, "127.0.0.3", "HOST2"))
        script = {"Name": "x", "Args": ["true"], "Interval": "1s"}
        for request, body, status in [("PUT agent/check/register", script, 400), ("PUT agent/check/fail/serfHealth", None, 400),
                                      ("PUT session/create", {"Node": "misspelt"}, 500),
                                      ("GET agent/keel/state", None, 404), ("DELETE kv//?recurse", None, 400)]:
            self.assertEqual(agent.but(X_Keel_File="a").ask(*request.split(), body).status, status, request)
        self.assertEqual([Api(agent.port, "/").ask("GET", path).status for path in ("", "other")], [200, 404])
        self.assertEqual(agent.but(Origin="http://other.example").ask("GET", "agent/self").status, 403)
        agent.restart()
        agent.put(f"session/renew/{session}")
        self.assertEqual(member.dig("web.service.consul"), ["127.0.0.2"])
        instance.status = 503
        eventually(lambda: agent.checks("web") == {"web": "critical"})
        self.assertEqual(member.metric("keel_check_probes_total"), 0)
        agent.process.terminate()
        self.assertEqual(agent.process.wait(), 0)

    def test_a_waiting_query_and_the_lease_leave_a_member_that_hangs(self):
        members = self.cluster()
        agent = Agent(self, members[1:], 2)
        eventually(lambda: len(agent.get("health/service/consul")) == 3)
        session, waiting = agent.session(), agent.watch("kv/a?raw")
        (used,) = eventually(lambda: [member for member in members if member.metric("keel_client_waiters") == 2])
        used.pause()
        members[0].consul.put("kv/a", "new")
        self.assertEqual(Answer(waiting).text, "new")
        agent.put(f"session/renew/{session}")
        used.process.kill()
        eventually(lambda: len(agent.get("health/service/consul?passing")) == len(members[0].dig("consul.service.consul", "SRV")) == 2)
        members[0].kill()
        eventually(lambda: agent.poll("catalog/services?cached"))

    def test_files_define_instances_and_a_broken_one_removes_none(self):
        os.mkdir("d")
        write("d/web.json", json.dumps({"service": {"name": "web", "check": {"args": ["echo", "ran"], "interval": "1s"}}}))
        write("d/db.json", json.dumps({"services": [{"name": "db"}], "checks": [{"id": "disk", "service_id": "db", "ttl": "1h"}]}))
        member = self.member()
        strict = Agent(self, [member], 3, "--config-dir=d")
        self.assert_refused(strict.ask("PUT", "agent/reload"), 500, "--enable-local-script-checks")
        self.assertEqual(list(strict.get("agent/checks")), ["disk"])
        agent = Agent(self, [member], 2, "--config-dir=d", "--enable-local-script-checks", "--ttl=1m")
        agent.register("api")
        eventually(lambda: agent.checks("web") == {"web": "passing"})
        self.assertEqual(agent.checks("web", "Output"), {"web": "ran\n"})
        os.rename("d/db.json", "d/db.hcl")
        for broken in '{"name": "web"}', '{"servise": {"name": "web"}}', '{"service": {"name": "web", "chek": {"ttl": "1s"}}}', "{":
            write("d/web.json", broken)
            self.assert_refused(agent.ask("PUT", "agent/reload"), 500, "does not read HCL")
        self.assertRegex(agent.log(), r"(?s)stands at the top.*servise. seems.*chek.*web.json is left out.*line 1")
        agent.restart()
        eventually(lambda: agent.checks("web") == {"web": "critical"})
        self.assertEqual(sorted(agent.get("agent/services")), ["api", "db", "web"])
        os.remove("d/db.hcl")
        write("d/web.json", '{"datacenter": "dc1", "service": {"name": "web"}}')
        agent.process.send_signal(signal.SIGHUP)
        eventually(lambda: (sorted(agent.get("agent/services")), agent.get("agent/checks")) == (["api", "web"], {}))

    def test_a_definition_that_moves_into_a_broken_file_stays(self):
        web, disk = {"service": {"name": "web"}}, {"check": {"name": "disk", "ttl": "1h"}}
        os.mkdir("d")
        write("d/a.json", json.dumps({**web, **disk, "services": [{"name": "gone"}], "node_meta": {"name": "x"}}))
        agent = Agent(self, [self.member()], 2, "--config-dir=d")
        agent.flush()
        os.remove("d/a.json")
        for broken in json.dumps({**web, **disk})[:-1], json.dumps({"consul": {**web, **disk}}):
            write("d/b.json", broken)
            self.assert_refused(agent.ask("PUT", "agent/reload"), 500, "b.json is left out")
            self.assertEqual([list(agent.get("agent/" + part)) for part in ("services", "checks")], [["gone", "web"], ["disk"]])
        write("d/b.json", json.dumps(web))
        write("d/c.json", '{"check": {"name": "ready", "service_id": "web", "ttl": "1h"}}')
        write("d/consul.hcl", 'watches = [{ type = "service", service = "gone" }]')
        agent.flush()
        self.assertEqual(list(agent.get("agent/services")), ["web"])
        write("d/b.json", '{"service": {"name": "web", "id": "renamed"}}')
        self.assert_refused(agent.ask("PUT", "agent/reload"), 500, "correct its service_id")
        self.assertEqual(agent.get("health/service/web?passing"), [])

    def test_hcl_and_an_empty_file_keep_only_what_is_theirs(self):
        os.mkdir("d")
        for name in "moved", "emptied", "deleted":
            write(f"d/{name}.json", json.dumps({"service": {"name": name, "check": {"ttl": "1h"}}, "check": {"name": "of-" + name, "ttl": "1h"}}))
        agent = Agent(self, [self.member()], 2, "--config-dir=d", "--ttl=1m")
        agent.flush()
        os.remove("d/moved.json")
        os.remove("d/deleted.json")
        write("d/emptied.json", "\n")
        write("d/new.hcl", '/* service { id = "deleted" } */ service {\n name = "deleted" # }\n id = "moved"\n}\n'
                           'checks = [{ notes = <<END\n}\nEND\n name = "of-moved" }]')
        for _ in range(2):
            self.assert_refused(agent.ask("PUT", "agent/reload"), 500, "does not read HCL")
            self.assertEqual([list(agent.get("agent/" + part)) for part in ("services", "checks")],
                             [["emptied", "moved"], ["of-emptied", "of-moved", "service:emptied", "service:moved"]])
            agent.restart()

    def test_the_files_say_which_node_it_is(self):
        def node():
            found = member.consul.get("catalog/node/web-7")
            return found and (found["Node"]["Address"], found["Node"]["Meta"])

        for folder in "d", "e":
            os.mkdir(folder)
        member = self.member()
        command = KEELCTL, "agent", f"--members={member.consul.address}", f"--listen=127.0.0.1:{self.port()}", "--config-dir=d", "--config-dir=e", "--data-dir=state"
        write("d/consul.hcl", 'datacenter = "staging"\nnode_name = "web-7"\nbind_addr = "0.0.0.0"\nnode_meta {\n rack = "a"\n}')
        self.assertIn("name the datacenter staging", run(*command).text)
        self.assertIsNone(node())
        write("e/a.json", '{"datacenter": "DC1", "advertise_addr": "127.0.0.7", "node_meta": {"Row": "1", "zone": "x"}}')
        process = self.spawn("agent.log", *command, "--node-meta=zone=y")
        self.assertEqual(eventually(node), ("127.0.0.7", {"rack": "a", "Row": "1", "zone": "y"}))
        write("e/a.json", '{"datacenter": "dc1", "advertise_addr": "127.0.0.7", "node_meta": {"rack": "b"}}')
        process.send_signal(signal.SIGHUP)
        eventually(lambda: node() == ("127.0.0.7", {"rack": "b", "zone": "y"}))
        process.terminate()
        process.wait()
        write("d/consul.hcl", 'node_name = "web')
        write("e/a.json", "{")
        process = self.spawn("agent.log", *command)
        eventually(lambda: node() == ("127.0.0.7", {"rack": "b"}) and "this HCL is cut off" in read("agent.log"))
        process.terminate()
        process.wait()
        write("d/consul.hcl", 'node_name = "web-8"')
        write("e/a.json", '{"service": {"name": "web"}}')
        write("e/unrelated.json", "{")
        self.spawn("agent.log", *command)
        eventually(lambda: [each["Node"] for each in member.consul.get("catalog/service/web")] == ["web-8"])

    def test_a_reload_in_an_outage_keeps_and_adds_definitions(self):
        def define(name):
            write(f"d/{name}.json", json.dumps({"service": {"name": name, "check": {"ttl": "1h", "status": "passing"}}}))

        os.mkdir("d")
        define("old")
        member = self.member()
        agent = Agent(self, [member], 2, "--config-dir=d", "--data-dir=state", "--ttl=1m")
        agent.flush()
        member.stop()
        define("new")
        agent.put("agent/reload")
        agent.put("agent/check/warn/service:new")
        agent.restart()
        agent.put("agent/check/fail/service:old")
        member.up()
        eventually(lambda: (member.consul.checks("old"), member.consul.checks("new")) == ({"old": "critical"}, {"new": "warning"}))

    def test_a_later_slip_undoes_no_reload_of_an_outage(self):
        def define(script):
            write("d/web.json", json.dumps({"service": {"name": "web", "check": {"args": [script], "interval": "1s"}}}))

        os.mkdir("d")
        define("true")
        write("d/gone.json", '{"service": {"name": "gone"}}')
        member = self.member()
        agent = Agent(self, [member], 2, "--config-dir=d", "--data-dir=state", "--ttl=1m", "--enable-local-script-checks")
        agent.flush()
        member.stop()
        os.remove("d/gone.json")
        agent.put("agent/reload")
        write("d/slip.json", '{"advertise_addr": "127.0.0.2/8",')
        self.assert_refused(agent.ask("PUT", "agent/reload"), 500, "give one IP address")
        member.up()
        eventually(lambda: not member.consul.get("catalog/service/gone"))
        member.stop()
        define("false")
        agent.ask("PUT", "agent/reload")
        write("d/web.json", "{")
        agent.restart()
        member.up()
        eventually(lambda: member.consul.checks("web") == {"web": "warning"})

    def test_heartbeats_and_removals_outlast_a_rename(self):
        member = self.member()
        for node in "one", "two":
            agent = Agent(self, [member], 2, "--data-dir=state", "--ttl=3s", node=node)
            agent.flush()
            if node == "one":
                agent.register("web", Check={"TTL": "1h"})
                agent.put("agent/check/pass/service:web")
            else:
                eventually(lambda: "two" in [each["Node"]["Node"] for each in member.consul.get("health/service/web?passing")])
                agent.put("agent/service/deregister/web")
            agent.flush()
            agent.process.terminate()
            agent.process.wait()
        eventually(lambda: {"serfHealth": "passing"} not in [{each["CheckID"]: each["Status"]} for each in member.consul.get("health/node/one")])
        Agent(self, [member], 2, "--data-dir=state", node="one")
        eventually(lambda: not member.consul.get("catalog/service/web"))

    def test_a_renamed_agent_removes_its_former_nodes_but_not_that_of_a_copied_folder(self):
        member = self.member()
        for host, node in (3, "template"), (2, "one"), (2, "two"), (2, "three"):
            agent = Agent(self, [member], host, "--data-dir=state", "--ttl=3s", node=node)
            agent.register("web")
            agent.flush()
            if node != "three":
                agent.process.kill()
                agent.process.wait()
        eventually(lambda: sorted(each["Node"] for each in member.consul.get("catalog/service/web")) == ["template", "three"])

    def test_a_former_node_stays_for_an_instance_that_has_not_moved(self):
        member = self.member()
        agent = Agent(self, [member], 2, "--data-dir=state", "--ttl=3s", node="one")
        agent.flush()
        agent.process.kill()
        agent.process.wait()
        member.consul.put("catalog/register", {"Node": "one", "Address": "127.0.0.2", "Service": {"Service": "web"}})
        agent = Agent(self, [member], 2, "--data-dir=state", node="two")
        eventually(lambda: "stays until its instance web" in agent.log())
        self.assertEqual(list(member.consul.get("catalog/node/one")["Services"]), ["web"])
        member.do("snapshot", "save", "backup")
        agent.register("web")
        eventually(lambda: member.consul.get("catalog/node/one") is None)
        member.stop()
        shutil.rmtree(member.name)
        member.do("snapshot", "restore", "backup", f"--data-dir={member.name}", "--advance-revision")
        member.up()
        eventually(lambda: member.consul.get("catalog/node/one") is None)

    def test_stored_and_waiting_heartbeats_outlast_a_restore_and_a_restart(self):
        member = self.member()
        agent = Agent(self, [member], 2, "--data-dir=state", "--ttl=1m")
        agent.register("failed", Check={"TTL": "1h", "Status": "passing"})
        agent.flush()
        member.do("snapshot", "save", "backup")
        agent.put("agent/check/fail/service:failed")
        for name in "live", "warns":
            agent.register(name, Check={"TTL": "1h"})
            agent.put("agent/check/pass/service:" + name)
        agent.flush()
        member.stop()
        agent.put("agent/check/warn/service:warns")
        agent.restart()
        shutil.rmtree(member.name)
        member.do("snapshot", "restore", "backup", f"--data-dir={member.name}", "--advance-revision")
        member.up()

        def statuses():
            return sorted((each["ServiceID"], each["Status"]) for each in member.consul.get("health/node/host2") if each["ServiceID"])

        eventually(lambda: statuses() == [("failed", "critical"), ("live", "passing"), ("warns", "warning")], describe=statuses)

    def test_an_agents_id_finds_its_node_and_no_other_node_gets_it(self):
        member = self.member()
        api, agent = member.consul, Agent(self, [member], 2, node="one")
        agent.register("web")
        agent.flush()
        uuid = agent.get("agent/self")["Config"]["NodeID"]
        other = {"Node": "other", "Address": "127.0.0.9"}
        self.assert_refused(api.ask("PUT", "catalog/register", {**other, "ID": uuid}), 500, "that of an agent's node")
        for text in uuid.upper(), uuid[:8]:
            self.assertEqual((list(api.get("catalog/node/" + text)["Services"]), member.dig(text + ".node.consul")), (["web"], ["127.0.0.2"]))
        api.put("catalog/register", {**other, "ID": uuid[:-12] + "0" * 12})
        self.assertEqual((api.get("catalog/node/" + uuid[:8]), member.dig(uuid[:8] + ".node.consul")), (None, []))

    def test_a_broken_file_goes_on_overruling_an_earlier_one(self):
        os.makedirs("d/folder.json")
        write("d/a.json", '{"service": {"name": "web", "port": 1}, "checks": null}')
        write("d/b.json", '{"service": {"name": "web", "port": 2, "check": [{"ttl": "1h"}]}}')
        write("d/c.json", "null")
        agent = Agent(self, [self.member()], 2, "--config-dir=d", "--data-dir=state")
        agent.flush()
        write("d/b.json", "{")
        for _ in range(2):
            self.assert_refused(agent.ask("PUT", "agent/reload"), 500, "b.json is left out")
            self.assertEqual((agent.get("agent/service/web")["Port"], list(agent.get("agent/checks"))), (2, ["service:web"]))
            agent.restart()

    def test_a_new_instance_waits_for_any_check_that_may_be_meant_for_it(self):
        os.mkdir("d")
        member = self.member()
        agent = Agent(self, [member], 2, "--config-dir=d", "--ttl=1m")
        for number, (path, text, is_held) in enumerate([
            ("d/x.hcl", 'check = {\n name = "disk"\n ttl = "1h"\n}', True),
            ("d/x.json", '{"checks": [{"name": "disk", "args": ["false"], "interval": "1s"}]}', True),
            ("d/x.json", '{"check": {"name": "ready", "service_id": "misspelt", "ttl": "1h"}}', True),
            ("d/x.hcl", '# check {\nenable_script_checks = true\nservice { name = "db"\n check { ttl = "1h" } }', False),
        ]):
            write(path, text)
            write("d/web.json", json.dumps({"service": {"name": f"web{number}"}}))
            self.assertEqual(agent.ask("PUT", "agent/reload").status, 500)
            self.assertEqual(member.dig(f"web{number}.service.consul"), [] if is_held else ["127.0.0.2"], text)
            os.remove(path)

    def test_a_restart_waits_for_no_threshold_and_much_output_delays_no_script(self):
        os.mkdir("d")
        write("alive", "")
        check = {"args": ["sh", "-c", "ls alive && head -c200M /dev/zero"], "interval": "1h", "failures_before_critical": 3}
        write("d/a.json", json.dumps({"service": {"name": "web", "check": check}}))
        agent = Agent(self, [self.member()], 2, "--config-dir=d", "--enable-local-script-checks", "--ttl=1m")
        eventually(lambda: agent.checks("web") == {"web": "passing"})
        os.remove("alive")
        agent.restart()
        eventually(lambda: agent.checks("web") == {"web": "critical"})

    def test_an_agent_takes_over_its_imported_node(self):
        source, member = self.member(), self.member()
        for number in 2, 3, 4:
            former = Agent(self, [source], number, "--ttl=1m")
            former.register("web", Port=80)
            former.put("agent/check/register", {"Name": "disk", "TTL": "1h"})
            former.put("agent/maintenance?enable=true")
            former.flush()
        source.consul.put("kv/a")
        early = Agent(self, [member], 2)
        member.do("import", "consul", f"--from=http://{source.consul.address}")
        for agent in early, Agent(self, [member], 3, node="renamed"), Agent(self, [member], 5, node="host4"):
            before = member.dig("web.service.consul")
            self.assertEqual(list(agent.get("agent/services")), ["web"])
            agent.register("web", Port=80)
            agent.put("agent/check/pass/disk")
            agent.flush()
            self.assertEqual(member.dig("web.service.consul"), before)
            agent.put("agent/maintenance?enable=false")
            agent.flush()
            agent.restart()
            self.assertEqual(list(agent.get("agent/checks")), ["disk"])
        self.assertEqual(member.dig("web.service.consul"), ["127.0.0.2", "127.0.0.3", "127.0.0.5"])
        self.assertEqual([each["Node"] for each in member.consul.get("catalog/nodes")], ["127.0.0.1", "host2", "host4", "renamed"])

    def test_an_import_keeps_separate_checks_and_the_names_of_nodes(self):
        source, member = self.member(), self.member()
        for number in 2, 3:
            former = Agent(self, [source], number, "--ttl=1m")
            former.register("web", Check={"TTL": "1h"})
            former.put("agent/check/register", {"Name": "ready", "ServiceID": "web", "TTL": "1h"})
            former.flush()
        command = "import", "consul", f"--from=http://{source.consul.address}", "--overwrite"
        member.do(*command)
        self.assertEqual(member.dig("host2.node.consul"), ["127.0.0.2"])
        for api in Agent(self, [member], 2), member.consul.but("127.0.0.3"):
            api.register("web")
            self.assertEqual({name: each["Status"] for name, each in api.get("agent/checks").items()}, {"ready": "critical"})
            api.put("agent/check/pass/ready")
        self.assertIn("(an agent or their program has them now): 1", member.do(*command))

    def test_a_second_import_brings_nothing_back(self):
        source, member = self.member(), self.member()
        formers = [Agent(self, [source], number, "--ttl=1m") for number in (2, 3)]
        for former in formers:
            former.register("gone")
            former.put("agent/maintenance?enable=true")
            former.flush()
        command = "import", "consul", f"--from=http://{source.consul.address}"
        member.do(*command)
        agent = Agent(self, [member], 2)
        for api, former in zip((agent, member.consul.but("127.0.0.3")), formers):
            api.put("agent/service/deregister/gone")
            api.put("agent/maintenance?enable=false")
            former.register("new")
            former.flush()
        agent.flush()
        member.do(*command)
        self.assertEqual((member.consul.get("catalog/service/gone"), member.dig("new.service.consul")), ([], ["127.0.0.2", "127.0.0.3"]))
        member.do(*command, "--overwrite")
        self.assertEqual([each["Node"] for each in member.consul.get("catalog/service/gone")], ["127.0.0.3"])
        self.assertEqual(member.dig("new.service.consul"), ["127.0.0.2"])

    def test_a_drain_outlasts_the_removal_of_its_instance_from_the_catalog(self):
        member = self.member()
        agent = Agent(self, [member], 2, "--data-dir=state")
        agent.register("web", Port=80, Check={"TTL": 3.6e12, "Status": "passing"})
        agent.flush()
        member.do("service", "drain", "web", "127.0.0.2:80")
        eventually(lambda: "maintenance" in read("state/registrations"))
        since = member.revision()
        for removal in {"ServiceID": "web"}, {}:
            member.consul.put("catalog/deregister", {"Node": "host2", **removal})
            eventually(lambda: [each["CheckID"] for each in member.consul.get("health/state/critical")] == ["_service_maintenance:web"])
        self.assertEqual(self.ever_healthy(member, since), set())
        removal = {"Node": "host2", "CheckID": "_service_maintenance:web"}
        self.assert_refused(member.consul.ask("PUT", "catalog/deregister", removal), 400, "keelctl service resume")
        member.do("snapshot", "save", "backup")
        member.do("service", "resume", "web", "127.0.0.2:80")
        eventually(lambda: "check/deregister/_service_maintenance" in read("state/registrations"))
        member.stop()
        shutil.rmtree(member.name)
        member.do("snapshot", "restore", "backup", f"--data-dir={member.name}", "--advance-revision")
        member.up()
        eventually(lambda: member.dig("web.service.consul") == ["127.0.0.2"])

    def test_an_agent_moves_to_a_new_address_and_leaves(self):
        member = self.member()
        agent = Agent(self, [member], 2, "--data-dir=state", "--ttl=5s")
        agent.register("web")
        agent.flush()
        agent.command = [word.replace("=127.0.0.2", "=127.0.0.3") for word in agent.command]
        agent.restart()
        eventually(lambda: member.dig("web.service.consul") == ["127.0.0.3"])
        agent.put("agent/leave")
        self.assertEqual((member.consul.get("catalog/service/web"), agent.process.wait(60)), ([], 0))

    def test_reading_a_file_again_revives_no_ttl_check(self):
        os.mkdir("d")
        check = {"ttl": "1h", "status": "passing"}
        write("d/a.json", json.dumps({"services": [{"name": "a", "check": check}, {"name": "b"}, {"name": "c", "check": {"ttl": "8s"}}],
                                      "check": {"name": "of-b", "service_id": "b", **check}}))
        member = self.member()
        agent = Agent(self, [member], 2, "--config-dir=d", "--data-dir=state")
        for path in "reload", "check/fail/service:a", "check/fail/of-b", "check/pass/service:c", "reload":
            agent.put("agent/" + path)
        eventually(lambda: agent.restart() or agent.flush() or member.consul.checks("c") == {"c": "critical"})
        since = member.revision()
        for _ in range(3):
            member.consul.put("catalog/deregister", {"Node": "host2"})
            eventually(lambda: agent.ask("PUT", "agent/reload").status == 200)
        self.assertEqual(self.ever_healthy(member, since), set())

    def test_a_tag_override_changes_only_the_tags(self):
        member = self.member()
        agent = Agent(self, [member], 2)
        agent.register("db", Port=80, EnableTagOverride=True)
        agent.flush()
        member.consul.put("catalog/register", {"Node": "host2", "Address": "127.0.0.2", "Service": {"Service": "db", "Tags": ["primary"]}})
        agent.flush()
        self.assertEqual([(each["ServicePort"], each["ServiceTags"]) for each in member.consul.get("catalog/service/db")], [(80, ["primary"])])

    def test_a_broken_file_lets_no_dead_instance_pass(self):
        os.mkdir("d")
        write("alive", "")
        write("d/old.json", json.dumps({"service": {"name": "old", "check": {"args": ["ls", "alive"], "interval": "1s"}}}))
        member = self.member()
        agent = Agent(self, [member], 2, "--config-dir=d", "--data-dir=state", "--enable-local-script-checks", "--ttl=1m")
        agent.flush()
        eventually(lambda: agent.checks("old") == {"old": "passing"})
        since = member.revision()
        write("d/new.json", '{"services": [{"name": "new"}, {"name": "other"}]}')
        write("d/old.json", '{"check": {"service_id": "new", ')
        agent.restart()
        eventually(lambda: member.dig("other.service.consul"))
        os.remove("alive")
        eventually(lambda: agent.checks("old") == {"old": "critical"})
        self.assertNotIn("new", self.ever_healthy(member, since))
        os.remove("d/old.json")
        agent.flush()
        eventually(lambda: member.dig("new.service.consul"))

    def test_a_restarted_agent_knows_its_last_heartbeats(self):
        member = self.member()
        agent = Agent(self, [member], 2, "--data-dir=state", "--ttl=1m")
        for name, ttl in ("short", "1h"), ("long", "5h"):
            agent.register(name, Check={"TTL": ttl})
            agent.put("agent/check/pass/service:" + name)
        eventually(lambda: "check/update/service:long" in read("state/registrations"))
        agent.process.kill()
        agent.process.wait()
        member.stop()
        # Two hours pass.
        lines = re.sub(r"\t(\d{13})\t", lambda time: f"\t{int(time[1]) - 7_200_000}\t", read("state/registrations").split("\n", 1)[1])
        write("state/registrations", f"keel-agent 1 {hashlib.sha256(lines.encode()).hexdigest()}\n{lines}")
        agent.start()
        self.assertEqual([each["Status"] for each in agent.get("agent/checks").values()], ["passing", "critical"])
        member.up()
        eventually(lambda: member.consul.checks("short") == {"short": "critical"})
        self.assertEqual(member.consul.checks("long"), {"long": "passing"})

    def test_what_the_catalog_adds_or_an_empty_file_leaves_goes_unless_it_lives(self):
        def add(**fields):
            member.consul.put("catalog/register", {"Node": "host1", "Address": "127.0.0.1", **fields})

        member, instance = self.member(), Instance(self)
        add(Service={"Service": "earlier", "Port": self.port()})
        os.mkdir("d")
        write("d/a.json", json.dumps({"services": [{"name": "ended"}, {"name": "running", "port": instance.port}]}))
        agent = Agent(self, [member], 1, "--config-dir=d")
        agent.flush()
        write("d/a.json", "")
        agent.register("own")
        agent.flush()
        add(Service={"Service": "dead", "Port": self.port()})
        add(Service={"Service": "alive", "Port": instance.port})
        add(Checks=[{"Name": "of-node"}, {"Name": "of-own", "ServiceID": "own"}])
        eventually(lambda: (list(agent.get("agent/services")), agent.get("agent/checks")) == (["alive", "own", "running"], {}), seconds=150)

    def test_the_catalog_catches_up_with_what_the_host_wants(self):
        os.mkdir("d")
        write("d/a.json", '{"service": {"name": "file"}}')
        member = self.member()
        agent = Agent(self, [member], 2, "--config-dir=d", "--ttl=1m", "--data-dir=state")
        agent.put("agent/reload")
        agent.register("dead")
        agent.flush()
        member.kill()
        checks = [{"CheckID": name, "TTL": "1h", "Status": "passing"} for name in ("kept", "dropped")]
        removals = "service/deregister/dead", "service/deregister/brief", "check/deregister/dropped", "service/maintenance/api?enable=true"
        for path, body in [("service/register", {"Name": "brief"}), ("service/register", {"Name": "api", "Checks": checks}),
                           ("check/register", {"Name": "ready", "ServiceID": "api", "TTL": "1h"}), *((each, None) for each in removals)]:
            agent.put("agent/" + path, body)
        agent.register("silent", Check={"CheckID": "short", "TTL": "1ms", "Status": "passing"})
        for path in "fail/ready", "warn/ready", "pass/ready", "pass/short":
            agent.put("agent/check/" + path)
        for path, body, status in [("service/register", {"Port": 1}, 400), ("check/pass/dropped", None, 500), ("check/update/kept", {"Status": "x"}, 400),
                                   ("service/maintenance/dead?enable=true", None, 404), ("check/register", {"Name": "x", "ServiceID": "dead", "TTL": "1h"}, 500)]:
            self.assertEqual(agent.ask("PUT", "agent/" + path, body).status, status, path)
        agent.restart(ready="agent/services")
        self.assertEqual(os.stat("state/registrations").st_mode & 0o77, 0)
        wanted = {"_service_maintenance:api": "critical", "kept": "passing", "ready": "passing", "short": "critical"}
        self.assertEqual({name: each["Status"] for name, each in agent.get("agent/checks").items()}, wanted)
        self.assertEqual(list(agent.get("agent/services?filter=ID!=silent")), ["api", "file"])
        own = agent.get("agent/service/api")
        member.up()

        def has_all():
            found = {each["CheckID"]: each["Status"] for each in member.consul.get("health/node/host2")}
            return found == wanted | {"serfHealth": "passing"} and sorted(member.consul.get("catalog/node/host2")["Services"]) == ["api", "file", "silent"]

        eventually(has_all)
        self.assertEqual(agent.get("agent/service/api"), own)
        agent.flush()
        agent.restart()
        agent.flush()
        for name in "api", "file":
            member.consul.put("catalog/deregister", {"Node": "host2", "ServiceID": name})
        eventually(has_all)
        self.assertEqual(self.ever_healthy(member), {"dead", "file"})

    def test_an_empty_folder_removes_only_the_dead_that_a_former_folder_had(self):
        member, instance = self.member(), Instance(self)
        agent = Agent(self, [member], 1, "--ttl=4s")
        agent.register("unstored")
        agent.flush()
        agent.command += ("--data-dir=state",)
        agent.restart()
        agent.register("dead", Port=self.port())
        agent.register("listens", Port=instance.port)
        agent.register("url", Address=instance.url)
        agent.register("fed", Check={"TTL": "1h", "Status": "passing"})
        agent.put("agent/check/register", {"Name": "disk", "TTL": "1h"})
        agent.put("agent/check/register", {"Name": "ready", "ServiceID": "fed", "TTL": "1h"})
        agent.flush()
        member.consul.put("catalog/register", {"Node": "host1", "Address": "127.0.0.1", "Service": {"Service": "foreign"}})
        agent.process.kill()
        eventually(lambda: "serfHealth" in [each["CheckID"] for each in member.consul.get("health/state/critical")])
        shutil.rmtree("state")
        since = member.revision()
        agent.restart()
        eventually(lambda: "node's check disk" in agent.log() and "dead" not in agent.get("agent/services"))
        self.assertEqual(member.dig("listens.service.consul"), [])
        agent.put("agent/check/deregister/disk")
        eventually(lambda: member.dig("listens.service.consul"))
        self.assertEqual(self.ever_healthy(member, since) - {"url"}, {"unstored", "listens", "foreign"})
        self.assertEqual(list(agent.get("agent/services")), ["fed", "foreign", "listens", "unstored", "url"])
        self.assertIn("removed the dead instance dead", agent.log())
        agent.register("fed")
        eventually(lambda: agent.get("agent/checks") == {})

    def test_the_hosts_changes_outlast_a_restore_of_the_cluster(self):
        def catalog():
            return ({name: each["Tags"] for name, each in member.consul.get("catalog/node/host2")["Services"].items()},
                    {each["CheckID"]: (each["Name"], each["Status"]) for each in member.consul.get("health/node/host2")})

        os.mkdir("d")
        write("d/a.json", '{"service": {"name": "file"}}')
        member = self.member()
        agent = Agent(self, [member], 2, "--config-dir=d", "--ttl=1m")
        for name in "dead", "db", "drained":
            agent.register(name, Tags=["primary"])
        agent.put("agent/check/register", {"ID": "disk", "Name": "old", "TTL": "1h"})
        agent.put("agent/maintenance?enable=true")
        agent.put("agent/check/register", {"Name": "fails", "TTL": "1h", "Status": "passing"})
        agent.register("again", Check={"TTL": "1h"})
        agent.put("agent/check/pass/service:again")
        agent.flush()
        member.do("snapshot", "save", "backup")
        agent.restart()
        agent.flush()
        agent.put("agent/service/deregister/again")
        agent.register("again", Check={"TTL": "1h"})
        agent.register("new", Check={"TTL": "1h", "Status": "passing"})
        os.remove("d/a.json")
        agent.register("db", Tags=["replica"])
        agent.put("agent/check/register", {"ID": "disk", "Name": "new", "TTL": "1h"})
        for path in "check/fail/fails", "service/deregister/dead", "maintenance?enable=false", "service/maintenance/drained?enable=true", "reload":
            agent.put("agent/" + path)
        wanted = catalog()
        member.stop()
        shutil.rmtree(member.name)
        member.do("snapshot", "restore", "backup", f"--data-dir={member.name}", "--advance-revision")
        member.up()
        eventually(lambda: catalog() == wanted, describe=lambda: (catalog(), wanted, agent.log()))
        self.assertNotIn("another agent", agent.log())
        member.consul.put("catalog/register", {"Node": "host2", "Address": "127.0.0.2", "Service": {"Service": "db"}, "Check": {"Name": "disk", "Status": "passing"}})
        eventually(lambda: catalog() == wanted, describe=lambda: (catalog(), wanted, agent.log()))

    def test_an_older_folder_and_a_forgotten_config_dir_cost_no_live_instance(self):
        member, instance = self.member(), Instance(self)
        os.mkdir("d")
        write("d/a.json", json.dumps({"services": [{"name": "file", "port": instance.port}, {"name": "dead", "port": self.port()}]}))
        agent = Agent(self, [member], 1, "--ttl=1m", "--data-dir=state", "--config-dir=d")
        agent.flush()
        older = read("state/registrations")
        agent.register("live", Port=instance.port)
        agent.flush()
        agent.process.kill()
        agent.process.wait()
        write("state/registrations", older)
        agent.command = agent.command[:-1]
        agent.start()
        eventually(lambda: "removed the dead instance dead" in agent.log())
        agent.flush()
        self.assertEqual(list(agent.get("agent/services")), ["file", "live"])
        agent.register("successor", Port=instance.port)
        eventually(lambda: list(agent.get("agent/services")) == ["successor"])

    def test_no_rate_refuses_an_agent_its_node(self):
        member = self.member()
        member.do("namespace", "set", "/keel/", "--requests-per-second=1")
        api = member.consul.but(X_Keel_Node="host2", X_Keel_Agent="secret")
        for _ in range(10):
            api.put("agent/keel/join", {"Node": "host2", "Address": "127.0.0.2", "TTL": "1h"})

    def test_an_agent_refuses_what_it_cannot_remember(self):
        agent = Agent(self, [self.member()], 2)

        def register(number):
            return agent.ask("PUT", "agent/service/register", json.dumps({"Name": f"s{number}"}).ljust(450_000).encode()).status

        for number in range(10):
            self.assertEqual(register(number), 200)
        agent.flush()
        self.assertEqual([register(10), register(0)], [429, 200])
        agent.put("agent/service/deregister/s0")
        agent.flush()
        self.assertEqual(register(10), 200)

    def ever_healthy(self, member, since=0):
        """Returns the services that were in DNS at any revision after `since`."""
        prefix = "/skydns/internal/keel/"
        pages = (member.call("kv/range", key=b64(prefix), range_end=b64(prefix + "~"), revision=at + 1) for at in range(since, member.revision()))
        return {base64.b64decode(each["key"]).decode().split("/")[4] for page in pages for each in page.get("kvs", [])}

    def test_a_restored_instance_is_not_healthy_before_its_checks_are_back(self):
        os.mkdir("d")
        write("d/a.json", json.dumps({"services": [{"name": "db"}, {"name": "drained"}], "check": {"id": "disk", "service_id": "db", "ttl": "1h"}}))
        member = self.member()
        agent = Agent(self, [member], 2, "--config-dir=d", "--ttl=4s")
        agent.put("agent/reload")
        for name in "api", "sound":
            agent.register(name)
        agent.put("agent/check/register", {"Name": "ready", "ServiceID": "api", "TTL": "1h"})
        agent.put("agent/service/maintenance/drained?enable=true")
        agent.flush()
        checks, since = sorted(agent.get("agent/checks")), member.revision()
        member.consul.put("catalog/deregister", {"Node": "host2"})
        eventually(lambda: member.dig("sound.service.consul") and member.consul.checks("api"))
        self.assertEqual(self.ever_healthy(member, since), {"sound"})
        eventually(lambda: sorted(agent.get("agent/checks")) == checks)

    def test_a_cut_off_agent_keeps_tokens_apart_and_reports_trouble_with_its_folder(self):
        member = self.member()
        agent = Agent(self, [member], 2, "--data-dir=state")
        member.kill()
        owner = agent.but(X_Consul_Token="a")
        owner.register("web")
        self.assertEqual([list(each.get("agent/services")) for each in (owner, agent)], [["web"], []])
        agent.but(X_Consul_Token="wrong").put("agent/service/deregister/web")
        owner.put("agent/service/maintenance/web?enable=true")
        obstruct_the_state_file()
        self.assert_refused(agent.ask("PUT", "agent/service/register", {"Name": "db"}), 500, "cannot store")
        second = KEELCTL, "agent", f"--members={member.consul.address}", f"--listen=127.0.0.1:{self.port()}", "--data-dir=state"
        self.assertIn("another process uses", run(*second).text)
        agent.process.terminate()
        self.assertEqual(agent.process.wait(), 0)

    def test_a_damaged_state_file_costs_no_live_instance(self):
        member, instance = self.member(), Instance(self)
        agent = Agent(self, [member], 1, "--data-dir=state", "--ttl=1m")
        agent.register("web", Port=instance.port)
        agent.register("db")
        agent.flush()
        agent.process.terminate()
        agent.process.wait()
        write("state/registrations", read("state/registrations").replace("web", "wet"))
        member.consul.put("catalog/deregister", {"Node": "host1", "ServiceID": "db"})
        agent.start()
        agent.flush()
        self.assertIn("is damaged", agent.log())
        self.assertEqual([member.dig(name + ".service.consul") for name in ("web", "wet", "db")], [["127.0.0.1"], [], ["127.0.0.1"]])

    def test_a_cut_off_agent_runs_its_checks_and_reports_a_ttl_that_has_ended(self):
        member, instance = self.member(), Instance(self)
        agent, forgetful = Agent(self, [member], 2, "--data-dir=state", "--ttl=1m"), Agent(self, [member], 3, "--ttl=1m")
        forgetful.register("drained")
        forgetful.flush()
        agent.register("gone")
        obstruct_the_state_file()
        self.assert_refused(agent.ask("PUT", "agent/service/deregister/gone"), 500, "cannot store")
        shutil.rmtree("state/registrations.tmp")
        agent.register("silent", Check={"TTL": "4s", "Status": "passing"})
        member.kill()
        agent.register("web", Check={"HTTP": instance.url, "Interval": "1s"})
        for instance.status in 200, 503:
            eventually(lambda: agent.ask("GET", "agent/health/service/name/web").status == instance.status)
        eventually(lambda: "check/update/service:silent" in read("state/registrations"))
        forgetful.process.kill()
        forgetful.process.wait()
        self.spawn("forgetful.log", *forgetful.command)
        eventually(lambda: "serving Consul's API" in read("forgetful.log"))
        self.assertEqual(forgetful.ask("GET", "agent/services").status, 500)
        forgetful.put("agent/service/maintenance/drained?enable=true")
        member.up()
        eventually(lambda: list(member.consul.checks("drained").values()) == ["critical"])

    def test_the_commands_of_the_systemd_unit_start_and_reload_it(self):
        write("keel-agent.service", read(SOURCE / "packaging/keel-agent.service").replace("/usr/bin/keelctl", str(KEELCTL)))
        unit = dict(re.findall(r"(?m)^(\w+)=(.*)", read("keel-agent.service")))
        self.assertEqual(run("sh", "-c", unit["ExecStart"], env={"KEEL_AGENT_FLAGS": "--ttl=soon"}).returncode, int(unit["RestartPreventExitStatus"]))
        os.mkdir("d")
        api = Api(self.port())
        flags = f"--members={self.member().consul.address} --listen={api.address} --config-dir=d"
        process = self.spawn("agent.log", "env", "-i", "STATE_DIRECTORY=state", f"KEEL_AGENT_FLAGS={flags}", "/bin/sh", "-c", "exec " + unit["ExecStart"])
        eventually(lambda: api.poll("agent/self"))
        write("d/web.json", '{"service": {"name": "web"}}')
        must("sh", "-c", unit["ExecReload"], env={"MAINPID": str(process.pid)})
        eventually(lambda: api.get("agent/services"))
        eventually(lambda: "web" in read("state/registrations"), ignoring=(OSError,))
        if not shutil.which("systemd-analyze"):
            self.skipTest("Skipped: systemd-analyze is not installed")
        verified = run("systemd-analyze", "verify", "--man=no", "./keel-agent.service")
        self.assertEqual((verified.returncode, "keel-agent" in verified.text), (0, False), verified.text)
