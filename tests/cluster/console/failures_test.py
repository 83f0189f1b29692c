"""The console in Chromium while members die, and for users who may not see everything."""

import unittest

from browser import Browser
from members import Cluster


class FailuresTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.page = Browser()
        cls.addClassCleanup(cls.page.close)

    def setUp(self):
        self.cluster = Cluster(flags=["--max-txn-ops=2"])
        self.addCleanup(self.cluster.close)

    def tearDown(self):
        self.assertEqual(self.page.errors(), [])

    def test_the_page_says_what_is_wrong_and_goes_on_by_itself(self):
        page = self.page
        first, second, third = self.cluster.members
        self.cluster.put("/a/key", "before")
        page.open(first.url)
        page.see("3 of 3 answer")
        third.kill()
        page.row("n3", "unreachable")
        page.see("one more failure stops the cluster")
        second.kill()
        page.see("No leader.", "nothing can be written")
        page.screenshot("no-leader")
        page.click("Keys")
        page.click("key")
        page.see("before", within=".value")

        second.flags.append("--console=false")  # This member still reports to the others' consoles.
        second.launch()
        third.launch()
        page.see_no("No leader.")
        page.click("Overview")
        page.see("3 of 3 answer")
        page.click("Live")
        page.see("watching")
        page.see("n1", within=".member")
        first.kill()
        page.see("does not answer.", "reconnecting")
        self.assertEqual(page.control("n3").get_attribute("href"), f"{third.url}/ui/#/live")
        page.screenshot("member-gone")
        self.cluster.url = third.url
        third.await_ready()
        self.cluster.put("/a/meanwhile")
        first.launch()
        page.row("/a/meanwhile")
        page.see_no("does not answer")
        self.assertEqual(len(page.rows()), 1)

    def open_while_starting(self, view):
        """The member's status has no revision until the page's `isStarting` is set to false."""
        self.page.open(self.cluster.url)
        self.page.see("3 of 3 answer")
        self.page.run("""
            const realFetch = window.fetch;
            window.fetch = (url, options) => window.isStarting && `${url}`.endsWith('maintenance/status')
                ? Promise.resolve(Response.json({header: {revision: '1'}, errors: ['the member is starting']}))
                : realFetch(url, options);
            window.isStarting = true;""")
        self.page.run(f"location.hash = '#/{view}'")

    def test_history_waits_for_a_member_that_is_starting(self):
        page = self.page
        self.cluster.put("gone")
        self.cluster.delete("gone")
        self.open_while_starting("key?key=gone&tab=history")
        page.see("The member is starting.")
        page.run("window.isStarting = false")
        page.row("deleted")
        page.see_no("The member is starting.")

    def test_live_changes_wait_for_a_member_that_is_starting(self):
        page = self.page
        self.cluster.put("/a/missed")
        self.open_while_starting("live?from=1")
        page.see("reconnecting")
        page.run("window.isStarting = false")
        page.row("/a/missed")
        self.assertEqual(len(page.rows()), 1)

    def test_a_user_signs_in_and_sees_only_what_the_roles_allow(self):
        page, cluster = self.page, self.cluster
        for key in ("/billing/rate", "/billing/a/1", "/billing/b/1", "/billing/c/1", "/shared/motd", "/shared/secret", "/secret/rate"):
            cluster.put(key, "7")
        for name in ("/billing/lock", "/secret/lock"):
            lease = cluster.grant()
            cluster.put(f"{name}/{lease:x}", lease=lease)
        cluster.enable_auth()
        cluster.call("auth/role/add", name="<b>markup</b>")
        page.open(cluster.url, "keys")
        page.sign_in("alice", "wrong")
        page.see("The user name or the password is wrong.")
        page.screenshot("sign-in")
        page.sign_in("alice", "alice-secret")
        page.row("billing/", "5")
        self.assertEqual([row[:2] for row in page.rows()], [["/", "6"], ["billing/", "5"], ["shared/", "1"]])
        page.click("billing/")
        page.row("lock/", "1")  # Counting these folders takes more than one transaction.
        for section, shown in (("Locks", "/billing/lock"), ("Leases", "/billing/lock/"), ("Access", "the prefix /billing/")):
            page.click(section)
            page.row(shown)
            self.assertNotIn("secret", page.text())
        page.click("Keys")
        page.type(".search", "rate")
        page.see("1 match in 6 keys")
        page.click("Live")
        page.see("watching")
        for key in ("/shared/secret", "/shared/motd", "/billing/rate"):
            cluster.put(key, "8")
        page.row("/billing/rate")
        page.row("/shared/motd")
        self.assertEqual(len(page.rows()), 2)
        page.open(cluster.url, "key", key="/secret/rate")
        page.see("Your roles do not allow this.")

        page.open(cluster.url, "key", key="/billing/rate")
        page.click("Allow edits")
        page.click("Edit")
        page.type("textarea", "a draft")
        page.click("Sign out")
        page.click("Keep editing")
        cluster.call("auth/user/changepw", name="alice", password="new-secret")
        page.see("Your session has ended.")
        page.sign_in("alice", "new-secret")
        page.click("Save")
        page.see("Download")
        self.assertEqual(cluster.value("/billing/rate"), b"a draft")

        page.click("Sign out")
        page.sign_in("root", "root-secret")
        page.click("Access")
        page.row("alice", "billing")
        page.row("<b>markup</b>")
        page.screenshot("access")


if __name__ == "__main__":
    unittest.main()
