"""Drives headless Chromium through the WebDriver protocol."""
import base64
import json
import os
import shutil
import subprocess
import tempfile
import urllib.request

from nodes import PATIENCE_S, wait_until
from ports import free_port
from requirements import program

TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"
LOCAL = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Browser:
    def __init__(self, test):
        chromium, chromedriver = program("chromium"), program("chromedriver")
        port = free_port()
        # Chromium and its driver leave their temporary files behind.
        scratch = tempfile.mkdtemp()
        test.addCleanup(shutil.rmtree, scratch, ignore_errors=True)
        driver = subprocess.Popen([chromedriver, f"--port={port}", "--silent"],
                                  env=os.environ | {"TMPDIR": scratch})
        test.addCleanup(driver.wait)
        test.addCleanup(driver.kill)
        self.url = f"http://127.0.0.1:{port}"
        wait_until(lambda: self.send("GET", "/status")["ready"], "chromedriver is ready")
        flags = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
                 "--disable-background-networking", "--disable-component-update", "--disable-sync",
                 "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*",
                 "--window-size=1200,820"] + ["--no-sandbox"] * (os.geteuid() == 0)
        session = self.send("POST", "/session", capabilities={"alwaysMatch": {
            "goog:loggingPrefs": {"browser": "ALL"},
            "goog:chromeOptions": {"binary": chromium, "args": flags}}})
        self.url += "/session/" + session["sessionId"]
        test.addCleanup(self.send, "DELETE", "")

    def send(self, method, path, **body):
        request = urllib.request.Request(
            self.url + path, json.dumps(body).encode() if method == "POST" else None, method=method)
        with LOCAL.open(request, timeout=PATIENCE_S) as reply:
            return json.load(reply)["value"]

    def open(self, url):
        self.send("POST", "/url", url=url)

    def evaluate(self, expression, *arguments):
        return self.send("POST", "/execute/sync", script=f"return {expression}", args=arguments)

    def text(self, selector):
        """The visible text of all matching elements."""
        return self.evaluate("[...document.querySelectorAll(arguments[0])].filter("
                             "e => e.checkVisibility()).map(e => e.innerText).join('\\n')",
                             selector)

    def wait_for(self, selector, text):
        try:
            wait_until(lambda: text in self.text(selector), f"{selector} shows {text!r}")
        except AssertionError as error:
            raise AssertionError(f"{error}; the page shows:\n{self.text('body')}") from None

    def press(self, keys):
        self.send("POST", "/actions", actions=[{"type": "key", "id": "keyboard", "actions": [
            {"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]}])

    def tab_to(self, selector):
        """Moves the focus with the Tab key only."""
        for _ in range(100):
            if self.evaluate("document.activeElement.matches(arguments[0])", selector):
                return
            self.press(TAB)
        raise AssertionError(f"the keyboard cannot reach {selector}")

    def type_into(self, selector, keys):
        self.tab_to(selector)
        self.evaluate("document.activeElement.select?.()")
        self.press(keys)

    def script_errors(self):
        """Exceptions and violations of the content security policy, but not failed API calls."""
        return [entry["message"] for entry in self.send("POST", "/se/log", type="browser")
                if entry["level"] == "SEVERE" and entry["source"] != "network"]

    def screenshot(self, name):
        """Checks that the page fits windows of 1280 and 390 pixels, and saves pictures of both if
        KVHOST_SCREENSHOTS names a directory."""
        for width in (390, 1280):
            self.resize(width, 820)
            assert self.evaluate("document.documentElement.scrollWidth") <= width, (name, width)
            if folder := os.environ.get("KVHOST_SCREENSHOTS"):
                height = self.evaluate("document.documentElement.scrollHeight")
                self.resize(width, min(height, 2000))
                with open(f"{folder}/{name}-{width}.png", "wb") as file:
                    file.write(base64.b64decode(self.send("GET", "/screenshot")))

    def resize(self, width, height):
        self.send("POST", "/goog/cdp/execute", cmd="Emulation.setDeviceMetricsOverride", params={
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
