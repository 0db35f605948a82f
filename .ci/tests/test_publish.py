"""Runs `.ci/publish` against a registry on loopback, with a `cargo` whose `publish` uploads to that one."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

ROOT = Path(__file__).parents[2]
REPOSITORY = re.search(r'^repository = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[1]
CARGO = f"""#!/bin/sh
[ "$1" = publish ] || exec {shutil.which("cargo")} "$@"
exec curl --silent --fail-with-body --request PUT "$REGISTRY_API/crates/$5"
"""


class Registry(BaseHTTPRequestHandler):
    def do_GET(self):
        repository = self.server.crates.get(self.path.split("/")[2])
        self.answer(200 if repository else 404, json.dumps({"crate": {"repository": repository}}))

    def do_PUT(self):
        name, server = self.path.split("/")[2], self.server
        if name == server.broken or name in server.crates:
            return self.answer(500, "status 500 Internal Server Error")
        if server.allowed == 0:
            server.allowed = 1
            return self.answer(429, "the remote server responded with an error (status 429 Too Many Requests)")
        server.allowed -= 1
        server.crates[name] = REPOSITORY
        self.answer(200, "")

    def answer(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


class Publishing(unittest.TestCase):
    def setUp(self):
        self.registry = HTTPServer(("127.0.0.1", 0), Registry)
        self.registry.crates, self.registry.allowed, self.registry.broken = {}, 5, None
        threading.Thread(target=self.registry.serve_forever).start()
        self.addCleanup(self.registry.server_close)
        self.addCleanup(self.registry.shutdown)

    def publish(self):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "cargo").write_text(CARGO)
            Path(folder, "cargo").chmod(0o755)
            settings = {"REGISTRY_API": f"http://127.0.0.1:{self.registry.server_port}", "REGISTRY_PAUSE": "0"}
            environment = {**os.environ, **settings, "PATH": f"{folder}:{os.environ['PATH']}", "no_proxy": "127.0.0.1"}
            return subprocess.run([ROOT / ".ci/publish", "all"], env=environment, capture_output=True, text=True)

    def test_it_waits_for_the_rate_limit_and_goes_on_after_a_failure(self):
        self.registry.broken = "distributed-actor"
        self.assertIn("distributed-actor was refused", self.publish().stderr)
        self.registry.broken = None
        self.assertEqual(self.publish().returncode, 0)
        order = list(self.registry.crates)
        self.assertGreaterEqual(len(order), 19)
        self.assertEqual([name for name in order if not name.startswith("distributed-actor")], [])
        chain = [f"distributed-actor{end}" for end in ["-macros", "-core", "-transport", "-cluster", ""]]
        self.assertEqual([name for name in order if name in chain], chain)

    def test_nothing_is_uploaded_if_a_name_is_taken(self):
        self.registry.crates["distributed-actor-gateway"] = "https://example.org/other"
        self.assertIn("these names belong to other projects: distributed-actor-gateway", self.publish().stderr)
        self.assertEqual(list(self.registry.crates), ["distributed-actor-gateway"])


if __name__ == "__main__":
    unittest.main()
