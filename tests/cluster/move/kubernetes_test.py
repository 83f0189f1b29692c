"""A real kube-apiserver moves from etcd to Keel under load, without a restart."""

import contextlib
import http.client
import json
import ssl

from harness import AUTHORITY, LOOPBACK, certify, eventually, read, tool, write
from moving import Balancer, MoveCase, repeating

MAPS = "/api/v1/namespaces/default/configmaps"


class ApiServer:
    """Lets a test case run and call a kube-apiserver."""

    def start_apiserver(self, program, store_urls):
        certify("ca", AUTHORITY, by="ca")
        certify("api", LOOPBACK)
        write("tokens.csv", "secret,admin,1,system:masters\n")
        self.api_port, self.tls = self.port(), ssl.create_default_context(cafile="ca.crt")
        self.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        flags = f"""--etcd-servers={store_urls} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={self.api_port}
            --permit-address-sharing --endpoint-reconciler-type=none --tls-cert-file=api.crt --tls-private-key-file=api.key
            --token-auth-file=tokens.csv --service-account-key-file=api.crt --service-account-signing-key-file=api.key
            --service-account-issuer=https://127.0.0.1 --service-cluster-ip-range=10.0.0.0/24"""
        process = self.spawn("api.log", program, *flags.split())

        def is_ready():
            self.assertIsNone(process.poll(), read("api.log")[-2000:])
            with contextlib.suppress(OSError):
                return self.ask("GET", "/readyz")[0] == 200 and self.ask("GET", "/api/v1/namespaces/default")[0] == 200

        eventually(is_ready, seconds=300)

    @contextlib.contextmanager
    def request(self, method, path, body=None):
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", self.api_port, timeout=60, context=self.tls)) as connection:
            connection.request(method, path, body and json.dumps(body), {"Authorization": "Bearer secret", "Content-Type": "application/json"})
            yield connection.getresponse()

    def ask(self, *request):
        with self.request(*request) as response:
            return response.status, response.read()


class Kubernetes(MoveCase, ApiServer):
    def test_an_open_watch_sees_every_write_once_and_in_order(self):
        program = tool("kubernetes-server", "kube-apiserver")
        etcd, keel = self.begin(keels=3)
        print("moving from etcd", etcd.call("maintenance/status")["version"])
        balancer = Balancer(self, etcd)
        self.start_apiserver(program, balancer.url)
        first = json.loads(self.ask("GET", MAPS)[1])["metadata"]["resourceVersion"]
        # kube-apiserver ends this watch if its own watch of the store cannot resume.
        watch = self.enterContext(self.request("GET", f"{MAPS}?watch=1&resourceVersion={first}"))
        written, refused = [], []

        def change(kind, name, *request):
            def succeeds():
                status, answer = self.ask(*request)
                if status >= 300:
                    refused.append(answer)
                return status < 300

            eventually(succeeds)
            written.append((kind, name))

        def load(number):
            name = f"map-{number}"
            change("ADDED", name, "POST", MAPS, {"metadata": {"name": name}})
            change("MODIFIED", name, "PUT", f"{MAPS}/{name}", {"metadata": {"name": name}, "data": {"a": "b"}})
            if number % 2:
                change("DELETED", name, "DELETE", f"{MAPS}/{name}")

        def await_writes():
            enough = len(written) + 50
            eventually(lambda: len(written) >= enough)

        with repeating(load):
            await_writes()
            self.follow()
            await_writes()
            said = self.migrate("cutover")
            self.assertIn("hashes match", said)
            balancer.switch(keel)
            etcd.process.kill()
            await_writes()

        events = [json.loads(watch.readline()) for _ in written]
        self.assertEqual([(event["type"], event["object"]["metadata"].get("name")) for event in events], written)
        versions = [int(event["object"]["metadata"]["resourceVersion"]) for event in events]
        self.assertEqual(versions, sorted(set(versions)))
        self.assertNotIn("Terminating all watchers", read("api.log"))
        listed = {item["metadata"]["name"] for item in json.loads(self.ask("GET", MAPS)[1])["items"]}
        self.assertEqual(listed, {name for _, name in written if ("DELETED", name) not in written})
        eventually(lambda: self.ask("GET", "/readyz")[0] == 200)
        print(f"{said.splitlines()[0]}; {len(events)} events, {len(refused)} writes repeated")
