"""A small ZooKeeper tree for the console's test and benchmark."""

import contextlib
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat/zookeeper"))
import wire

DATA = '{"motd":"<b>hello"}'
CHILDREN = [f"n{i:03}" for i in range(120)]


def plant_tree(cluster):
    """Creates /app with DATA and CHILDREN, where ann may do everything and anyone may read, and the ephemeral /app/n119/<b>e."""
    with contextlib.closing(wire.Client(cluster.zookeeper_port).log_in("ann:pw")) as client:
        client.create("/app", DATA, acl=[(31, "auth", ""), (1, "world", "anyone")])
        client.must(*wire.multi([wire.create(f"/app/{name}") for name in CHILDREN]))
        client.create("/app/n119/<b>e", flags=wire.EPHEMERAL)
