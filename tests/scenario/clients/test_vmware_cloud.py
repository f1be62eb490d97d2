"""A BIOS guest and a UEFI guest boot in a real Nova from OVAs with VMware's controllers. The command uploads one, and the web UI the other.
Their VMDKs have a footer, as real exports do, and Cinder makes a volume from each way of uploading. Nova's own parser judges the properties that Tessera sets, offers and warns of."""
import json
import os
import pathlib
import re
import subprocess
import sys

import lib
from lib import archives, browser, clients, cloud, guest, producers, real_nova, ui_uploads
from lib.real_keystone import RealKeystone

LONG_ONLY = True
SYSTEMS = ("windows2019srvNext_64Guest", "windows7Server64Guest", "winNetStandardGuest", "win98Guest", "dosGuest", "rhel5Guest", "sles15_64Guest",
           "freebsd13_64Guest", "vmwarePhoton64Guest", "otherGuest")
CONTROLLERS = ((6, "VirtualSCSI"), (5, "PIIX4"), (6, "virtio"), (20, "vmware.nvme.controller"))
NEWER = {("hw_vif_model", "igb"), ("architecture", "riscv64")}  # than Debian 12's Nova
PARSER = """
import json, sys
from nova.objects.image_meta import ImageMetaProps
def accepts(properties):
    try:
        return bool(ImageMetaProps.from_dict(properties))
    except ValueError:
        return False
choices = {key: list(getattr(field._type, "_valid_values", None) or ()) for key, field in ImageMetaProps.fields.items() if key[:3] in ("hw_", "os_")}
print(json.dumps([[accepts(one) for one in json.load(sys.stdin)], choices]))
"""


def ask_nova(images):
    """(whether it accepts each, {property: its values})"""
    return json.loads(subprocess.run([clients.PYTHON, "-c", PARSER], input=json.dumps(images), capture_output=True, text=True, check=True).stdout)


def tessera(stack, *words):
    return subprocess.run([os.path.join(lib.BIN, "tessera"), "image", *words], env=stack.environment(), capture_output=True, text=True, check=True)


def write_ova(stack, write_disk, disks=1, **machine):
    raw, ova = (pathlib.Path(stack.cluster.dir, name) for name in ("guest.raw", "vm.ova"))
    write_disk(raw)
    files = [(f"vm-{n + 1}.vmdk", producers.vsphere(raw.read_bytes())) for n in range(disks)]
    ova.write_bytes(archives.tar(*archives.export(files, archives.vsphere([name for name, _ in files], **machine))))
    return str(ova)


def check_volume(stack, results, how, image):
    """The image is of the last OVA that was written."""
    disk = pathlib.Path(stack.cluster.dir, "guest.raw").read_bytes()
    with open(stack.cinder.file(stack.available(stack.volume(image))), "rb") as volume:
        results.check(f"Cinder makes a volume with the guest's disk from an OVA that came by {how}", volume.read(len(disk)) == disk)


def check_boots(stack, results):
    nova = stack.nova
    nova.call("POST", "/flavors", {"flavor": {"id": "uefi", "name": "uefi", "ram": 256, "vcpus": 1, "disk": 1}}, stack.keystone.admin_token())
    servers = {}  # none is Windows, for which Nova turns on features of Hyper-V that need KVM
    for name, machine in (("SATA", {"system": "rhel9_64Guest", "controller": (6, "lsilogicsas"), "disks": 2}),
                          ("IDE", {"system": "dosGuest", "controller": (6, "buslogic")})):
        ova = write_ova(stack, guest.write_disk, firmware="bios", **machine)
        uploaded = tessera(stack, "upload", ova, "--unpack").stdout.split()[0]
        servers[f"a BIOS guest from the command boots on {name}"] = nova.create(uploaded)
    check_volume(stack, results, "the command", uploaded)
    report = ui_uploads.upload_ova(stack.url, cloud.USER, cloud.PASSWORD, write_ova(stack, guest.write_uefi_disk), "from-page", cloud.PROJECT)
    results.check("the page says what was set", "hw_disk_bus=sata" in report, report)
    image, = stack.ask("GET", "/v2/images?name=from-page").json()["images"]
    check_volume(stack, results, "the page", image["id"])
    servers["a UEFI guest from the page boots"] = nova.create(image["id"], flavor="uefi")
    for name, server in servers.items():
        results.equal(name, nova.boots(server), 1)
        nova.delete(server)
    server = nova.create(tessera(stack, "upload", write_ova(stack, guest.write_uefi_disk, secure=True), "--unpack").stdout.strip(), flavor="uefi")
    nova.settle(server)
    said = nova.wait("the firmware decides", lambda: re.search(r"Access Denied|boot 01", nova.act(server, "os-getConsoleOutput", {})["output"]))
    results.equal("with Secure Boot, the firmware finds the unsigned guest and refuses it", said[0], "Access Denied")
    nova.delete(server)


def check_properties(stack, results):
    images = []
    for n, system in enumerate(SYSTEMS * 2):
        uefi = n >= len(SYSTEMS)
        ova = write_ova(stack, guest.write_disk, system=system, firmware="efi" if uefi else "bios", controller=CONTROLLERS[n % 4],
                        card=("VmxNet3", "PCNet32", "E1000E")[n % 3], secure=uefi, tpm=uefi)
        images.append(json.loads(tessera(stack, "upload", ova, "--unpack", "-o", "json").stdout))
    offered = [{key: value} for space in stack.ask("GET", "/v2/metadefs/namespaces").json()["namespaces"]
               for key, about in stack.ask("GET", f"/v2/metadefs/namespaces/{space['namespace']}").json().get("properties", {}).items()
               for value in about.get("enum", ()) if (key, value) not in NEWER]
    accepted, choices = ask_nova(images + offered)
    results.check("the catalog offers values", {"hw_disk_bus": "sata"} in offered, len(offered))
    results.equal("Nova accepts all that Tessera sets or offers", [one for one, good in zip(images + offered, accepted) if not good], [])
    tried = [(key, value) for key, values in choices.items() if values for value in (*values, values[0].upper(), "efi")]
    said = ""
    for n in range(max(map(len, choices.values())) + 2):  # each call has one value of each property
        pairs = [pair for key in choices for pair in [pair for pair in tried if pair[0] == key][n:n + 1]]
        said += tessera(stack, "set", images[0]["id"], *(word for pair in pairs for word in ("--property", "=".join(pair)))).stderr
    warned = [pair for pair in tried if f"Nova rejects {'='.join(pair)}," in said]
    results.equal("the command warns of what Nova rejects, and of nothing else", warned,
                  [pair for pair, good in zip(tried, ask_nova([dict([pair]) for pair in tried])[0]) if not good])


def main():
    why = real_nova.unavailable()
    if not why and not (browser.PROGRAM and clients.version_of("ovmf")):
        why = "chromium or ovmf: not installed (tools/install-deps --test --long)"
    if why:
        return lib.skip_all("vmware_cloud", why)
    with RealKeystone(cloud.TOKEN_SECONDS) as keystone:
        def test(cluster, results):
            with cloud.Cloud(cluster, keystone, volumes=True) as stack:
                check_boots(stack, results)
                check_properties(stack, results)

        keystone.service_user()
        return lib.run_test("vmware_cloud", test, hosts=1, settings=keystone.settings())


if __name__ == "__main__":
    sys.exit(main())
