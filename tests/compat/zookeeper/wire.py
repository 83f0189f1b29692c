"""A ZooKeeper client that hides nothing: no retry, no reconnect, and no ping of its own."""

import collections
import hashlib
import io
import socket
import struct

CREATE, DELETE, EXISTS, GET, SET, GET_ACL, SET_ACL, CHILDREN, SYNC = range(1, 10)
PING, CHILDREN2, CHECK, MULTI, CREATE2, RECONFIG, CHECK_WATCHES, REMOVE_WATCHES, CONTAINER = range(11, 20)
AUTH, SET_WATCHES, SASL, EPHEMERALS, DESCENDANTS, SET_WATCHES2, ADD_WATCH, WHO_AM_I = range(100, 108)
TTL, MULTI_READ, CLOSE = 21, 22, -11
NO_NODE, NO_AUTH, AUTH_FAILED, LOGIN_REQUIRED, OVER_LIMIT = -101, -102, -115, -124, -8
CREATED, DELETED, CHANGED, CHILDREN_CHANGED = range(1, 5)
EPHEMERAL, SEQUENTIAL = 1, 2
OPEN = [(31, "world", "anyone")]
DIGEST = "u:Jq7wMyA/w2Vd5WIDAKdu4OIIFEQ="  # The login is u:p.

Stat = collections.namedtuple("Stat", "czxid mzxid ctime mtime version cversion aversion owner size children pzxid")
Reply = collections.namedtuple("Reply", "xid zxid error value")


class Long(int):
    pass


def pack(value):
    """A tuple is a record, and a list is a vector."""
    if isinstance(value, int):
        return struct.pack({bool: "?", int: ">i", Long: ">q"}[type(value)], value)
    if isinstance(value, str):
        value = value.encode()
    if value is None or isinstance(value, bytes):
        return pack(-1) if value is None else pack(len(value)) + value
    return (pack(len(value)) if isinstance(value, list) else b"") + b"".join(map(pack, value))


def multi(operations, kind=MULTI):
    return kind, *((op[0], False, -1, *op[1:]) for op in operations), (-1, True, -1)


def create(path, data=b"", flags=0, acl=OPEN):
    return CREATE, path, data, acl, flags


class Reader(io.BytesIO):
    def take(self, layout):
        return struct.unpack(">" + layout, self.read(struct.calcsize(">" + layout)))

    def number(self):
        return self.take("i")[0]

    def data(self):
        return None if (size := self.number()) < 0 else self.read(size)

    def text(self):
        return (self.data() or b"").decode(errors="replace")

    def stat(self):
        return Stat(*self.take("qqqqiiiqiiq"))

    def names(self):
        return sorted(self.text() for _ in range(self.number()))

    def acl(self):
        return sorted((self.number(), self.text(), self.text()) for _ in range(self.number()))

    def identities(self):
        return sorted((self.text(), self.text()) for _ in range(self.number()))

    def results(self):
        return [(kind, error, self.result(kind)) for kind, _, error in iter(lambda: self.take("i?i"), (-1, True, -1))]

    def result(self, kind):
        fields = tuple(getattr(self, name)() for name in RESULTS.get(kind, "").split())
        return fields[0] if len(fields) == 1 else fields


RESULTS = {-1: "number", CREATE: "text", CREATE2: "text stat", CONTAINER: "text stat", TTL: "text stat", EXISTS: "stat", GET: "data stat",
           SET: "stat", GET_ACL: "acl stat", SET_ACL: "stat", CHILDREN: "names", CHILDREN2: "names stat", SYNC: "text", MULTI: "results",
           MULTI_READ: "results", EPHEMERALS: "names", DESCENDANTS: "number", ADD_WATCH: "number", WHO_AM_I: "identities", SASL: "data"}


