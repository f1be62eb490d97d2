"""Projects with their users, for scenarios of the web UI, and a user's hands that find controls by their words."""
import json

import lib
from lib import browser
from lib.ui_person import Person

PASSWORD = "pw-for-a-test"
V3 = "/identity/v3"


class Team:
    """A project, and a user of the same name who works in it through the API."""

    def __init__(self, cluster, name, role="member"):
        self.cluster, self.name, self.client = cluster, name, lib.Client(cluster, "host1")
        self.id = self.as_admin("POST", V3 + "/projects", {"project": {"name": name}})["project"]["id"]
        self.user = self.as_admin("POST", V3 + "/users", {"user": {"name": name, "password": PASSWORD}})["user"]["id"]
        self.role("PUT", role)
        who = {"methods": ["password"], "password": {"user": {"id": self.user, "password": PASSWORD}}}
        self.token = self.client.call("POST", V3 + "/auth/tokens", {"auth": {"identity": who, "scope": {"project": {"id": self.id}}}}).headers["X-Subject-Token"]

    def must(self, method, path, body, token):
        patches = method == "PATCH" and path.startswith("/v2/")
        reply = self.client.call(method, path, body, {"Content-Type": "application/openstack-images-v2.1-json-patch"} if patches else None, token)
        if reply.status >= 300:
            raise lib.ClusterFailure(f"{method} {path}: {reply!r}")
        return reply.json() if reply.data else None

    def as_admin(self, method, path, body=None):
        return self.must(method, path, body, None)

    def call(self, method, path, body=None):
        return self.must(method, path, body, self.token)

    def role(self, method, name, project=None):
        role = self.as_admin("GET", f"{V3}/roles?name={name}")["roles"][0]["id"]
        self.as_admin(method, f"{V3}/projects/{project or self.id}/users/{self.user}/roles/{role}")

    def add(self, name, data=None, **fields):
        image = self.call("POST", "/v2/images", {"name": name, "disk_format": "raw", "container_format": "bare", **fields})["id"]
        assert data is None or self.client.upload(image, data).status == 204
        return image

    def offer(self, name, to, data=None):
        image = self.add(name, data, visibility="shared")
        self.call("POST", f"/v2/images/{image}/members", {"member": to.id})
        return image

    def set(self, image, **fields):
        self.as_admin("PATCH", f"/v2/images/{image}", [{"op": "add", "path": f"/{key}", "value": value} for key, value in fields.items()])

    def record(self, image):
        reply = self.client.show(image)
        return reply.json() if reply.status == 200 else {}

    def images(self, query=""):
        return self.call("GET", f"/v2/images?limit=1000&{query}")["images"]

    def token_works(self, token):
        return self.client.call("GET", V3 + "/auth/tokens", headers={"X-Subject-Token": token}).status == 200


class User(Person):
    """Remembers each token that the page has received."""

    def __init__(self, b, team, results, host="host1", apart=False, url=None):
        """@apart: in a second browser, which shares no storage with the first."""
        super().__init__(b, team.cluster, results, host=host, apart=apart, url=url)
        self.team, self.tokens = team, set()
        usual = self.page.event

        def event(method, params):
            if method == "Network.responseReceived":
                self.tokens.update(value for name, value in params["response"]["headers"].items() if name.lower() == "x-subject-token")
            usual(method, params)

        self.page.event = event
        self.page.call("Network.enable")

    def enter(self, choosing=False):
        self.page.wait("!!document.querySelector('input[name=user]')", 60)
        self.log_in(self.team.name, PASSWORD)
        if choosing:
            self.click(self.team.name, "main")
        self.need("!!document.querySelector('.foot')")
        return self

    def need(self, expression, seconds=60):
        value = self.page.wait(expression, seconds)
        if not value:
            raise browser.BrowserFailure(f"not {expression} in: {self.page.text()[:1500]}")
        return value

    def fill(self, selector, text):
        self.need(f"((field) => field && (field.focus(), field.select(), true))(document.querySelector({json.dumps(selector)}))")
        if text:
            self.page.type(text)
        else:
            self.page.key("Backspace")

    def open(self, image):
        self.page.js(f"location.hash = '#/images/{image}'")
        self.need(f"document.querySelector('.panel .facts')?.innerText.includes('{image}')")

    def does(self, label, within="aside", seconds=60):
        """Presses a button, or an entry of the menu that stands there."""
        self.need(f"""(() => {{
          const find = () => [...document.querySelectorAll('{within} button')].find((b) => (b.ariaLabel ?? b.innerText).startsWith({json.dumps(label)}));
          const dots = document.querySelector('{within} summary');
          const button = find() ?? (dots?.click(), find());
          (button ?? dots)?.click();
          return !!button;
        }})()""", seconds)

    def double_click(self, control, between=None):
        """With the mouse, on the element of that expression. The second click waits until between() is true."""
        x, y = self.need(f"((it) => it && (it.scrollIntoView({{block: 'nearest'}}), ((box) => "
                         f"[box.x + box.width / 2, box.y + box.height / 2])(it.getBoundingClientRect())))({control})")
        for count in (1, 2):
            for kind in ("mousePressed", "mouseReleased"):
                self.page.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=count)
            if count == 1 and between:
                lib.wait_for(between, 60)

    def answer(self, label):
        self.click(label, "dialog:last-of-type footer")
        self.need("!document.querySelector('dialog')")

    def fail_reads(self, path):
        """The page gets 503 for each GET whose address ends with @path, and with None for none any more."""
        self.page.js(f"""window.usualFetch ??= fetch, window.fetch = (url, init) =>
          {json.dumps(bool(path))} && init?.method === 'GET' && url.endsWith({json.dumps(path)})
            ? Promise.resolve(new Response('{{"message": "Not now."}}', {{status: 503}})) : usualFetch(url, init)""")

    def own_menu(self, label):
        self.page.js("document.querySelector('.who').open = true")
        self.click(label, ".who .pop")

    def reload(self, asks=False):
        """@asks: the browser asks first, and the user leaves."""
        self.page.asked = False
        self.page.js("window.old = true, setTimeout(() => location.reload(), 50)")
        if asks:
            lib.wait_for(lambda: self.page.asked, 60)
            self.page.call("Page.handleJavaScriptDialog", accept=True)
        self.need("!window.old && !!document.querySelector('main')")
