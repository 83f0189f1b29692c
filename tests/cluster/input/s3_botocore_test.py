"""keelctl and botocore must sign with the same credentials. S3 and STS are one mock, and instance metadata is off."""

import contextlib
import itertools
import json
import os
import re
import sys
import unittest.mock
import urllib.parse

from backups import keelctl
from harness import must, write
from s3_bucket import document
from s3_case import S3Case, page


def keys(name, sign=" = "):
    return f"aws_access_key_id{sign}{name}\naws_secret_access_key{sign}{name}:s=\n"


FOR_PIP = {name: os.environ.get(name, "") for name in ("HOME", "no_proxy")}
PROCESS = "credential_process = cat 'the answer'\n"
WEB = "web_identity_token_file = token\nrole_arn = arn:aws:iam::1:role/profile\n"
FILES = [
    ("", ""),
    (f"[default]\n{keys('d')}[p]\n{keys('p')}[q]\n{keys('q')}", "[default]\naws_session_token = other\n[profile p]\nregion = eu-west-1"),
    (f"[default]\n{keys('d', ': ')}aws_security_token: old\naws_session_token = new\n[p]\n  AWS_ACCESS_KEY_ID=p\n  aws_secret_access_key=p:s=", ""),
    (f"[default]\n{keys('d')}", f"[default]\n{PROCESS}[profile p]\n{PROCESS}{keys('p')}[profile q]\ncredential_process = false\n{keys('q')}"),
    ("", f"[profile \"p\"]\n{keys('p')}[profile 'q']\n{keys('q')}[profile default]\n{keys('first')}aws_session_token=t\n[default]\n{keys('second')}"),
    ("[default]\naws_access_key_id = d\n[p]\naws_session_token = other", f"[default]\n{keys('d')}[profile p]\n{keys('p')}[q]\n{keys('q')}"),
    (f"[DEFAULT]\n{keys('shared')}[p]\n[profile q]\n{keys('q')}", "[default]\ncredential_process = echo {}"),
    (f"[p]\n{keys('p')}[q]\n{keys('q')}", f"[profile p]\n{WEB}[default]\n{WEB}[profile q]\nrole_arn = arn:aws:iam::1:role/q"),
]
VARIABLES = [
    {},
    {"AWS_PROFILE": "p"},
    {"AWS_PROFILE": "p", "AWS_DEFAULT_PROFILE": "q"},
    {"AWS_PROFILE": "p", "AWS_ACCESS_KEY_ID": "env", "AWS_SECRET_ACCESS_KEY": "env:s=", "AWS_SECURITY_TOKEN": "t"},
    {"AWS_SECRET_ACCESS_KEY": "stray", "AWS_SESSION_TOKEN": "stray", "AWS_ROLE_ARN": "arn:aws:iam::1:role/env"},
    {"AWS_WEB_IDENTITY_TOKEN_FILE": "token", "AWS_DEFAULT_REGION": "eu-north-1"},
]


def issued(name):
    return {"AccessKeyId": name, "SecretAccessKey": name + ":s=", "SessionToken": "issued", "Expiration": "2999-01-01T00:00:00Z"}


class Botocore(S3Case):
    def serve(self, request):
        """Notes the access key, the region, the token, and whether the secret belongs to the key."""
        from botocore import auth, awsrequest, credentials

        if request.command == "POST":
            role = dict(urllib.parse.parse_qsl(request.body.decode()))["RoleArn"].split("/")[-1]
            text = "".join(f"<{name}>{value}</{name}>" for name, value in issued(role).items())
            return document("AssumeRoleWithWebIdentityResponse", f"<AssumeRoleWithWebIdentityResult><Credentials>{text}</Credentials></AssumeRoleWithWebIdentityResult>")
        key, region, names, signature = re.search(r"=(.*?)/\d+/(.*?)/.*Headers=(.*), Signature=(.*)", request.headers["Authorization"]).groups()
        signed = awsrequest.AWSRequest("GET", self.relay.url + request.path, {name: request.headers[name] for name in names.split(";")})
        signed.context["timestamp"] = request.headers["x-amz-date"]
        signer = auth.S3SigV4Auth(credentials.Credentials(key, key + ":s="), "s3", region)
        expected = signer.signature(signer.string_to_sign(signed, signer.canonical_request(signed)), signed)
        self.signers.append((key, region, request.headers["x-amz-security-token"], signature == expected))
        return page()

    def test_both_choose_the_same_credentials(self):
        must(sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--target=packages", "botocore==1.45.11", env=FOR_PIP)
        sys.path.insert(0, os.path.abspath("packages"))
        from botocore import exceptions, loaders, session

        del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
        os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_EC2_METADATA_SERVICE_ENDPOINT=self.relay.url, BOTO_CONFIG=os.devnull,
                          AWS_SHARED_CREDENTIALS_FILE="credentials", AWS_CONFIG_FILE="config")
        write("token", "token")
        write("the answer", json.dumps({"Version": 1, **issued("process")}))
        self.relay.hook, loader, used = self.serve, loaders.Loader(), set()
        for files, variables in itertools.product(FILES, VARIABLES):
            write("credentials", files[0])
            write("config", files[1])
            with self.subTest(files=files, variables=variables), unittest.mock.patch.dict(os.environ, variables):
                theirs = self.signers = []
                with contextlib.suppress(exceptions.BotoCoreError):
                    boto = session.Session()
                    boto.register_component("data_loader", loader)
                    boto.create_client("s3", endpoint_url=self.relay.url).list_objects_v2(Bucket="backups")
                ours = self.signers = []
                done = keelctl("archive", "status", "s3://backups")
                self.assertEqual(ours, theirs, done.text)
                used |= {key for key, _, _, is_valid in ours if is_valid}
        self.assertEqual(used, {"d", "p", "q", "env", "process", "profile", "second", "shared"})
