"""What VMware exports becomes one image for each disk, with devices that fit together, by the command and by an import alike.
test_vmware_cloud.py boots such images."""
import gzip
import hashlib
import http.server
import json
import os
import pathlib
import threading

import lib
from lib import archives, remedy
from lib.archives import export, tar, vsphere
from lib.samples import converted, raw_disk
from lib.upload_routes import Routes, Vendor

DISKS = [(f"vm-{n}.vmdk", raw_disk()[:-1] + bytes([n])) for n in (1, 2, 3)]
NAMES = [name for name, _ in DISKS]
SUMS = [hashlib.md5(data).hexdigest() for _, data in DISKS]
# The descriptor, what the user gives, and all that the image must then have.
MACHINES = (
    ({}, "", "os_type=linux os_distro=ubuntu hw_firmware_type=uefi hw_machine_type=q35 hw_disk_bus=sata hw_vif_model=virtio"),
    ({"system": "windows11_64Guest", "controller": (20, "vmware.nvme.controller"), "secure": True, "tpm": True}, "",
     "os_type=windows os_distro=windows os_version=11 hw_firmware_type=uefi hw_machine_type=q35 hw_disk_bus=sata hw_vif_model=e1000e "
     "hw_video_model=vga os_secure_boot=required hw_tpm_version=2.0 hw_tpm_model=tpm-crb"),
    ({"system": "winXPProGuest", "firmware": "bios", "controller": (6, "buslogic"), "card": "PCNet32"}, "",
     "os_type=windows os_distro=windows os_version=XP hw_firmware_type=bios hw_machine_type=pc hw_disk_bus=ide hw_vif_model=rtl8139 hw_video_model=vga"),
    ({"system": "centos7_64Guest", "controller": (5, "PIIX4"), "card": "E1000"}, "",
     "os_type=linux os_distro=centos os_version=7 hw_firmware_type=uefi hw_machine_type=q35 hw_disk_bus=sata hw_vif_model=e1000"),
    ({"system": "otherGuest", "firmware": "bios", "controller": (6, "virtio"), "secure": True}, "",
     "hw_firmware_type=bios hw_disk_bus=scsi hw_scsi_model=virtio-scsi hw_vif_model=vmxnet3"),
    ({"system": "otherGuest", "firmware": "bios", "controller": (5, "")}, "hw_machine_type=pc-q35-7.2", "hw_firmware_type=bios hw_disk_bus=sata hw_vif_model=vmxnet3"),
    ({"system": "rhel9_64Guest", "secure": True}, "hw_firmware_type=bios os_distro=rocky", "os_type=linux hw_disk_bus=sata hw_vif_model=virtio"),
    ({"secure": True}, "hw_firmware_type=efi", "os_type=linux os_distro=ubuntu hw_machine_type=q35 hw_disk_bus=sata hw_vif_model=virtio os_secure_boot=required"),
    ({"system": "arm-ubuntu64Guest"}, "", "os_type=linux os_distro=ubuntu hw_firmware_type=uefi hw_architecture=aarch64"),
    ({}, "hw_disk_bus=scsi os_type=windows", "hw_firmware_type=uefi hw_machine_type=q35 hw_scsi_model=virtio-scsi hw_vif_model=e1000 hw_video_model=vga"))


def pairs(text):
    return dict(word.split("=") for word in text.split())


def devices(image):
    return {key: value for key, value in image.items() if key.startswith(("hw_", "os_type", "os_distro", "os_version", "os_secure"))}


def upload(routes, source, *options, data=b""):
    """(exit code, the images, what was said). The images are deleted."""
    code, out, said = routes.tessera("image", "upload", str(source), *options, data=data)
    images = [routes.client.show(image).json() for image in out.split()]
    for image in images:
        routes.client.delete(image["id"])
    return code, images, said


def sources(routes, files):
    """An OVA, its URL, the folder, and its descriptor."""
    folder = pathlib.Path(routes.path + ".export")
    folder.mkdir(exist_ok=True)
    for old in folder.iterdir():
        old.unlink()
    for name, data in files:
        (folder / name).write_bytes(data)
    Vendor.files["vm.ova"] = tar(*files)
    pathlib.Path(routes.path).write_bytes(tar(*files))
    return (routes.path, "--unpack"), (f"{routes.web}/vm.ova", "--unpack"), (folder,), (folder / "vm.ovf",)


