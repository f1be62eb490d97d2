"""The web UI in Debian's Chromium, used by keyboard alone, light and dark, on three hosts. Pictures of each screen in
each state are left in build/ui. Without Chromium nothing is tested, which is said."""
import concurrent.futures
import http.server
import importlib.machinery
import importlib.util
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time

import lib
from lib import archives, browser
from lib.ui_person import Person, image_named, trust
from lib.ui_uploads import choose_files

SLOW = True
MANY = 240  # more than one page of the API that the page reads at first
SETTINGS = {"import_addresses_allowed": "127.0.0.1/32", "down_ms": "3s", "suspect_ms": "1s"}
LOGGED_OUT = threading.Event()  # an import that failed before the logout would open its form again
ROWS = ".list tbody:not(.gap) tr:not(.bone)"
BAD_NAME = "<img src=x onerror=alert(1)>"
LONG_NAME = "x" * 255
TURNED = "\u202eevil"  # is drawn as "live" where such marks work
ODD_USER = "o'brien $HOME `id` \"é\" \\ !x"
ODD_PROJECT = "it's $5 & more; *"
ODD_TEXT = "two\nlines'' '\\'' $(id) \U0001f4bf"


class Source(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        if self.path == "/held.raw":
            LOGGED_OUT.wait(120)
        if "missing" in self.path:
            self.send_error(404)
            return
        self.send_response(200)
        self.send_header("Content-Length", "3000000")
        self.end_headers()
        self.wfile.write(bytes(lib.Body(7, 3000000)))


# ---- the flows ----------------------------------------------------------------------------------------

def flow_login(me):
    me.page.wait("!!document.querySelector('input[name=user]')")
    me.picture("login", narrow=True)
    me.log_in("admin", "wrong")
    me.sees("is wrong")
    me.picture("login-wrong")
    me.page.key("Escape")
    me.page.js("document.querySelector('input[name=user]').value = document.querySelector('input[name=password]').value = ''")
    me.page.tab_to("User")
    me.log_in_as("admin")
    me.check("the first screen is Images", me.page.js("document.title") == "Images · Tessera")
    me.check("the password is kept nowhere",
             me.cluster.rc("admin")["OS_PASSWORD"] not in me.page.js("JSON.stringify([{...sessionStorage}, {...localStorage}, document.cookie])"))


def flow_wrong_login(me):
    """Each way in says what is wrong, and the next try needs no search for the field."""
    page = me.page
    page.wait("!!document.querySelector('input[name=user]')")
    page.press("Use a token")
    me.has_focus("Token")
    page.type("no \u2713 token")
    page.key("Enter")
    me.sees("The token is wrong")
    page.press("Use an application credential")
    me.has_focus("ID")
    page.press("Use a password")
    me.has_focus("User")
    page.type("admin")
    page.tab_to("Password")
    page.type("wrong")
    page.press("Log in")
    me.sees("the password or the domain is wrong")
    me.has_focus("Log in")
    page.tab_to("Password", back=True)
    page.js("document.activeElement.select()")
    page.type(me.cluster.rc("admin")["OS_PASSWORD"])
    page.key("Enter")
    me.sees("Upload image")


def flow_focus(b, cluster, results):
    """Whatever closes, moves or vanishes, the focus is where one goes on."""
    me = Person(b, cluster, results)
    page = me.page
    flow_wrong_login(me)
    with lib.Client(cluster, "host1") as client:
        for name in ("focus-a", "focus-b"):
            client.create(name)
        me.sees("focus-b", 30)
        for way in ("Escape", "Close"):
            page.press("focus-a")
            me.has_focus("Image")
            page.key(way) if way == "Escape" else page.press(way)
            me.has_focus("focus-a")
        page.tab_to("Actions for focus-a")
        client.create("focus-c")
        me.sees("focus-c", 30)
        me.has_focus("Actions for focus-a")
    for name, then in (("focus-b", "Actions for focus-a"), ("focus-c", "Actions for focus-a")):
        page.press(f"Actions for {name}", back=True)
        page.press("Delete…")
        me.sees("The data is lost on all hosts")
        page.key("Enter")
        me.check("a stray Enter deletes nothing", page.wait("!document.querySelector('dialog')") and image_named(cluster, name))
        me.has_focus(f"Actions for {name}")
        page.key("Enter")
        page.press("Delete…")
        page.wait("!!document.querySelector('dialog')")
        page.press("Delete")
        page.wait("!document.querySelector('dialog')")
        me.has_focus(then)
    page.tab_to("Select focus-a", back=True)
    page.key(" ")
    page.press("Clear selection", back=True)
    me.has_focus("Select all")
    page.js("location.hash = '#/images/%zz'")
    me.sees("This image does not exist any more")
    page.complaints = [c for c in page.complaints if "40" not in c]  # the wrong login and address
    me.close()


def open_upload(page):
    """Presses the key again, as a person would, if the page was still closing the dialog before."""
    asks = "!!document.querySelector('dialog input[type=file]')"
    for _ in range(10):
        page.wait("!document.querySelector('dialog')", 5)
        page.js("document.activeElement.blur()")
        page.key("u")
        if page.wait(asks, 2):
            time.sleep(0.3)
            if page.js(asks):
                return


def flow_upload(me, folder, name, data):
    path = os.path.join(folder, f"{name}.raw")
    with open(path, "wb") as f:
        f.write(data)
    open_upload(me.page)
    me.sees("Drop an image file here")
    me.page.choose_file("dialog input[type=file]", path)
    me.check("name and format are filled in",
             me.page.wait(f"document.querySelector('dialog [name=name]')?.value === {json.dumps(name)} && document.querySelector('dialog select').value === 'raw'"))
    me.picture("upload-form", narrow=True)
    me.page.tab_to("Upload")
    me.page.key("Enter")
    me.page.wait("!!document.querySelector('.up')", 5)
    me.picture("uploading", narrow=True)
    me.sees(f"{name} is ready", 60)
    image = image_named(me.cluster, name)
    me.check("the library has the same data", image and image["checksum"] == lib.hashlib.md5(data).hexdigest(), repr(image))


def flow_refused(me, folder):
    """Files that cannot become an image here are told before or while they are sent."""
    for name, data, text in (("packed.img.lz4", b"\x04\x22\x4d\x18" + bytes(99), "packed with lz4"), ("empty.img", b"", "This file is empty"),
                             ("manual.qcow2", b"%PDF-1.7" + bytes(99), "This file is a PDF document"),
                             ("large.img", bytes(3 * lib.MIB), "The project may store 2.0 MiB more")):
        path = os.path.join(folder, name)
        with open(path, "wb") as f:
            f.write(data)
        open_upload(me.page)
        me.page.choose_file("dialog input[type=file]", path)
        me.sees(text)
        me.picture("refused")
        me.page.press("Cancel")
    path = os.path.join(folder, "text.raw")
    with open(path, "wb") as f:
        f.write(b"QFI\xfb" + bytes(5000))  # begins as qcow2, and is none
    open_upload(me.page)
    me.page.choose_file("dialog input[type=file]", path)
    me.page.wait("document.querySelector('dialog select')?.value === 'qcow2'")
    for count in (256, 255):  # characters that take four bytes each, or two units of JavaScript
        me.page.js("document.querySelector('dialog [name=name]').focus()")
        me.page.js("document.querySelector('dialog [name=name]').select()")
        me.page.type("\U0001f4bf" * count)
        name = me.page.js("((i) => [[...i.value].length, i.checkValidity()])(document.querySelector('dialog [name=name]'))")
        me.check(f"a name of {count} characters is {'taken' if count == 255 else 'refused, and not cut'}", name == [count, count == 255], repr(name))
    me.page.tab_to("Upload")
    me.page.key("Enter")
    me.check("the library's refusal is a sentence, and another one says what helps", me.page.wait(
        "/^Image failed safety checks: .+[^.]\\. Make one ordinary file of the disk/.test(document.querySelector('.up .note')?.innerText)", 30))
    me.picture("upload-failed")
    me.page.press("Give up")
    me.check("nothing is left of it", me.page.wait("!document.querySelector('.up')"))


def import_url(page, url, name):
    """The form for that is open."""
    page.tab_to("URL")
    page.js("document.querySelector('dialog [name=url]').select()")
    page.type(url)
    page.tab_to("Name")
    page.js("document.activeElement.select()")
    page.type(name)
    page.key("Enter")


def flow_url(me, port, name):
    me.page.press("Import from URL")
    import_url(me.page, f"http://127.0.0.1:{port}/missing.raw", f"{name}-misspelt")
    me.sees("Dismiss", 30)
    me.picture("url-failed")
    me.check("no dialog opens by itself", me.page.js("!document.querySelector('dialog')"))
    me.click("Retry import", ".up")
    me.page.wait("!!document.querySelector('dialog [name=url]')")
    me.check("what was typed is still there", me.page.js("document.querySelector('dialog [name=name]').value") == f"{name}-misspelt")
    import_url(me.page, f"http://127.0.0.1:{port}/good.raw", name)
    me.sees(f"{name} is ready", 40)
    me.check("all that was corrected counts, not only the URL", image_named(me.cluster, name) and not image_named(me.cluster, f"{name}-misspelt"))


def flow_details(me, name):
    page = me.page
    page.tab_to("Search images")
    page.type(name)
    page.press(name)
    me.sees("Visible to")
    page.wait("!!document.querySelector('.panel .mono')")
    me.picture("image", narrow=True)
    page.press("Edit…")
    page.tab_to("Tags")
    page.type(BAD_NAME)
    page.press("Add")
    page.tab_to("Property")
    page.type("note")
    page.tab_to("Value of note")
    page.type(BAD_NAME)
    me.picture("edit")
    page.press("Save")
    me.check("tag and property are text", page.wait(f"document.querySelector('.panel')?.innerText.split({json.dumps(BAD_NAME)}).length === 3"))
    page.press("Share…")
    page.tab_to("Project")
    page.type("demo")
    page.key("Enter")
    me.sees("not answered yet")
    me.picture("share")
    page.press("Done")
    for word, shown in (("Protect from deletion", "It cannot be deleted"), ("Remove protection", "")):
        page.press("More actions")
        page.press(word)
        me.check(word, page.wait(f"document.querySelector('.panel').innerText.includes('It cannot be deleted') === {json.dumps(bool(shown))}"))
    page.press("More actions")
    page.press("Deactivate…")
    me.sees("No new VM can start from it")
    page.key("Enter")
    me.check("it is deactivated", page.wait("document.querySelector('.panel .facts').innerText.includes('Deactivated')"))
    page.press("More actions")
    page.press("Reactivate")
    me.check("it is ready again", page.wait("document.querySelector('.panel .facts').innerText.includes('Ready')"))
    page.press("Close")


def flow_late_failure(me):
    """A question is closed while its work goes on, and the work fails."""
    page = me.page
    page.js("""(() => {
      const real = window.fetch;
      const late = () => new Promise((done) => setTimeout(done, 3000)).then(() => new Response('{"error": {"message": "it is in use"}}', {status: 409}));
      window.fetch = (url, init) => (init?.method === 'DELETE' ? ((window.begun = true), late()) : real(url, init));
      window.mend = () => void (window.fetch = real);
    })()""")
    page.press("Delete…")
    me.sees("The data is lost on all hosts")
    page.press("Delete")
    me.check("the deletion begins", page.wait("window.begun"))
    page.key("Escape")
    me.check("the question is gone at once", page.wait("!document.querySelector('dialog')", 1))
    me.check("the page shows its failure all the same", page.wait("document.querySelector('dialog')?.innerText.includes('it is in use')"))
    page.press("Close")
    page.js("mend()")


def flow_marked(me, names):
    page = me.page
    page.tab_to("Search images")
    page.js("document.activeElement.select()")
    page.type(names[0][:6])
    page.tab_to("Select all")
    page.key(" ")
    me.sees(f"{len(names)} selected")
    me.picture("marked")
    flow_late_failure(me)
    page.press("Delete…")
    me.sees("The data is lost on all hosts")
    me.picture("delete")
    page.press("Delete")
    me.check("both are gone", page.wait("document.body.innerText.includes('No image matches')") and not any(image_named(me.cluster, n) for n in names))
    me.picture("nothing-found")
    page.press("Clear filters")


def flow_cards(me):
    """Each warning has a card with something to do: a command that exists, or a button."""
    loader = importlib.machinery.SourceFileLoader("warning_codes", os.path.join(lib.ROOT, "tools", "warning-codes"))
    table = importlib.util.module_from_spec(importlib.util.spec_from_loader("warning_codes", loader))
    loader.exec_module(table)
    warnings = [{"code": code, "severity": severity.lower(), "host": "host2", "text": f"host host2 {BAD_NAME}", "remedy": remedy} for code, severity, _, remedy in table.codes()]
    drawn = me.page.js(f"""(async () => {{
      const [app, cards] = await Promise.all(['app', 'cards'].map((name) => import(document.querySelector('script').src.replace('app.js', `${{name}}.js`))));
      const box = document.createElement('div');
      const status = {{...app.health.status, warnings: {json.dumps(warnings)}}};
      app.render(status.warnings.map((w) => cards.card(w, status)), box);
      return [cards.codes, [...box.children].map((c) => ['.code', 'h3', 'p', '.cmd', '.do button'].map((s) => c.querySelector(s)?.textContent ?? ''))];
    }})()""")
    codes, cards = drawn
    me.results.equal("each warning code has a card of its own, and no other has", sorted(codes), sorted(w["code"] for w in warnings))
    known = subprocess.run([os.path.join(lib.BIN, "tessera"), "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout
    for warning, (code, title, text, command, button) in zip(warnings, cards):
        words = command.split(" --")[0].split()
        real = words[:1] != ["tessera"] or re.search(rf"^  {' '.join(words[1:3])}\b", known, re.MULTILINE)
        if code != warning["code"] or not title or BAD_NAME not in text + " " + BAD_NAME * code.endswith("_DOWN") or not (command or button) or not real:
            me.check(f"the card of {warning['code']}", False, repr((code, title, text, command, button)))


def flow_fields(me):
    """A card goes by the fields of its warning, and the page promises only replicas that have a place to go."""
    titles, prospects = me.page.js("""(async () => {
      const [app, cards, health] = await Promise.all(['app', 'cards', 'health'].map((name) => import(document.querySelector('script').src.replace('app.js', `${name}.js`))));
      const box = document.createElement('div');
      const hosts = ['a', 'b', 'c'].map((name) => ({name, state: name === 'c' ? 'down' : 'up', roles: ['image']}));
      const warnings = [{code: 'CLOCK_WRONG', host: 'b', text: 'host b: its clock shows 1970, but this host runs a version built later'}, {code: 'HOST_DOWN', text: 'host c is down'}];
      app.render(warnings.map((w) => cards.card(w, {hosts, warnings, answered_by: 'a'})), box);
      const on = (names) => Object.fromEntries([...names].map((name) => [name, 'present']));
      return [[...box.querySelectorAll('h3, .do .btn.sm')].map((e) => e.textContent).filter((text) => !text.startsWith('Copy')),
              [['abc'], ['c'], ['ac'], ['ac', 'abc'], ['ab']].map((images) => health.prospect(hosts[2], {hosts}, images.map(on)))];
    })()""")
    me.results.equal("the cards name the host of the field, or none", titles, ["Set the clock of b", "Start the host"])
    drawn = me.page.js("""(async () => {
      const [app, cards] = await Promise.all(['app', 'cards'].map((name) => import(document.querySelector('script').src.replace('app.js', `${name}.js`))));
      const box = document.createElement('div');
      const follows = {causes: [{code: 'PORT_BLOCKED', host: 'c'}], advice_dropped: true, remedy: 'This follows from PORT_BLOCKED of c.'};
      const warnings = [{code: 'PORT_BLOCKED', host: 'c', text: 'closed'}, {code: 'HOST_DOWN', host: 'c', text: 'down', ...follows}];
      app.render(cards.cards({hosts: [{name: 'c', state: 'suspect'}], warnings}), box);
      return [...box.querySelectorAll('h3, .cmd')].map((e) => e.textContent);
    })()""")
    me.results.equal("a cause comes first, and a running host gets no command to start it", drawn,
                     ["Open the port of c in the firewall", "tessera doctor", "Mend PORT_BLOCKED first"])
    none, some = "No other host can take over the replicas of c, so its images lack one until it is back", "If c stays away, the other hosts make new replicas of "
    me.results.equal("what becomes of the replicas", prospects, [none, none, some + "what it held", some + "a part of what it held", ""])


def flow_split(me):
    """The hosts refuse to remove one that runs in a separate cluster, so neither its card nor its menu offers that."""
    for separate, offered in ((None, True), ("host3", True), ("host2", False)):
        found = me.page.js(f"""(async () => {{
          const [app, cards, hosts] = await Promise.all(['app', 'cards', 'hosts'].map((name) => import(document.querySelector('script').src.replace('app.js', `${{name}}.js`))));
          const [box, host] = [document.createElement('div'), {{name: 'host2', state: 'down'}}];
          const status = {{hosts: [host], warnings: [{{code: 'HOST_DOWN', host: 'host2', text: 'host host2 is down', separate_host: {json.dumps(separate)}, remedy: ''}}]}};
          app.render(cards.cards(status), box);
          return [box.textContent.includes('Remove host2'), hosts.actions(host, status).some((a) => a?.[0] === 'Remove…')];
        }})()""")
        me.results.equal(f"“Remove host2” when the separate host is {separate}", found, [offered] * 2)


def flow_rest(me):
    """A host is drained, and used again; another one rests for a while."""
    page = me.page
    page.press("Drain host3")
    me.sees("To drain it")
    me.picture("drain")
    page.press("Drain host3")
    me.sees("host3 may be switched off", 60)
    me.picture("drained")
    me.sees("systemctl disable --now tesserad")
    me.check("its removal is not offered while it runs", "Remove host3" not in page.text())
    page.press("Use it again")
    me.sees("To drain it")
    page.press("Close")
    page.press("Actions for host2")
    page.press("Maintenance…")
    page.press("Begin maintenance")
    me.sees("In maintenance")
    me.sees("host2 may be stopped.", 60)
    me.picture("maintenance")
    page.press("Drain host3")
    me.sees("The drain cannot end until these hosts are up and not in maintenance: host2.")
    page.press("Close")
    page.press("Actions for host2")
    page.press("End maintenance")
    me.check("it ends", page.wait("!document.body.innerText.includes('In maintenance')"))


def flow_events(me):
    """What was done just now is told, with all that was before."""
    page = me.page
    me.sees("Host host2 is no longer in maintenance.")
    page.press("See all")
    me.check("events go back to the beginning", page.wait("document.querySelector('main .ev.card')?.innerText.includes('The cluster was created.')"))
    me.check("names in events are text", page.wait(f"document.querySelector('main .ev.card').innerText.includes({json.dumps(BAD_NAME)})"))
    me.picture("events")
    page.press("Health")
    me.sees("Stored data")


def flow_care(me):
    """Work on all that is stored."""
    page = me.page
    with lib.Client(me.cluster, "host1") as client:
        client.call("POST", "/v1/runs", {"kind": "backup", "subject": "/srv/images", "outcome": "good", "took_ms": 7200_000})
    me.check("the last good backup is shown", page.wait(r"/Last good backup: .* ago \(.srv.images\)/.test(document.querySelector('.run')?.innerText)", 30))
    page.press("Rebalance…")
    me.check("the plan is shown", page.wait("/would be moved|nothing has to be moved/.test(document.querySelector('dialog')?.innerText)", 30))
    me.picture("rebalance")
    page.press("Close")
    page.press("Scrub…")
    page.press("Start scrub")
    me.sees("All hosts are scrubbing now.")
    page.press("Save a backup…")
    me.picture("backup")
    with tempfile.TemporaryDirectory() as folder:
        page.call("Page.setDownloadBehavior", behavior="allow", downloadPath=folder)
        page.press("Save a backup")
        me.sees("The backup is in the folder for downloads.", 30)
        me.check("the backup is a file", lib.wait_until(lambda: [f for f in os.listdir(folder) if f.endswith(".backup")], 10), str(os.listdir(folder)))
    page.press("Save a backup…")
    page.js("""((real) => { const released = new Promise((resolve) => (window.release = resolve));
      window.fetch = async (url, init) => (url.endsWith('/v1/backup') && (await released), real(url, init)); })(fetch)""")
    page.press("Save a backup")
    page.press("Cancel")
    page.js("release()")
    me.sees("No backup was saved, because you closed the dialog.", 30)
    page.press("Dismiss")


def flow_screens(me):
    me.page.press("Health")
    me.sees("Everything works.")
    flow_cards(me)
    flow_fields(me)
    flow_split(me)
    me.check("the map shows where the images are", me.page.wait("document.querySelectorAll('.cells .yes').length >= 3"))
    me.picture("health", narrow=True)
    flow_rest(me)
    flow_events(me)
    flow_care(me)
    me.page.press("Projects")
    me.sees("Default quota")
    me.page.press("Quota of demo")
    me.page.tab_to("Number of images")
    me.page.type("7")
    me.page.key("Enter")
    me.sees("1 of 7")
    me.picture("projects", narrow=True)
    me.page.press("Images")


def run_copied(shell, text, password, folder):
    """What the shell has in the OS_* variables after the text, as a terminal would get it."""
    script = text + "\nfor v in OS_USERNAME OS_PROJECT_NAME OS_PASSWORD OS_USER_DOMAIN_NAME; do eval \"printf '%s\\\\0' \\\"\\$$v\\\"\"; done\n"
    done = subprocess.run([shell, "-c", script], input=password + "\n", stdout=subprocess.PIPE, text=True, timeout=20, check=False,
                          env={"HOME": folder, "PATH": os.environ["PATH"], "LANG": "C.UTF-8"})
    return done.stdout.removeprefix("Password: ").lstrip("\n").split("\0")[:4]


def flow_cli(b, cluster, results, folder):
    """Names that would be commands, or end a quotation, stay names."""
    with lib.Client(cluster, "host1") as client:
        project = client.call("POST", "/identity/v3/projects", {"project": {"name": ODD_PROJECT}}).json()["project"]["id"]
        user = client.call("POST", "/identity/v3/users", {"user": {"name": ODD_USER, "password": "p' $x"}}).json()["user"]["id"]
        roles = {r["name"]: r["id"] for r in client.call("GET", "/identity/v3/roles").json()["roles"]}
        client.call("PUT", f"/identity/v3/projects/{project}/users/{user}/roles/{roles['member']}")
    me = Person(b, cluster, results)
    me.log_in(ODD_USER, "p' $x")
    me.sees("No images yet")
    me.picture("empty")
    me.page.press("Import with CLI")
    text = me.page.wait("document.getElementById('cli-login')?.textContent.includes('OS_CACERT') && document.getElementById('cli-login').textContent")
    me.picture("cli")
    quoted = me.page.js(f"import(document.querySelector('script').src.replace('app.js', 'shell.js')).then(m => m.sh({json.dumps(ODD_TEXT)}))")
    for shell in ("bash", "zsh"):
        back = subprocess.run([shell, "-c", f"printf %s {quoted}"], stdout=subprocess.PIPE, check=False).stdout.decode()
        me.results.equal(f"an odd text in {shell}", back, ODD_TEXT)
        me.results.equal(f"the copied text in {shell}", run_copied(shell, text, "p' $x", folder), [ODD_USER, ODD_PROJECT, "p' $x", "Default"])
    me.close()


def flow_member(b, cluster, results, shared, folder):
    """The other side of a share; and what a member sees of health and projects."""
    me = Person(b, cluster, results, dark=True)
    me.log_in_as("demo")
    me.sees(f"shares {shared} with you")
    me.picture("shared-with-you")
    me.page.press("Accept")
    me.page.key("Enter")
    me.check("it is in the list", me.page.wait(f"document.querySelector('.list')?.innerText.includes({json.dumps(shared)})"))
    with lib.Client(cluster, "host1") as client:
        client.call("PUT", "/v1/quotas/demo", {"limits": {"image_size_total": 2}})
    flow_refused(me, folder)
    me.page.press("Import from URL")
    results.equal("only what a member may choose", me.page.wait("[...document.querySelector('dialog [name=visibility]').options].map((o) => o.value)"),
                  ["private", "shared", "community"])
    me.page.press("Cancel")
    me.page.press("Health")
    me.sees("The library works.")
    me.picture("health-member")
    me.page.press("Projects")
    me.sees("of 7")
    me.page.js("document.querySelector('.who summary').focus()")
    me.page.key("Enter")
    me.page.press("Log out")
    me.check("the login is gone", me.page.wait("!!document.querySelector('input[name=user]') && sessionStorage.length === 0"))
    me.page.complaints.clear()
    me.page.close()


def flow_names(me):
    """Names that hide, deceive or are too long for the window."""
    seen = me.page.wait("document.querySelector('.list')?.innerText")
    me.check("a name without anything to see is the image's id", me.page.js("[...document.querySelectorAll('.list th a')].every((a) => a.innerText.trim())"))
    me.check("marks that turn letters around are shown", "\ufffdevil" in seen and TURNED not in seen, repr(seen[:500]))
    me.picture("names", narrow=True)


def flow_reader(b, cluster, results):
    """A user who may only look learns that before anything is chosen or sent."""
    with lib.Client(cluster, "host1") as client:
        project = client.call("POST", "/identity/v3/projects", {"project": {"name": "p" * 64}}).json()["project"]["id"]
        user = client.call("POST", "/identity/v3/users", {"user": {"name": "looker", "password": "only-looks"}}).json()["user"]["id"]
        roles = {r["name"]: r["id"] for r in client.call("GET", "/identity/v3/roles").json()["roles"]}
        client.call("PUT", f"/identity/v3/projects/{project}/users/{user}/roles/{roles['reader']}")
        client.upload(client.create("only to see", owner=project).json()["id"], lib.Body(3, 5000))
    me = Person(b, cluster, results)
    me.log_in("looker", "only-looks")
    me.sees("ask an administrator for the role")
    me.picture("reader", narrow=True)
    results.equal("a reader is offered nothing that would be refused", me.offered(), ["Log in with CLI"])
    me.page.press("Log in with CLI")
    me.check("only the login is shown", me.page.wait("!!document.querySelector('#cli-login') && !document.querySelector('#cli-import')"))
    me.page.press("Done")
    me.page.press("only to see")
    me.sees("Visible to")
    results.equal("nor beside the list", me.offered(), ["Log in with CLI"])
    me.close()


def flow_many(b, cluster, results):
    """A long list: all of it is searched and marked, and only the rows near the window are drawn."""
    def create(part):
        with lib.Client(cluster, cluster.names()[part % 3]) as client:
            return all(client.create(f"many-{n:03}", **({"image_type": "snapshot"} if n % 3 else {})).status == 201 for n in range(part, MANY, 6))

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        results.check(f"{MANY} images", all(pool.map(create, range(6))))
    me = Person(b, cluster, results)
    page = me.page
    me.log_in_as("admin")
    foot = "document.querySelector('.foot').innerText"
    me.check("all are read", page.wait(f"/^{MANY // 100}\\d\\d images$/.test({foot})"))
    me.check("a part of them is drawn", page.js(f"document.querySelectorAll('{ROWS}').length") < 80)
    page.js("scrollTo(0, 1e6)")
    me.check("the oldest stands at the end", page.wait(f"[...document.querySelectorAll('{ROWS}')].at(-1).innerText.includes({json.dumps(BAD_NAME)})"))
    me.picture("many")
    page.js("scrollTo(0, 0)")
    page.key("/")
    page.wait("document.activeElement.id === 'find'")
    painted = b.painted(page, "m")
    me.check("a key that changes no row paints none", 0 < painted < 50, f"{painted} parts were painted")
    page.js("document.activeElement.select()")
    page.type("MANY 7")
    me.check("words are found anywhere", page.wait(f"{foot}.startsWith('{sum('7' in f'{n:03}' for n in range(MANY))} of ')"))
    page.press("Snapshots")
    me.check("with the kind", page.wait(f"{foot}.startsWith('{sum('7' in f'{n:03}' and n % 3 > 0 for n in range(MANY))} of ')"))
    page.press("Clear filters")
    page.type("many-")
    page.tab_to("Select all")
    page.key(" ")
    me.sees(f"{MANY} selected")
    page.press("Delete…", back=True)
    me.sees("The data is lost on all hosts")
    page.press("Delete")
    ended, shown = "!document.querySelector('dialog') && document.body.innerText.includes('No image matches')", None
    # A browser that gets little of the processor may need minutes, so only a count that stands still is a fault.
    while not page.wait(ended, 30) and shown != (shown := page.js("document.querySelector('dialog')?.innerText.match(/\\d+ of \\d+/)?.[0]")):
        pass
    me.check("all that were marked are deleted", page.wait(ended))
    me.close()


def flow_certificates(cluster, results):
    """A browser that trusts the page's own host alone: what that means, and what helps. Then the page is opened by a name that the
    cluster does not know, so that all hosts refuse its calls to their own addresses."""
    with browser.Browser(trust(cluster.host("host1")), addresses=["localhost"]) as b, tempfile.NamedTemporaryFile(suffix=".iso") as iso:
        me = Person(b, cluster, results, trusting=False)
        me.log_in_as("admin")
        me.page.press("Health")
        me.sees("Let this browser trust all hosts")
        me.page.wait("!!document.querySelector('a[download]')")
        me.check("the authority is there to download", me.page.js("fetch(document.querySelector('a[download]').href).then((r) => r.text())").startswith("-----BEGIN CERT"))
        me.picture("certificates")
        me.page.close()
        iso.write(archives.iso(20))
        iso.flush()
        me = Person(b, cluster, results, trusting=False, url=cluster.host("host1")["api_url"].replace("127.0.0.1", "localhost"))
        me.log_in_as("admin")
        choose_files(me.page, iso.name)
        me.page.fill("Name", "by-another-name")
        me.page.press("Upload")
        me.sees("by-another-name is ready", 120)
    with lib.Client(cluster, "host1") as client:
        client.call("DELETE", f"/v2/images/{image_named(cluster, 'by-another-name')['id']}")


def flow_hosts_die(b, cluster, results):
    """The page's own host is killed, then a majority, then all."""
    me = Person(b, cluster, results, host="host3")
    page = me.page
    me.log_in_as("admin")
    rows = f"document.querySelectorAll('{ROWS}').length"
    page.js("sessionStorage.tessera = JSON.stringify({...JSON.parse(sessionStorage.tessera), expires: Date.now() + 240000})")
    page.call("Page.reload")
    me.sees("Your login ends in")
    before = page.wait(rows)
    me.has_all_scripts()
    me.check("the page knows the other hosts", page.wait("performance.getEntriesByType('resource').some((e) => e.name.includes('/v1/endpoints'))"))
    cluster.kill("host3")
    began = time.monotonic()
    page.press("Health")
    me.sees("One host is down.", 12)
    results.note(f"the sentence changed {time.monotonic() - began:.1f} s after the host was killed")
    me.sees("Start host3")
    me.picture("health-host-down")
    page.press("Images")
    me.check("the list goes on", page.wait(f"{rows} === {before}"))
    me.picture("images-host-down")
    cluster.kill("host2")
    page.press("Health")
    me.sees("Nobody can log in.", 30)
    me.check("nothing is offered that would be refused", lib.wait_until(lambda: me.offered() == ["Save a backup…"], 10), repr(me.offered()))
    me.picture("health-no-quorum")
    page.press("Images")
    me.sees("changes are not possible now")
    offers = "[...document.querySelectorAll('main button:not(:disabled)')].map((b) => b.innerText).filter((t) => /Upload|URL|Share|Accept|Hide|Delete/.test(t))"
    me.check("the images are still listed", page.wait(f"{rows} === {before}"))
    me.check("no change is offered there", page.wait(f"!{offers}.length"), repr(page.js(offers)))
    menu = "document.querySelector('.list .act details')"
    page.js(f"{menu}.querySelector('summary').click()")
    me.check("nor for an image", page.wait(f"{menu}.querySelector('.pop').innerText.trim() === 'Download'"), page.js(f"{menu}.innerText"))
    page.js(f"{menu}.open = false")
    me.check("and that stays there, whatever the page asks for", not page.wait("!document.body.innerText.includes('changes are not possible now')", 12))
    me.check("nobody is asked to log in while nobody can: logins last that long", "Your login ends in" not in page.text())
    page.press("Health")
    cluster.kill("host1")
    me.sees("No host answers.", 20)
    me.picture("health-all-down")
    page.press("Images")
    me.sees("What you see is as old as that")
    me.check("the list stays", page.wait(f"{rows} === {before}"))
    me.picture("images-all-down", narrow=True)
    cluster.start("host1", "host2", "host3")
    me.check("the page goes on by itself", page.wait("!document.querySelector('.note.er') && document.querySelector('.pill').innerText === 'Healthy'", 60))
    page.complaints.clear()  # the browser writes down each request that no host answered
    page.close()


def flow_two_tabs(b, cluster, results):
    """What is done in one tab of a user reaches the other, and no dialog outlives what it stands on."""
    with lib.Client(cluster, "host1") as client:
        image = client.create("in two tabs").json()["id"]
        me, other = (Person(b, cluster, results) for _ in range(2))
        for tab in (me, other):
            tab.check("login", tab.log_in_as("admin"))
        page = me.page
        page.press("Health")
        me.sees("Add a host")
        page.press("Add a host")
        me.sees("tessera cluster join")
        page.js("history.back()")
        me.check("a dialog goes with its page", page.wait("!document.querySelector('dialog') && document.title.startsWith('Images')"))
        page.press("in two tabs")
        me.sees("Visible to")
        client.patch(image, [{"op": "add", "path": "/note", "value": "of the other tab"}])
        me.check("an image that is changed elsewhere is shown anew", page.wait("document.querySelector('.panel').innerText.includes('of the other tab')", 30))
        client.delete(image)
        me.check("one that is deleted elsewhere is not offered any more", page.wait(
            "/does not exist any more/.test(document.querySelector('.panel').innerText) && !document.querySelector('.panel .facts')", 30))
    page.press("Import with CLI")
    me.sees("Log in as")
    other.page.js("document.querySelector('.who summary').focus()")
    other.page.key("Enter")
    other.page.press("Log out")
    me.check("a logout ends the other tab, too, with its dialog", page.wait("!!document.querySelector('input[name=user]') && !document.querySelector('dialog')"))
    for tab in (me, other):
        tab.page.complaints = [c for c in tab.page.complaints if "40" not in c]  # the deleted image, the ended login
        tab.close()


def flow_logout(b, cluster, results, port):
    """An import goes on without the page that began it."""
    me = Person(b, cluster, results)
    me.log_in_as("admin")
    page = me.page
    page.press("Import from URL")
    import_url(page, f"http://127.0.0.1:{port}/held.raw", "left alone")
    me.check("an import begins", page.wait("!document.querySelector('dialog')"))
    page.js("document.querySelector('.who summary').focus()")
    page.key("Enter")
    page.press("Log out")
    page.wait("!!document.querySelector('input[name=user]')")
    LOGGED_OUT.set()
    time.sleep(2)
    page.js("performance.clearResourceTimings()")
    time.sleep(4)
    results.equal("the page asks for nothing after a logout", page.js("performance.getEntriesByType('resource').map((e) => e.name).filter((n) => n.includes('/v2/'))"), [])
    me.log_in_as("admin")
    me.sees("left alone is ready", 60)
    page.complaints = [c for c in page.complaints if "40" not in c]  # what was asked for in that moment
    me.close()
    with lib.Client(cluster, "host1") as client:
        client.delete(image_named(cluster, "left alone")["id"])


def flow_removed_host(b, cluster, results):
    """The page's own host was removed from the cluster, and still answers from what it knew."""
    me = Person(b, cluster, results)
    me.log_in_as("admin")
    rows = f"document.querySelectorAll('{ROWS}').length"
    before = me.page.wait(rows)
    me.page.wait("performance.getEntriesByType('resource').some((e) => e.name.endsWith('/v1/endpoints') && e.responseEnd)")
    me.page.js("""(() => {
      const real = window.fetch;
      const headers = {'Content-Type': 'application/json', 'X-Tessera-Stale': '500', 'X-Tessera-Removed': 'true'};
      window.asked = 0;
      window.fetch = (url, init) => (`${url}`.startsWith(`${location.origin}/v2/`) ? (asked++, Promise.resolve(new Response('{"images": []}', {headers}))) : real(url, init));
      document.dispatchEvent(new Event('visibilitychange'));
    })()""")
    me.check("the host is asked", me.page.wait("asked > 0"))
    time.sleep(2)
    me.check("another one answers for it", me.page.js(f"{rows} === {before} && !document.body.innerText.includes('changes are not possible')"))
    me.close()


def flow_login_ends(b, cluster, results):
    """A token is revoked: the page stays, asks, and goes on."""
    me = Person(b, cluster, results)
    me.log_in_as("admin")
    rows = f"document.querySelectorAll('{ROWS}').length"
    me.page.wait(rows)
    token = me.page.js("JSON.parse(sessionStorage.tessera).token")
    with lib.Client(cluster, "host2") as client:
        client.call("DELETE", "/identity/v3/auth/tokens", headers={"X-Subject-Token": token})
    me.sees("Your login ended", 20)
    me.check("the list stays", me.page.js(rows) > 0)
    me.picture("login-ended")
    me.page.tab_to("Password")
    me.page.type(cluster.rc("admin")["OS_PASSWORD"])
    me.page.key("Enter")
    me.check("the question is gone", me.page.wait("!document.querySelector('dialog')"))
    me.page.go(cluster.host("host1")["api_url"] + "/ui/")
    me.check("a reload keeps the login", me.page.sees("Upload image"))
    me.page.call("Network.enable")
    me.page.call("Network.emulateNetworkConditions", offline=False, latency=2500, downloadThroughput=-1, uploadThroughput=-1)
    me.page.call("Page.reload")
    me.check("grey rows until the first data", me.page.wait("document.querySelectorAll('.bone').length > 5"))
    me.picture("loading")
    me.page.complaints.clear()
    me.page.close()


def flow_incomplete(b, cluster, results):
    """The page's own host goes away before it has sent all of the page."""
    me = Person(b, cluster, results)
    page = me.page
    me.log_in_as("admin")
    page.call("Network.enable")
    page.call("Network.setBlockedURLs", urls=["*/health.js"])
    page.call("Page.reload")
    me.check("the page knows the other hosts", page.wait("performance.getEntriesByType('resource').some((e) => e.name.includes('/v1/endpoints'))"))
    page.press("Health")
    me.sees("Open it at another one")
    me.picture("incomplete")
    addresses = [cluster.host(name)["api_url"] + "/ui/" for name in ("host2", "host3")]
    page.wait("!!document.querySelector('main .note a')")
    results.equal("light: and links there", sorted(page.js("[...document.querySelectorAll('main .note a')].map((a) => a.href)")), sorted(addresses))
    page.complaints.clear()
    page.close()


def run(cluster, results):
    port = int(cluster.settings["import_ports"])
    with browser.Browser() as b, tempfile.TemporaryDirectory() as folder:
        flow_cli(b, cluster, results, folder)
        with lib.Client(cluster, "host1") as client:
            for name in (BAD_NAME, LONG_NAME, TURNED, "  "):
                client.create(name)
        with lib.Client(cluster, "host1", "demo") as client:
            client.create("of another project", visibility="shared")
        flow_reader(b, cluster, results)
        flow_focus(b, cluster, results)
        for dark in (False, True):
            me = Person(b, cluster, results, dark)
            names = [f"{'night' if dark else 'light'}-{kind}" for kind in ("file", "url")]
            flow_login(me)
            me.check("a name is text", me.page.wait(f"document.querySelector('.list')?.innerText.includes({json.dumps(BAD_NAME)})"))
            flow_names(me)
            flow_upload(me, folder, names[0], bytes(lib.Body(dark, 20 * lib.MIB)))
            me.check("an administrator is not asked about images of others", me.page.js("document.body.innerText.includes('of another project')"
                     " && !document.body.innerText.includes('with you')"))
            flow_url(me, port, names[1])
            me.picture("images", narrow=True)
            flow_details(me, names[0])
            if not dark:
                flow_screens(me)
                flow_member(b, cluster, results, names[0], folder)
            flow_marked(me, names)
            me.page.complaints = [c for c in me.page.complaints if "401" not in c]  # the wrong password
            me.close()
        flow_many(b, cluster, results)
        flow_certificates(cluster, results)
        flow_two_tabs(b, cluster, results)
        flow_logout(b, cluster, results, port)
        flow_removed_host(b, cluster, results)
        flow_login_ends(b, cluster, results)
        flow_incomplete(b, cluster, results)
        flow_hosts_die(b, cluster, results)


def main():
    if not browser.PROGRAM:
        lib.skip_rest("Chromium is not installed (tools/install-deps --test)")
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Source)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return lib.run_test("test_ui", run, hosts=3, settings={**SETTINGS, "import_ports": str(server.server_port)})


if __name__ == "__main__":
    sys.exit(main())
