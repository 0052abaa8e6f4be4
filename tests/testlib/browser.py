"""Drives headless Chromium over its DevTools pipe. It can reach nothing but 127.0.0.1."""

import base64
import fcntl
import json
import os
import re
import select
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

FLAGS = [
    "--headless",
    "--remote-debugging-pipe",
    "--no-sandbox",  # tests may run as root
    "--no-zygote",
    "--no-first-run",
    "--no-proxy-server",
    "--hide-scrollbars",
    "--disable-gpu",
    "--disable-extensions",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--disable-component-update",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]
KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27}


class Browser:
    """One tab. `errors` collects exceptions, violations of the security policy and JavaScript dialogs."""

    def __init__(self):
        self._folder = tempfile.mkdtemp(prefix="lakestream-browser-")
        commands, self._commands = os.pipe()
        self._events, events = os.pipe()

        def attach_pipes():
            for target, source in enumerate([fcntl.fcntl(end, fcntl.F_DUPFD, 10) for end in (commands, events)], 3):
                os.dup2(source, target)

        self.process = subprocess.Popen(
            ["chromium", *FLAGS, f"--user-data-dir={self._folder}", "about:blank"],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            preexec_fn=attach_pipes, close_fds=False, env={**os.environ, "TZ": "UTC", "HOME": self._folder},
        )
        os.close(commands)
        os.close(events)
        self._input, self._id, self._session = b"", 0, None
        self.errors = []
        try:
            target = self.send("Target.createTarget", url="about:blank")["targetId"]
            self._session = self.send("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
            for domain in ("Page", "Runtime", "Log"):
                self.send(f"{domain}.enable")
            self.emulate()
        except BaseException:
            self.close()
            raise

    def close(self):
        os.close(self._commands)  # which ends it
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        os.close(self._events)
        shutil.rmtree(self._folder, ignore_errors=True)

    def _receive(self):
        while b"\0" not in self._input:
            data = os.read(self._events, 1 << 20) if select.select([self._events], [], [], 120)[0] else b""
            assert data, "Chromium has exited or hangs"
            self._input += data
        message, _, self._input = self._input.partition(b"\0")
        return json.loads(message)

    def _note(self, method, event):
        if method in ("Runtime.exceptionThrown", "Page.javascriptDialogOpening"):
            self.errors.append(event)
        elif method == "Runtime.consoleAPICalled" and event["type"] == "error":
            self.errors.append(event["args"])
        elif method == "Log.entryAdded" and event["entry"]["source"] == "security":
            self.errors.append(event["entry"]["text"])

    def send(self, method, **parameters):
        self._id += 1
        message = {"id": self._id, "method": method, "params": parameters}
        with open(self._commands, "wb", closefd=False) as pipe:
            pipe.write(json.dumps(message | ({"sessionId": self._session} if self._session else {})).encode() + b"\0")
        while (reply := self._receive()).get("id") != self._id:
            self._note(reply.get("method"), reply.get("params"))
        if "error" in reply:
            raise ConnectionError(reply["error"])
        return reply["result"]

    def emulate(self, width=1360, height=860, dark=False):
        self.send("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)
        scheme = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self.send("Emulation.setEmulatedMedia", features=[scheme])

    def run(self, expression):
        reply = self.send("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in reply, (expression, reply["result"].get("description"))
        return reply["result"].get("value")

    def open(self, url):
        self.send("Page.navigate", url=url)

    def until(self, condition, what="the condition"):
        deadline = time.monotonic() + 60
        while True:
            try:
                if value := condition():
                    return value
            except ConnectionError:
                pass  # a navigation was in progress
            assert time.monotonic() < deadline, f"timed out on {what}:\n{self.text()[:3000]}\n{self.errors}"
            time.sleep(0.05)

    def text(self, selector="body"):
        return self.run(f"document.querySelector({json.dumps(selector)})?.innerText ?? ''")

    def texts(self, selector):
        return self.run(f"[...document.querySelectorAll({json.dumps(selector)})].map((e) => e.textContent)")

    def expect(self, *texts):
        self.until(lambda: (shown := self.text()) and all(text in shown for text in texts), texts)

    def expect_problems(self, count):
        """Apart from little free space, which depends on the machine that runs the test."""

        def counted():
            shown = self.text()
            total = count + ("of the disk is free" in shown)
            return re.search(rf"^{total or 'No'} problems?\b", shown, re.MULTILINE)

        self.until(counted, f"an overview with {count} problems")

    def click(self, text):
        """Clicks the last button or link with this text or label, which is that of a dialog if one is open."""
        script = f"""[...document.querySelectorAll("a, button")]
            .filter((e) => [e.textContent, e.ariaLabel].includes({json.dumps(text)})).slice(-1)
            .map((e) => e.click()).length"""
        self.until(lambda: self.run(script), text)

    def fill(self, **values):
        for name, value in values.items():
            script = f"""[...document.querySelectorAll('[name="{name}"]')].slice(-1).map((e) => {{
                e.value = {json.dumps(str(value))};
                for (const type of ["input", "change"]) e.dispatchEvent(new Event(type));
            }}).length"""
            self.until(lambda script=script: self.run(script), name)

    def press(self, key):
        event = {"key": key, "windowsVirtualKeyCode": KEY_CODES[key]}
        self.send("Input.dispatchKeyEvent", type="keyDown", text="\r" if key == "Enter" else "", **event)
        self.send("Input.dispatchKeyEvent", type="keyUp", **event)

    def screenshot(self, path):
        Path(path).write_bytes(base64.b64decode(self.send("Page.captureScreenshot")["data"]))