def check_devices(results, routes):
    for machine, given, wanted in MACHINES:
        ova = tar(*export(DISKS[:1], vsphere(NAMES[:1], **machine)))
        options = [word for pair in given.split() for word in ("--property", pair)]
        (own, said), (hosts, _) = routes.file(ova, None, "--unpack", *options), routes.url(ova, "raw", pairs(given), unpack=True)
        results.equal(f"{machine} {given}", devices(own), pairs(f"{given} {wanted}"))
        results.equal("a host sets the same", devices(hosts), devices(own))
        results.equal("and notes the same", hosts["tessera_import_notes"], own["tessera_import_notes"])
        results.check("the command says it", all(word in said for word in (*wanted.split(), "dropped: the drives for CDs")), said)
        for image in (own, hosts):
            routes.client.delete(image["id"])


def check_old_descriptor(results, routes):
    descriptor = vsphere(NAMES[:1]).replace(b"<OperatingSystemSection", b'<Section xsi:type="ovf:OperatingSystemSection_Type"')
    images = upload(routes, "-", "--unpack", data=tar(*export(DISKS[:1], descriptor)))[1]
    results.equal("OVF 0.9 names the system too", [i.get("os_distro") for i in images], ["ubuntu"])


def check_arm_of_virtualbox(results, routes):
    for system, platform, wanted in (("Ubuntu_arm64", "", "aarch64"), ("Other", "ARM", "aarch64"), ("ArchLinux_64", "x86", None)):
        machine = f'<vbox:OSType>{system}</vbox:OSType><vbox:Machine><Platform architecture="{platform}"/></vbox:Machine></VirtualSystem>'
        descriptor = vsphere(NAMES[:1], system="").replace(b"</VirtualSystem>", machine.encode())
        image, = upload(routes, "-", "--unpack", data=tar(*export(DISKS[:1], descriptor)))[1]
        results.equal(f"VirtualBox's {system} {platform}: the architecture", image.get("hw_architecture"), wanted)
        results.equal("only a PC gets devices", "hw_disk_bus" in image, wanted is None)


def check_empty_disk(results, routes):
    descriptor = archives.ovf(NAMES[0]).replace(b'diskId="blank"', b'diskId="blank" ovf:capacity="100" ovf:capacityAllocationUnits="byte * 2^30"')
    code, _, said = upload(routes, "-", "--unpack", data=tar(*export(DISKS[:1], descriptor)))
    results.check("an empty disk is dropped with its size", code == 0 and "disks without data (100 GiB)" in said, said)


def check_all_disks(results, routes):
    packed = gzip.compress(DISKS[0][1], 1)
    files = [("vm-1.vmdk.gz", packed), *archives.chunks(*DISKS[1], 400_000), DISKS[2]]
    descriptor = vsphere([("vm-1.vmdk.gz", {"compression": "gzip", "size": len(packed)}), (NAMES[1], {"chunkSize": 400_000}), NAMES[2]], boots=2)
    for source in sources(routes, export(files, descriptor)):
        _, images, said = upload(routes, *source, "--name", "vm", "--min-disk", "40")
        results.equal("only the server needs the minimum", [i["min_disk"] for i in images], [40, 0, 0])
        results.equal(f"{os.path.basename(source[0])}: the disk that boots comes first", [(i["name"], i["checksum"]) for i in images],
                      [("vm", SUMS[2]), ("vm-disk2", SUMS[0]), ("vm-disk3", SUMS[1])])
        results.check("the manifest covers them", "not verified" not in said, said)
        results.equal("only that has devices", [bool(devices(i)) for i in images], [True, False, False])
        results.check("the command says which boots", images and f"vm-3.vmdk is the image vm ({images[0]['id']}), which boots" in said, said)


