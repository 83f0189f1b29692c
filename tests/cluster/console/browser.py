"""Headless Chromium, used as a person would. With $KEEL_SCREENSHOTS, screenshot() writes into that folder."""

import os
import shutil
import sys
import urllib.parse

from harness import Workspace
from members import as_bytes, until

SKIPPED = 77

try:
    from selenium import webdriver
    from selenium.common import exceptions
    from selenium.webdriver.chrome.service import Service
    from selenium.webdriver.common.by import By
except ImportError:
    webdriver = None

if webdriver is None or not shutil.which("chromium") or not shutil.which("chromedriver"):
    print("Skipped: the console's browser tests need the packages chromium, chromium-driver and python3-selenium")
    sys.exit(SKIPPED)

# Selenium raises these exceptions when the page is redrawn during an action.
CHANGING = (exceptions.StaleElementReferenceException, exceptions.ElementNotInteractableException,
            exceptions.ElementClickInterceptedException)

FIND_CONTROL = """
    const scope = [...document.querySelectorAll('dialog[open]')].at(-1) ?? document;
    return [...scope.querySelectorAll('a, button, label')].find((element) => element.checkVisibility() &&
        (element.textContent.trim() === arguments[0] || element.ariaLabel === arguments[0]));"""

# This script cancels a click that misses its control because the layout has moved. `clickTarget` then stays set, which
# tells the caller of the miss.
AIM_AT = """
    window.clickTarget = arguments[0];
    window.checkClick ??= (event) => {
        if (!event.isTrusted || !window.clickTarget) return;
        if (window.clickTarget.contains(event.target)) return void (window.clickTarget = null);
        event.preventDefault();
        event.stopPropagation();
    };
    addEventListener('click', window.checkClick, true);"""

PHONE = {"width": 360, "height": 900, "deviceScaleFactor": 1, "mobile": False}
# This script lists what needs sideways scrolling, and the cells whose content is hidden.
CUT_OFF = """
    const wide = [...document.querySelectorAll('html, .table, dialog')].filter((e) => e.scrollWidth > e.clientWidth);
    const hidden = [...document.querySelectorAll('td:not(:has(.edit))')].filter((e) => e.textContent && !e.checkVisibility());
    return [...wide, ...hidden].map((element) => element.outerHTML.slice(0, 200));"""


class Browser:
    def __init__(self):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in ("headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking",
                     "disable-component-update", "disable-sync", "disable-dev-shm-usage", "no-proxy-server",
                     "window-size=1280,900", "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"):
            options.add_argument(f"--{flag}")
        if os.geteuid() == 0:
            options.add_argument("--no-sandbox")
        options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        options.accept_insecure_certs = True
        options.ignore_local_proxy_environment_variables()
        self.loads = 0
        with Workspace() as ports:
            self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver"), port=ports.port()), options=options)

    def close(self):
        self.driver.quit()

    def open(self, url, view="", **parameters):
        """Loads the page anew."""
        query = "&".join(f"{name.rstrip('_')}={urllib.parse.quote(as_bytes(value))}" for name, value in parameters.items())
        self.loads += 1  # A new query forces a reload; a new fragment alone would not.
        self.driver.get(f"{url}/ui/?{self.loads}#/{view}?{query}")

    def run(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def text(self, selector="body"):
        return self.run("return [...document.querySelectorAll(arguments[0])].map((e) => e.innerText).join('\\n')", selector)

    def rows(self):
        return self.run("return [...document.querySelectorAll('tbody tr')].map((r) => [...r.cells].map((c) => c.innerText))")

    def wait(self, condition, what):
        return until(condition, lambda: f"waited in vain for {what}; the page shows:\n{self.text()[:3000]}\n{self.errors()}",
                     CHANGING)

    def see(self, *texts, within="body"):
        self.wait(lambda: all(text in self.text(within) for text in texts), texts)

    def see_no(self, text, within="body"):
        self.wait(lambda: text not in self.text(within), f"the end of {text!r}")

    def row(self, *texts):
        """The cells of the first row that has all `texts`."""
        return self.wait(lambda: next((row for row in self.rows() if all(t in "\t".join(row) for t in texts)), None), texts)

    def control(self, label):
        return self.run(FIND_CONTROL, label)

    def click(self, label):
        self.wait(lambda: (control := self.control(label)) and self._hit(control), f"the control {label!r}")

    def click_element(self, selector):
        self.wait(lambda: self._hit(self.element(selector)), f"a click on {selector}")

    def _hit(self, control):
        self.run(AIM_AT, control)
        control.click()
        return self.run("return !window.clickTarget")

    def element(self, selector):
        return self.wait(lambda: self.driver.find_elements(By.CSS_SELECTOR, selector), selector)[0]

    def type(self, selector, text):
        field = self.element(selector)
        field.clear()
        field.send_keys(text)

    def press(self, keys):
        self.driver.switch_to.active_element.send_keys(keys)

    def sign_in(self, name, password):
        self.type("input[name=user]", name)
        self.type("input[name=password]", password + "\n")

    def errors(self):
        """Exceptions and violations of the security policy since the last call. Refused requests are not among them."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["source"] != "network"]

    def screenshot(self, name):
        """Pictures the page as it is and on a phone, and checks that nothing is cut off there."""
        self.save_picture(name)
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", PHONE)
        try:
            self.wait(lambda: self.run("return innerWidth") == PHONE["width"], "the phone's width")
            self.save_picture(f"{name}-phone")
            cut = self.run(CUT_OFF)
            assert not cut, f"{name} is cut off on a phone: {cut}"
        finally:
            self.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
        self.wait(lambda: self.run("return innerWidth") > PHONE["width"], "the window's width")

    def save_picture(self, name):
        if folder := os.environ.get("KEEL_SCREENSHOTS"):
            self.driver.save_screenshot(os.path.join(folder, f"{name}.png"))
