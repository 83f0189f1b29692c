"""What the tests of S3 share."""

import json
import os
import unittest.mock

from backups import (
    BackupCase,
)
from s3_servers import SECRET, Relay

NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
ONCE = {"AWS_MAX_ATTEMPTS": "1"}


def error(status, code):
    return status, f"<Error><Code>{code}</Code><Message>planted</Message></Error>".encode(), {}


def page(token=""):
    fields = f"<IsTruncated>{json.dumps(bool(token))}</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>"
    return 200, f"<ListBucketResult>{fields}</ListBucketResult>".encode(), {}


class S3Case(BackupCase):
    """Points S3 and STS at a relay on loopback, and hides the AWS settings of whoever runs the test."""

    weed = None

    def setUp(self):
        super().setUp()
        self.relay = Relay(self, self.weed)
        env = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        env |= {"AWS_ENDPOINT_URL": self.relay.url, "AWS_ENDPOINT_URL_STS": self.relay.url, "no_proxy": "*", "HOME": os.getcwd()}
        env |= {"AWS_ACCESS_KEY_ID": "member", "AWS_SECRET_ACCESS_KEY": SECRET}
        self.enterContext(unittest.mock.patch.dict(os.environ, env, clear=True))
