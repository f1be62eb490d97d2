"""Debian's Nova, Cinder and qemu-img judge disks of every format, as their usual producers write them. Tessera must warn of each disk that
one of them refuses, and take every other one without a word. What its remedies make of a disk, all three must accept."""
import collections
import json
import pathlib
import subprocess

import lib
from lib import archives, clients, producers
from lib.producers import replaced
from lib.samples import converted, raw_disk
from lib.upload_routes import Routes

SLOW = True
Disk = collections.namedtuple("Disk", "data format")
QEMU_NAMES = {"vhd": "vpc", "ploop": "parallels", "iso": "raw", "gpt": "raw", "ami": "raw"}


def exported_disks():
    raw = raw_disk()
    return {"vSphere": producers.vsphere(raw), "VirtualBox": producers.virtualbox(raw),
            "VirtualBox, with an umlaut": producers.virtualbox(raw, "büro"), "Xen Orchestra": producers.xen_orchestra(raw)}


def all_disks(folder):
    def qemu(disk_format, *options):
        return Disk(converted(folder, QEMU_NAMES.get(disk_format, disk_format), *options), disk_format)

    raw, sparse, vdi, old_qcow2 = raw_disk(), qemu("vmdk").data, qemu("vdi").data, qemu("qcow2", "-o", "compat=0.10").data
    text = sparse[512:sparse.index(b"\0", 512)]

    def described(new_text):
        return Disk(replaced(sparse, 512, new_text.ljust(2048, b"\0")), "vmdk")

    gpt = replaced(replaced(raw, 450, b"\xee"), 512, b"EFI PART")
    return {
        "raw with an MBR": Disk(raw, "raw"),
        "raw with a GPT": Disk(gpt, "raw"),
        "a file system": Disk(replaced(bytes(lib.MIB), 1080, b"\x53\xef"), "raw"),
        "a LUKS volume": Disk(b"LUKS\xba\xbe\0\1".ljust(lib.MIB, b"\0"), "raw"),
        "declared as gpt": Disk(gpt, "gpt"),
        "declared as ami": Disk(replaced(bytes(lib.MIB), 1080, b"\x53\xef"), "ami"),
        "ISO 9660": Disk(archives.iso(512), "iso"),
        "a hybrid ISO": Disk(replaced(archives.iso(512), 0, raw[:512]), "iso"),
        "UDF": Disk(producers.udf_disc(), "iso"),
        "qcow2": qemu("qcow2"),
        "qcow2 of a cloud vendor": qemu("qcow2", "-c"),
        "qcow2 with zstd": qemu("qcow2", "-c", "-o", "compression_type=zstd"),
        "qcow2 of version 2": Disk(old_qcow2, "qcow2"),
        "qcow2 of version 2 with an extension": Disk(replaced(old_qcow2, 72, b"\x68\x03\xf8\x57\0\0\0\x30"), "qcow2"),
        "qcow2 with extended entries": qemu("qcow2", "-o", "extended_l2=on"),
        "qcow2 with a key": qemu("qcow2", "--object", "secret,id=key,data=word", "-o", "encrypt.format=aes,encrypt.key-secret=key"),
        "VMDK of qemu-img": Disk(sparse, "vmdk"),
        "VMDK of qemu-img, as a stream": qemu("vmdk", "-o", "subformat=streamOptimized"),
        "VMDK of Workstation": described(text.replace(b"CID=", b'encoding="windows-1252"\nCID=', 1).replace(b"\n", b"\r\n")),
        "VMDK of Workstation, with an umlaut": described(text.replace(b"converted", "büro".encode("cp1252"))),
        "VMDK with spaces": described(text.replace(b"version=1", b"version = 1")),
        "VMDK with the rest of a longer descriptor": described(text + b"\0\n"),
        "VMDK without ids": described(text.replace(b"parentCID=ffffffff\n", b"")),
        **{f"VMDK of {name}": Disk(data, "vmdk") for name, data in exported_disks().items()},
        "VMDK of Xen Orchestra, with a complete header": Disk(producers.with_complete_header(producers.xen_orchestra(raw)), "vmdk"),
        "a dynamic VHD": qemu("vhd", "-o", "force_size=on"),
        "a fixed VHD for Azure": qemu("vhd", "-o", "subformat=fixed,force_size=on"),
        "VHDX": qemu("vhdx", "-o", "block_size=1M"),
        "VHDX that was open": Disk(producers.open_vhdx(folder, logged=False), "vhdx"),
        "VHDX with a pending log": Disk(producers.open_vhdx(folder, logged=True), "vhdx"),
        "VHDX with large sectors": Disk(producers.vhdx_with_large_sectors(folder), "vhdx"),
        "a dynamic VDI": Disk(vdi, "vdi"),
        "a fixed VDI": qemu("vdi", "-o", "static=on"),
        "VDI with small blocks": Disk(replaced(vdi, 376, (1 << 19).to_bytes(4, "little")), "vdi"),
        "ploop": qemu("ploop")}


