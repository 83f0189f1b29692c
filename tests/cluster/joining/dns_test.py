"""Members find each other by names that resolve late or to stale addresses, by SRV records, and as in the Compose file."""

import os

import yaml
from harness import KEELCTL, SOURCE, read, run
from hosts import HOSTS, SRV, A, Host, Network, volume
from kubelet import IMAGE_ENVIRONMENT
from members import JoinCase


class DnsTest(JoinCase):
    @classmethod
    def setUpClass(cls):
        cls.network = Network()

    def setUp(self):
        super().setUp()
        self.records = self.network.records = {}
        os.rename("secret", volume("secrets") + "/join")
        self.hosts = [Host(self.network, f"keel-{number}") for number in range(3)]

    def start(self, host, *flags):
        mounts = {"/var/lib/keel": volume(host.name), "/run/secrets": "secrets"}
        return self.spawn(host.name + ".log", *host.command(mounts, *IMAGE_ENVIRONMENT, "keeld", *flags))

    def healthy(self, *flags):
        self.wait(lambda: run(KEELCTL, *flags, "endpoint", "health", "--cluster").text.count("is healthy") == 3)

    def test_one_name_resolves_late_then_stale_and_all_addresses_change(self):
        flags = "--join=keel.test", "--cluster-size=3", "--join-secret-file=/run/secrets/join"
        processes = [self.start(host, f"--address={host.address}", *flags) for host in self.hosts]
        self.wait(lambda: "the name keel.test does not resolve" in read("keel-0.log"))
        self.records["keel.test", A] = [*(host.address for host in self.hosts), str(HOSTS[250])]
        self.wait(lambda: f"{HOSTS[250]}:2380 (keel.test)" in read("keel-0.log"))
        self.assertNotIn("founded", read("keel-0.log"))
        self.records["keel.test", A].pop()
        self.healthy("--endpoints=keel.test:2379")
        self.assertEqual(run(KEELCTL, "--endpoints=keel.test:2379", "put", "kept", "yes").text, "OK\n")

        for host, process in zip(self.hosts, processes):
            process.kill()
            process.wait()
            host.remove()
        moved = [Host(self.network, host.name) for host in self.hosts]
        for host in moved:
            self.start(host, f"--address={host.address}", *flags)
        self.wait(lambda: all("the member has no leader" in read(host.name + ".log") for host in moved))
        self.records["keel.test", A] = [host.address for host in moved]
        self.healthy("--endpoints=keel.test:2379")
        self.assertEqual(run(KEELCTL, "--endpoints=keel.test:2379", "get", "kept").text, "kept\nyes\n")

    def test_srv_records_name_the_members_and_the_endpoints(self):
        flags = "--discovery-srv=keel.test", "--discovery-srv-name=blue"
        for host in self.hosts:
            self.records[f"{host.name}.keel.test", A] = [host.address]
            self.start(host, f"--name={host.name}", f"--address={host.address}", *flags)
        self.wait(lambda: "no SRV record for _etcd-server-ssl-blue._tcp.keel.test" in read("keel-0.log"))
        for service, port in ("server", 2380), ("client", 2379):
            self.records[f"_etcd-{service}-blue._tcp.keel.test", SRV] = [(f"{host.name}.keel.test", port) for host in self.hosts]
        self.healthy(*flags)

    def test_the_commands_of_the_compose_file_form_a_cluster(self):
        services = yaml.safe_load(read(SOURCE / "packaging/compose.yaml"))["services"]
        for host in self.hosts:
            self.assertEqual(services[host.name]["hostname"], host.name)
            self.records[host.name, A] = [host.address]
            self.start(host, *services[host.name]["command"])
        self.healthy("--endpoints=keel-1:2379")
