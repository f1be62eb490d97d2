"""The web UI tells the truth at a glance: about lost data, refused uploads and the hosts, also on a phone. Needs Chromium.

The long form lets axe-core, which npm installs into build/axe, judge each screen.
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import lib
from lib import browser, data_files, ui_uploads
from lib.ui_person import PICTURES, Person

NIGHTLY = {"image_type": "backup", "instance_uuid": "5e3a1c70-41aa-4c1e-9a77-0c2f6e8a4410"}
LOST = 7  # more than the status names
LONG_NAMES = ["Windows Server 2025 Datacenter with SQL Server Enterprise", "customer_portal_production_database_before_migration",
              "erp.application.production.datacenter.example.org", "ubuntu-24.04-server-kubernetescontrolplane-v2", "WINDOWS_SERVER_DATACENTER_EN"]
# The texts in which a line ends between two letters or digits. IDs and commands may break anywhere.
BROKEN_WORDS = r"""[...document.querySelectorAll('h1, th a, th b, th bdi, .preview b')].filter((name) => {
  const [texts, range, letters] = [document.createTreeWalker(name, NodeFilter.SHOW_TEXT), new Range(), []];
  for (let text; (text = texts.nextNode()); ) {
    for (let n = 0; n < text.length; n++) {
      range.setStart(text, n);
      range.setEnd(text, n + 1);
      letters.push(/[a-z\d]/i.test(text.data[n]) ? range.getBoundingClientRect().bottom : NaN);
    }
  }
  return letters.some((bottom, n) => bottom > letters[n - 1] + 8);
}).map((name) => name.textContent)"""


def axe_source(results):
    folder = pathlib.Path(lib.ROOT, "build", "axe")
    script = folder / "node_modules" / "axe-core" / "axe.min.js"
    if not script.exists():
        if not shutil.which("npm"):
            results.skip("axe-core, because npm is not installed")
            return None
        subprocess.run(["npm", "install", "--silent", "--ignore-scripts", "--prefix", folder, "axe-core@4"], check=True)
    return script.read_text(encoding="utf-8")


def look(me, name):
    for width in (360, 1280):
        me.page.look(False, width, 900)
        me.page.picture(os.path.join(PICTURES, f"states-{name}-{width}.png"))
        flaws = me.page.flaws() + me.page.js(BROKEN_WORDS)
        if me.page.js("!!window.axe"):
            flaws += me.page.js("""axe.run({resultTypes: ['violations'], rules: {'label-content-name-mismatch': {enabled: true}}})
              .then((found) => found.violations.flatMap((rule) => rule.nodes.slice(0, 3).map((node) => `${rule.id}: ${node.html}`)))""")
        me.results.equal(f"{name} at {width} pixels has no flaw", flaws, [])


def has_state(me, name, *wanted):
    def shown():
        me.app("app.refresh()")
        return me.page.js(f"[...[...document.querySelectorAll('.list tbody tr')].find((row) => row.innerText.includes('{name}'))?.querySelectorAll('.st') ?? []]"
                          ".filter((state) => state.checkVisibility()).map((state) => state.innerText)")

    me.check(f"{name} shows {', '.join(wanted)}", lib.wait_until(lambda: shown() == list(wanted), 90, 1))


def add(client, name, seed, **fields):
    """The data is raw, so it is refused as any other format."""
    image = client.create(name, **fields).json()["id"]
    client.upload(image, lib.Noise(seed, 8192))
    return image


def stock(cluster, admin, demo):
    lost = [add(demo, "shop-disk", 1), add(admin, "secret", 2), *(add(demo, f"db-nightly-{n}", 3 + n, **NIGHTLY) for n in range(LOST)), add(demo, "twin", 1)]
    cluster.settle()
    for name in cluster.names():
        for path in data_files.files(cluster, name, "chunks"):
            os.unlink(path)
    cluster.run_tessera("host1", "image", "verify", "--all")
    add(demo, "db-nightly-8", 20, disk_format="qcow2", **NIGHTLY)
    demo.create("db-nightly-9", **NIGHTLY)
    demo.create("empty")
    add(admin, "offered", 20, disk_format="qcow2", visibility="public")
    for name in LONG_NAMES:
        add(demo, name, 21)
    return lost, add(demo, "refused", 20, disk_format="qcow2")


def states(me, demo, lost, refused):
    for width in (360, 1280):
        me.page.look(False, width, 900)
        has_state(me, "db-nightly", f"Data lost: {LOST}", "Upload failed: 1")
        for name, state in {"shop-disk": "Data lost", "twin": "Data lost", "refused": "Upload failed", "empty": "No data yet", "offered": "No data yet"}.items():
            has_state(me, name, state)
    me.check("another project's image is not named", lost[1] not in str(demo.call("GET", "/v1/image-faults").json()))
    me.page.choose("Status", "Data lost")
    me.sees(f"{LOST + 2} of ")
    me.click("Clear filters")
    me.click("shop-disk")
    me.sees("No host has all of this image’s data")
    look(me, "lost")
    me.click("Close")
    add(demo, "the same file", 1)
    demo.patch(refused, [{"op": "replace", "path": "/disk_format", "value": "raw"}])
    demo.upload(refused, lib.Noise(20, 8192))
    for name in ("shop-disk", "refused"):
        has_state(me, name, "Ready")


def refused_in_pieces(me):
    with tempfile.NamedTemporaryFile(suffix=".img") as file:
        ui_uploads.write_file(file.name, 8192)
        ui_uploads.choose_files(me.page, file.name)
        me.page.fill("Name", "in-pieces")
        me.page.choose("Format", "qcow2")
        me.click("Upload", "dialog footer")
        me.sees("Give up", 60)
    has_state(me, "in-pieces", "Upload failed")


def screens(me):
    has_state(me, "in-pieces", "Upload failed")
    look(me, "images")
    me.page.fill("Search images", "db-nightly")
    look(me, "series")
    me.click("Clear filters")
    me.click("Select all")
    me.click("Delete…")
    me.sees("in all")
    look(me, "question")
    me.click("Cancel")
    me.click(LONG_NAMES[1])
    me.sees("MD5")
    look(me, "panel")
    for screen, text in {"Projects": "demo", "Activity": "in-pieces", "Users": "demo", "Settings": "delete_delay", "Health": "DATA_LOST"}.items():
        me.click(screen, "nav")
        me.page.wait(f"document.title.startsWith('{screen}') && !document.querySelector('.bone')", 60)
        me.sees(text, 60)
        me.page.js("scrollTo(0, 0)")
        look(me, screen.lower())
    me.results.equal("the lost images share one card", me.page.js("[...document.querySelectorAll('.iss .code')].map((code) => code.innerText)").count("DATA_LOST"), 1)


def hosts_in_sight(me):
    me.click("Health", "nav")
    me.sees("Finish the setup", 60)
    look(me, "hosts")
    rows = me.page.js("[...document.querySelectorAll('.stack tbody th')].filter((cell) => cell.getBoundingClientRect().bottom < 800).map((cell) => cell.innerText.split('\\n'))")
    me.results.equal("the hosts and their addresses are on the first screen", sorted(rows), [[host["name"], host["api_url"].split("//")[1]] for host in me.cluster.hosts()])
    me.click("Images", "nav")


def run(cluster, results):
    axe = lib.LONG and axe_source(results)
    with lib.Client(cluster, "host1") as admin, lib.Client(cluster, "host1", "demo") as demo, browser.Browser() as b:
        operator, tenant = Person(b, cluster, results), Person(b, cluster, results, host="host2")
        for me, account in ((operator, "admin"), (tenant, "demo")):
            me.log_in_as(account)
            if axe:
                me.check("axe-core is loaded", me.page.js(axe + ";!!window.axe"))
        hosts_in_sight(operator)
        states(tenant, demo, *stock(cluster, admin, demo))
        refused_in_pieces(tenant)
        tenant.close()
        screens(operator)
        operator.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_states", run, hosts=3) if browser.PROGRAM else lib.skip_all("test_ui_states", "Chromium is not installed"))
