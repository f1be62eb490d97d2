"""An operator's first hour and a tenant's day with the page alone, by keyboard. The API only stands in for other people,
and confirms what the page did. Pictures of each screen, also as on a phone, are left in build/ui."""
import functools
import http.server
import json
import pathlib
import subprocess
import sys
import tempfile
import threading
import urllib.parse

import lib
from lib import browser
from lib.ui_person import Person, image_named

LONG_ONLY = True
LONG = "ubuntu_24.04_server_cloudimg_amd64_hardened_with_nvidia_drivers_20261201"
PUBLIC = {"ubuntu-24.04-server": "ubuntu 24.04", "debian-13-genericcloud": "debian 13", "rocky-9-genericcloud": "rocky 9", "fedora-43-cloud": "fedora 43"}
NAMES = "[...document.querySelectorAll('.list tbody th a')].map((a) => a.innerText).sort()"
OVER = threading.Event()


class Source(http.server.SimpleHTTPRequestHandler):
    """Serves a folder, and one download that does not end before the test does."""

    def log_message(self, *_):
        pass

    def do_GET(self):
        if "endless" not in self.path:
            super().do_GET()
            return
        self.send_response(200)
        self.send_header("Content-Length", str(8 * lib.MIB))
        self.end_headers()
        self.wfile.write(b"\1" * lib.MIB)
        OVER.wait(300)


def dialog(me, *buttons):
    for button in buttons:
        me.page.press(button)
    me.page.wait("!!document.querySelector('dialog[open]')")


def finish(me, button):
    me.page.press(button)
    me.check(f"“{button}” closes the dialog", me.page.wait("!document.querySelector('dialog')", 30))


def go(me, screen, text):
    me.page.press(screen, back=True)
    me.sees(text)


def lists(me, names):
    me.check(f"the list is {names}", me.page.wait(f"{NAMES}.join() === {json.dumps(','.join(sorted(names)))}", 30))


def logs_in(api, user, password):
    identity = {"methods": ["password"], "password": {"user": {"name": user, "password": password, "domain": {"id": "default"}}}}
    return api.call("POST", "/identity/v3/auth/tokens", {"auth": {"identity": identity}}, token=False).status == 201


def project_ids(api):
    return {p["name"]: p["id"] for p in api.call("GET", "/identity/v3/projects").json()["projects"]}


# ---- the operator -------------------------------------------------------------------------------------

def first_tenant(me, api):
    page = me.page
    go(me, "Projects", "Default quota")
    for name in ("web", "research"):
        dialog(me, "New project")
        page.fill("Name", name)
        finish(me, "Create")
    dialog(me, "Quota of web")
    page.fill("Stored images", "ten")
    page.key("Enter")
    me.sees("is not a size")
    page.fill("Stored images", "10G")
    page.fill("Number of images", "20")
    me.picture("day-quota", narrow=True)
    finish(me, "Save")
    me.results.equal("the quota", api.call("GET", "/v1/quotas/web").json()["quota"]["own"], {"image_size_total": 10240, "image_count_total": 20})
    me.picture("day-projects", narrow=True)
    go(me, "Users", "New user")
    dialog(me, "New user")
    for label, text in (("Name", "ann"), ("Password", "first-secret"), ("Repeat", "first-secret")):
        page.fill(label, text)
    page.choose("Project", "web")
    me.picture("day-new-user", narrow=True)
    finish(me, "Create")
    me.sees("member on web")
    me.picture("day-users", narrow=True)


def look_around(me):
    page = me.page
    go(me, "Images", "Any owner")
    me.sees("9 images, ")
    me.picture("day-all-images", narrow=True)
    page.choose("Owner", "admin")
    lists(me, PUBLIC)
    go(me, "Activity", "Import of endless")
    me.picture("day-activity", narrow=True)
    dialog(me, "Cancel import of endless")
    finish(me, "Cancel job")
    me.sees("Canceled")
    page.fill("Search events", "ann")
    page.choose("Kind", "Users and projects")
    me.check("events are filtered", page.wait("((all) => all.length && all.every((e) => /ann/.test(e.innerText) && !/Image/.test(e.innerText)))([...document.querySelectorAll('.ev li')])"))
    go(me, "Health", "Received from clients")
    me.picture("day-health", narrow=True)
    dialog(me, "Add a host")
    me.sees("tessera cluster join")
    finish(me, "Done")
    dialog(me, "Scrub…")
    finish(me, "Start scrub")
    for host in me.cluster.names():
        with lib.Client(me.cluster, host) as client:
            received = sum(s["bytes_in"] for s in client.call("GET", "/v1/history").json()["samples"])
        me.check(f"{host} has counted the 13 MiB of uploads once", 13 * lib.MIB < received < 20 * lib.MIB, str(received))


