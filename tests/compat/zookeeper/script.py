"""Draws requests, both good and bad, over few paths, so that they often meet."""

import os
import random

import wire
from wire import OPEN, Long

ODD_PATHS = ["/", "", "a", "/a/", "/a//b", "//a", "/a/.", "/a/..", "/a/...", "/a\0", "/a/\x01", "/\x7f", "/\x9f", "/\xa0é", "/\ud7ff", "/\uf8ff", "/\uf900",
             "/\uffef", "/\ufff0", "/\U0001f600", "/a/0000000002", "/a #", "a/b"]
ACLS = [[(31, "auth", "")], [(31, "digest", wire.DIGEST), (1, "world", "anyone")], [(31, "ip", "127.0.0.2/31")], [(30, "ip", "127.0.0.1")], OPEN * 2,
        [], [(31, "world", "all")], [(31, "digest", "u")], [(31, "ip", "1.2.3")], [(31, "ip", "1.2.3.4/33")], [(31, "other", "x")], [(31, "super", "")],
        *([(31 - right, "world", "anyone")] for right in (1, 2, 4, 8, 16))]


class Script(random.Random):
    def __init__(self):
        seed = int(os.environ.get("KEEL_SEED", "1"))
        print(f"KEEL_SEED={seed}")
        super().__init__(seed)

    def good_path(self):
        return "".join("/" + self.choice("ab") for _ in range(self.choice([1, 1, 2, 2, 2, 3])))

    def path(self):
        return self.choice(ODD_PATHS) if self.random() < 0.15 else self.good_path()

    def data(self):
        return self.choice([None, b"", self.randbytes(3)])

    def acl(self):
        return self.choice(ACLS) if self.random() < 0.3 else OPEN

    def version(self):
        return self.choice([-1, -1, -1, 0, 0, 1, 2])

    def create(self):
        kind, *mode = self.choice([(self.choice([wire.CREATE, wire.CREATE2]), self.choice([0, 0, 0, 0, 0, 1, 1, 2, 3, 4]))] * 6 +
                                  [(wire.CONTAINER, 4), (wire.TTL, self.choice([5, 6]), Long(self.choice([10**9, 10**9, 0, 1 << 40])))])
        return kind, self.path(), self.data(), self.acl(), *mode

    def change(self):
        return self.choice([self.create(), (wire.DELETE, self.path(), self.version()), (wire.SET, self.path(), self.data(), self.version())])

    def write(self):
        path = self.good_path()
        steps = [self.choice([self.change(), (wire.CHECK, self.path(), self.version())]) for _ in range(self.randrange(4))]
        life = [wire.create(path), (wire.CHECK, path, 0), (wire.SET, path, b"x", 0), (wire.CREATE2, path + "/a", b"", OPEN, 1), (wire.DELETE, path + "/a", 0),
                (wire.DELETE, path, -1), wire.create(path, flags=wire.EPHEMERAL)]
        return self.choice([self.change()] * 5 + [wire.multi(steps), wire.multi(life[self.choice([0, 0, 5]):self.randrange(8)]),
                                                  (wire.SET_ACL, self.path(), self.acl(), self.version())])

    def read(self):
        look = self.choice([wire.EXISTS, wire.GET, wire.CHILDREN, wire.CHILDREN2]), self.path(), self.random() < 0.5
        return self.choice([look] * 6 + [
            (self.choice([wire.GET_ACL, wire.GET_ACL, wire.DESCENDANTS, wire.EPHEMERALS, wire.SYNC]), self.path() or "/"),
            (self.choice([wire.CHECK_WATCHES, wire.REMOVE_WATCHES]), self.good_path(), self.randint(1, 5)),
            (wire.ADD_WATCH, self.choice([self.good_path()] * 9 + ["/"]), self.randrange(2)) if self.random() < 0.3 else (wire.WHO_AM_I,),
            wire.multi([(self.choice([wire.GET, wire.CHILDREN]), self.path(), False) for _ in range(self.randrange(3))], wire.MULTI_READ)])
