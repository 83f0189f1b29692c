"""A program that knows nothing of Keel. It reads its settings at the start and at SIGHUP, and ends if they are bad.

Usage: plain_program.py SETTINGS COPY. It copies the settings that it uses, so that a test can see them.
"""

import json
import pathlib
import signal
import sys

signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGHUP, signal.SIGUSR1])
while True:
    text = pathlib.Path(sys.argv[1]).read_text()
    if json.loads(text)["workers"] > 100:
        sys.exit("too many workers")
    pathlib.Path(sys.argv[2] + ".new").write_text(text)
    pathlib.Path(sys.argv[2] + ".new").rename(sys.argv[2])
    print("loaded", text, flush=True)
    if signal.sigwait([signal.SIGHUP, signal.SIGUSR1]) == signal.SIGUSR1:
        sys.exit(7)
