"""The page after a reload, a lost reply, a lost role, a lost quorum and the loss of its own host, and with a long list. Needs Chromium and qemu-img."""
import functools
import http.server
import pathlib
import sys
import tempfile
import threading

import lib
from lib import archives, browser, ui_uploads
from lib.ui_tenants import PASSWORD, V3, Team, User

SETTINGS = {"import_addresses_allowed": "127.0.0.1/32", "down_ms": "5s", "suspect_ms": "3s", "election_ms": "2s"}
HOLD_PIECES = "void (XMLHttpRequest.prototype.send = () => (window.held = true))"
GATE = threading.Event()


class Vendor(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        GATE.wait(120)
        super().do_GET()


def queue(me, path, name=None):
    ui_uploads.choose_files(me.page, str(path))
    if name:
        me.fill("dialog [name=name]", name)
    me.answer("Upload")


def ready(me, number):
    lib.wait_for(lambda: len(me.team.images("status=active")) == number and len(me.team.images()) == number, 90, 0.3)
    return {image["name"]: image for image in me.team.images()}


def uploads_after_a_reload(me, folder, _):
    sums = {name: ui_uploads.write_file(folder / f"{name}.raw", 8192) for name in ("web", "payroll")}
    me.page.js(HOLD_PIECES)
    for name in sums:
        queue(me, folder / f"{name}.raw")
    me.need("window.held")
    me.reload(asks=True)
    me.check("the waiting upload has a card too", me.page.wait("document.querySelectorAll('.up input[type=file]').length === 2", 60))
    me.page.choose_file("[aria-label='File of web']", str(folder / "payroll.raw"))
    me.sees("This is another file", 60)
    me.picture("recovery-cards", narrow=True)
    me.page.choose_file("[aria-label='File of payroll']", str(folder / "payroll.raw"))
    ui_uploads.choose_files(me.page, str(folder / "web.raw"))
    me.sees("This file has an unfinished upload")
    me.answer("Upload")
    me.results.equal("each file is one private image", {name: (image["checksum"], image["visibility"]) for name, image in ready(me, 2).items()},
                     {name: (digest, "private") for name, digest in sums.items()})

    me.page.js(HOLD_PIECES)
    queue(me, folder / "web.raw", "deleted")
    me.need("window.held")
    me.reload(asks=True)
    me.need("!!document.querySelector('.up input[type=file]')")
    me.page.js("""new Promise((taken) => navigator.locks.request(Object.keys(JSON.parse(localStorage['tessera.uploads']))[0],
      () => new Promise((release) => (taken(), (window.release = release)))))""")
    me.app("app.reviewJobs()")
    me.check("a lock that this tab has not yet given back takes no card away", not me.page.wait("!document.querySelector('.up')", 1))
    me.page.js("release()")
    me.team.call("DELETE", f"/v2/images/{me.team.images('name=deleted')[0]['id']}")
    me.sees("because its image no longer exists", 60)
    me.check("its card is gone", me.page.wait("!document.querySelector('.up')"))


def early_cancel(me, folder, _):
    ui_uploads.write_file(folder / "early.raw", 8192)
    me.page.js("""((real) => { const released = new Promise((resolve) => (window.release = resolve));
      window.fetch = async (url, init) => { const reply = await real(url, init);
        return init?.method === 'POST' && url.endsWith('/v2/images') ? ((window.made = true), await released, reply) : reply; }; })(fetch)""")
    queue(me, folder / "early.raw")
    me.need("window.made")
    me.click("Cancel", ".up")
    me.click("Cancel the upload", "dialog")
    me.page.js("release()")
    me.check("an upload that is canceled while its image is made leaves none", lib.wait_until(lambda: not me.team.images(), 60))


def archive_without_descriptor(me, folder, _):
    queue(me, folder / "vm.tar")
    me.fill(".up [name=disks]", "system.qcow2, data.qcow2")
    me.check("the refusal names no option of the command", "--disk" not in me.page.text())
    me.picture("recovery-tar", narrow=True)
    me.page.key("Enter")
    me.results.equal("each named disk is an image", sorted(ready(me, 2)), ["vm", "vm-disk2"])


def import_after_a_reload(me, _, source):
    me.click("Import from URL")
    me.fill("dialog [name=url]", f"{source}/wrong.ova?signature=sesame")
    me.answer("Import")
    first, = me.team.images()
    me.team.set(first["id"], description="for the shop")
    me.check("the URL's secret is not kept beyond the tab", "sesame" not in me.page.js("JSON.stringify(localStorage)"))
    me.reload()
    GATE.set()
    me.sees("Dismiss", 60)
    me.picture("recovery-import", narrow=True)
    GATE.clear()
    me.click("Retry import", ".up")
    me.fill("dialog [name=url]", f"{source}/vm.ova?signature=sesame")
    me.answer("Import")
    me.reload()
    GATE.set()
    images = ready(me, 2)
    me.results.equal("both disks arrive", sorted(images), ["wrong", "wrong-disk2"])
    me.results.equal("the corrected import has kept its image", (images["wrong"]["id"], images["wrong"]["description"]), (first["id"], "for the shop"))


def download_without_ranges(me, *_):
    """A caching proxy may answer the page's request for one byte with the whole image."""
    me.open(me.team.add("large", b"data"))
    me.page.js("""((real) => (window.fetch = (url, init) => init?.headers?.Range
      ? new Response(new ReadableStream({cancel: () => (window.canceled = true)}), {headers: {'x-openstack-request-id': 'req-1'}}) : real(url, init)))(fetch)""")
    me.page.call("Page.setDownloadBehavior", behavior="deny")
    me.does("Download")
    me.sees("The download begins", 60)
    me.check("the page does not read the image itself", me.page.js("window.canceled"))


def slow_line(me, *_):
    """Copies of a long reply would share the line, so that none arrives in time."""
    lib.wait_for(lambda: me.app("app.hosts.length > 1"), 60)
    me.page.js("""((real) => { window.copies = 0;
      const body = () => new ReadableStream({ start: (stream) => void setTimeout(() => stream.close(), 2500) });
      const reply = () => (copies++, new Response(body(), { headers: { 'x-openstack-request-id': 'req-1' } }));
      window.fetch = async (url, init) => (url.endsWith('?slow') ? reply() : real(url, init)); })(fetch)""")
    me.results.equal("a reply that is arriving is not asked of another host too", me.app("app.call('GET', '/v2/images?slow').then(() => copies)"), 1)
    me.page.js("""((real) => { const headers = { 'x-openstack-request-id': 'req-1', 'Content-Type': 'application/json' };
      const body = (parts, signal) => new ReadableStream({ start(stream) {
        const sending = setInterval(() => (parts[0] === null ? 0 : parts.length ? stream.enqueue(new TextEncoder().encode(parts.shift())) : end(() => stream.close())), 300);
        const end = (how) => (clearInterval(sending), how());
        signal.onabort = () => end(() => stream.error(signal.reason)); } });
      const bodies = { trickles: [...'{"parts": 12}'], stalls: ['{', null] };
      window.fetch = async (url, init) => { const parts = bodies[url.split('?')[1]];
        return parts ? new Response(body([...parts], init.signal), { headers }) : real(url, init); }; })(fetch)""")
    outcome = "app.call('GET', '/v2/images?{}', {{ ms: 1500 }}).then((answer) => answer.parts, (error) => error.message)"
    me.results.equal("it may take longer than a host may be silent", me.app(outcome.format("trickles")), 12)
    me.results.equal("but one that stalls is given up", me.app(outcome.format("stalls")), "The hosts run, but the request got no reply.")


def users(me, *_):
    victim = Team(me.cluster, "victim")
    path = f"{V3}/users/{victim.user}/application_credentials"
    victim.call("POST", path, {"application_credential": {"name": "pipeline"}})
    me.page.js("location.hash = '#/users?q=victim'")
    me.does("Disable", "tbody .act")
    me.sees("These are lost: pipeline.")
    me.answer("Cancel")
    me.click("Roles of victim")
    me.click("Revoke member")
    me.sees("These are lost: pipeline.")
    me.picture("recovery-revoke", narrow=True)
    me.page.js("location.hash = '#/users'")
    me.need("!document.querySelector('dialog')")
    me.results.equal("nothing is lost unasked", len(victim.as_admin("GET", path)["application_credentials"]), 1)

    me.page.js("""((real) => { window.sent = 0; window.fetch = async (url, init) => { const reply = await real(url, init);
      if (init?.method === 'POST' && url.endsWith('/users') && !sent++) throw new TypeError('Failed to fetch'); return reply; }; })(fetch)""")
    me.click("New user")
    for name, text in (("name", "carol"), ("password", PASSWORD), ("repeated", PASSWORD)):
        me.fill(f"dialog [name={name}]", text)
    me.page.choose("Project", "victim")
    me.click("Create", "dialog footer")
    me.sees("may have been created without a role", 60)
    me.results.equal("a change without a key is sent once", me.page.js("sent"), 1)
    me.click("Create", "dialog footer")
    me.sees("There is already a user named “carol”", 60)
    me.answer("Cancel")

    me.team.role("PUT", "member")
    me.team.role("DELETE", "admin")
    me.sees("You no longer have the role admin", 60)
    me.check("the hosts are not blamed", "No host answers" not in me.page.text())


def long_list(me, *_):
    """The page does not read more than 2,000 images after each change."""
    offered = Team(me.cluster, "vendor").offer("golden", me.team)
    last = [me.team.add(f"build-{n}") for n in range(2010)][-1]
    me.reload()
    me.sees("2,010 images", 90)
    me.page.js("performance.clearResourceTimings()")
    me.does("Accept", ".offers")
    me.answer("Accept")
    me.check("an accepted image is listed at once", "2,011 images" in me.page.text())
    for image, label, count in ((last, "Hide", "2,010"), (offered, "Decline", "2,009")):
        me.open(image)
        me.does(label)
        if label == "Decline":
            me.answer(label)
        me.sees(f"{count} images")
    me.results.equal("no further page was read", me.page.js("performance.getEntriesByType('resource').filter((e) => /images.*marker=/.test(e.name)).length"), 0)


def hosts_fail(b, cluster, results):
    team, other = Team(cluster, "roaming", "admin"), Team(cluster, "elsewhere")
    team.role("PUT", "member", other.id)
    other.add("of elsewhere")
    me = User(b, team, results, host="host3").enter(choosing=True)
    me.has_all_scripts()
    me.need("performance.getEntriesByType('resource').some((e) => e.name.endsWith('/v1/endpoints'))")
    cluster.kill("host3")
    me.click("Settings", "nav")
    me.sees("delete_delay", 60)
    lib.wait_for(lambda: team.client.create("probe").status == 201, 60)
    me.own_menu("elsewhere")
    me.check("another project opens through another host", me.page.wait(
        "document.querySelector('.who b').innerText === 'elsewhere' && document.querySelector('.list')?.innerText.includes('of elsewhere')", 60))
    me.check("nothing of the first one is left", "probe" not in me.page.text() and "Settings" not in me.page.text())

    cluster.kill("host2")
    me.sees("the hosts have no quorum", 60)
    me.own_menu("Log out")
    me.sees("The login that you left is still valid", 60)
    me.picture("recovery-logout", narrow=True)
    cluster.start("host2", "host3")
    me.check("the page ends it when it can", me.page.wait("sessionStorage.length === 0 && !document.querySelector('.note')", 90))
    results.equal(f"none of its {len(me.tokens)} tokens works", [token for token in me.tokens if team.token_works(token)], [])


def run(folder, source, cluster, results):
    disks = [(name, archives.converted(str(folder), "qcow2")) for name in ("system.qcow2", "data.qcow2")]
    (folder / "vm.tar").write_bytes(archives.tar(*disks))
    (folder / "vm.ova").write_bytes(archives.tar(("vm.ovf", archives.ovf(*dict(disks), disks=2)), *disks))
    with browser.Browser() as b:
        for story in (uploads_after_a_reload, early_cancel, archive_without_descriptor, import_after_a_reload, download_without_ranges, slow_line, users, long_list):
            results.note(story.__name__)
            me = User(b, Team(cluster, story.__name__, "admin" if story is users else "member"), results).enter()
            story(me, folder, source)
            results.equal("no script has failed", [text for text in me.page.complaints if not text.startswith("network:")], [])
            me.page.close()
        hosts_fail(b, cluster, results)


def main():
    if not browser.PROGRAM:
        return lib.skip_all("test_ui_recovery", "Chromium is not installed")
    with tempfile.TemporaryDirectory() as folder, http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Vendor, directory=folder)) as vendor:
        threading.Thread(target=vendor.serve_forever, daemon=True).start()
        body = functools.partial(run, pathlib.Path(folder), f"http://127.0.0.1:{vendor.server_port}")
        return lib.run_test("test_ui_recovery", body, hosts=3, settings={**SETTINGS, "import_ports": str(vendor.server_port)})


if __name__ == "__main__":
    sys.exit(main())
