"""Types the examples of the operator's pages on machines with systemd, and compares the output with what the pages show (transcripts.py).
One cluster lives through all of them: it is installed, maintained, broken and restored. An example that no step here types is a failure.

After a change of a command's output, `REWRITE=1 tests/scenario/run manual` writes the new output into the pages. Read the difference
afterwards, because the text around an example may speak of it."""
import contextlib
import os
import re
import traceback

import lib
from lib import debian, privileges, stop_script, transcripts
from lib.example_machines import Room

SLOW = True
REWRITE = os.environ.get("REWRITE", "") not in ("", "0")
PAGES = ("install.md", "upgrades.md", "operations.md", "hosts.md", "two-hosts.md", "endpoint.md", "disks.md", "backup.md", "restore.md", "recovery.md",
         "debugging.md")
# These commands only look, so they are repeated until the hosts have noticed what the step before has done.
LOOKING = re.compile(r"curl |tessera (status|doctor|ok-to-stop|orphans$|\S+ (list|show|status|verify))")
LOOK_SECONDS = 12 if REWRITE else 120


class Reader:
    """Somebody who types what the pages show."""

    def __init__(self, room, results):
        self.room, self.results = room, results
        self.pages = {name: transcripts.Page(name) for name in PAGES}
        self.values = {}  # what stands in the place of TOKEN and INDEX
        self.password, self.login = "", {}

    def follows(self, page, heading, examples=1, code=0):
        """Types the next examples under a heading. Their commands must exit with @code."""
        for _ in range(examples):
            if not self.pages[page].examples.get(heading):
                raise lib.ClusterFailure(f"docs/{page} has no further example under {heading!r}")
            for command in self.pages[page].examples[heading].pop(0):
                self.types(self.pages[page], command, code)

    def types(self, page, command, expected_code):
        line = re.sub(r"\b(TOKEN|INDEX)\b", lambda name: self.values[name[0]], command.line)
        code, said = None, ""

        def as_on_the_page():
            nonlocal code, said
            code, said = self.room[command.machine].type(self.login.get(command.machine, "") + line)
            return code == expected_code and transcripts.agree(command.output, transcripts.as_shown(said))

        def looks_right():
            if as_on_the_page():
                return True
            host1_leads(self.room)
            return False

        same = lib.wait_until(looks_right, LOOK_SECONDS, 1) if LOOKING.match(line) else as_on_the_page()
        what, printed = f"{page.name}:{command.at + 1}: {command.machine}# {command.line[:70]}", transcripts.as_shown(said)
        if code != expected_code:
            raise lib.ClusterFailure(f"{what}: exit code {code}: {said}")
        if REWRITE and not same:
            page.replace_output(command, printed)
            self.results.note(f"rewritten: {what}")
        else:
            self.results.check(what, same, "" if same else "\n".join(["it prints", *printed, "but the page shows", *command.output]))
        self.remember(command, said)

    def remember(self, command, said):
        if "token create" in command.line:
            self.values["TOKEN"] = said.strip()
        if index := re.search(r"--recover (\d+)", said):
            self.values["INDEX"] = index[1]
        if password := re.search(r"password of user admin: (\S+)", said):
            self.password = password[1]
        if command.line.startswith(". "):  # each command has a shell of its own
            self.login[command.machine] = f"{self.login.get(command.machine, '')}{command.line}; "


def host1_leads(room):
    """The examples show host1 as the leader and with the virtual IP. On a busy machine these roles may wander, so this asks for them back."""
    status = room["host1"].status()
    if not status.get("leader"):
        return False
    if status["leader"] != "host1":
        room["host1"].type("tessera leader transfer host1")
    elif room["host1"].type("tessera admin-endpoint show")[1].startswith("host1,"):
        return True
    else:
        room["host1"].type("tessera admin-endpoint move host1")
    return False


def settle(room):
    """Until the cluster is at rest, and all hosts that can have a vote have it."""
    def all_vote():
        hosts = room["host1"].status()["hosts"]
        return sum(host["raft_role"] == "voter" for host in hosts) == min(len(hosts), 3)
    lib.wait_for(lambda: all_vote() and host1_leads(room), 120, 0.5)
    lib.settle(room["host1"].socket)


def await_warning(machine, code):
    lib.wait_for(lambda: code in {warning["code"] for warning in machine.status()["warnings"]}, 120, 0.3)


def await_down(machine, name):
    lib.wait_for(lambda: any(host["name"] == name and host["state"] == "down" for host in machine.status()["hosts"]), 120, 0.3)


