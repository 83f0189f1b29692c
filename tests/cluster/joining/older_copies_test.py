"""Older copies of a majority's directories cost no write that another member still holds (docs/outage.md)."""

import os
import shutil
import signal

from harness import b64, write
from outage_test import QUICK, OutageCase, kill, set_aside


def copy(*members):
    for member in members:
        member.process.send_signal(signal.SIGSTOP)
        shutil.copytree(member.name, member.name + ".copy")
        member.process.send_signal(signal.SIGCONT)


def put_back(*members):
    for member in members:
        shutil.rmtree(member.name)
        os.rename(member.name + ".copy", member.name)


def without_notes(*members):
    """Points the members at their copies, which have no notes, as after the rollback of whole machines."""
    for member in members:
        member.set(f"--data-dir={member.name}.copy")
    return members


class OlderCopiesTest(OutageCase):
    def put_everywhere(self, key, *members):
        self.put(members[0], key)
        self.assertTrue(all(self.has(member, key) for member in members))

    def token_of(self, holder, *others):
        token = self.advice(r"lacks entries that \S+ has committed.*(--accept-data-loss=\S+)", holder, *others)[1]
        self.assertEqual(set_aside(), [])
        return token

    def give_up(self, holder, *others):
        holder.set(self.token_of(holder, *others))
        holder.stop()
        self.launch(holder)
        self.assertEqual((self.has(holder), self.has(holder, "other side")), (False, True))
        self.assertIn(f"{holder.name}/state/damaged-1", set_aside())

    def test_copies_wait_for_the_member_that_holds_more_and_need_no_command(self):
        a, b, c = members = self.launch(*self.static(3))
        copy(a, b)
        self.put_everywhere("kept", *members)
        for member in c, a, b:
            member.stop()
        put_back(a, b)
        a.launch()
        b.launch()
        self.advice(f"(?s){a.name} is an older copy.*bring back", a, b)
        self.launch(c)
        self.assertTrue(all(map(self.has, members)))
        self.assertEqual(set_aside(), [])

    def test_copies_of_all_members_go_on_from_the_newest(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK))
        copy(a, b)
        self.put_everywhere("kept", *members)
        copy(c)
        self.put_everywhere("lost", *members)
        for member in members:
            member.stop()
        put_back(*members)
        a.launch()
        b.launch()
        self.advice("bring back", a, b)
        self.launch(c)
        self.assertEqual([(self.has(member), self.has(member, "lost")) for member in members], [(True, False)] * 3)

    def test_no_snapshot_replaces_the_writes_of_a_member_that_was_cut_off(self):
        a, b, c = members = self.launch(*self.static(3, "--snapshot-catchup-entries=5", "--snapshot-count=10"))
        copy(a, b)
        self.put_everywhere("kept", *members)
        kill(a, b)
        self.advice("the quorum is lost", c)
        c.process.send_signal(signal.SIGSTOP)
        self.launch(*without_notes(a, b))
        self.put(a, "other side")
        for _ in range(100):
            a.call("kv/put", key=b64("filler"))
        for member in a, b:
            member.stop()
        self.launch(a, b)
        c.process.send_signal(signal.SIGCONT)
        self.give_up(c, a, b)

    def test_the_holder_can_be_kept_after_both_sides_have_used_the_same_terms(self):
        a, b, c = members = self.launch(*self.members(3, *QUICK, "--recover-file=token"))
        kill(*members)
        copy(a, b)
        self.launch(*members)
        self.put_everywhere("kept", *members)
        c.stop()
        for _ in range(3):  # The copies' counts of starts pass those that the holder has seen.
            kill(a, b)
            self.launch(*without_notes(a, b))
            self.put(a, "other side")
        c.launch()
        self.token_of(c, a, b)
        kill(b)
        self.advice("have forked", a, c)
        kill(a)
        write("token", self.advice(r"write (\S+) into token of n11", c)[1])
        self.assertTrue(self.has(c))
        a.launch()
        self.says(a, "may lack writes that n9 holds")

    def test_an_observer_keeps_what_its_only_voter_has_lost(self):
        a, b = self.launch(*self.members(2, *QUICK, size=1))
        kill(a)
        copy(a)
        self.launch(a)
        self.put_everywhere("kept", a, b)
        b.stop()
        kill(a)
        self.launch(*without_notes(a))
        self.put(a, "other side")
        b.launch()
        self.give_up(b, a)