def steer_a_drain(me):
    """The drain lasts, because it waits for a host in maintenance."""
    go(me, "Health", "Stored data")
    dialog(me, "Actions for host2", "Maintenance…")
    finish(me, "Begin maintenance")
    dialog(me, "Drain host3")
    me.sees("To drain it")
    me.page.press("Drain host3")
    me.sees("Stop draining")
    finish(me, "Close")
    go(me, "Activity", "Drain of host3")
    me.page.press("Pause drain")
    me.sees("Paused")
    me.page.press("Resume drain")
    me.check("the drain is resumed", me.page.wait("!document.querySelector('table').innerText.includes('Paused')"))
    dialog(me, "Cancel drain")
    finish(me, "Cancel job")
    me.check("no host drains", not any(h.get("drain") for h in me.cluster.status("host1")["hosts"]))


def tenant_leaves(me, api):
    page = me.page
    go(me, "Users", "member on web")
    dialog(me, "Roles of ann")
    page.choose("Project", "research")
    page.choose("Role", "reader")
    page.press("Grant")
    me.sees("reader on research")
    me.picture("day-roles", narrow=True)
    page.press("Revoke member on web")
    me.sees("There are none at present.")
    me.click("Revoke", "dialog:last-of-type footer")
    me.check("the role is revoked", page.wait("!document.body.innerText.includes('member on web')"))
    finish(me, "Done")
    dialog(me, "Actions for ann", "Set password")
    page.fill("New password", "third-secret")
    page.fill("Repeat", "third-secret")
    finish(me, "Set password")
    me.check("the password is set", logs_in(api, "ann", "third-secret"))
    page.press("Actions for ann")
    page.press("Disable")
    me.click("Disable", "dialog footer")
    me.check("a disabled user cannot log in", page.sees("Disabled") and not logs_in(api, "ann", "third-secret"))
    dialog(me, "Actions for ann", "Delete…")
    finish(me, "Delete")
    go(me, "Projects", "Default quota")
    offered = api.create("offered to research").json()["id"]
    api.call("POST", f"/v2/images/{offered}/members", {"member": project_ids(api)["research"]})
    dialog(me, "Actions for research", "Delete…")
    me.check("the question names the share that ends", page.sees("Its share of 2 images ends: offered to research,"))
    finish(me, "Delete")
    api.delete(offered)
    me.check("user and project are gone", "research" not in project_ids(api) and not api.call("GET", "/identity/v3/users?name=ann").json()["users"])


# ---- the tenant ---------------------------------------------------------------------------------------

def arrive(me, api):
    page = me.page
    me.log_in("ann", "first-secret")
    me.sees("of 10.0 GiB")
    dialog(me, "Default / web", "Change password")
    for label, text in (("Current", "wrong"), ("New password", "second-secret"), ("Repeat", "second-secret")):
        page.fill(label, text)
    page.key("Enter")
    me.sees("The current password is wrong.")
    page.fill("Current", "first-secret")
    finish(me, "Change password")
    me.check("the new password works", logs_in(api, "ann", "second-secret"))
    go(me, "Projects", project_ids(api)["web"])
    go(me, "Images", "Upload image")


def upload_and_edit(me, disk):
    page = me.page
    dialog(me, "Upload image")
    page.choose_file("dialog input[type=file]", str(disk))
    me.sees("Read from the file")
    page.fill("Name", LONG)
    finish(me, "Upload")
    me.sees(f"{LONG} is ready", 60)
    page.press(LONG)
    me.sees("Virtual size")
    dialog(me, "Edit…")
    page.fill("Minimum disk", "20")
    page.fill("Minimum RAM", "2048")
    page.press("Add")
    page.fill("Property", "hw_qemu_guest_agent")
    page.fill("Value of hw", "yes")
    me.picture("day-edit", narrow=True)
    finish(me, "Save")
    me.sees("2048 MiB")
    image = image_named(me.cluster, LONG)
    me.results.equal("the edit is stored", [image[k] for k in ("min_disk", "min_ram", "hw_qemu_guest_agent")], [20, 2048, "yes"])
    page.press("More actions")
    page.press("Protect")
    me.sees("It cannot be deleted")
    me.picture("day-image", narrow=True)


def share(me, api):
    page, other = me.page, project_ids(api)["research"]
    dialog(me, "Share…")
    page.fill("Project", "research")
    page.key("Enter")
    me.sees("is neither a project ID")
    image = image_named(me.cluster, LONG)
    me.results.equal("a refused name changes nothing", image["visibility"], "private")
    page.fill("Project", other)
    page.key("Enter")
    me.sees("not answered yet")
    me.results.equal("the member", [m["member_id"] for m in api.call("GET", f"/v2/images/{image['id']}/members").json()["members"]], [other])
    me.picture("day-share", narrow=True)
    finish(me, "Done")


