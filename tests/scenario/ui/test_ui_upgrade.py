"""During an upgrade the page may turn to a host of 2.1.0. That cannot roll back or inspect a file, and removes a
member from one version only. Needs Chromium."""
import sys

import lib
from lib import browser, machines, releases
from lib.ui_person import Person
from lib.ui_tenants import PASSWORD
from lib.ui_uploads import choose_files
from lib.ui_versions import asks


def publish(host, seed):
    image, _ = host.upload(seed)
    assert host.call("POST", f"/v1/images/{image}/replace?name=app&visibility=shared").status == 200
    return image


def host_of_the_previous_release(site, results):
    old, new = site.machine().start(releases.release()), site.machine().start()
    (old.dir / "password").write_text(PASSWORD, encoding="utf-8")
    old.must("cluster", "init", "--admin-password-file", old.dir / "password")
    new.join(old)
    machines.await_voters(old, new)
    versions = [publish(old, 1)]
    assert old.call("POST", f"/v2/images/{versions[0]}/members", {"member": "partner"}).status == 200
    versions.append(publish(old, 2))
    with browser.Browser() as b:
        me = Person(b, None, results, url=f"https://127.0.0.1:{new.ports[0]}")
        me.log_in("admin", PASSWORD)
        me.has_all_scripts()
        me.check("the page knows both hosts", lib.wait_until(lambda: me.app("app.hosts.length") == 2, 60))
        me.page.call("Network.enable")
        me.page.call("Network.setBlockedURLs", urls=[f"*:{new.ports[0]}/*"])
        me.page.js(f"location.hash = '#/images/{versions[1]}'")
        me.click("Roll back", "aside")
        asks(me, f"127.0.0.1:{old.ports[0]} runs an earlier release")
        me.picture("upgrade-rollback")
        me.click("Close", "dialog")
        me.click("Share", "aside")
        me.click("Stop sharing")
        asks(me, "It has no members")
        me.click("Done", "dialog")
        me.page.wait("!document.querySelector('dialog')")
        (old.dir / "saved.img").write_text("<html>Please log in</html>", encoding="utf-8")
        choose_files(me.page, str(old.dir / "saved.img"))
        asks(me, "runs an earlier release of Tessera, and cannot check this file")
        me.check("the file cannot be sent", me.page.js("!document.querySelector('dialog [name=name]')"))
    left = [old.call("GET", f"/v2/images/{image}/members").json()["members"] for image in versions]
    results.equal("the page closes the other versions itself", left, [[], []])


if __name__ == "__main__":
    sys.exit(machines.run("test_ui_upgrade", host_of_the_previous_release) if browser.PROGRAM
             else lib.skip_all("test_ui_upgrade", "Chromium is not installed"))
