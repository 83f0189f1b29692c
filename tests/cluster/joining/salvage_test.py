"""A token keeps the intact entries behind a damaged record that any member still holds (docs/outage.md)."""

import base64
import glob
import os
import pathlib
import random
import re
import shutil

from harness import KEELCTL, b64, eventually, run, write
from members import copy_tree
from outage_test import QUICK, OutageCase, cut_tables, kill, set_aside, spoil_log


class SalvageTest(OutageCase):
    def start(self, count, *flags):
        return self.launch(*self.static(count, "--recover-file=token", *flags))

    def await_lenders(self, *members):
        """A member that starts slowly would otherwise count as lost, and the token would give its entries up."""
        self.wait(lambda: all(member.probe("/livez") == 200 for member in members))

    def follow_advice(self, *members):
        self.await_lenders(*members)
        token = self.advice(rf"write (\S+) into token of {members[0].name}", *members)[1]
        write("token", token)

    def lose_quorum_after_a_write(self, a, b, lagging):
        self.assertTrue(self.has(lagging, "EARLY"))
        lagging.stop()
        self.put(a)
        kill(a, b)
        spoil_log(a, b"EARLY")
        a.launch()
        lagging.launch()

    def test_a_lagging_member_lends_the_damaged_entry(self):
        a, b, c = self.start(3)
        self.put(a, "EARLY")
        self.lose_quorum_after_a_write(a, b, c)
        self.follow_advice(a, c)
        self.assertEqual((self.has(a, "EARLY"), self.has(c)), (True, True))
        self.assertNotIn("damaged-1", os.listdir(f"{a.name}/state"))

    def test_a_damaged_envelope_costs_no_entry_of_an_encrypted_log(self):
        write("key", b64(os.urandom(32)))
        a, b, c = self.start(3, "--encryption-key-file=key")
        c.stop()
        self.put(a)
        kill(a, b)
        for segment in glob.glob(f"{a.name}/log/0*.log"):
            with open(segment, "r+b") as file:
                file.write(bytes(4096))
        a.launch()
        c.launch()
        self.follow_advice(a, c)
        self.assertTrue(self.has(c))

    def test_a_token_that_is_overtaken_holds_no_client_back(self):
        a, b, c = self.start(3)
        c.set("--election-timeout=4000")  # It would expect the rollback for 40 s.
        self.put(a, "EARLY")
        self.lose_quorum_after_a_write(a, b, c)
        self.follow_advice(a, c)
        self.says(a, "hold their clients back")
        self.launch(b)
        self.assertTrue(self.has(a))
        eventually(lambda: "kvs" in c.call("kv/range", key=b64("kept")), seconds=20)

    def test_the_archive_lends_the_damaged_entry(self):
        a, b = self.start(2, "--archive-dir=archive", "--archive-interval=100ms")
        self.put(a, "EARLY")
        self.wait(lambda: a.metric("keel_archive_lag_seconds") == 0)
        archived = set(os.listdir("archive"))
        self.put(a)
        kill(a, b)
        for name in set(os.listdir("archive")) - archived:
            os.remove(f"archive/{name}")
        spoil_log(a, b"EARLY")
        a.launch()
        write("token", self.advice(r"write (loss-\w+-\d+-\S+) into", a)[1])
        write("token", self.advice(r"write (?!loss)(\S+) into", a)[1])
        self.assertEqual((self.has(a, "EARLY"), self.has(a)), (True, True))

    def test_a_single_member_borrows_from_its_archive(self):
        (a,) = self.start(1, "--archive-dir=archive", "--archive-interval=100ms")
        self.put(a, "EARLY")
        self.wait(lambda: "to revision 2 " in run(KEELCTL, "archive", "status", "archive").text)
        kill(a)
        os.rename("archive", "behind")
        copy_tree(f"{a.name}/state", "state")
        self.put(*self.launch(a))
        a.stop()  # A kill could come before it has noted that the new term is committed, which links it to the gap.
        shutil.rmtree(f"{a.name}/state")
        os.rename("state", f"{a.name}/state")
        spoil_log(a, b"EARLY")
        a.set("--archive-dir=behind")
        self.refuses(a, "The archive reaches entry")
        a.set(re.search(r"--accept-data-loss=[\w-]+", a.log())[0])
        self.launch(a)
        self.assertEqual((self.has(a, "EARLY"), self.has(a)), (True, True))

    def test_a_state_stands_in_for_an_entry_that_cannot_be_lent(self):
        a, b, c = self.start(3, "--max-request-bytes=8000000")
        self.wait(lambda: "header" in a.call("kv/put", key=b64("EARLY"), value=b64("x" * 4_000_000)))
        self.lose_quorum_after_a_write(a, b, c)
        self.follow_advice(a, c)
        self.assertEqual((self.has(a, "EARLY"), self.has(c)), (True, True))

    def test_logs_with_different_damage_complete_each_other(self):
        members = self.start(2)
        keys = "FIRST", "SECOND", "THIRD", "FOURTH", "kept"
        for key in keys:
            self.put(members[0], key)
        kill(*members)
        for member in members:
            os.remove(f"{member.name}/APPLIED")  # A crash can come before a member has noted its commits.
        for member, key in zip(members * 2, keys):
            spoil_log(member, key.encode())
        for member in members:
            member.launch()
        self.await_lenders(*members)
        token = "none"
        for _ in members:
            token = self.advice(rf"write (?!{token[:13]})(\S+) into", *members)[1]
            write("token", token)
        self.assertTrue(all(self.has(member, key) for member in members for key in keys))

    def test_a_single_member_keeps_what_follows_damage_in_an_applied_entry(self):
        (a,) = self.start(1)
        self.put(a, "EARLY")
        a.stop()
        self.launch(a)
        self.put(a)
        kill(a)
        spoil_log(a, b"EARLY")
        self.refuses(a, "--accept-data-loss=")
        a.set(re.findall(r"--accept-data-loss=\S+", a.log())[-1])
        self.launch(a)
        self.assertTrue(self.has(a))


