"""A server that knows nothing of Keel. It reads its settings once, and sends them to each client.

Usage: web_program.py SETTINGS PORT. Its start lasts while the file hold-PORT exists, and fails with the settings "bad",
or if the file bad-SETTINGS exists. With "late" it fails three seconds after its start.
"""

import os
import signal
import socket
import sys
import time

with open(sys.argv[1], "rb") as file:
    settings = file.read()
print("loaded", settings.decode(), flush=True)
while os.path.exists("hold-" + sys.argv[2]):
    time.sleep(0.05)
if settings == b"bad" or os.path.exists(b"bad-" + settings):
    sys.exit(1)
if settings == b"late":
    signal.alarm(3)
with socket.create_server(("127.0.0.1", int(sys.argv[2]))) as listener:
    while True:
        with listener.accept()[0] as client:
            client.send(settings)
