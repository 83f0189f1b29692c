"""A small ZooKeeper tree for the console's test and benchmark."""

import struct

DATA = '{"motd":"<b>hello"}'
CHILDREN = [f"n{i:03}" for i in range(120)]


def plant_tree(cluster):
    """Creates /app with DATA and CHILDREN, where ann may do everything and anyone may read, and the ephemeral /app/n119/<b>e."""
    def buffer(data):
        return struct.pack(">i", len(data)) + data

    def node(data=b"", acl=b"", session=0):
        return struct.pack(">4q3iq", 26, 26, 1772366404000, 1772366404000, 0, 0, session != 0, session) + buffer(acl) + buffer(data)

    acl = struct.pack(">2i", 2, 31) + buffer(b"digest") + buffer(b"ann:HASH") + struct.pack(">i", 1) + buffer(b"world") + buffer(b"anyone")
    cluster.put_all((f"/keel/zookeeper/nodes/app//{name}" for name in CHILDREN), node())
    for key, value in (("head", ""), ("nodes", node()), ("nodes//app", node(DATA.encode(), acl)),
                       ("nodes/app/n119//<b>e", node(session=2**60 + 1)), ("children/app", struct.pack(">2iq", 120, 120, 146))):
        cluster.put(f"/keel/zookeeper/{key}", value)