class DamagedTablesTest(OutageCase):
    def start(self, count):
        """Returns running members that each have another one of their values damaged in a table."""
        members = self.launch(*self.static(count, "--recover-file=token"))
        values = [random.Random(number).randbytes(5000) for number in range(8)]
        for number, value in enumerate(values):
            members[0].call("kv/put", key=b64(f"k{number}"), value=base64.b64encode(value).decode())
        self.put(members[0])
        self.assertTrue(all(map(self.has, members)))
        for member in members:
            member.stop()
        self.launch(*members)
        for member, value in zip(members, values):
            for table in pathlib.Path(member.name).glob("state/gen-*/*.sst"):
                if (offset := table.read_bytes().find(value[100:120])) >= 0:
                    with table.open("r+b") as file:
                        file.seek(offset)
                        file.write(bytes(20))
        return members

    def test_bytes_that_are_right_again_need_no_command(self):
        (a,) = self.start(1)
        self.assertIn("is damaged", a.ctl("scrub").text)
        self.says(a, "copy the keys out")
        value = random.Random(0).randbytes(5000)
        for table in pathlib.Path(a.name).glob("state/gen-*/*.sst"):
            table.write_bytes(table.read_bytes().replace(value[:100] + bytes(20), value[:120]))
        self.assertTrue(self.has(a, "k0"))
        self.assertEqual(set_aside(), [])

    def test_an_only_voter_is_repaired_from_an_observer_under_a_new_name(self):
        a, observer = self.members(2, *QUICK, size=1)
        self.launch(a)
        self.put(a)
        self.assertTrue(self.has(*self.launch(observer)))
        a.stop()
        self.launch(a)
        cut_tables(a)
        self.assertIn("is damaged", a.ctl("scrub").text)
        self.wait(lambda: "has been repaired" in a.log())
        self.assertTrue(self.has(a))
        # A table that is moved back after the repair must not replace one of the new state.
        self.assertEqual(glob.glob(f"{a.name}/state/gen-*"), [f"{a.name}/state/gen-2"])

    def test_a_scrub_finds_a_sound_table_in_the_place_of_another_one(self):
        (a,) = self.launch(*self.static(1))
        self.put(a)
        a.stop()
        self.launch(a)
        tables = sorted(glob.glob(f"{a.name}/state/gen-*/*.sst"), key=os.path.getsize)
        shutil.copy(tables[0], "other")
        os.rename("other", tables[-1])
        self.assertIn("is another table", a.ctl("scrub").text)

    def test_members_stay_up_while_no_state_is_sound_and_tokens_bring_them_back(self):
        a, b = members = self.start(2)
        b.pause()  # Neither may pass for a donor while it does not know of its damage.
        self.assertIn("is damaged", a.ctl("scrub").text)
        a.pause()
        b.resume()
        self.assertIn("is damaged", b.ctl("scrub").text)
        a.resume()
        self.wait(lambda: all(os.path.exists(f"{member.name}/DAMAGE") for member in members))
        self.put(a, "later")
        for member, key in (a, "k1"), (b, "k0"):
            self.assertIn("kvs", member.call("kv/range", key=b64(key), serializable=True))
            self.assertNotIn("restarting the member", member.log())
        for member in members:
            member.stop()
        for member in members:
            member.launch()
        for outcome in "and ask for the next step", "That loses":
            write("token", self.advice(rf"--with-log.* write (\S+) into token of \S+ to let[^.]*\)[,.] {outcome}", *members)[1])
        self.assertTrue(all(self.has(member, "later") for member in members))

    def test_a_single_member_serves_reads_although_its_log_needs_a_damaged_value(self):
        (a,) = self.start(1)
        compare = [{"key": b64("k0"), "target": "VALUE", "value": ""}]
        self.assertNotIn("header", a.call("kv/txn", compare=compare, failure=[{"request_put": {"key": b64("never")}}]))
        self.advice("no other member can repair it", a)
        a.stop()
        self.refuses(a, "--accept-data-loss=")
        a.set(re.findall(r"--accept-data-loss=\S+", a.log())[-1])
        a.launch()
        self.wait(lambda: b"kept" in a.ctl("get", "kept", "--consistency=s").stdout)
