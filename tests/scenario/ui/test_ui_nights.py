"""Among 40 servers with 30 nights each, an administrator finds one Tuesday, undeletes it, and finds the project that fills the disks. Needs Chromium."""
import concurrent.futures
import os
import sys

import lib
from lib import browser
from lib.ui_person import PICTURES, Person

LONG_ONLY = True
SERVERS, NIGHTS = 40, 30
TUESDAY = "db01-nightly of Tue 26 Mar 2024 02:17"


def stock(cluster, number):
    """Each server has "db01" in its ID, and the first one in its name."""
    server, disk = f"{number:08x}-db01-4000-8000-{number:012x}", os.urandom(8192)
    with lib.Client(cluster, "host1") as admin, lib.Client(cluster, "host1", "demo") as demo:
        for night in range(1, NIGHTS + 1):
            image = demo.create(f"web{number:02}-nightly" if number else "db01-nightly", image_type="backup", instance_uuid=server,
                                tags=["weekly"] * (night % 7 == 0)).json()["id"]
            made = f"2024-03-{night:02}T02:17:00Z"
            assert demo.upload(image, disk).status == 204
            assert admin.call("PUT", f"/v1/images/{image}/origin", {"from": "test", "created_at": made, "updated_at": made}).status == 204
    return server


def click(me, label):
    me.check(f"there is “{label}”", me.page.wait(f"(it => it && !it.click())(document.querySelector('[aria-label=\"{label}\"]'))", 60))


def look(me, name, text):
    for width in (390, 1280):
        me.page.look(False, width, 850)
        me.sees(text, 60)
        me.page.picture(os.path.join(PICTURES, f"nights-{name}-{width}.png"))
        me.results.equal(f"{name} at {width} pixels has no flaw", me.page.flaws(), [])


def groups(me, server):
    page = me.page
    me.sees("1,201 images", 60)
    me.results.equal("each server has one row, and another owner's image its own", page.js("+document.querySelector('.list').ariaRowCount"), 1 + SERVERS + 1)
    look(me, "servers", "30 backups, newest")
    page.fill("Search images", server)
    me.sees("31 of 1,201")
    page.fill("Search images", "weekly web0")
    click(me, "Select 4 backups of web07-nightly")
    me.sees("4 selected")
    click(me, "web07-nightly, 4 backups")
    click(me, "Select web07-nightly of Thu 7 Mar 2024 02:17")
    me.sees("3 selected")


def one_night(me, admin):
    page = me.page
    page.fill("Search images", "db01")
    me.sees("30 of 1,201")
    look(me, "found", "Tue 26 Mar 2024 02:17")
    click(me, "Select all")
    page.press("Delete…")
    look(me, "question", "This frees about 8.0 KiB for each replica, but only after a purge")
    page.press("Delete")
    me.check("the nights are deleted", page.wait("!document.querySelector('dialog')", 120))
    click(me, "Deleted images")
    click(me, "db01-nightly, 30 backups")
    click(me, f"Select {TUESDAY}")
    look(me, "deleted", "Created Tue 26 Mar 2024 02:17")
    page.press("Undelete")
    me.sees("1 image undeleted", 60)
    back = admin.call("GET", "/v2/images?name=db01-nightly").json()["images"]
    me.results.equal("four actions have brought Tuesday back", [image["created_at"] for image in back], ["2024-03-26T02:17:00Z"])


def run(cluster, results):
    cluster.run_tessera("host1", "config", "set", "delete_delay", "7d").check_returncode()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        servers = list(pool.map(lambda number: stock(cluster, number), range(SERVERS)))
    with lib.Client(cluster, "host1") as admin, browser.Browser() as b:
        admin.upload(admin.create("copy", image_type="snapshot", instance_uuid=servers[5]).json()["id"], lib.Noise(1, 2 * lib.MIB))
        me = Person(b, cluster, results)
        me.page.call("Emulation.setTimezoneOverride", timezoneId="UTC")
        me.log_in_as("admin")
        groups(me, servers[5])
        one_night(me, admin)
        assert admin.call("PUT", "/v1/quotas/default", {"limits": {"image_size_total": 500_000, "image_count_total": 5000}}).status == 200
        me.page.js("location.hash = '#/projects'")
        look(me, "projects", "320 KiB")
        results.equal("the project that fills the disks is first, although its images are smaller", me.page.js("document.querySelector('tbody th b').innerText"), "admin")
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_nights", run, hosts=1) if browser.PROGRAM else lib.skip_all("test_ui_nights", "Chromium is not installed"))
