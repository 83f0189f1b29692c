"""Unmodified programs use a follower while the leader is killed. `run_programs` runs this suite."""

import contextlib
import json
import os
import shutil
import subprocess

from browser import Browser
from discovery import Api, DiscoveryCase, Instance, tool
from harness import SOURCE, eventually, must, read, run, write

CLIENTS = SOURCE / "tests/compat/consul/clients"
OFFLINE = {"CHECKPOINT_DISABLE": "1"}


def build(client, *command):
    shutil.copytree(CLIENTS / client, client)
    subprocess.run(command, cwd=client, check=True)


class ProgramsTest(DiscoveryCase):
    def setUp(self):
        super().setUp()
        self.leader, self.follower, _ = self.cluster()
        self.api = self.follower.consul

    def kill_leader(self):
        self.assertTrue(self.leader.peer_url.endswith(self.api.get("status/leader")))
        self.leader.process.kill()
        self.leader.process.wait()
        eventually(lambda: self.api.ask("PUT", "kv/failed-over").status == 200)

    def await_output(self, holds, log, seconds=60):
        try:
            return eventually(holds, seconds)
        except AssertionError:
            self.fail(read(log)[-6000:])

    def test_command_line(self):
        program, env = tool("consul=1.7.3", "consul"), {"CONSUL_HTTP_ADDR": self.api.address, **OFFLINE}

        def consul(words, **options):
            return must(program, *words.split(), env=env, **options).decode()

        consul("kv put -flags=7 app/a one")
        consul("services register -name=web -port=80 -tag=blue")
        self.spawn("watch.log", program, "watch", "-type=service", "-service=web", "cat", env=env)
        holder = self.spawn("lock.log", program, "lock", "job", "echo first; until [ -e end ]; do sleep 0.1; done; echo ends", env=env)
        eventually(lambda: "first" in read("lock.log") and "blue" in read("watch.log"))
        rival = self.spawn("lock.log", program, "lock", "job", "echo second", env=env)
        self.follower.await_waiters(3)
        self.kill_leader()
        consul("maint -enable -service=web -reason=painting")
        eventually(lambda: "painting" in read("watch.log"))
        write("end", "")
        self.assertEqual((holder.wait(), rival.wait(), read("lock.log").split()), (0, 0, ["first", "ends", "second"]))
        exported = consul("kv export app/")
        consul("kv delete -recurse app")
        consul("kv import -", stdin=exported.encode())
        self.assertRegex(consul("kv get -detailed app/a"), r"(?s)Flags\s+7.*Value\s+one")
        self.assertRegex(consul("catalog services -tags"), r"web\s+blue")
        self.assertEqual(consul("operator raft list-peers").count("follower"), 2)
        consul("services deregister -id=web")
        self.assertEqual(consul("catalog services"), "consul\n")

    def follow_story(self, *command):
        """The program locks and registers, waits for the key "go", and then checks and undoes both."""
        story = self.spawn("story.log", *command, str(self.api.port))
        self.await_output(lambda: "ready" in read("story.log"), "story.log")
        self.assertIn("Session", self.api.get("kv/lock")[0])
        self.assertEqual(self.follower.do("service", "resolve", "story"), "127.0.0.1:80\n")
        self.kill_leader()
        self.api.put("kv/go", "on")
        self.assertEqual(story.wait(60), 0, read("story.log"))
        self.assertEqual(("Session" in self.api.get("kv/lock")[0], self.api.get("agent/services")), (False, {}))

    def test_go(self):
        build("go", "go", "build", "-o", "story")
        self.follow_story("go/story", self.follower.url)

    def test_node(self):
        build("node", "npm", "install", "--silent", "--no-audit")
        self.follow_story("node", "node/story.js")

    def test_python(self):
        build("python", "python3", "-m", "pip", "install", "--quiet", "--target=.", "py-consul==1.8.0")
        self.follow_story("python3", "python/story.py")

    def follow_proxy(self, proxy, *command):
        """The proxy must move to a new instance when the first one fails under the next leader."""
        first, second = Instance(self, "127.0.0.2"), Instance(self, "127.0.0.3")
        first.register(self.api, "web")
        self.spawn("proxy.log", *command)
        self.await_output(lambda: first.host in (proxy.poll("") or ""), "proxy.log")
        self.kill_leader()
        first.status = 503
        second.register(self.api, "web")
        self.await_output(lambda: all(second.host in (proxy.poll("") or "") for _ in range(20)), "proxy.log")

    def test_traefik(self):
        proxy = Api(self.port(), "/", headers={"Host": "web"})
        self.follow_proxy(proxy, tool("traefik", "traefik"), "--global.checkNewVersion=false", f"--entrypoints.web.address={proxy.address}",
                          f"--providers.consulcatalog.endpoint.address={self.api.address}", "--providers.consulcatalog.watch")

    def test_haproxy(self):
        proxy = Api(self.port(), "/")
        write("haproxy.cfg", f"""resolvers keel
            nameserver member 127.0.0.1:{self.follower.dns}
            accepted_payload_size 8192
            hold obsolete 1s
        listen web
            mode http
            bind {proxy.address}
            server-template web 4 _web._tcp.service.consul resolvers keel init-addr none\n""")
        self.follow_proxy(proxy, "/usr/sbin/haproxy", "-db", "-f", "haproxy.cfg")

    def test_opentofu(self):
        tofu = tool("opentofu", "tofu")
        write("main.tf.json", json.dumps({
            "terraform": {"backend": {"consul": {"address": self.api.address, "path": "state"}}},
            "resource": {"terraform_data": {"slow": {"provisioner": {"local-exec": {"command": "touch began; until [ -e end ]; do sleep 0.1; done"}}}}},
            "output": {"large": {"value": "x" * 700000}},
        }))
        must(tofu, "init", env=OFFLINE)
        applying = self.spawn("tofu.log", tofu, "apply", "-auto-approve", env=OFFLINE)
        self.await_output(lambda: os.path.exists("began"), "tofu.log")
        self.kill_leader()
        self.assertIn("Error acquiring the state lock", run(tofu, "plan", env=OFFLINE).text)
        write("end", "")
        self.assertEqual(applying.wait(60), 0, read("tofu.log")[-3000:])
        self.assertEqual(len(must(tofu, "output", "-raw", "large", env=OFFLINE)), 700000)
        must(tofu, "plan", "-detailed-exitcode", env=OFFLINE)

    def spring(self, starter, *settings):
        build("spring", "mvn", "-q", "-B", f"-Dstarter={starter}", "package")
        app = Api(self.port(), "/")
        process = self.spawn("spring.log", "java", "-XX:TieredStopAtLevel=1", "-jar", "spring/target/shop.jar", "--spring.application.name=shop",
                             "--server.address=127.0.0.1", f"--server.port={app.port}", "--spring.cloud.inetutils.ignored-interfaces=.*", *settings)
        self.await_output(lambda: app.poll("find/shop") == [f"http://{app.address}"], "spring.log", 180)
        return app, process

    def test_spring_cloud_consul(self):
        self.api.put("kv/config/shop/greeting", "hello")
        app, process = self.spring("consul-discovery", f"--spring.config.import=consul:{self.api.address}",
                                   *(f"--spring.cloud.consul.discovery.{each}" for each in ("hostname=127.0.0.1", "health-check-interval=1s", "query-passing=true")))
        self.assertEqual(app.get("greeting"), "hello")
        self.kill_leader()
        self.api.put("kv/config/shop/greeting", "again")
        self.await_output(lambda: app.poll("greeting") == "again" and app.poll("find/shop"), "spring.log", 120)
        process.terminate()
        eventually(lambda: self.api.get("catalog/service/shop") == [])

    def test_a_spring_service_from_eureka_reaches_prometheus_dig_and_the_console_until_it_fails(self):
        urls = ",".join(f"http://{member.eureka.address}/eureka/" for member in (self.leader, self.follower))
        app, process = self.spring("netflix-eureka-client", "--spring.cloud.consul.enabled=false", f"--eureka.client.service-url.defaultZone={urls}",
                                   "--eureka.client.registry-fetch-interval-seconds=1",
                                   *(f"--eureka.instance.{each}" for each in ("ip-address=127.0.0.1", "prefer-ip-address=true",
                                     "lease-renewal-interval-in-seconds=1", "lease-expiration-duration-in-seconds=10")))
        prometheus = Api(self.port(), "/api/v1/")
        jobs = [{"job_name": kind, "scrape_interval": "1s", f"{kind}_sd_configs": [{"server": server, "refresh_interval": "1s"}]}
                for kind, server in (("consul", self.api.address), ("eureka", f"http://{self.follower.eureka.address}/eureka"))]
        write("prometheus.yml", json.dumps({"scrape_configs": jobs}))
        self.spawn("prometheus.log", tool("prometheus", "prometheus"), f"--web.listen-address={prometheus.address}")

        def targets():
            found = (prometheus.poll("targets") or {}).get("data", {}).get("activeTargets", [])
            return {each["scrapePool"]: each["health"] for each in found if app.address in each["scrapeUrl"]}

        self.await_output(lambda: targets() == {"consul": "up", "eureka": "up"}, "prometheus.log")
        self.kill_leader()
        other = Instance(self, "127.0.0.2")
        other.register(self.api, "web")
        self.await_output(lambda: app.poll("find/web") == [other.url], "spring.log")
        self.assertEqual(self.follower.dig("shop.service.consul", "SRV"), [f"1 100 {app.port} 7f000001.addr.dc1.consul."])
        page = self.enterContext(contextlib.closing(Browser()))
        page.open(self.follower.url, "services")
        page.click("shop")
        page.row(app.address, "passing")
        page.screenshot("eureka")
        self.assertEqual(targets(), {"consul": "up", "eureka": "up"})
        process.kill()
        eventually(lambda: targets() == {} and self.follower.dig("shop.service.consul") == [])
        page.see_no(app.address)