def check_one_disk(results, routes):
    files = export(DISKS, vsphere(NAMES))
    for source in sources(routes, files)[:3]:
        for disk in ("2", "vm-2.vmdk"):
            results.equal(f"--disk {disk}", [i["checksum"] for i in upload(routes, source[0], "--disk", disk)[1]], SUMS[1:2])
        code, _, said = upload(routes, source[0], "--disk", "4")
        results.check("a disk that is not there", code and "no such disk: 1 is vm-1.vmdk (boots), 2 is vm-2.vmdk" in said, said)
    code, _, said = upload(routes, "-", "--unpack", data=tar(*files))
    results.check("a pipe is read only once, so it needs --disk", code == 3 and "3 is vm-3.vmdk. Name one with --disk" in said, said)
    for name, data, disk, wanted in (("a late descriptor", tar(*sorted(files)), "3", SUMS[2:]), ("no descriptor, a name", tar(*DISKS), NAMES[2], SUMS[2:]),
                                     ("no descriptor, a number", tar(*DISKS), "1", []), ("no archive", DISKS[0][1], "2", []),
                                     ("a late descriptor with another order", tar(*DISKS, ("vm.ovf", vsphere(NAMES, boots=1))), "1", [])):
        results.equal(name, [i["checksum"] for i in upload(routes, "-", "--disk", disk, data=data)[1]], wanted)


def check_import(results, routes):
    Vendor.files["vm.ova"] = tar(*export(DISKS[:2], vsphere(NAMES[:2])))
    image, method = routes.new("raw"), {"name": "web-download", "uri": f"{routes.web}/vm.ova", "unpack": True}
    for disk in (2, "", "x" * 256):
        said = routes.imported(image, "import", {"method": {**method, "disk": disk}})[1]
        results.check("a malformed disk gets 400", said.startswith("400"), said)
    said = routes.imported(image, "import", {"method": method})[1]
    results.check("the task names the disks", "2 is vm-2.vmdk" in said, said)
    listed = [{"disk": "1", "file": NAMES[0], "boots": True, "this": False}, {"disk": "2", "file": NAMES[1], "boots": False, "this": False}]
    results.equal("and so does the image", json.loads(routes.client.show(image).json()["tessera_disks"]), listed)
    active = routes.imported(image, "import", {"method": {**method, "disk": "2"}})[0]
    results.equal("the next import takes one", active["checksum"], SUMS[1])
    results.equal("and marks it", [disk["this"] for disk in json.loads(active["tessera_disks"])], [False, True])
    routes.client.delete(image)


def check_failures(results, routes):
    page = (NAMES[1], b"<html>Please log in")
    for source in sources(routes, export([DISKS[0], page], vsphere(NAMES[:2]))):
        code, _, said = upload(routes, *source)
        results.check("a bad second disk fails the whole", code and "disk 2 has failed" in said, said)
    files = export(DISKS[:1], vsphere(NAMES[:1]))
    for words, spoiled in (("is damaged", [*files[:2], (NAMES[0], DISKS[1][1])]), ("missing", files[:2]),
                           ("vm-1.vmdk, which is empty", [files[0], (NAMES[0], b"")])):
        code, _, said = upload(routes, *sources(routes, spoiled)[2])
        results.check(f"a folder's disk {words}", code == 3 and words in said, said)
    results.equal("nothing is left behind", routes.client.list("limit=1000"), [])


def check_folders(results, routes):
    bare = [("vm.ovf", vsphere(NAMES[:1])), DISKS[0]]
    wrong = f"{hashlib.sha256(DISKS[1][1]).hexdigest()}  {NAMES[0]}\n".encode()
    # Another file, the refusal, and whether the descriptor alone is taken.
    for more, words, taken in ((("SHA256SUMS", wrong), "is damaged", False), ((NAMES[0] + ".sha256", wrong), "is damaged", False),
                               (("vm.mf.txt", wrong), "is damaged", False), (("vm.ova", tar(*bare)), "upload only the .ovf", True),
                               (("README", wrong), "is damaged", True), (DISKS[1], "upload only the .ovf", True),
                               (("vm-1-000001-sesparse.vmdk", archives.SESPARSE), "VMware snapshot", True)):
        ova, _, folder, descriptor = sources(routes, [*bare, more])
        for source in (ova, folder):
            code, _, said = upload(routes, *source)
            results.check(f"{more[0]} in {os.path.basename(source[0])}", code == 3 and words in said, said)
        results.equal(f"{more[0]} beside a descriptor", [(i["name"], i["checksum"]) for i in upload(routes, *descriptor)[1]], [("vm", SUMS[0])] * taken)
    for name in ("vm.ovf", "vm.mf", NAMES[0]):
        folder, elsewhere = sources(routes, export(DISKS[:1], bare[0][1]))[2][0], routes.path + ".elsewhere"
        (folder / name).rename(elsewhere)
        (folder / name).symlink_to(elsewhere)
        code, _, said = upload(routes, folder)
        results.check(f"{name} as a link", code and f"{name} is only a link" in said, said)
    ova, _, folder, _ = sources(routes, [("vm.vmx", b'firmware = "efi"\n'), DISKS[0]])
    for source, wanted in ((ova, 0), (folder, 1)):
        code, _, said = upload(routes, *source)
        results.check("a .vmx leads to ovftool", code == wanted and "ovftool" in said, said)


