"""Steps that make two sides of one cluster."""


from members import copy_tree, listed
from outage_test import OutageCase


class SidesCase(OutageCase):
    def recover(self, member):
        member.set(self.advice(r"--recover=\S+", member)[0])
        member.stop()
        self.launch(member)
        self.put(member, "recovered")

    def add(self, member):
        (added,) = self.static(1)
        self.wait(lambda: member.ctl("member", "add", added.name, f"--peer-urls={added.peer_url}").returncode == 0)
        peers = (f"{name or added.name}={each['peerURLs'][0]}" for name, each in listed(member).items())
        added.set("--initial-cluster=" + ",".join(peers))
        added.set("--initial-cluster-state=existing")
        self.launch(added)
        self.wait(lambda: not any(each.get("isLearner") for each in listed(member).values()))
        return added

    def serve_unseen(self, paused, *others):
        paused.pause()
        self.launch(*others)
        self.put(others[0], "other side")
        paused.resume()

    def move_a_majority(self):
        """Returns three stopped members, and the copies of the first two, which serve at other addresses."""
        retired = self.launch(*self.static(3))
        self.put(retired[0], "early")
        retired[0].do("lease", "grant", "2")  # Its expiry is no write of a client.
        for member in retired:
            member.stop()
        moved = self.static(3)[:2]
        for original, clone in zip(retired, moved):
            copy_tree(original.name, clone.name)
            clone.set("--initial-cluster-state=existing", f"--name={original.name}")
        self.launch(*moved)
        for _ in range(30):
            self.put(moved[0])
        return retired, moved
