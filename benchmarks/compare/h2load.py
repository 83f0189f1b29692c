"""gRPC calls by nghttp2's h2load, which repeats one request and so takes little of the cores that it shares."""

import re
import struct
from collections.abc import Sequence
from pathlib import Path

_SUCCEEDED = re.compile(r"^requests: .* (\d+) succeeded", re.MULTILINE)
# The field numbers of PutRequest and RangeRequest.
_KEY_FIELD, _VALUE_FIELD, _SERIALIZABLE_FIELD = 1, 2, 7


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def _bytes_field(number: int, value: bytes) -> bytes:
    return _varint(number << 3 | 2) + _varint(len(value)) + value


def body(load: Sequence[str], key: str, value_bytes: int) -> bytes:
    """The request, in gRPC's framing. `load` is in keel-bench's words: "put", or "range" with "--serializable"."""
    message = _bytes_field(_KEY_FIELD, key.encode())
    if load[0] == "put":
        message += _bytes_field(_VALUE_FIELD, b"v" * value_bytes)
    elif "--serializable" in load:
        message += _varint(_SERIALIZABLE_FIELD << 3) + _varint(1)
    return struct.pack(">BI", 0, len(message)) + message


def arguments(load: Sequence[str], endpoint: str, body_file: Path, *, connections: int, clients: int,
              seconds: float) -> list[str]:
    """One h2load reaches one endpoint."""
    method = "Put" if load[0] == "put" else "Range"
    return ["--clients", str(connections), "--max-concurrent-streams", str(max(1, round(clients / connections))),
            "--duration", f"{round(seconds * 1000)}ms", "--data", str(body_file),
            "--header", "content-type: application/grpc", "--header", "te: trailers",
            f"http://{endpoint}/etcdserverpb.KV/{method}"]


def answers(output: str) -> int:
    """Calls that were answered, whatever their gRPC status. Raises ValueError if there were none."""
    found = _SUCCEEDED.search(output)
    if found is None or int(found[1]) == 0:
        raise ValueError(f"no call was answered: {output.strip()}")
    return int(found[1])
