"""A client of rust-analyzer, which speaks the Language Server Protocol as an editor does."""

import json
import subprocess
from pathlib import Path
from typing import Any

Json = Any
# The errors with which the server asks for a request to be sent again: `ContentModified` and `ServerCancelled`.
OUTDATED = (-32801, -32802)


class RequestFailed(Exception):
    """The server has replied with an error, for example because it has panicked."""


class LanguageServer:
    """A running server. Edits change its buffers, and no file."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.texts: dict[str, str] = {}
        self.last_number = 0
        self.process = subprocess.Popen(["rust-analyzer"], cwd=root, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def load(self, options: Json) -> None:
        """Returns when the server has loaded the workspace and its macros."""
        capabilities = {"experimental": {"serverStatusNotification": True}, "textDocument": {"diagnostic": {}}}
        start = {"rootUri": self.root.as_uri(), "capabilities": capabilities, "initializationOptions": options}
        self.request("initialize", start)
        self.send({"method": "initialized", "params": {}})
        while True:
            message = self.receive()
            if message.get("method") == "experimental/serverStatus" and message["params"]["quiescent"]:
                break
        if message["params"]["health"] != "ok":
            raise RuntimeError(f"the workspace is not loaded: {message['params']}")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def write(self, file: str, text: str) -> None:
        """Sets the text of a buffer, and opens the buffer if it is new."""
        self.last_number += 1
        document = {"uri": self.uri(file), "version": self.last_number}
        if file in self.texts:
            change = {"textDocument": document, "contentChanges": [{"text": text}]}
            self.send({"method": "textDocument/didChange", "params": change})
        else:
            document |= {"languageId": "rust", "text": text}
            self.send({"method": "textDocument/didOpen", "params": {"textDocument": document}})
        self.texts[file] = text

    def ask(self, method: str, file: str, offset: int) -> Json:
        """Sends a request about a position in a buffer of ASCII."""
        lines = self.texts[file][:offset].split("\n")
        position = {"line": len(lines) - 1, "character": len(lines[-1])}
        return self.request(method, {"textDocument": {"uri": self.uri(file)}, "position": position})

    def diagnostics(self, file: str) -> Json:
        return self.request("textDocument/diagnostic", {"textDocument": {"uri": self.uri(file)}})["items"]

    def uri(self, file: str) -> str:
        return (self.root / file).as_uri()

    def request(self, method: str, parameters: Json) -> Json:
        while True:
            self.last_number += 1
            self.send({"id": self.last_number, "method": method, "params": parameters})
            reply = self.receive()
            while "method" in reply:
                reply = self.receive()
            if "error" not in reply:
                return reply["result"]
            if reply["error"]["code"] not in OUTDATED:
                raise RequestFailed(f"{method} has failed: {reply['error']['message']}")

    def send(self, message: Json) -> None:
        assert self.process.stdin
        body = json.dumps({"jsonrpc": "2.0", **message}).encode()
        self.process.stdin.write(b"Content-Length: %d\r\n\r\n%b" % (len(body), body))
        self.process.stdin.flush()

    def receive(self) -> Json:
        assert self.process.stdout
        header = self.process.stdout.readline()
        if not header:
            raise RuntimeError(f"rust-analyzer has ended with status {self.process.wait()}")
        self.process.stdout.readline()
        length = int(header.removeprefix(b"Content-Length:"))
        return json.loads(self.process.stdout.read(length))
