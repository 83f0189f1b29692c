"""What Amazon's S3 does and SeaweedFS does not: storage classes, policies, redirects and lost answers."""

import collections
import threading

from backups import KEY, VALUE, fill, keelctl
from harness import AUTHORITY, KEELCTL, LOOPBACK, Server, certify, eventually, must, run
from s3_bucket import Bucket
from s3_case import S3Case, error
from s3_servers import Relay

URL = "s3://backups/a b+c"
ARCHIVING = f"--archive-dir={URL}", "--archive-interval=100ms"


def put_and_archive(server):
    server.do("put", KEY, VALUE)
    eventually(lambda: server.metric("keel_archive_lag_seconds") == 0)


class Amazon(S3Case):
    def setUp(self):
        super().setUp()
        self.bucket = self.relay.upstream = Bucket()

    def names(self, kind=""):
        return [key.split("/")[-1] for key in list(self.bucket.objects) if key.endswith(kind)]

    def withhold(self, names, code):
        self.relay.hook = lambda request: error(403, code) if request.path.split("/")[-1] in names else None

    def test_only_a_needed_object_stops_a_restore(self):
        server = self.started(*ARCHIVING, "--archive-base-interval=1s")
        eventually(lambda: put_and_archive(server) or len(self.names("base")) > 1)
        server.stop()
        self.bucket.objects["a b+c/foreign\x01key"] = b""
        for code, label in ("InvalidObjectState", "cold"), ("AccessDenied", "denied"):
            self.withhold(self.names("base")[:1], code)
            self.assert_restores("restore", "--from", URL)
            self.assertRegex(keelctl("archive", "status", URL).text, f"  {label} .*base")
            self.withhold(self.names("base"), code)
            self.assert_no_restore(code, "restore", "--from", URL)
        self.withhold([max(self.names("piece") + self.names("base"))], "AccessDenied")
        self.assertRegex(keelctl("archive", "status", URL).text, "  denied ")
        self.withhold(self.names(), "InvalidObjectState")
        later = self.started(*ARCHIVING)
        put_and_archive(later)
        self.assert_restores("restore", "--from", URL)
        before = set(self.names())
        put_and_archive(later)
        self.withhold(set(self.names()) - before, "InvalidObjectState")
        self.assert_refused(later.ctl("archive", "verify", URL), "cannot be read")

    def test_a_replay_fetches_pieces_at_once(self):
        server = self.started(*ARCHIVING)
        for _ in range(5):
            put_and_archive(server)
        server.stop()
        reads, second, waits = collections.Counter(), threading.Event(), []

        def hold_the_replay(request):  # It makes the third request for a piece.
            reads[request.path] += request.path.endswith("piece")
            if list(reads.values()).count(3) > 1:
                second.set()
            if reads[request.path] == 3:
                waits.append(second.wait(15))

        self.relay.hook = hold_the_replay
        self.assert_restores("restore", "--from", URL)
        self.assertEqual(set(waits), {True})

    def test_a_missing_right_shows_at_once(self):
        for method in "GET", "DELETE":
            self.relay.hook = lambda request, method=method: error(403, "AccessDenied") if request.command == method and "?" not in request.path else None
            server = Server(self, *ARCHIVING, "--archive-retention=1m")
            self.assert_refused(run(*server.argv(), "--check"), method)
            self.assertTrue(server.start())
            eventually(lambda server=server: "cannot read its archive, remove" in server.ctl("doctor").text)
            self.assertEqual(run(*Server(self, *ARCHIVING, "--archive-retention=0").argv(), "--check").returncode, 3 * (method == "GET"))
            self.relay.hook = lambda request: None
            eventually(lambda server=server: server.metric("keel_archive_failing") == 0)
            server.stop()

    def test_a_policy_demands_encryption_and_an_answer_is_lost(self):
        def demand(request):
            given = [request.headers["x-amz-server-side-encryption" + end] for end in ("", "-aws-kms-key-id")]
            creates = "?uploads" in request.path or (request.command == "PUT" and "?" not in request.path)
            if given != (["aws:kms", "alias/k"] if creates else [None, None]):
                return error(403, "AccessDenied")
            if request.command == "POST" and not creates and self.bucket.uploads:
                self.bucket.forward(fate, request.path, b"", {})
                raise ConnectionResetError
            return None

        server, env, self.relay.hook, fate = self.started(), {"AWS_SSE_KMS_KEY_ID": "alias/k"}, demand, "POST"
        self.assert_refused(server.ctl("snapshot", "save", URL), "AWS_SERVER_SIDE_ENCRYPTION")
        server.do("snapshot", "save", URL, env=env)
        fill(server, 9)
        server.do("snapshot", "save", URL, env=env)
        must(KEELCTL, "snapshot", "status", URL, env=env)
        self.bucket.objects["a b+c"], fate = self.bucket.objects["a b+c"][::-1], "DELETE"
        self.assert_refused(server.ctl("snapshot", "save", URL, env=env), "NoSuchUpload")

    def test_a_redirect_is_followed_but_not_for_ever_or_out_of_tls(self):
        certify("ca", AUTHORITY, by="ca")
        certify("s3", LOOPBACK)
        target, secure = Relay(self, self.bucket), Relay(self, certificate="s3")
        self.relay.hook = secure.hook = lambda request: (307, b"", {"Location": target.url + request.path})
        self.assert_refused(keelctl("archive", "status", URL, env={"AWS_ENDPOINT_URL": secure.url, "AWS_CA_BUNDLE": "ca.crt"}), "307")
        self.assertEqual(target.seen, [])
        target.hook = lambda request: None if target.url.endswith(request.headers["Host"]) else error(403, "SignatureDoesNotMatch")
        must(*Server(self, *ARCHIVING).argv(), "--check")
        self.assertEqual((target.seen, self.bucket.objects), (self.relay.seen, {}))
        target.hook = self.relay.hook
        self.assert_refused(keelctl("archive", "status", URL), "307")
