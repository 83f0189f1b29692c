"""kazoo's lock, counter, queue, party and watcher, for programs_test.py."""

import sys
import threading

from kazoo.client import KazooClient

first, second = clients = [KazooClient(sys.argv[1], timeout=30, command_retry={"max_tries": -1}) for _ in range(2)]
for client in clients:
    client.start()
assert first.server_version()[:2] == (3, 9)
lock, rival, counter, go = first.Lock("/lock"), second.Lock("/lock"), first.Counter("/counter"), threading.Event()
lock.acquire()
counter += 1
first.Party("/party", "first").join()
first.LockingQueue("/queue").put_all([b"1", b"2"])
second.DataWatch("/go", lambda _, stat: stat and go.set())
print("ready", flush=True)

go.wait()
counter += 1
queue = second.LockingQueue("/queue")
assert (counter.value, queue.get(), queue.consume(), queue.get()) == (2, b"1", True, b"2")
assert not rival.acquire(blocking=False) and list(second.Party("/party")) == ["first"]
first.stop()
assert rival.acquire() and not list(second.Party("/party"))
second.stop()
