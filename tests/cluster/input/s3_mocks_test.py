"""Archives and backups in S3, against mocks for what SeaweedFS cannot do."""

import threading
import urllib.parse

from backups import (
    KEY,
    VALUE,
    keelctl,
)
from harness import (
    AUTHORITY,
    LOOPBACK,
    certify,
    eventually,
    write,
)
from s3_case import NO_KEYS, ONCE, S3Case, error, page
from s3_servers import Relay


class Mocks(S3Case):
    def assert_status(self, text, env):
        self.assert_refused(keelctl("archive", "status", "s3://backups/a", env=env), text)

    def test_a_web_identity_is_exchanged_and_renewed(self):
        forms, tokens = [], []

        def exchange(request):
            forms.append(dict(urllib.parse.parse_qsl(request.body.decode())))
            write("token", f"next+{len(forms)}")
            expiry = "2001-01-01T00:00:00Z" if len(forms) == 1 else "2999-01-01T00:00:00.5Z"
            fields = {"AccessKeyId": "role", "SecretAccessKey": "s", "SessionToken": f"t{len(forms)}", "Expiration": expiry}
            text = "".join(f"<{name}>{value}</{name}>" for name, value in fields.items())
            for name in "Credentials", "AssumeRoleWithWebIdentityResult", "AssumeRoleWithWebIdentityResponse":
                text = f"<{name}>{text}</{name}>"
            return 200, text.encode(), {}

        def serve(request):
            self.assertRegex(request.headers["Authorization"], "Credential=role/.*;x-amz-security-token,")
            tokens.append(request.headers["x-amz-security-token"])
            return [page("a"), page("b"), error(400, "ExpiredToken"), page()][len(tokens) - 1]

        sts = Relay(self)
        sts.hook, self.relay.hook = exchange, serve
        role = "arn:aws:iam::1:role/keel"
        env = {**NO_KEYS, "AWS_ENDPOINT_URL_STS": sts.url, "AWS_WEB_IDENTITY_TOKEN_FILE": "token", "AWS_ROLE_ARN": role}
        self.assert_status("open token: No such file", env)
        write("token", "first\n")
        self.assert_status("no base and no piece", env)
        self.assertEqual(tokens, ["t1", "t2", "t2", "t3"])
        self.assertEqual([form.pop("WebIdentityToken") for form in forms], ["first", "next+1", "next+2"])
        self.assertEqual(forms[0], {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": role, "RoleSessionName": "keel"})
        sts.hook = lambda request: (400, b"<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>", {})
        self.assert_status("InvalidIdentityToken", env)

    def test_the_certificate_is_verified(self):
        certify("ca", AUTHORITY, by="ca")
        certify("s3", LOOPBACK)
        secure = Relay(self, certificate="s3")
        secure.hook = lambda request: page()
        self.assert_status("AWS_CA_BUNDLE", {"AWS_ENDPOINT_URL_S3": secure.url})
        self.assert_status("no base and no piece", {"AWS_ENDPOINT_URL_S3": secure.url, "AWS_CA_BUNDLE": "ca.crt"})

    def test_another_kind_of_server_is_no_success(self):
        self.relay.hook = lambda request: (200, b"<html>Welcome</html>", {})
        self.assert_status("without the expected content", ONCE)
        self.assert_refused(self.started().ctl("snapshot", "save", "s3://backups/a"), "did not confirm the upload")
        self.relay.hook = lambda request: page("again")
        self.assert_status("has no next page", ONCE)

    def test_a_server_that_never_answers(self):
        ended = threading.Event()
        self.addCleanup(ended.set)
        self.relay.hook = lambda request: ended.wait() and page()
        server = self.started("--archive-dir=s3://backups/a")
        eventually(lambda: self.relay.seen)
        server.do("put", KEY, VALUE)
        server.process.terminate()
        self.assert_status("too slow", ONCE)
        self.assertIsNotNone(server.process.poll())
        self.assertIn("the next start stores them", server.log())
        self.assertNotIn("without waiting", server.log())