def make_disk_file(machine, name):
    machine.must(f"head -c 1000000 /dev/urandom >raw; qemu-img convert -O qcow2 raw {name}.qcow2")


def upload(machine, name):
    make_disk_file(machine, name)
    machine.must(f"tessera image upload {name}.qcow2 --name {name} --public")


def mount_backups(machine, disk):
    machine.plug_in(disk, "/dev/sdz")
    machine.must("blkid /dev/sdz || mkfs.ext4 -q /dev/sdz; mkdir /srv/backups; mount /dev/sdz /srv/backups")


# ---- the life of the cluster -------------------------------------------------------------------------

def install(reader, room, backup_disk):
    room.new("host1", "host2", "host3", "host4")
    mount_backups(room["host1"], backup_disk)
    reader.follows("install.md", "2. Create the cluster on the first host")
    reader.follows("install.md", "3. Let the other hosts join", 2)
    reader.follows("install.md", "4. Protect the images from mistakes")
    reader.follows("backup.md", "Making backups", 2)
    settle(room)
    reader.follows("install.md", "5. Check the result")

    reader.follows("install.md", "Connecting a client")
    client = room.machines["client"] = room["host4"]  # it is in no cluster yet
    for path in ("/operator/openrc", "/etc/ssl/tessera.pem"):
        client.write(path, room["host1"].must(f"cat {path}") + "\n")
    make_disk_file(client, "debian-12")
    reader.login["client"] = f"export OS_PASSWORD={reader.password}; "
    reader.follows("install.md", "Connecting a client")


def back_up(reader, room):
    for name in ("rocky-9", "ubuntu-24.04", "alpine-3"):
        upload(room["host1"], name)
    reader.follows("backup.md", "Making a backup now")
    for heading in ("Verifying", "Retention", "Moving images to another cluster"):
        reader.follows("backup.md", heading)


def maintain(reader, room):
    settle(room)
    reader.follows("upgrades.md", "Upgrading a cluster")
    reader.follows("hosts.md", "What the steps do")
    room["host2"].write("/operator/stop-host", "reboot() { echo reboots; }\n" + stop_script.text())  # the container would end instead
    said = room["host2"].must("sh stop-host")
    reader.results.check("the steps of a stop get to the reboot", said.endswith("reboots"), said)
    room["host2"].type("reboot")
    reader.follows("hosts.md", "Stopping a host")


def troubleshoot(reader, room):
    four = room["host4"]
    four.must("systemctl stop tesserad; echo 'log_levl = debug' >>/etc/tessera/tesserad.conf; ! systemctl start tesserad")
    reader.follows("debugging.md", "Where to begin", code=1)
    four.must("sed -i /log_levl/d /etc/tessera/tesserad.conf; systemctl start tesserad")
    reader.follows("debugging.md", "A host does not respond")


def change_disks(reader, room):
    two, three = room["host2"], room["host3"]
    two.plug_in(room.disk(), "/dev/sdb")
    reader.follows("disks.md", "Adding a disk", 2)
    two.must("umount -l /srv/disk2")
    await_warning(two, "DISK_GONE")
    two.plug_in(room.disk(), "/dev/sdc")
    reader.follows("disks.md", "One of several image disks", 4)
    reader.follows("disks.md", "Retiring a disk")

    three.plug_in(room.disk(), "/dev/sdb")
    three.must("systemctl stop tesserad; mkfs.ext4 -q /dev/sdb; mount /dev/sdb /var/lib/tessera/blobs")
    reader.follows("disks.md", "The only image disk")
    reader.follows("disks.md", "Checking the data", 2)


def lose_images(reader, room):
    one = room["host1"]
    one.must("tessera image delete debian-12 --yes")
    reader.follows("restore.md", "From the deleted images")
    one.must("tessera image delete debian-12 --yes; tessera image purge debian-12 --yes")
    reader.follows("restore.md", "From a backup", 3)

    chunk = one.must("sha256sum alpine-3.qcow2").split()[0]
    for name in ("host1", "host2", "host3"):
        room[name].must(f"rm /var/lib/tessera/blobs/chunks/*/{chunk}*")
    reader.follows("restore.md", "Bringing back lost image data")


def rebalance(room):
    """Whether a drain of host4 would then copy something. The command leaves out a host that is silent at that moment, and ends before
    the surplus replicas are deleted."""
    room["host1"].must("tessera rebalance --yes")
    settle(room)
    return room["host1"].get("/v1/hosts/host4/drain").get("copies")


