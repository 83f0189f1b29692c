"""Runs the guarded writes of docs/safe-locks.md, with the clients that `keel-interop build` left in $KEEL_CLIENTS.

Each block gets a main function whose `build` prints "locked" and reads the report from stdin. So the test can take the
lock away between the locking and the write.
"""

import base64
import os
import re
import shutil
import subprocess

from harness import SOURCE, Case, b64, must, read, write

GO = """package main
import ("fmt"; "os")
%s
func main() {
    client, err := clientv3.NewFromURL(os.Args[1])
    if err == nil {
        err = writeReport(context.Background(), client, func() (text string) {
            fmt.Println("locked")
            fmt.Scanln(&text)
            return
        })
    }
    if err != nil {
        panic(err)
    }
}
"""
PYTHON = """import sys
%s
write_report(etcd3.client("127.0.0.1", sys.argv[1].split(":")[-1]), lambda: input("locked\\n"))
"""
JAVA = """%s
class Main {
  public static void main(String[] arguments) {
    try {
      Report.write(Client.builder().endpoints(arguments[0]).build(), () -> {
        System.out.println("locked");
        return new java.util.Scanner(System.in).nextLine();
      });
      System.exit(0);
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
  }
}
"""


class GuardedWriteTest(Case):
    def prepare(self, language, file, frame):
        """Writes the page's block into `file`, and returns the folder of the client."""
        folder = f"{os.environ['KEEL_CLIENTS']}/{language}"
        if (outcome := read(f"{folder}/outcome")).startswith("skipped"):
            self.skipTest(outcome)
        [code] = re.findall(rf"```{language}\n(.*?)```", read(SOURCE / "docs/safe-locks.md"), re.DOTALL)
        write(file, frame % code)
        return folder

    def check(self, *argv, excludes_keelctl, env=None):
        server = self.started()

        def keys(prefix):
            return server.call("kv/range", key=b64(prefix), range_end=b64(prefix + "~")).get("kvs", [])

        for report in "in-time", "too-late":
            pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
            writer = subprocess.Popen([*argv, server.url], text=True, env={**os.environ, **(env or {})}, **pipes)
            self.enterContext(writer)
            self.addCleanup(writer.kill)
            if writer.stdout.readline() != "locked\n":
                self.fail(writer.communicate(timeout=60))
            [lock] = keys("/locks/")
            self.assertEqual(server.ctl("lock", "--try", "/locks/report", "true").returncode, 75 if excludes_keelctl else 0)
            if report == "too-late":
                server.call("lease/revoke", ID=lock["lease"])
            errors = writer.communicate(report + "\n", timeout=60)[1]
            if report == "too-late":
                self.assertIn("the lock was lost", errors)
            self.assertEqual(writer.returncode == 0, report == "in-time", errors)
            self.assertEqual(base64.b64decode(keys("/report")[0]["value"]), b"in-time")
            self.assertEqual(keys("/locks/"), [])

    def test_go(self):
        folder = self.prepare("go", "main.go", GO)
        for name in "go.mod", "go.sum":
            shutil.copy(f"{folder}/{name}", name)
        # These are the settings of the client's own build, so its compiled packages are reused.
        env = {"GOTOOLCHAIN": "local", "CGO_ENABLED": "0", "GOMODCACHE": f"{folder}/cache", "GOPROXY": "off"}
        must("go", "build", "-mod=readonly", "-trimpath", "-buildvcs=false", "-o", "report", ".", env=env)
        self.check("./report", excludes_keelctl=True)

    def test_python(self):
        folder = self.prepare("python", "report.py", PYTHON)
        self.check("python3", "-B", "report.py", excludes_keelctl=False, env={"PYTHONPATH": f"{folder}/packages"})

    def test_java(self):
        folder = self.prepare("java", "Main.java", JAVA)
        must("javac", "-cp", f"{folder}/lib/*", "Main.java")
        self.check("java", "-XX:TieredStopAtLevel=1", "-cp", f".:{folder}/lib/*", "Main", excludes_keelctl=True)
