"""A page in Debian's Firefox. It speaks Marionette, the browser's own protocol, through a port of loopback."""
from __future__ import annotations

import base64
import contextlib
import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
from typing import Any

import lib

# Nothing but the test's own hosts is asked: neither for updates nor for lists.
PREFERENCES = {
    "network.dns.disabled": True, "network.proxy.type": 0, "network.captive-portal-service.enabled": False,
    "network.connectivity-service.enabled": False, "services.settings.server": "http://127.0.0.1:1", "app.update.enabled": False,
    "browser.shell.checkDefaultBrowser": False, "datareporting.policy.dataSubmissionEnabled": False,
}
COMPLAINTS = """window.complaints = [];
addEventListener('error', e => complaints.push(String(e.message)));
addEventListener('unhandledrejection', e => complaints.push(String(e.reason)));
addEventListener('securitypolicyviolation', e => complaints.push(e.violatedDirective + ' ' + e.blockedURI));"""


class Firefox:
    """Use it as a context."""

    def __init__(self) -> None:
        self.folder = tempfile.mkdtemp(prefix="tessera-firefox-")
        port = lib.free_port_base(1)
        with open(os.path.join(self.folder, "user.js"), "w", encoding="utf-8") as f:
            for name, value in {**PREFERENCES, "marionette.port": port}.items():
                f.write(f"user_pref({json.dumps(name)}, {json.dumps(value)});\n")
        with open(os.path.join(self.folder, "log"), "wb") as log:
            self.process = subprocess.Popen(["firefox-esr", "--headless", "--marionette", "--profile", self.folder, "about:blank"],
                                            env={**os.environ, "HOME": self.folder}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        connection = lib.wait_until(lambda: socket.create_connection(("127.0.0.1", port)), 60)
        if connection is None:
            raise lib.ClusterFailure("firefox-esr takes no commands")
        connection.settimeout(60)
        self.connection = connection
        self.replies = connection.makefile("rb")
        self.last = 0
        self.read()
        self.call("WebDriver:NewSession", acceptInsecureCerts=True)

    def __enter__(self) -> Firefox:
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(OSError, ValueError, lib.ClusterFailure):
            self.call("Marionette:Quit", flags=["eForceQuit"])
        self.connection.close()
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)

    def read(self) -> Any:
        """A message is its length, a colon, and JSON."""
        length = b""
        while (digit := self.replies.read(1)) != b":":
            length += digit
            if not digit:
                raise lib.ClusterFailure("firefox-esr has ended")
        return json.loads(self.replies.read(int(length)))

    def call(self, method: str, **params: Any) -> Any:
        self.last += 1
        message = json.dumps([0, self.last, method, params]).encode()
        self.connection.sendall(str(len(message)).encode() + b":" + message)
        _, _, error, result = self.read()
        if error:
            raise lib.ClusterFailure(f"{method}: {error['error']} {error['message']}")
        return result

    def go(self, url: str) -> None:
        self.call("WebDriver:Navigate", url=url)
        self.js(COMPLAINTS)

    def js(self, code: str, *arguments: Any) -> Any:
        return self.call("WebDriver:ExecuteScript", script=code, args=list(arguments))["value"]

    def wait(self, expression: str, seconds: float = 30) -> Any:
        """The first true value of the expression, or None. An error means that the page is not there yet."""
        def value() -> Any:
            with contextlib.suppress(lib.ClusterFailure):
                return self.js(f"return {expression}")
            return None
        return lib.wait_until(value, seconds, 0.1)

    def type(self, selector: str, text: str) -> None:
        found = self.call("WebDriver:FindElement", using="css selector", value=selector)["value"]
        self.call("WebDriver:ElementSendKeys", id=next(iter(found.values())), text=text)

    def press(self, label: str) -> None:
        """The last button of that label, as dialogs come last."""
        if not self.js("const all = [...document.querySelectorAll('button')].filter(b => b.innerText.trim() === arguments[0]);"
                       "all.at(-1)?.click(); return all.length", label):
            raise lib.ClusterFailure(f"there is no button {label}")

    def picture(self, path: str) -> None:
        time.sleep(0.2)
        with open(path, "wb") as f:
            f.write(base64.b64decode(self.call("WebDriver:TakeScreenshot", full=False)["value"]))
