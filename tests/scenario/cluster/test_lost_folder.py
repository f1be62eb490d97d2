"""A host whose log or store is deleted while it runs acknowledges no more changes, and loses nothing (docs/disks.md)."""
import shutil

from lib import machines


def only_host(site, results):
    host, = site.cluster(1)
    image = host.upload(1)
    shutil.rmtree(host.data / "raft")
    shutil.rmtree(host.data / "meta")
    results.check("the status names the folder", "was deleted from data_dir" in host.warns("DISK_ERRORS"))
    results.equal("changes are refused", host.call("POST", "/v2/images", {"name": "late"}).status, 503)
    backup = host.backup("backup", "--with-secrets")
    host.reset().start().must("restore", backup)
    results.check("a backup from the open store brings the image back", host.serves(image))


def one_of_three(site, results):
    one, two, three = hosts = site.cluster(3)
    for folder in ("meta", "raft"):
        shutil.rmtree(three.data / folder)
        results.check(f"the status names {folder}/", f"{folder} was deleted" in three.warns("DISK_ERRORS"))
        one.ready(), two.ready()
        image = one.upload(len(folder) + ord(folder[0]))
        three.stop().start()
        results.check("after a restart the host votes and serves again", machines.await_voters(*hosts) and three.serves(image))


if __name__ == "__main__":
    raise SystemExit(machines.run("lost_folder", only_host, one_of_three))