def check_boot_order(results, routes):
    second = b"<Item><rasd:Address>1</rasd:Address><rasd:InstanceID>7</rasd:InstanceID><rasd:ResourceType>6</rasd:ResourceType></Item>"
    moved = vsphere(NAMES).replace(b"Parent>3</rasd:Parent", b"Parent>7</rasd:Parent", 1)  # the disks are scsi1:0, scsi0:1 and scsi0:2
    for order, boots in (("", 1), ("scsi0:2", 2), ("sata0:0,SCSI1:0,scsi0:2", 0), ("scsi0:21", 1)):
        setting = f'<vmw:ExtraConfig vmw:key="bios.hddOrder" vmw:value="{order}"/>'.encode()
        ova = tar(*export(DISKS, moved.replace(b"<VirtualHardwareSection>", b"<VirtualHardwareSection>" + second + setting)))
        results.equal(f"two controllers, hddOrder={order}", [i["checksum"] for i in upload(routes, "-", "--disk", "1", data=ova)[1]], [SUMS[boots]])


def check_warnings(results, routes):
    descriptor = vsphere([(NAMES[0], {"size": 40 << 30})]).replace(b"</References>", b'<File ovf:href="vm.nvram" ovf:id="n"/></References>')
    for source in sources(routes, export(DISKS[:1], descriptor)):
        code, _, said = upload(routes, *source)
        results.check("a wrong size and no .nvram", code == 0 and "wrong size for vm-1.vmdk" in said and "warning: vm.nvram is missing" in said, said)
    for name, data, words in (("a.vmdk", archives.SESPARSE, "VMware snapshot"), ("a-ctk.vmdk", bytes(4096), "changed blocks"),
                              ("a-delta.vmdk", bytes(4096), "VMware snapshot"), ("a-digest.vmdk", bytes(4096), "read cache")):
        path = pathlib.Path(routes.path).with_name(name)
        path.write_bytes(data)
        code, _, said = upload(routes, path)
        results.check(f"{words}: no raw disk", code == 3 and words in said, said)
        results.equal("unless the user says so", upload(routes, path, "--disk-format", "raw")[0], 0)
    for data in (archives.SESPARSE, b"COWD".ljust(4096, b"\0")):
        code, _, said = upload(routes, "-", "--name", "piped", data=data)
        results.check("a snapshot in a pipe", code == 3 and "VMware snapshot" in said and "OVF template" in said, said)
    image, said = routes.file(DISKS[0][1], None, "--property", "hw_firmware_type=efi", "--property", "os_type=Linux")
    results.check("upload warns of a value that Nova rejects", image and said.count("Nova rejects") == 1 and "bios, uefi" in said, said)
    code, _, said = routes.tessera("image", "set", image["id"], "--property", "hw_disk_bus=nvme", "--property", "hypervisor_type=esxi",
                                   "--property", "img_config_drive=yes", "--property", "img_hv_type=QEMU")
    results.check("and so does set", code == 0 and "Nova rejects hw_disk_bus=nvme" in said and said.count("Nova rejects") == 3, said)


