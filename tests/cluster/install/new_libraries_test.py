"""Compiles the client library and its example with a current gRPC, protobuf and Abseil."""

import json
import os
import subprocess

from harness import SOURCE, Case, must, read, tool


class NewLibraries(Case):
    def test_the_library_compiles(self):
        prefix = os.path.normpath(tool("libgrpc=1.83", ".."))
        settings = {
            "CMAKE_PREFIX_PATH": prefix,
            "CMAKE_EXPORT_COMPILE_COMMANDS": "ON",
            "FETCHCONTENT_SOURCE_DIR_KEEL": SOURCE,
            "KEEL_REPOSITORY": "none",
            "KEEL_COMMIT": "none",
            "KEEL_EXAMPLE": SOURCE / "client/example/main.cc",
        }
        must("cmake", "-GNinja", "-B.", "-S", SOURCE / "tests/cluster/install/fetched", *(f"-D{name}={value}" for name, value in settings.items()))
        for package in "absl", "gRPC", "Protobuf":
            self.assertIn(f"{package}_DIR:PATH={prefix}/", read("CMakeCache.txt"))
        must("cmake", "--build", ".", "--target", "keel_generated")
        # The generated stubs and the helpers for tests are left out, and no code is generated, to save time.
        units = [unit for unit in json.loads(read("compile_commands.json")) if not any(part in unit["file"] for part in ("keel_proto_grpc", "/tools/"))]
        self.assertTrue(any("keel_client" in unit["file"] for unit in units))
        for unit in units:
            subprocess.run(unit["command"] + " -fsyntax-only", shell=True, cwd=unit["directory"], check=True)
