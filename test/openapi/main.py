"""Starts a server with some data and a mock receiver of alarms, and lets Schemathesis at it. See the script run."""

import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

API = "http://127.0.0.1:8080/api/v1"
USER = "openapi-tester"


class Receiver(BaseHTTPRequestHandler):
    """Accepts the notifications of all channels."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"errcode": 0, "code": 0}')

    def log_message(self, format: str, *args: object) -> None:
        pass


def call(path: str, body: object = None, secret: str = "") -> Any:
    """Posts a body, or without one gets."""
    data = None if body is None else json.dumps(body).encode()
    with urllib.request.urlopen(urllib.request.Request(API + path, data, {"Authorization": f"Bearer {secret}"}), timeout=60) as answer:
        return json.loads(answer.read() or "null")


def wait(what: str, happened: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not happened():
        if time.monotonic() > deadline:
            sys.exit(f"waited in vain for {what}")
        time.sleep(0.05)


def fill() -> list[int]:
    """Stores messages, a timer and dead letters, and returns their positions."""
    call("/groups", {"name": "billing", "retry_max": 0})
    sent = call("/topics/orders/batch", {"messages": [{"body": "x", "tag": "a", "keys": ["k"]}] * 5 + [{"body": "", "delay_ms": 3_600_000}]})
    call("/topics/orders/receive?group=billing&max=2&invisible=1ms", {})
    wait("dead letters", lambda: call("/dead-letters/billing")["items"])
    return [o["sent"]["position"] for o in sent["items"]] + [d["position"] for d in call("/dead-letters/billing")["items"]]


def fuzz(folder: str, receiver: str, seconds: str, options: list[str]) -> int:
    """Returns the exit code of Schemathesis."""
    positions = fill()
    password = call("/access/init", {"name": USER})["password"]
    session = call("/access/session", {"name": USER, "password": password})["secret"]
    token = call("/tokens", {"name": "test", "scope": "administrator"}, session)
    known = {"receiver": receiver, "positions": positions, "own": [USER, token["id"]]}
    code = subprocess.call(
        [
            "schemathesis", "run", API + "/openapi.json", "--url", API, "--header", "Authorization: Bearer " + token["secret"],
            "--max-time", seconds, "--checks", "not_a_server_error", "--request-timeout", "60", "--suppress-health-check", "all",
            "--generation-with-security-parameters", "false", "--warnings", "off", "--no-color", *options,
        ],
        cwd=folder,
        env=os.environ | {"SCHEMATHESIS_HOOKS": "hooks", "PYTHONPATH": str(Path(__file__).resolve().parent), "KNOWN": json.dumps(known)},
    )
    call("/settings", secret=token["secret"])  # the server lives, and the test has not locked itself out
    return code


def main(program: str, seconds: str, *options: str) -> int:
    if Path("/proc/net/route").read_text().count("\n") > 1:
        sys.exit(f"there is more than loopback, {socket.if_nameindex()}: use the script run")
    mock = ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
    threading.Thread(target=mock.serve_forever, daemon=True).start()
    receiver = f"127.0.0.1:{mock.server_port}"
    with tempfile.TemporaryDirectory() as folder:
        flags = ["--ready-file", "ready", "--durability", "async", "--log-level", "error", "--set", "alarm-allow=" + receiver]
        with subprocess.Popen([program, "server", *flags], cwd=folder) as server:
            try:
                wait("the server", Path(folder, "ready").exists)
                code = fuzz(folder, "http://" + receiver, seconds, list(options))
            finally:
                server.terminate()
        return code or server.returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
