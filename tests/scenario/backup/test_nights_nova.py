"""`openstack server backup create --rotate 3` with a real Nova, while a host is killed. The last backup boots after the loss of all hosts,
and so does the copy of an early one, which the rotation has spared."""
import os
import pathlib
import shutil
import sys

import lib
from lib import cloud, nights

LONG_ONLY = True


def backups(stack, server):
    return [image["id"] for image in stack.ask("GET", f"/v2/images?instance_uuid={server}&sort=created_at:asc").json()["images"]]


def lose_and_restore(lab, folder):
    first, *others = lab.members
    lab.kill(*lab.names())
    for member in lab.members:
        shutil.rmtree(os.path.join(member.folder, "data"))
        os.mkdir(os.path.join(member.folder, "data"), 0o700)
    lab.start(*lab.names())
    lab.must(first.name, "restore", folder)
    shutil.copyfile(os.path.join(first.folder, "data", "certs", "ca.pem"), os.path.join(lab.dir, "ca.pem"))
    for member in others:
        lab.must(member.name, "cluster", "join", lab.must(first.name, "cluster", "token", "create")["token"])
    lab.await_ready()


def test(lab, results):
    folder, made = pathlib.Path(lab.dir, "backups"), []
    nights.turn_on(nights.operator(lab))
    with cloud.Cloud(lab, lab.keystone) as stack:
        server = stack.nova.create(stack.image(8))
        results.equal("a guest boots", stack.nova.boots(server), 1)
        for night in range(5):
            made.append(stack.nova.act(server, "createBackup", {"name": f"night-{night}", "backup_type": "daily", "rotation": 3})["image_id"])
            if night == 2:
                victim = next(name for name in reversed(lab.names()) if name != lab.leader())
                lab.kill(victim)
            stack.stored(made[-1])
            stack.nova.settle(server)
            if night == 1:
                owner = stack.ask("GET", f"/v2/images/{made[-1]}").json()["owner"]
                template = lab.must("host1", "image", "copy", made[-1], "--name", "template", "--owner", owner)["id"]
            if night == 3:
                lab.start(victim)
                lab.await_ready()
            stack.nova.act(server, "reboot", {"type": "HARD"})
            results.equal("the guest has written to its disk", stack.nova.wait("its next boot", lambda n=night: stack.nova.boots(server) == n + 2), True)
        results.check("Nova keeps the last three", lib.wait_until(lambda: backups(stack, server) == made[2:], 60), str(backups(stack, server)))
        results.check("which share their blocks", lab.status("host1")["image_data"].get("sharing_images", 0) >= 3)
        results.equal("Nova spares the copy of one that it has deleted", stack.ask("GET", f"/v2/images/{template}").json().get("status"), "active")
        stack.nova.delete(server)
        lab.must("host2", "backup", "create", folder, "--data", "--init")
        lose_and_restore(lab, folder)
        results.equal("the last one boots after a restore, with the guest's state", stack.nova.boots(stack.nova.create(made[-1])), 6)
        results.equal("the copy boots with the state of its night", stack.nova.boots(stack.nova.create(template)), 3)


if __name__ == "__main__":
    why = cloud.unavailable()
    sys.exit(lib.skip_all("nights_nova", why) if why else lib.run_test("nights_nova", test, cloud.Lab))
