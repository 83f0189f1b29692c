"""Members with --join form, heal, resize and recover, and wait with a clear line where they must not."""

import glob
import json
import os
import re

from harness import KEELCTL, KEELD, must, read, remove_note, run, write
from members import SECRET, JoinCase, copy_tree, listed, lose


def voters(member):
    return len(re.findall(r"^keel_member_votes\{.* 1$", member.get("/metrics")[1], re.MULTILINE))


class HealingTest(JoinCase):
    def test_a_lost_or_outdated_volume_returns_under_a_new_id(self):
        a, _, c = self.launch(*self.members(3, "--audit-log={name}.audit"))
        a.do("put", "kept", "yes")
        ids = {listed(a)["n11"]["ID"]}
        lose(c)
        c.launch()
        self.assertEqual(c.ctl("endpoint", "health", "--wait=1m").returncode, 0)
        self.assertEqual(c.probe("/readyz/non_learner"), 200)
        ids.add(listed(c)["n11"]["ID"])
        c.stop()
        copy_tree(c.name, "copy")
        self.launch(c)
        lose(c)
        os.rename("copy", c.name)
        self.launch(c)
        ids.add(listed(c)["n11"]["ID"])
        self.assertEqual((len(ids), len(listed(c)), c.do("get", "kept")), (3, 3, "kept\nyes\n"))
        self.assertEqual(len(glob.glob(f"{c.name}/former-*/state/CURRENT")), 1)
        self.assertIn("keeps its former data", a.ctl("doctor").text)
        self.assertIn("keel.peer.Members", read(a.name + ".audit"))

        # Encryption covers the former data too.
        self.assertIn("former-", run("grep", "-rlF", "kept", c.name).text)
        must("openssl", "rand", "-out", "data.key", "32")
        c.stop()
        c.set("--encryption-key-file=data.key")
        self.launch(c)
        self.wait(lambda: c.metric("keel_encryption_rewriting") == 0)
        self.assertEqual(run("grep", "-rlF", "kept", c.name).stdout, b"")

    def test_resizing_goes_by_names_and_outlives_the_flags(self):
        members = self.members(5, "--wal-dir={name}.wal")
        a = self.launch(*members[:3])[0]
        self.launch(*members[3:])
        self.wait(lambda: {name for name, entry in listed(a).items() if entry.get("isObserver")} == {"n12", "n13"})
        self.assertIn("cluster resize", a.ctl("member", "promote", "n12").text)
        self.assertIn("choose 1, 3, 5", a.call("keel/cluster/resize", size=4)["message"])
        self.assertIn("wants 5 voters, and has 3", a.do("cluster", "resize", "5"))
        self.wait(lambda: voters(a) == 5)
        a.stop()
        self.launch(a)
        self.assertEqual(a.metric("keel_cluster_size"), 5)
        self.wait(lambda: any(member.ctl("move-leader", "n13").returncode == 0 for member in members))
        a.do("cluster", "resize", "1")
        self.wait(lambda: voters(a) == 1 and a.metric("etcd_server_is_leader") == 1)
        self.wait(lambda: sum(bool(name and entry.get("isObserver")) for name, entry in listed(a).items()) == 4)
        self.assertTrue(glob.glob(f"{members[4].name}.wal/former-*/*.log"))

    def test_a_dead_member_makes_way_for_an_observer(self):
        a, b, c, d = self.members(4, "--remove-dead-after=4s")
        self.launch(a, b, c)
        self.launch(d)
        lose(c)
        self.wait(lambda: set(listed(a)) == {"n9", "n10", "n12"} and voters(a) == 3)

    def test_empty_members_at_all_addresses_of_join_find_the_cluster_that_has_replaced_them(self):
        seed, b, c, d = self.members(4, "--remove-dead-after=2s", "--stabilization-time=1s", size=1)
        self.launch(seed)
        seed.do("cluster", "resize", "3")
        self.launch(b, c)
        self.launch(d)
        self.wait(lambda: voters(b) == 3)
        seed.do("put", "kept", "yes")

        def lose_seed():
            lose(seed)
            remove_note(seed.name)
            self.wait(lambda: seed.settings["name"] not in listed(b) and "leads to no member" in b.ctl("doctor").text)

        lose_seed()
        self.assertEqual(self.launch(seed)[0].do("get", "kept"), "kept\nyes\n")
        self.wait(lambda: "leads to no member" not in b.ctl("doctor").text)

        lose_seed()
        for member in b, c, d:
            member.pause()
        self.launch(seed)
        for member in b, c, d:
            member.resume()
        # A cluster of one stops once it meets the other one, which may be before the doctor is asked.
        self.wait(lambda: "leads only to the cluster" in b.ctl("doctor").text or "--join leads only to cluster" in seed.log())

    def test_a_replacement_by_hand_holds_no_feature_back_and_joins(self):
        a, _, c = self.launch(*self.members(3))
        lose(c)
        printed = self.wait(lambda: a.ctl("member", "replace", "n11", c.peer_url).stdout)
        self.assertIn(b'ETCD_LISTEN_CLIENT_URLS="http://', printed)
        a.do("role", "add", "reader")
        self.launch(c)
        self.wait(lambda: set(listed(a)) == {"n9", "n10", "n11"} and voters(a) == 3)

    def test_lost_quorum_waits_for_the_token_which_works_once(self):
        a, b, c = self.launch(*self.members(3))
        c.stop()
        a.do("put", "kept", "yes")
        a.do("get", "kept")
        lose(b)
        b.launch()
        self.says(b, "has no leader that this member reaches")
        self.wait(lambda: "n9 has the newest log" in a.log())
        flag = self.wait(lambda: re.search(r"restart n9 with (--recover=\S+)", a.ctl("--command-timeout=2s", "doctor").text))[1]
        for member in a, b, c:
            member.set(flag)
        a.stop()
        self.launch(a)
        self.launch(c)
        self.ready(b)
        self.assertTrue(glob.glob(f"{c.name}/former-*/MEMBER"))
        self.assertEqual(c.do("get", "kept"), "kept\nyes\n")
        self.wait(lambda: voters(a) == 3)
        b.stop()
        c.stop()
        self.wait(lambda: "the token that is set now is another one" in a.log())
        self.wait(lambda: "the token that is set now is another one" in a.ctl("--command-timeout=1s", "doctor").text)
        self.assertEqual(voters(a), 3)

    def test_a_backup_is_restored_once_by_forming(self):
        old = self.started()
        old.do("put", "kept", "yes")
        self.assertIn("do not run with --join", old.ctl("cluster", "resize", "3").text)
        a, b, c = members = self.members(3, "--restore-from=backup")
        for member in members:
            member.launch()
        self.says(a, "--restore-from: ")
        old.do("snapshot", "save", "backup")
        self.ready(a, b, c)
        self.assertEqual(c.do("get", "kept"), "kept\nyes\n")
        self.assertGreater(int(c.call("maintenance/status")["header"]["revision"]), 10**9)
        self.wait(lambda: any("formed the cluster with size 3" in member.log() for member in members))
        # An offline restore takes peer URLs with TLS too.
        must(KEELCTL, "snapshot", "restore", "backup", f"--initial-cluster=default={a.peer_url}", f"--initial-advertise-peer-urls={a.peer_url}")

    def test_the_second_member_of_a_restored_cluster_serves_without_the_third(self):
        source = self.started()
        source.do("put", "kept", "1")
        source.do("snapshot", "save", "backup")
        a, b, _ = self.members(3)
        own = f"--initial-cluster={a.settings['name']}={a.peer_url}", f"--initial-advertise-peer-urls={a.peer_url}"
        source.do("snapshot", "restore", "backup", f"--name={a.settings['name']}", f"--data-dir={a.name}", *own)
        self.launch(a)
        self.launch(b)
        self.assertEqual(b.do("get", "kept").split(), ["kept", "1"])
        self.wait(lambda: re.search(r"warning +size ", b.ctl("doctor").text))

    def test_a_plain_static_cluster_adopts_join_and_changes_its_secret(self):
        members = self.members(3)
        finals = [dict(member.settings) for member in members]
        plain = {member: member.peer_url.replace("https", "http") for member in members}
        for member, url in plain.items():
            for flag in "join", "cluster-size", "join-secret-file":
                del member.settings[flag]
            member.set(f"--listen-peer-urls={url}", f"--initial-advertise-peer-urls={url}")
            member.set("--initial-cluster=" + ",".join(f"{each.settings['name']}={at}" for each, at in plain.items()))
        self.launch(*members)
        for member in members:
            member.stop()
            member.set("--join-secret-file=secret")
            self.launch(member)
        new = SECRET[::-1]
        for secrets in f"{SECRET}\n{new}\n", f"\ufeff{new} \r\n{SECRET}\r\n":
            write("secret", secrets)
            for member, final in zip(members, finals):
                member.stop()
                member.settings = final
                self.launch(member)
        self.wait(lambda: members[0].metric("keel_cluster_size") == 3)
        write("secret", new)
        lose(members[1])
        self.launch(members[1])


