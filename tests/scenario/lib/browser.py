"""A page in Debian's Chromium, used as a person would: by keys, files and looking. It speaks the DevTools protocol over
a pipe, so that nothing but the browser has to be installed and no port is opened. Names resolve nowhere."""
from __future__ import annotations

import base64
import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Any

KEYS = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32, "ArrowUp": 38, "ArrowDown": 40, "Backspace": 8, "Home": 36, "End": 35}
NAMED = {"button", "link", "textbox", "searchbox", "combobox", "checkbox", "radio", "dialog", "progressbar", "spinbutton"}
PROGRAM = shutil.which("chromium")
FOCUS = ("(e => e && (e.getAttribute('aria-label') || e.labels?.[0]?.innerText || e.placeholder || e.innerText || '').trim())"
         "(document.activeElement ?? document.body)")


class BrowserFailure(Exception):
    pass


class Browser:
    """Use it as a context; pages are opened by page()."""

    def __init__(self, *options: str, addresses: Iterable[str] = ()) -> None:
        """@addresses: those that it may reach besides 127.0.0.1."""
        rules = "MAP * ~NOTFOUND" + "".join(f", EXCLUDE {address}" for address in ("127.0.0.1", *addresses))
        self.folder = tempfile.mkdtemp(prefix="tessera-browser-")
        self.changed = threading.Condition()
        self.replies: dict[int, dict[str, Any]] = {}
        self.pages: dict[str, Page] = {}
        self.last = 0
        self.over = False
        self.trace: list[dict[str, Any]] = []
        self.traced = False
        to_read, self.to_write = os.pipe()
        self.from_read, from_write = os.pipe()
        command = [PROGRAM or "chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--no-first-run",
                   "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage",
                   f"--host-resolver-rules={rules}", "--remote-debugging-pipe",
                   f"--user-data-dir={self.folder}/profile", *options, "about:blank"]
        # Chromium reads commands from descriptor 3 and answers on 4, whatever their numbers are here.
        script = f'exec "$@" 3<&{to_read} 4>&{from_write}'
        environment = {**os.environ, "HOME": self.folder}
        with open(os.path.join(self.folder, "log"), "wb") as log:
            self.process = subprocess.Popen(["bash", "-c", script, "chromium", *command], pass_fds=(to_read, from_write),
                                            env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        os.close(to_read)
        os.close(from_write)
        threading.Thread(target=self.listen, daemon=True).start()

    def __enter__(self) -> Browser:
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(BrowserFailure, OSError):
            self.call("Browser.close", seconds=5)
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        os.close(self.to_write)
        shutil.rmtree(self.folder, ignore_errors=True)

    def listen(self) -> None:
        left = b""
        while True:
            piece = os.read(self.from_read, 1 << 20)
            if not piece:
                break
            *whole, left = (left + piece).split(b"\0")
            for text in whole:
                self.take(json.loads(text))
        with self.changed:
            self.over = True
            self.changed.notify_all()
        os.close(self.from_read)

    def take(self, message: dict[str, Any]) -> None:
        with self.changed:
            if "id" in message:
                self.replies[message["id"]] = message
            elif message["method"] == "Tracing.dataCollected":
                self.trace += message["params"]["value"]
            elif message["method"] == "Tracing.tracingComplete":
                self.traced = True
            elif message.get("sessionId") in self.pages:
                self.pages[message["sessionId"]].event(message["method"], message["params"])
            self.changed.notify_all()

    def call(self, method: str, session: str = "", seconds: float = 30, **params: Any) -> dict[str, Any]:
        with self.changed:
            self.last += 1
            number = self.last
            message = {"id": number, "method": method, "params": params, **({"sessionId": session} if session else {})}
            os.write(self.to_write, json.dumps(message).encode() + b"\0")
            if not self.changed.wait_for(lambda: number in self.replies or self.over, seconds):
                raise BrowserFailure(f"{method}: no answer within {seconds} s")
            reply = self.replies.pop(number, {"error": {"message": "the browser has ended"}})
        if "error" in reply:
            raise BrowserFailure(f"{method}: {reply['error']['message']}")
        result: dict[str, Any] = reply["result"]
        return result

    def painted(self, page: Page, key: str) -> int:
        """How many parts of the window the browser paints anew for that key."""
        self.trace, self.traced = [], False
        page.call("Page.captureScreenshot")  # nothing is left to paint
        self.call("Tracing.start", transferMode="ReportEvents", traceConfig={"includedCategories": ["cc"]})
        page.key(key)
        page.js("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
        page.call("Page.captureScreenshot")
        self.call("Tracing.end")
        with self.changed:
            if not self.changed.wait_for(lambda: self.traced or self.over, 30):
                raise BrowserFailure("no trace")
        return sum(event["name"] == "RasterTask" for event in self.trace)

    def memory_mib(self) -> int:
        """The most that any page has held in memory of late: Chromium itself sets that figure back now and then."""
        most = 0
        for process in self.call("SystemInfo.getProcessInfo")["processInfo"]:
            if process["type"] == "renderer":
                with contextlib.suppress(FileNotFoundError), open(f"/proc/{process['id']}/status", encoding="utf-8") as f:
                    most = max(most, *(int(line.split()[1]) // 1024 for line in f if line.startswith("VmHWM:")))
        return most

    @contextlib.contextmanager
    def memory_watched(self) -> Iterator[list[int]]:
        """The figures of memory_mib(), twice a second."""
        found, over = [self.memory_mib()], threading.Event()

        def watch() -> None:
            while not over.wait(0.5):
                with contextlib.suppress(BrowserFailure):
                    found.append(self.memory_mib())

        thread = threading.Thread(target=watch)
        thread.start()
        try:
            yield found
        finally:
            over.set()
            thread.join()

    def page(self, url: str, dark: bool = False, width: int = 1360, height: int = 1000, trusting: bool = True,
             apart: bool = False) -> Page:
        """@trusting: any certificate will do. @apart: with a profile of its own, as in another browser."""
        profile = self.call("Target.createBrowserContext") if apart else {}
        target = self.call("Target.createTarget", url="about:blank", **profile)["targetId"]
        session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        page = Page(self, session, target)
        self.pages[session] = page
        for domain in ("Page", "Runtime", "Log"):
            page.call(f"{domain}.enable")
        page.call("Security.setIgnoreCertificateErrors", ignore=trusting)
        page.call("Emulation.setFocusEmulationEnabled", enabled=True)
        page.look(dark, width, height)
        page.go(url)
        return page


class Page:
    def __init__(self, browser: Browser, session: str, target: str) -> None:
        self.browser, self.session, self.target = browser, session, target
        self.complaints: list[str] = []  # errors of the console, reports of the policy, exceptions
        self.asked = False  # "Leave this page?"

    def event(self, method: str, params: dict[str, Any]) -> None:
        if method == "Log.entryAdded" and params["entry"]["level"] == "error":
            entry = params["entry"]
            self.complaints.append(f"{entry['source']}: {entry['text']} {entry.get('url', '')}")
        elif method == "Runtime.consoleAPICalled" and params["type"] in ("error", "warning", "assert"):
            self.complaints.append(" ".join(str(a.get("value", a.get("description"))) for a in params["args"]))
        elif method == "Runtime.exceptionThrown":
            details = params["exceptionDetails"]
            self.complaints.append(details.get("exception", {}).get("description", details["text"]))
        elif method == "Page.javascriptDialogOpening":
            self.asked = True

    def call(self, method: str, **params: Any) -> dict[str, Any]:
        return self.browser.call(method, self.session, **params)

    def look(self, dark: bool, width: int = 1360, height: int = 1000) -> None:
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def go(self, url: str) -> None:
        self.call("Page.navigate", url=url)

    def js(self, expression: str) -> Any:
        done = self.call("Runtime.evaluate", expression=expression, awaitPromise=True, returnByValue=True, userGesture=True)
        if "exceptionDetails" in done:
            raise BrowserFailure(f"{expression}: {done['exceptionDetails'].get('exception', {}).get('description')}")
        return done["result"].get("value")

    def wait(self, expression: str, seconds: float = 15) -> Any:
        """The first true value of the expression, or None."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            with contextlib.suppress(BrowserFailure):
                value = self.js(expression)
                if value:
                    return value
            time.sleep(0.05)
        return None

    def text(self) -> str:
        return str(self.js("document.body.innerText"))

    def sees(self, text: str, seconds: float = 15) -> bool:
        return bool(self.wait(f"document.body.innerText.includes({json.dumps(text)})", seconds))

    def flaws(self) -> list[str]:
        """Controls without a name for a screen reader, and what is wider than the window."""
        found = []
        for node in self.call("Accessibility.getFullAXTree")["nodes"]:
            role = node.get("role", {}).get("value")
            if role in NAMED and not node.get("ignored") and not node.get("name", {}).get("value", "").strip():
                found.append(f"{role} without a name")
        if self.js("[...document.querySelectorAll('dialog, .card, .panel, .facts dt')].some((box) => box.scrollWidth > box.clientWidth)"):
            found.append("a box that is narrower than what it has")
        if self.js("[...document.querySelectorAll('button, summary')].some((b) => b.checkVisibility() && b.getBoundingClientRect().right > innerWidth)"):
            found.append("a button that is off the screen")
        if self.js("/[^…]$/.test(document.querySelector('dialog .bad:focus')?.innerText ?? '…')"):
            found.append("a stray Enter destroys something")
        if self.js("document.documentElement.scrollWidth > innerWidth"):
            found.append(f"wider than the window: {self.js('document.documentElement.scrollWidth')}")
        return found

    # ---- hands ----

    def key(self, name: str, times: int = 1, shift: bool = False) -> None:
        code = KEYS.get(name, ord(name.upper()[0]))
        text = {"Enter": "\r"}.get(name, name if len(name) == 1 else "")
        for _ in range(times):
            self.call("Input.dispatchKeyEvent", type="keyDown", key=name, windowsVirtualKeyCode=code, modifiers=8 if shift else 0,
                      **({"text": text} if text else {}))
            self.call("Input.dispatchKeyEvent", type="keyUp", key=name, windowsVirtualKeyCode=code)

    def type(self, text: str) -> None:
        self.call("Input.insertText", text=text)

    def tab_to(self, label: str, limit: int = 150, back: bool = False) -> bool:
        """Presses Tab (or Shift+Tab) until the focus is on what has that name for a screen reader; its text counts too."""
        self.wait("!!document.activeElement")  # a page that is being loaded has none yet
        for _ in range(limit):
            if str(self.js(FOCUS)).startswith(label):
                return True
            self.key("Tab", shift=back)
        raise BrowserFailure(f"Tab never comes to {label!r}; the focus is on {self.js(FOCUS)!r}")

    def press(self, label: str, back: bool = False) -> None:
        self.tab_to(label, back=back)
        self.key("Enter")

    def confirm_certificate(self) -> None:
        """Goes through the browser's warning, as a person without the CA does."""
        if not self.sees("Your connection is not private", 60):
            raise BrowserFailure(f"the browser does not warn: {self.text()[:200]}")
        self.press("Advanced")
        self.tab_to("Proceed to")
        with contextlib.suppress(BrowserFailure):  # the page is gone before the key is up
            self.key("Enter")

    def fill(self, label: str, text: str) -> None:
        """Replaces the text of a field, after Ctrl+A."""
        self.tab_to(label)
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key="a", windowsVirtualKeyCode=65, modifiers=2)
        self.type(text)

    def choose(self, label: str, option: str) -> None:
        """Goes through the options of a select with the arrow key."""
        self.tab_to(label)
        self.key("Home")
        for _ in range(self.js("document.activeElement.length")):
            if self.js("document.activeElement.selectedOptions[0].text") == option:
                return
            self.key("ArrowDown")
        raise BrowserFailure(f"{label} has no option {option!r}")

    def choose_file(self, selector: str, *paths: str) -> None:
        found = self.js(f"!!document.querySelector({json.dumps(selector)})")
        if not found:
            raise BrowserFailure(f"no {selector}")
        node = self.call("Runtime.evaluate", expression=f"document.querySelector({json.dumps(selector)})")["result"]["objectId"]
        self.call("DOM.setFileInputFiles", files=list(paths), objectId=node)

    def picture(self, path: str) -> None:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        self.call("Page.bringToFront")  # a tab behind another one is not painted
        time.sleep(0.15)  # what was drawn last reaches the picture
        with open(path, "wb") as f:
            f.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))

    def close(self) -> None:
        self.browser.call("Target.closeTarget", targetId=self.target)
