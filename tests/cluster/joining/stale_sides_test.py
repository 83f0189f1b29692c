"""Retired hosts, given-up members and older copies stop when they meet their cluster (docs/outage.md, "Two sides")."""

from older_copies_test import copy, without_notes
from outage_test import kill, set_aside
from sides import SidesCase


class StaleSidesTest(SidesCase):
    def test_retired_hosts_that_start_together_with_a_member_never_serve(self):
        (a, b, c), _ = self.move_a_majority()
        for member in a, b, c:
            member.set("--election-timeout=8000")  # They then listen for 2 s, which is enough on a busy machine.
            member.launch()
        for member in a, b:
            self.wait(lambda member=member: member.process.poll() is not None or "stops serving" in member.log())
            self.assertNotIn("elected leader", member.log()[member.log_start :])
        self.assertTrue(self.has(c))

    def test_retired_hosts_that_have_served_no_write_stop_for_the_members_that_start_later(self):
        (a, b, c), moved = self.move_a_majority()
        self.launch(c)
        kill(c, *moved)
        for _ in range(2):
            kill(a, b)
            self.launch(a, b)
        self.wait(lambda: "found 0 leases" in a.do("lease", "list"))
        c.launch()
        self.says(c, "choose the side to keep")
        self.assertFalse(self.has(a))  # One member stops no majority.
        self.launch(moved[0])
        self.assertTrue(all(map(self.has, (c, *self.launch(moved[1])))))
        kill(c, *moved)
        for member in a, b:
            self.says(member, "has stopped for another side")
        self.assertEqual(set_aside(), [])

    def test_a_side_without_writes_stops_although_it_has_served_for_longer(self):
        (a, b, c), moved = self.move_a_majority()
        self.launch(c)
        kill(c, *moved)
        self.launch(a, b)
        for member in a, b:
            member.pause()
        self.put(self.launch(c, *moved)[0], "later")
        for member in a, b:
            member.resume()
        for member in a, b:
            self.says(member, "choose the side to keep")
        self.assertTrue(self.has(c, "later"))
        self.assertFalse(any("stops serving" in member.log() for member in (c, *moved)))

    def test_given_up_members_without_writes_stop_for_a_recovered_cluster_that_has_grown(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b)
        self.recover(c)
        added = self.add(c)
        kill(c, added)
        self.launch(a, b)
        self.assertTrue(self.has(self.launch(c, added)[0], "recovered"))
        for member in a, b:
            self.wait(lambda member=member: member.process.poll() is not None)

    def test_the_only_link_between_two_foundings_stays_up_to_tell_its_side(self):
        a, b, c = self.launch(*self.static(3))
        kill(a, b)
        self.recover(c)
        added = [self.add(c)]
        added.append(self.add(c))
        kill(c, *added)
        self.put(self.launch(a, b)[0], "other side")
        for member in c, *added:
            member.launch()
            self.says(member, "a recovery of this side has given the other one up")
        self.assertTrue(self.has(a, "other side"))

    def grow_and_set_the_founder_back(self):
        """Returns the stopped founder on a copy from when it was alone, and the two members that it has added."""
        (founder,) = self.launch(*self.static(1))
        self.put(founder, "early")
        copy(founder)
        added = [self.add(founder)]
        added.append(self.add(founder))
        kill(founder)
        self.put(added[0])
        return *without_notes(founder), added

    def test_a_founder_that_is_set_back_follows_the_members_that_it_has_added(self):
        founder, _ = self.grow_and_set_the_founder_back()
        founder.set("--election-timeout=8000")  # It then listens for 2 s, which is enough on a busy machine.
        self.assertTrue(self.has(*self.launch(founder)))
        self.assertNotIn("became leader", founder.log()[founder.log_start :])

    def test_a_founder_that_is_set_back_and_starts_first_stops_for_the_members_that_it_has_added(self):
        founder, added = self.grow_and_set_the_founder_back()
        kill(*added)
        self.assertFalse(self.has(*self.launch(founder)))
        self.assertTrue(self.has(self.launch(*added)[0]))
        token = self.advice(r"no write of a client that \S+ lacks; choose[^:]*: restart \S+ with (--accept-data-loss=\S+)", founder, *added)[1]
        founder.stop()
        founder.set(token)
        self.assertTrue(self.has(*self.launch(founder)))

    def test_a_side_that_has_stopped_takes_no_copy_of_its_rival_for_that_rival(self):
        retired, moved = self.move_a_majority()
        for member in moved:
            member.pause()
        self.put(self.launch(*retired)[0], "other side")
        for member in moved:
            member.resume()
        for member in retired:
            self.says(member, "choose the side to keep")
        self.assertNotIn("no write of a client", retired[0].log())
        kill(*moved)
        self.advice(r"(?s)has stopped for another side.*bring back the members that were seen.*--recover=", *retired)
        self.assertTrue(self.has(self.launch(*moved)[0]))

    def test_the_last_member_of_a_stopped_side_stops_for_a_leader_that_is_its_own_copy(self):
        (a, b, c), moved = self.move_a_majority()
        for member in moved:
            member.pause()
        self.put(self.launch(a, b, c)[0], "other side")
        b.pause()
        for member in moved:
            member.resume()
        for member in a, c:
            self.says(member, "choose the side to keep")
        self.wait(lambda: moved[1].leads() or moved[0].ctl("move-leader", b.name).returncode == 0)
        b.resume()
        self.says(b, "choose the side to keep")