def link(me, api, disk):
    page = me.page
    dialog(me, "Link…")
    page.press("Create link")
    if me.sees("Revoke"):
        path = urllib.parse.urlsplit(page.js("document.getElementById('link').innerText")).path
        me.check("the link gives the file without a login", api.call("GET", path, token=False).data == disk.read_bytes())
        me.picture("day-link", narrow=True)
        page.press("Revoke")
        me.check("a revoked link gives nothing", page.wait("!document.getElementById('link')") and api.call("GET", path, token=False).status == 404)
    finish(me, "Done")


def import_url(me, url):
    dialog(me, "Import from URL")
    me.page.fill("URL", url)
    me.page.key("Enter")


def put_right(me, source):
    """An import fails, and a colleague's qcow2 was declared raw."""
    page = me.page
    page.key("Escape")
    import_url(me, f"{source}/alpine-3.22.qcow2")
    me.sees("Dismiss", 30)
    me.click("Dismiss", ".up")
    me.picture("day-images", narrow=True)
    page.choose("Status", "Failed")
    lists(me, ["alpine-3.22"])
    page.press("alpine-3.22")
    me.sees("404")
    dialog(me, "Retry import")
    me.results.equal("the URL is filled in", page.js("document.activeElement.value"), f"{source}/alpine-3.22.qcow2")
    me.picture("day-retry", narrow=True)
    page.fill("URL", f"{source}/disk.qcow2")
    finish(me, "Import")
    me.check("the second import works", page.wait("document.querySelector('.facts').innerText.includes('Ready')", 40))
    page.press("Close")
    page.choose("Status", "Wrong format")
    lists(me, ["build-runner"])
    page.press("build-runner")
    me.sees("No guest can boot it")
    me.picture("day-wrong-format", narrow=True)
    page.press("Set format to qcow2")
    lists(me, [])
    me.results.equal("the format", image_named(me.cluster, "build-runner")["disk_format"], "qcow2")
    page.press("Close")
    page.press("Clear filters")


def clean_up(me):
    page = me.page
    page.tab_to("Select all")
    page.key(" ")
    me.sees("5 selected")
    dialog(me, "Delete…")
    me.sees("Delete 4 images?")
    me.picture("day-delete", narrow=True)
    finish(me, "Delete")
    lists(me, [LONG, *PUBLIC])


def colleagues(api, disk):
    for seed, (name, system) in enumerate(PUBLIC.items()):
        distro, version = system.split()
        api.upload(api.create(name, visibility="public", os_distro=distro, os_version=version).json()["id"], lib.Body(seed, 3 * lib.MIB))
    web = project_ids(api)["web"]
    api.upload(api.create("shop-db-before-upgrade", owner=web, image_type="snapshot", instance_name="shop-db").json()["id"], lib.Body(9, lib.MIB))
    image = api.create("build-runner", owner=web).json()["id"]
    api.call("PUT", f"/v2/images/{image}/file", disk.read_bytes(), {"Content-Type": "application/octet-stream"})


def run(cluster, results, disk):
    source = f"http://127.0.0.1:{cluster.settings['import_ports']}"
    with browser.Browser() as b, lib.Client(cluster, "host1") as api:
        operator = Person(b, cluster, results)
        operator.log_in_as("admin")
        first_tenant(operator, api)
        colleagues(api, disk)
        tenant = Person(b, cluster, results, host="host2")
        arrive(tenant, api)
        upload_and_edit(tenant, disk)
        share(tenant, api)
        link(tenant, api, disk)
        put_right(tenant, source)
        import_url(tenant, f"{source}/endless.raw")
        tenant.page.wait("!document.querySelector('dialog')")
        look_around(operator)
        tenant.sees("Dismiss", 30)
        tenant.click("Dismiss", ".up")
        clean_up(tenant)
        tenant.page.complaints = [c for c in tenant.page.complaints if "401" not in c]  # the wrong password
        tenant.close()
        api.close()  # the connection has been idle for long
        tenant_leaves(operator, api)
        steer_a_drain(operator)
        operator.close()


def main():
    if not browser.PROGRAM:
        print("test_ui_day: Chromium is not installed (tools/install-deps --test)")
        return 1
    with tempfile.TemporaryDirectory() as folder:
        disk = pathlib.Path(folder, "disk.qcow2")
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", disk, "1G"], check=True)
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Source, directory=folder))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        settings = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(server.server_port)}
        try:
            return lib.run_test("test_ui_day", functools.partial(run, disk=disk), hosts=3, settings=settings)
        finally:
            OVER.set()


if __name__ == "__main__":
    sys.exit(main())
