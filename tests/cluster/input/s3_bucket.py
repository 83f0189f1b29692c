"""A bucket in memory that answers as Amazon's documentation says. It is the upstream of a Relay."""

import urllib.parse

from s3_case import error


def document(name, text):
    return 200, f"<{name}>{text}</{name}>".encode(), {}


class Bucket:
    def __init__(self):
        self.objects, self.uploads = {}, {}

    def forward(self, method, target, body, headers):
        path, _, query = target.partition("?")
        key, query = urllib.parse.unquote(path.removeprefix("/backups/")), dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        if "list-type" in query:
            return self.list(query)
        if query:
            return self.in_parts(method, key, body, query)
        if method == "PUT":
            self.objects[key] = body
            return 200, b"", {"ETag": '"tag"'}
        if method == "DELETE":
            self.objects.pop(key, None)
            return 204, b"", {}
        if (stored := self.objects.get(key)) is None:
            return error(404, "NoSuchKey")
        first, last = map(int, headers["Range"].removeprefix("bytes=").split("-"))
        part = stored[first:last + 1]
        return 206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(stored)}"}

    def list(self, query):
        keys = [key for key in sorted(self.objects) if key.startswith(query["prefix"])]
        start, encoding = int(query.get("continuation-token", 0)), query.get("encoding-type", "")
        text = "".join(f"<Contents><Key>{urllib.parse.quote_plus(key, '/') if encoding else key}</Key></Contents>" for key in keys[start:start + 1000])
        return document("ListBucketResult", f"{text}<EncodingType>{encoding}</EncodingType><NextContinuationToken>{start + 1000}</NextContinuationToken>"
                        f"<IsTruncated>{str(len(keys) > start + 1000).lower()}</IsTruncated>")

    def in_parts(self, method, key, body, query):
        if "uploads" in query:
            self.uploads[key] = {}
            return document("InitiateMultipartUploadResult", "<UploadId>1</UploadId>")
        if key not in self.uploads:
            return error(404, "NoSuchUpload")
        if method == "PUT":
            self.uploads[key][query["partNumber"]] = body
            return 200, b"", {"ETag": '"tag"'}
        parts = self.uploads.pop(key)
        if method == "DELETE":
            return 204, b"", {}
        self.objects[key] = b"".join(parts.values())
        return document("CompleteMultipartUploadResult", "")
