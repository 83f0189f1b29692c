"""A member keeps its writes if its leader has gone on without them in the same term (docs/outage.md).

A resume from a snapshot of memory needs privileges. So the test changes the digests of a member's last entries instead,
which are all that tells the sides apart after such a resume.
"""

import pathlib
import struct

from outage_test import OutageCase, kill, set_aside

MARKS_AT = 52  # In the file APPLIED (storage/README.md).


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def applied_index(member):
    return int.from_bytes(pathlib.Path(member.name, "APPLIED").read_bytes()[16:24], "little")


def change_digests(member, first_index):
    path = pathlib.Path(member.name, "APPLIED")
    old = path.read_bytes()
    (size,) = struct.unpack_from("<I", old, MARKS_AT)
    marks = bytearray(old[MARKS_AT + 8 :][:size])
    start = 0
    while start < size and marks[start] == 0x0A:  # A mark has its length, and then its index and digest behind a tag each.
        end = start + 2 + marks[start + 1]
        index = sum((byte & 0x7F) << 7 * place for place, byte in enumerate(marks[start + 3 : end - 5]))
        marks[end - 1] ^= index >= first_index
        start = end
    path.write_bytes(old[:MARKS_AT] + struct.pack("<II", size, crc32c(marks)) + marks)


class ResumedTest(OutageCase):
    def leads(self, member):
        return member.metric("etcd_server_is_leader") == 1

    def test_a_member_that_was_down_keeps_its_entry_although_the_others_have_passed_it(self):
        members = self.launch(*self.static(3, "--election-timeout=2000"))
        holder, follower, leader = sorted(members, key=self.leads)
        self.put(leader, "early")
        self.assertTrue(self.has(holder, "early"))
        holder.pause()
        fork = int(leader.call("maintenance/status")["raftIndex"]) + 1
        for _ in range(300):
            self.put(leader)
        self.wait(lambda: applied_index(leader) >= fork + 299)
        kill(leader, follower)
        holder.resume()  # It takes any number of the entries that have arrived meanwhile, and nobody hears its answer.
        self.wait(lambda: applied_index(holder) >= fork)
        holder.stop()
        change_digests(holder, fork)

        self.launch(leader, follower)
        for _ in range(600):
            self.put(leader, "other side")
        holder.launch()
        holder.set(self.advice(r"lacks entries that \S+ has committed.*(--accept-data-loss=\S+)", *members)[1])
        self.assertEqual(set_aside(), [])
        holder.stop()
        self.assertTrue(self.has(*self.launch(holder), "other side"))