def check_doubts(results, routes):
    one, two = vsphere(NAMES[:1], firmware="bios"), vsphere(NAMES[:2])
    machine = one[one.index(b"<VirtualSystem "):]
    vapp = two[:two.index(b"<VirtualSystem ")] + machine.replace(b"</Envelope>", machine.replace(b"/disk0", b"/disk1"))
    for files, options, words in (([("vm.ovf", one), ("vm.mf", b""), DISKS[0]], (), "vm-1.vmdk is not verified"),
                                  ([*export(DISKS[:1], two), DISKS[1]], (), "vm-2.vmdk is not verified"),
                                  (export(DISKS[:1], one), ("--property", "os_secure_boot=required"), "os_secure_boot=required needs UEFI"),
                                  (export(DISKS[:2], vapp), (), "the export is a vApp with 2 machines")):
        code, _, said = upload(routes, *sources(routes, files)[2], *options)
        results.check(words, code == 0 and f"warning: {words}" in said, said)
    Vendor.files["vm.ovf"] = one
    for name, options, words in (("vm.ova", (), "add --unpack"), ("vm.ovf", (), "upload that folder"), ("vm.ovf", ("--unpack",), "their folder")):
        code, _, said = upload(routes, f"{routes.web}/{name}", *options)
        results.check(f"the URL of {name} {options}", code and words in said, said)


def check_declared_raw(cluster, results, routes):
    """As by `openstack image create --import`."""
    vmdk = converted(cluster.dir, "vmdk", "-o", "subformat=streamOptimized")
    files, unsafe = (export([(NAMES[0], data)], vsphere(NAMES[:1])) for data in (vmdk, vmdk.replace(b"streamOptimized", b"vmfsPassthrough")))
    cluster.tessera("host1", "config", "set", "import_decompress", "yes")
    for target, wanted in (("none", {"disk_format": "vmdk", "size": len(vmdk)}), ("qcow2", {"disk_format": "qcow2"}),
                           ("raw", {"disk_format": "raw", "checksum": hashlib.md5(raw_disk()).hexdigest()})):
        cluster.tessera("host1", "config", "set", "import_convert", target)
        wanted.update(virtual_size=lib.MIB, hw_firmware_type="uefi", tessera_data_is=None)
        for route in (routes.staged, routes.url):
            image, said = route(tar(*files), "raw", checksum=hashlib.sha256(tar(*files)).hexdigest())
            results.equal(f"{route.__name__}, import_convert = {target}", {key: image.get(key) for key in wanted} if image else said, wanted)
        for data, words in ((archives.zipped(*files), "--disk-format vmdk"), (tar(*unsafe), "failed safety checks")):
            image, said = routes.staged(data, "raw")
            results.check(f"a refusal names {words}", image is None and words in said, said)


def check_remedies(cluster, results, routes):
    descriptor = vsphere(NAMES[:1])
    ova, _, folder, _ = sources(routes, export(DISKS[:1], descriptor))
    for path in (ova[0], folder[0], folder[0] / NAMES[0]):
        code, _, said = routes.tessera("image", "import", str(path))
        results.equal("image import takes no export of VMware", code, 1)
        remedy.follow(cluster, results, "only Tessera's own exports", said, "host1", PATH=str(path))
    Vendor.files["vm.ovf"] = descriptor
    said = upload(routes, f"{routes.web}/vm.ovf", "--unpack")[2]
    remedy.follow(cluster, results, "only a descriptor. Pack it", said, "host1", FOLDER=str(folder[0]))


def body(cluster, results):
    with lib.Client(cluster, cluster.names()[0]) as client:
        for check in (check_devices, check_old_descriptor, check_arm_of_virtualbox, check_empty_disk, check_all_disks, check_one_disk, check_import,
                      check_failures, check_folders, check_boot_order, check_warnings, check_doubts):
            check(results, Routes(cluster, client))
        check_remedies(cluster, results, Routes(cluster, client))
        check_declared_raw(cluster, results, Routes(cluster, client))


if __name__ == "__main__":
    SERVER = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Vendor)
    SERVER.handle_error = lambda *_: None  # a host hangs up when it refuses the data
    threading.Thread(target=SERVER.serve_forever, daemon=True).start()
    SETTINGS = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(SERVER.server_address[1])}
    raise SystemExit(lib.run_test("test_vmware", body, hosts=1, settings=SETTINGS))