class ZoneTest(JoinCase):
    def test_leader_observer_and_client_prefer_zones(self):
        a, b, c, d = members = self.members(4, "--leader-zones=north,west")
        for member, zone in zip(members, ["east", "east", "west", "west"]):
            member.set(f"--zone={zone}")
        self.launch(a, b, c)
        self.launch(d)
        self.wait(lambda: c.metric("etcd_server_is_leader") == 1)
        west = listed(a)["n11"]["ID"]
        self.wait(lambda: d.call("maintenance/status").get("feeder") == west)
        self.assertIn("zone east holds 2 of 3 voters", a.ctl("doctor").text)

        def answerer():
            return str(json.loads(a.do(f"--endpoints={a.url},{b.url},{c.url}", "--zone=west", "get", "k", "-w=json"))["header"]["member_id"])

        self.wait(lambda: all(answerer() == west for _ in range(10)))
        c.stop()
        self.assertNotEqual(answerer(), west)


class BadInputTest(JoinCase):
    def test_bad_flags_are_refused_before_anything_is_written(self):
        write("short", "short")
        write("size", "three")
        good = "--address=127.0.0.1 --join=127.0.0.1 --join-secret-file=secret "
        for flags, text in {
            good + "--cluster-size=0": "cannot have size 0",
            good + "--cluster-size=4": "an even size",
            good: "needs either --cluster-size",
            good + "--cluster-size-file=size": "must hold one number",
            good + "--cluster-size=3 --join-secret-file=": "tell members from strangers",
            good + "--cluster-size=3 --join-secret-file=short": "at least 16 characters",
            good + "--cluster-size=3 --listen-peer-urls=http://127.0.0.1:2380": "with https://",
            good + "--cluster-size=3 --join=n1=http://127.0.0.1:2380": "HOST:PORT",
            good + "--cluster-size=3 --initial-cluster=a=http://127.0.0.1:2380": "choose one of",
            good + "--cluster-size=3 --force-new-cluster": "use --recover",
            "--cluster-size=3": "needs --join",
            "--address=0.0.0.0": "is not usable",
            "--certs-dir=.": "keelctl cert init",
            "--root-password-file=/dev/null": "has 0 lines",
        }.items():
            with self.subTest(flags):
                done = run(KEELD, "--check", *flags.split())
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(text, done.text)
        self.assertEqual(sorted(os.listdir()), ["secret", "short", "size"])

    def test_a_wrong_secret_size_or_name_delays_the_forming(self):
        a, b, c = self.members(3)
        write("other", SECRET[::-1])
        a.launch()
        b.launch()
        right = dict(c.settings)
        for flag, text in ("--join-secret-file=other", "same join secret"), ("--cluster-size=5", "give all the same"), ("--name=n10", "own --name"):
            c.set(flag)
            c.launch()
            self.says(c, text)
            self.says(a, text)
            c.stop()
            c.settings = dict(right)
        self.launch(c)

    def test_two_clusters_are_never_mixed(self):
        a, b, c, newcomer = self.members(4)
        (other,) = self.members(1, size=1, first=20)
        self.launch(a, b, c, other)
        other.do("put", "foreign", "yes")
        newcomer.set(f"--join={a.peer_url},{other.peer_url}")
        newcomer.launch()
        self.says(newcomer, "more than one cluster")
        newcomer.stop()
        other.stop()
        c.stop()
        self.ready(a, b)
        c.set(f"--data-dir={other.name}")
        c.launch()
        self.says(c, "mount this member's own volume")
        c.stop()
        self.launch(other)
        self.assertEqual((other.do("get", "foreign"), a.do("get", "foreign")), ("foreign\nyes\n", ""))
