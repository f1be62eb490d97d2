"""An operator's first hour with nothing but the command. The operator forms a cluster by typing what the program suggests, uploads an
image, sets up the first tenant, makes a backup as the manual says, and restarts and retires a host."""
import os
import pathlib
import re
import urllib.request

import lib
from lib import manual, remedy
from lib.operator_site import Site


def typed(site, line, name="host1"):
    return site.type(name, manual.Step(line, ""))


def form(site, results, disk):
    for number in (1, 2, 3):
        site.install(number)
    new = remedy.on(site, "host1", "status")
    results.equal("status fails on a new host", (new.returncode, new.stdout), (4, ""))
    said = remedy.follow(site, results, "If this host is new", new.stderr, "host1", only="tessera cluster init").stdout
    site.trust("host1", said)
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=site.tls()))
    with browser.open(re.search(r"web UI: (\S+)", said)[1], timeout=30) as page:
        results.equal("init prints the address of the web UI", page.headers.get_content_type(), "text/html")
    remedy.follow(site, results, "Next steps:", said, "host1", only="tessera config")
    image = remedy.follow(site, results, "Next steps:", said, "host1", only="tessera image", FILE=str(disk)).stdout.split()[-1]
    site.healthy("host1")
    remedy.follow(site, results, "Next steps:", said, "host2", "host1", only="tessera cluster")
    remedy.follow(site, results, "If this host is new", remedy.on(site, "host3", "status").stderr, "host3", "host1",
                  only=("tessera cluster token", "tessera cluster join"))
    typed(site, "tessera config set replicas 2")
    site.healthy("host1")
    return image


def first_tenant(site, results, disk):
    folder = pathlib.Path(site.dir)
    (folder / "password").write_text("correct horse\n")
    typed(site, "tessera project create web")
    typed(site, f"tessera user create ann --project web --password-file {folder}/password")
    typed(site, "tessera quota set web image_size_total=10G image_count_total=1")
    (folder / "openrc").write_text(typed(site, f"tessera openrc --project web --user ann --ca-file {folder}/ca.pem"))
    first, second = (remedy.run("bash", "-c", f". ./openrc && tessera image upload {disk} --name {name}", cwd=folder,
                                env={"PATH": f"{lib.BIN}:{os.defpath}", "OS_PASSWORD": "correct horse"}) for name in ("one", "two"))
    results.check("the tenant uploads with the RC file", first.returncode == 0, first.stderr)
    results.check("and the quota holds", second.returncode == 3, second.stderr)
    results.check("the events name the tenant", lib.wait_until(lambda: " ann" in typed(site, "tessera event list --about images"), 20, 0.5))


def back_up(site, results):
    folder = pathlib.Path(site.dir, "backups")
    refused = remedy.on(site, "host1", "backup", "create", folder / "deeper", "--keep", "1")
    results.check("a missing parent is not created", refused.returncode == 1 and not folder.exists(), refused.stderr.strip())
    site.type("host1", manual.command("backup.md", "tessera backup create /srv/backups"), {"/srv/backups": str(folder)})
    (backup,) = folder.glob("*.backup")
    results.equal("the new directory is private", folder.stat().st_mode & 0o777, 0o700)
    results.equal("the backup has both images", site.tessera("host1", "backup", "show", str(backup))["images"], 2)
    typed(site, f"tessera backup create {site.dir}/weekly/")
    results.equal("a slash at the end means a directory", len(list(folder.parent.glob("weekly/*.backup"))), 1)


def maintain(site, results):
    results.check("host3 may be stopped", lib.wait_until(lambda: remedy.on(site, "host1", "ok-to-stop", "host3").returncode == 0, 60, 0.3))
    typed(site, "tessera host maintenance host3 on")
    site.machines["host3"].stop()
    site.machines["host3"].start()
    site.await_ready()
    typed(site, "tessera host maintenance host3 off")
    site.healthy("host1")
    typed(site, "tessera scrub start")
    typed(site, "tessera drain host2")
    typed(site, "tessera host remove host2 --force --yes")
    site.machines.pop("host2").stop()
    results.check("the host is gone from the list", "host2" not in typed(site, "tessera host list"))


def main():
    results = lib.Results("an operator's first hour")
    with Site(results) as site:
        disk, copy = pathlib.Path(site.dir, "disk.raw"), pathlib.Path(site.dir, "copy.raw")
        disk.write_bytes(bytes(lib.Body(1, lib.MIB)))
        image = form(site, results, disk)
        first_tenant(site, results, disk)
        back_up(site, results)
        maintain(site, results)
        typed(site, f"tessera image download {image} --file {copy}", "host3")
        results.check("the first image is intact", copy.read_bytes() == disk.read_bytes())
        if results.failed:
            site.keep_logs()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
