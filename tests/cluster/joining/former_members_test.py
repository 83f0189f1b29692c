"""Members that have lost their place or their directory mislead no recovery, and are not passed over (docs/outage.md)."""

import glob
import re
import shutil

from harness import KEELCTL, Server, introduce, must
from members import copy_tree, listed, lose
from outage_test import QUICK, OutageCase, kill
from with_log_test import restore


def add(cluster, newcomer):
    """Gives the newcomer the flags that `member add` and `member replace` print."""
    newcomer.set("--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in (*cluster, newcomer)))
    newcomer.set("--initial-cluster-state=existing")
    return newcomer


def has_stopped(member):
    """A side that yields either waits or exits, depending on whether it still has its leader."""
    return member.process.poll() is not None or ("this member stops serving" in member.log() and member.probe("/readyz") != 200)


class FormerMembersTest(OutageCase):
    def test_the_data_of_a_removed_member_outranks_a_lagging_one(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK))
        kill(c)
        self.put(a)
        a.do("cluster", "resize", "1")
        (former,) = self.wait(lambda: "set the former member's data aside" in b.log() and glob.glob(f"{b.name}/former-*"))
        lose(a)
        c.launch()
        self.advice("restore` with the newest folder former-. of n10.*--advance-revision.*unusable, restart n11 with --recover=", *members)
        shutil.move(former, "former")
        self.advice("impossible, restart n11 with --recover=", *members)
        (drill,) = self.launch(Server(self, "--drill", "--data-dir=former"))
        self.assertTrue(self.has(drill))

    def test_the_advice_names_the_furthest_data_if_all_that_answer_have_left(self):
        a, b, c = self.launch(*self.members(3, *QUICK, "--archive-dir=archive"))
        kill(c)
        self.put(a)
        a.do("cluster", "resize", "1")
        self.wait(lambda: "set the former member's data aside" in b.log())
        self.wait(lambda: "n11" not in listed(a))
        c.set("--stabilization-time=1h")  # It would otherwise return as an observer.
        c.launch()
        self.wait(lambda: "set the former member's data aside" in c.log())
        lose(a)
        self.advice("and restore the archive.*the newest folder former-. of n10", c)

    def test_the_data_of_a_removed_member_leads_up_to_the_log_of_the_last_one(self):
        must("openssl", "rand", "-out", "key", "32")
        a, b, c = members = self.launch(*self.members(3, *QUICK, "--encryption-key-file=key", "--wal-dir={name}.wal"))
        self.put(b, "early")
        lose(a)
        shutil.rmtree(f"{a.name}.wal")
        self.launch(a)  # Its log now begins after a snapshot.
        self.wait(lambda: a.probe("/readyz/non_learner") == 200)
        a.do("cluster", "resize", "1")
        self.wait(lambda: all("set the former member's data aside" in each.log() for each in (b, c)))
        self.put(a)
        a.stop()
        shutil.rmtree(f"{a.name}/state")
        a.launch()
        name = self.advice(r"takes the newest folder former-. of (\w+) as such a backup", *members)[1]
        kill(*members)
        (former,) = glob.glob(f"{(b if name == 'n10' else c).name}/former-*")
        self.assertIn("--encryption-key-file", restore(*self.static(1), "snapshot", "restore", former, log=""))
        words = "snapshot", "restore", former, "--encryption-key-file=key"
        self.assertIn("restored 1 keys", restore(*self.static(1), *words, log=""))
        (new,) = self.static(1, "--encryption-key-file=key")
        self.assertIn("restored 2 keys", restore(new, *words, log=a.name))
        self.assertTrue(self.has(*self.launch(new)))

    def test_a_retired_host_neither_takes_the_seat_of_its_successor_nor_hides_it_from_the_advice(self):
        a, b, retired, successor = self.members(4, *QUICK)
        self.launch(a, b, retired)
        kill(retired)
        successor.set(f"--name={retired.settings['name']}")
        self.launch(successor)
        self.wait(lambda: successor.probe("/readyz/non_learner") == 200)
        seat = listed(a)["n11"]["ID"]
        kill(successor)
        retired.launch()
        self.says(retired, f"the name has passed to the member at {successor.peer_url}")
        self.assertEqual(listed(a)["n11"]["ID"], seat)
        kill(b)
        self.advice(f"bring back n10, n11 at {successor.peer_url} with the latest data", a, retired)
        self.launch(b)
        self.wait(lambda: a.ctl("member", "remove", "n11").returncode == 0)
        self.ready(retired)

    def moved(self, member):
        """Stops the member, and returns its successor, which has a copy of its directory and other ports."""
        member.stop()
        successor = Server(self, peer_scheme=member.peer_url.split(":")[0])
        own = {name: value for name, value in successor.settings.items() if name.endswith(("-urls", "data-dir"))}
        successor.settings = member.settings | own
        copy_tree(member.name, successor.name)
        return successor

    def move_all(self, members):
        """Moves a cluster without --join, and returns its serving members."""
        moved = [self.moved(member) for member in members]
        for member in moved:
            member.set("--initial-cluster=" + ",".join(f"{each.settings['name']}={each.peer_url}" for each in moved))
        self.launch(*moved)
        self.wait(lambda: all(each.peer_url in str(listed(lister)) for each in moved for lister in moved))
        return moved

    def test_a_host_that_was_retired_by_a_copy_leaves_the_seat_to_its_successor(self):
        a, _, retired = self.launch(*self.members(3, *QUICK))
        (successor,) = self.launch(self.moved(retired))
        self.wait(lambda: listed(a)["n11"]["peerURLs"] == [successor.peer_url])
        kill(successor)
        retired.launch()
        self.says(retired, f"the name has passed to the member at {successor.peer_url}")
        self.launch(successor)
        self.assertEqual(glob.glob(f"{successor.name}/former-*"), [])

    def test_a_retired_host_does_not_become_the_member_by_starts_that_nobody_sees(self):
        a, b, retired = self.launch(*self.static(3))
        (successor,) = self.launch(self.moved(retired))
        self.wait(lambda: listed(a)[retired.name]["peerURLs"] == [successor.peer_url])
        a.stop()
        self.put(b)
        kill(b, successor)
        for _ in range(2):
            retired.launch()
            self.wait(lambda: "peer not reachable" in retired.log()[retired.log_start :])
            retired.stop()
        a.launch()
        self.says(a, "the quorum is lost")
        self.refuses(retired, "has been seen before")
        self.launch(b, successor)
        self.assertTrue(self.has(a))

    def test_doctor_names_a_retired_host_that_serves_beside_its_successor(self):
        (retired,) = self.launch(*self.static(1))
        (successor,) = self.launch(self.moved(retired))
        self.launch(retired)
        self.advice(f"problem .* another leader of this cluster serves at {retired.peer_url}", successor)
        self.put(successor)

    def test_doctor_names_a_retired_host_that_runs_as_the_same_member(self):
        a, b, _ = members = self.launch(*self.static(3))
        moved = self.move_all(members)
        aliases = f"--endpoints={moved[0].url},http://localhost:{moved[0].client}"
        must(KEELCTL, aliases, "doctor")
        a.launch()
        self.advice("problem .* both run as member", a, *moved)
        self.launch(b)
        self.advice("problem .* both run as member", a, moved[0])

    def test_a_moved_cluster_outlasts_a_crash_although_its_old_flags_have_founded_another(self):
        members = self.launch(*self.static(3))
        self.put(members[0])
        a, b, c = moved = self.move_all(members)
        self.wait(lambda: all(each.metric("etcd_debugging_snap_save_total_duration_seconds_count") for each in moved))
        for member in members:
            member.set(f"--data-dir={member.name}.new", "--form-empty")
        self.launch(*members)
        kill(*moved)
        b.set("--initial-cluster=" + members[1].settings["initial-cluster"])  # It still names the old addresses.
        for member in a, b:
            kill(a)
            member.launch()
            self.says(member, "no leader yet")
        self.launch(a, c)
        self.assertTrue(self.has(a))

    def test_an_empty_cluster_of_retired_hosts_yields_although_it_has_started_first(self):
        a, b, c = self.launch(*self.static(3))
        self.put(c)
        moved = []
        for member in a, b:
            moved.extend(self.launch(self.moved(member)))
            self.wait(lambda: all(each.peer_url in str(listed(lister)) for each in moved for lister in (c, *moved)))
        for member in c, *moved:
            member.stop()
        for member in a, b:
            member.set(f"--data-dir={member.name}.new")
        self.launch(a, b)
        for member in c, *moved:
            member.launch()
        self.wait(lambda: has_stopped(a) and has_stopped(b))
        self.assertTrue(all(map(self.has, (c, *moved))))

    def test_given_up_members_stop_although_the_recovered_one_has_moved_and_restarted(self):
        a, b, c = self.launch(*self.static(3))
        kill(b, c)
        recovered = self.moved(a)
        recovered.set("--force-new-cluster")
        self.put(*self.launch(recovered))
        recovered.stop()
        recovered.set("--force-new-cluster=false", f"--initial-cluster={a.name}={recovered.peer_url}", "--initial-cluster-state=existing")
        self.put(*self.launch(recovered))
        for member in b, c:
            member.launch()
        for member in b, c:
            self.says(member, f"was recovered at {recovered.peer_url}")
        self.assertTrue(self.has(recovered))

    def test_a_moved_member_finds_its_cluster_through_a_peer_at_another_members_address(self):
        a, b, c = self.launch(*self.static(3))
        new_a, new_b, _ = (self.moved(member) for member in (a, b, c))
        c.set(f"--listen-peer-urls={a.peer_url}", f"--initial-advertise-peer-urls={a.peer_url}")
        self.launch(new_a, c)
        self.launch(new_b)

    def test_doctor_fails_if_it_could_not_check_the_cluster(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b, c)
        a.set("--election-timeout=50000")  # The advice for an outage comes after three of these.
        a.launch()
        self.advice("problem .* the cluster was not checked", a)

    def test_a_removed_member_without_join_stays_up_to_be_weighed(self):
        a, b, c = members = self.launch(*self.static(3))
        kill(c)
        self.wait(lambda: a.ctl("member", "remove", c.name).returncode == 0)
        self.put(a)
        self.wait(lambda: a.ctl("member", "remove", b.name).returncode == 0)
        b.process.wait(60)
        lose(a)
        c.launch()
        self.advice("the quorum is lost", c)
        b.launch()
        self.advice(f"restore` with the data directory of {b.name}", *members)

    def test_a_recovery_from_a_replaced_member_yields_to_the_cluster_that_was_only_cut_off(self):
        c, d, *others = self.replace_unseen(lose_others=False)
        for member in d, *others:
            member.pause()
        c.launch()
        c.set(self.advice(r"--recover=\S+", c)[0])
        kill(c)
        self.put(*self.launch(c), "other side")
        for member in d, *others:
            member.resume()
        c.process.wait(120)
        self.assertIn("two majorities serve this cluster", c.log())
        self.assertTrue(self.has(d))

    def replace_unseen(self, lose_others=True):
        """Returns a member that was replaced while it was down, its successor, and any others that still run."""
        (a, b, c), d = self.launch(*self.static(3)), Server(self, *QUICK)
        kill(c)
        self.wait(lambda: a.ctl("member", "replace", c.name, d.peer_url, f"--name={d.name}").returncode == 0)
        self.put(*self.launch(add((a, b), d)))
        if not lose_others:
            return c, d, a, b
        kill(a, b)
        return c, d

    def test_a_member_that_was_replaced_while_it_was_down_is_told_in_an_outage(self):
        c, d = self.replace_unseen()
        kill(d)
        c.launch()
        token = self.advice(r"--recover=\S+", c)[0]
        kill(c)
        d.launch()
        self.advice(f"restart {d.name} with --recover=", d)
        c.set(token, "--election-timeout=2000")
        c.launch()
        c.process.wait(60)
        self.assertIn("removed", c.log()[c.log_start:])

    def test_an_outage_leaves_a_cluster_at_a_former_address_in_peace(self):
        c, d = self.replace_unseen()
        kill(d)
        c.set("--force-new-cluster")
        self.launch(c)
        d.launch()
        self.assertNotIn(c.name, self.advice(f"the quorum is lost.*\n.*restart {d.name} with --recover=", d)[0])
        self.put(c)

    def test_doctor_passes_over_a_replaced_member_that_nobody_finds(self):
        c, d = self.replace_unseen()
        c.set(f"--listen-peer-urls=http://127.0.0.1:{self.port()}")
        c.launch()
        self.advice("any members that they have added", c)
        self.advice(f"(?s){c.name} has been removed and does not know it.*restart {d.name} with --recover=", c, d)

    def test_of_two_survivors_that_are_forced_at_once_only_one_serves(self):
        a, b, *others = self.launch(*self.static(5))
        self.put(a)
        self.assertTrue(self.has(b))
        kill(a, b, *others)
        for member in a, b:
            member.set("--force-new-cluster", "--election-timeout=1500")
            member.launch()
        (loser,) = self.wait(lambda: [member for member in (a, b) if member.process.poll() is not None])
        winner = a if loser is b else b
        self.assertTrue(self.has(winner))
        self.assertEqual(list(listed(winner)), [winner.name])

    def test_a_new_cluster_at_a_retired_address_stops_no_member_whose_flags_still_name_it(self):
        (a,), b = self.launch(*self.static(1)), Server(self, *QUICK)
        a.do("member", "add", b.name, f"--peer-urls={b.peer_url}")
        self.put(*self.launch(add([a], b)))
        self.wait(lambda: b.ctl("member", "remove", a.name).returncode == 0)
        a.process.wait(60)
        kill(b)
        a.set("--data-dir=new host")
        self.launch(a)
        self.assertTrue(b.start() and self.has(b), b.log())
        kill(a)
        a.set(f"--initial-cluster={a.name}={a.peer_url},{b.name}={b.peer_url}", "--initial-cluster-state=existing")
        self.assertTrue(a.start(), a.log())

    def test_an_emptied_founder_on_a_new_host_yields_to_the_majority_with_the_data(self):
        a, b, c = (introduce([Server(self, *QUICK)])[0] for _ in range(3))
        cluster = list(self.launch(a))
        for member in b, c:
            self.wait(lambda member=member: a.ctl("member", "add", member.name, f"--peer-urls={member.peer_url}").returncode == 0)
            cluster += self.launch(add(cluster, member))
        self.put(a)
        self.assertTrue(self.has(b) and self.has(c))
        self.assertEqual(re.findall(r"(\S+) \S+ has the flags of a cluster of one", a.ctl("doctor").text), [a.name])
        kill(*cluster)
        a.set("--data-dir=new host")
        self.put(*self.launch(a), "other side")
        self.launch(b, c)
        self.assertEqual(a.process.wait(120), 1)
        self.assertTrue(self.has(b))
        self.advice("was refused, because its data is from another founding", b, c)
        kill(b, c)
        a.launch()
        self.says(a, "has stopped for another side")
