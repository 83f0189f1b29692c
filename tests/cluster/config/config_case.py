"""One member, and the configuration /c/ in it."""

import json
import pathlib
import shutil

from harness import KEELCTL, Case, eventually, read


def workers(count):
    return {"app.json": json.dumps({"workers": count})}


class ConfigCase(Case):
    def setUp(self):
        super().setUp()
        self.server = self.started()

    def prepare(self, files):
        shutil.rmtree("conf", ignore_errors=True)
        for name, text in files.items():
            path = pathlib.Path("conf", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(text.encode() if isinstance(text, str) else text)

    def apply(self, files, *flags):
        self.prepare(files)
        return self.server.do("config", "apply", "conf", "/c/", *flags)

    def config(self, command, *words):
        return self.server.do("config", command, "/c/", *words)

    def refused(self, reason, *words):
        done = self.server.ctl("config", *words)
        self.assertNotEqual(done.returncode, 0, done.text)
        self.assertIn(reason, done.text)

    def background(self, name, *words, wrapper=()):
        return self.spawn(name + ".log", *wrapper, KEELCTL, f"--endpoints={self.server.url}", "--command-timeout=30s", "config", *words)

    def history(self, *fields):
        lines = self.server.ctl("config", "log", "/c/", "-w", "json").stdout.splitlines()
        return [tuple(json.loads(line)[field] for field in fields) for line in reversed(lines)]

    def await_text(self, source, text):
        try:
            eventually(lambda: text in " ".join(source().split()))
        except AssertionError:
            self.fail(f"{text!r} is not in: {source()}")

    def await_log(self, name, text):
        self.await_text(lambda: read(name + ".log"), text)

    def await_status(self, text):
        self.await_text(lambda: self.config("status"), text)