def judge(folder, disks):
    """({name: {consumer: its refusal}}, {name: the content as QEMU reads it})"""
    files = [(pathlib.Path(folder, f"judged-{n}"), disk) for n, disk in enumerate(disks.values())]
    refusals, contents = {name: {} for name in disks}, {}
    for name, (path, disk) in zip(disks, files):
        path.write_bytes(disk.data)
        done = subprocess.run(["qemu-img", "convert", "-f", QEMU_NAMES.get(disk.format, disk.format), path, f"{path}.raw"], capture_output=True, text=True,
                              check=False)
        if done.returncode:
            refusals[name]["qemu-img"] = done.stderr
        else:
            contents[name] = pathlib.Path(f"{path}.raw").read_bytes()
    for service in ("nova", "cinder"):
        done = subprocess.run([clients.PYTHON, pathlib.Path(lib.PROGRAMS, "consumer.py"), service, folder], capture_output=True, text=True, check=False,
                              input=json.dumps([(str(path), disk.format) for path, disk in files]))
        if done.returncode:
            raise lib.ClusterFailure(f"{service} cannot judge: {done.stderr[-2000:]}")
        for name, verdict in zip(disks, json.loads(done.stdout), strict=True):
            refusals[name].update({service: verdict} if verdict else {})
    return refusals, contents


def stored(routes, image):
    return Disk(routes.client.call("GET", f"/v2/images/{image['id']}/file").data, image["disk_format"])


def check_warnings(results, routes, name, disk, outcome, refusals):
    image, said = outcome
    if not refusals:
        results.check(f"{name}: is taken without a word", image and not said and "tessera_unbootable" not in image, said)
    elif image:
        results.check(f"{name}: the command warns, with a remedy", "may not boot" in said and ". To " in said, f"{said} {refusals}")
        results.check(f"{name}: the host marks the image", image.get("tessera_unbootable", "no mark") in said, image)
        results.equal(f"{name}: --strict refuses it only if QEMU does", routes.file(disk.data, disk.format, "--strict")[0] is None, "qemu-img" in refusals)
    else:
        results.check(f"{name}: is refused because of Nova", "nova" in refusals and "nova_strict" in said, f"{said} {refusals}")


def remedies(routes, disks, outcomes):
    """{name: (the name of the original, what is stored in its place)}"""
    names = [name for name, (image, said) in outcomes.items() if not image or "--convert qcow2" in said]
    if not lib.LONG:
        names = {disks[name].format: name for name in names}.values()  # one of each format
    made = {f"{name}, with --convert": (name, routes.file(*disks[name], "--convert", "qcow2")) for name in names}
    for name, data in exported_disks().items():
        ova = archives.tar(*archives.export([("vm-1.vmdk", data)], archives.vsphere(["vm-1.vmdk"])))
        made[f"an OVA of {name}"] = f"VMDK of {name}", routes.file(ova, None, "--unpack")
    failed = {name: said for name, (_, (image, said)) in made.items() if not image or "may not boot" in said}
    if failed:
        raise lib.ClusterFailure(f"remedies have failed: {failed}")
    return {name: (original, stored(routes, image)) for name, (original, (image, _)) in made.items()}


def body(cluster, results):
    with lib.Client(cluster, "host1") as client:
        routes, disks = Routes(cluster, client), all_disks(cluster.dir)
        outcomes = {name: routes.file(*disk) for name, disk in disks.items()}
        mended = remedies(routes, disks, outcomes)
        refusals, contents = judge(cluster.dir, {**disks, **{name: disk for name, (_, disk) in mended.items()}})
        for name, disk in disks.items():
            check_warnings(results, routes, name, disk, outcomes[name], refusals[name])
        for name, (original, _) in mended.items():
            results.equal(f"{name}: all accept it", refusals[name], {})
            results.check(f"{name}: a guest sees the same disk", contents.get(name) == contents[original])


def main():
    missing = [name for name in ("python3-nova", "python3-cinder") if not clients.version_of(name)]
    if missing:
        return lib.skip_all("consumers", f"{', '.join(missing)}: not installed (tools/install-deps --test)")
    return lib.run_test("consumers", body, hosts=1, settings={"disk_format_gpt": "yes", "import_ports": "80"})


if __name__ == "__main__":
    raise SystemExit(main())