def change_hosts(reader, room):
    settle(room)
    reader.follows("hosts.md", "Adding a host")
    settle(room)
    lib.wait_for(lambda: rebalance(room), 120, 1)
    reader.follows("hosts.md", "Retiring a host")
    reader.follows("operations.md", "Jobs")
    reader.follows("hosts.md", "Retiring a host", 2)
    await_down(room["host1"], "host4")
    reader.follows("hosts.md", "Retiring a host")

    room["host1"].must("tessera backup schedule --without-secrets")  # this also makes the backup that is restored later
    settle(room)
    room["host3"].crash()
    reader.follows("operations.md", "Checking the cluster")
    reader.follows("hosts.md", "When the answer is no", code=1)
    room.new("host3")
    reader.follows("hosts.md", "Replacing a dead host")
    settle(room)
    reader.follows("recovery.md", "Resetting a host")
    await_down(room["host1"], "host3")
    reader.follows("recovery.md", "Resetting a host")


def lose_quorum(reader, room):
    one = room["host1"]
    one.must("tessera backup schedule --off")
    settle(room)
    room["host2"].crash()
    room["host3"].crash()
    reader.follows("recovery.md", "Most voters are lost for good", 2)
    await_down(one, "host2")
    await_down(one, "host3")
    reader.follows("recovery.md", "Most voters are lost for good")

    one.must("tessera backup create older.backup")
    upload(one, "newer")
    one.must("tessera host reset --yes; tessera restore older.backup")
    reader.follows("restore.md", "Orphans after a restore")


def lose_everything(reader, room, backup_disk):
    room.switch_off("host1", "host2", "host3")
    room.new("host4")
    mount_backups(room["host4"], backup_disk)
    reader.follows("restore.md", "Testing a backup with a drill")
    room.switch_off("host4")

    room.new("host1", "host2")
    mount_backups(room["host1"], backup_disk)
    reader.follows("restore.md", "Onto empty hosts", 2)
    reader.follows("restore.md", "After a restore", 2)
    settle(room)
    reader.follows("restore.md", "After a restore")


def live_with_two_hosts(reader, room):
    reader.follows("two-hosts.md", "Setting it up", 2)
    room["host1"].must("tessera config unset virtual_ip")
    settle(room)
    reader.follows("endpoint.md", "Setting it up")
    reader.follows("endpoint.md", "Moving it")
    lib.settle(room["host1"].socket)
    room["host2"].crash()
    reader.follows("two-hosts.md", "Taking over by hand", 3)
    room["host2"].must("ip link set eth0 up")
    reader.follows("two-hosts.md", "Taking over by hand")


def story(reader, room):
    backup_disk = room.disk()
    install(reader, room, backup_disk)
    back_up(reader, room)
    maintain(reader, room)
    troubleshoot(reader, room)
    change_disks(reader, room)
    lose_images(reader, room)
    change_hosts(reader, room)
    lose_quorum(reader, room)
    lose_everything(reader, room, backup_disk)
    live_with_two_hosts(reader, room)
    reader.results.equal("every example was typed", [(page.name, heading) for page in reader.pages.values()
                                                     for heading, left in page.examples.items() if left], [])


def comparison(results):
    shown = ["host1  up  11.7 GiB  2026-03-02T08:14:07Z", "...", "3 hosts, term 2"]
    results.check("ids, times, sizes and left-out lines may differ", transcripts.agree(shown, ["host1 up 900 MiB 2027-01-01T00:00:00Z", "a", "b", "3 hosts, term 7"]))
    for what, printed in (("a word", [shown[0].replace("up", "down"), shown[2]]), ("a count", [shown[0], "2 hosts, term 2"]),
                          ("a further line", [*shown, "NO_QUORUM"]), ("a missing line", shown[:1])):
        results.check(f"{what} is noticed", not transcripts.agree(shown, printed))


def main():
    if missing := debian.unavailable("qemu-img") or privileges.missing("loop", "networks"):
        return lib.skip_all("manual", missing)
    results = lib.Results("manual")
    comparison(results)
    with contextlib.ExitStack() as stack:
        room = Room(stack)
        reader = Reader(room, results)
        try:
            story(reader, room)
        except Exception as error:  # pylint: disable=broad-except
            traceback.print_exc()
            results.check("no exception", False, repr(error))
        for page in reader.pages.values():
            page.save()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