class Client:
    """Opens a session, or resumes that of the client `of`. A closed connection raises ConnectionError."""

    def __init__(self, port, of=None, timeout=600_000, source="127.0.0.1", tls=None, flag=(False,), **claims):
        self.socket = socket.create_connection(("127.0.0.1", port), 90, (source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.input, self.xid, self.asked, self.events = self.socket.makefile("rb"), 0, collections.deque(), []
        known = {"session": 0, "password": bytes(16), "zxid": 0} | (vars(of) if of else {}) | claims
        self.zxid = known["zxid"]
        try:
            self.socket.sendall(pack(pack((0, Long(self.zxid), timeout, Long(known["session"]), known["password"], flag))))
            answer = self.frame()
        except OSError:
            self.close()
            raise
        _, self.timeout, self.session = answer.take("iiq")
        self.password, self.flag = answer.data(), answer.read()

    def close(self):
        self.input.close()
        self.socket.close()

    def frame(self):
        length = self.input.read(4)
        if len(length) < 4 or len(body := self.input.read(size := int.from_bytes(length))) < size:
            raise ConnectionError("the server has closed the connection")
        return Reader(body)

    def send(self, *requests):
        frames = []
        for request in requests:
            self.xid += 1
            xid = {PING: -2, AUTH: -4, SET_WATCHES: -8, SET_WATCHES2: -8}.get(request[0], self.xid)
            self.asked.append((xid, request[0]))
            frames.append(pack(pack((xid, request))))
        self.socket.sendall(b"".join(frames))

    def receive(self):
        """Returns the next reply or notification."""
        frame = self.frame()
        xid, zxid, error = frame.take("iqi")
        if xid == -1:
            kind, state = frame.take("ii")
            assert state == 3
            value = kind, frame.text()
        else:
            wanted, kind = self.asked.popleft()
            assert xid == wanted
            self.zxid = max(self.zxid, zxid)
            value = None if error and kind != SASL else frame.result(kind)
        assert frame.read() == b""
        return Reply(xid, zxid, error, value)

    def reply(self):
        """Adds the notifications before the next reply to `events`."""
        while (reply := self.receive()).xid == -1:
            self.events.append(reply)
        return reply

    def ask(self, *request):
        self.send(request)
        return self.reply()

    def must(self, *request):
        reply = self.ask(*request)
        assert reply.error == 0, (request[:2], reply)
        return reply.value

    def pipeline(self, requests):
        self.send(*requests)
        return [self.reply() for _ in requests]

    def create(self, *arguments, **options):
        return self.must(*create(*arguments, **options))

    def children(self, path):
        self.must(SYNC, path)
        return self.must(CHILDREN, path, False)

    def log_in(self, credentials="u:p"):
        self.must(AUTH, 0, "digest", credentials)
        return self

    def sasl(self, user, password, encoding="latin-1", **changes):
        """Logs in with DIGEST-MD5, and returns the last reply. `changes` replace fields of the response."""
        def md5(*parts):
            return hashlib.md5(b":".join(part if isinstance(part, bytes) else part.encode(encoding) for part in parts))

        fields = {"username": user, "realm": "zk-sasl-md5", "nonce": self.must(SASL, b"").split(b'"')[3].decode(), "cnonce": "c",
                  "nc": "00000001", "qop": "auth", "digest-uri": "zookeeper/zk-sasl-md5"} | changes
        secret = md5(md5(user, fields["realm"], password).digest(), *(fields[name] for name in ("nonce", "cnonce", "authzid") if name in fields))
        fields["response"] = md5(secret.hexdigest(), fields["nonce"], fields["nc"], "c", fields["qop"], md5("AUTHENTICATE", fields["digest-uri"]).hexdigest()).hexdigest()
        return self.ask(SASL, ",".join(f'{name}="{value}"' for name, value in fields.items()))

    def is_closed(self):
        try:
            self.ask(PING)
        except ConnectionError:
            return True
        return False

    def dump(self, path="/"):
        """Returns the data, Stat and ACL of each node."""
        nodes = {path: (*self.must(GET, path, False), self.must(GET_ACL, path)[0])}
        for name in self.must(CHILDREN, path, False):
            nodes |= self.dump(f"{path.rstrip('/')}/{name}")
        return nodes


def word(port, letters, seconds=60):
    """Returns the answer to a command of four letters, or "" if there is none."""
    try:
        with socket.create_connection(("127.0.0.1", port), seconds) as connection, connection.makefile() as answer:
            connection.sendall(letters.encode())
            return answer.read()
    except OSError:
        return ""
