"""Archives as vendors make them, and as they get damaged: a table of known shapes, and a generator of others."""
import bz2
import collections
import gzip
import hashlib
import io
import lzma
import os
import random
import struct
import subprocess
import tarfile
import unicodedata
import urllib.parse
import zipfile
from xml.sax.saxutils import quoteattr

from lib.samples import converted, raw_disk

Disk = collections.namedtuple("Disk", "data format")
Link = collections.namedtuple("Link", "target kind")
# disk: the only image that may result, or None. words: of the refusal, or None if there must be none.
Case = collections.namedtuple("Case", "data disk words hardware", defaults=(None, (None, None)))
UEFI = ("uefi", "sata")
SESPARSE = struct.pack("<QQ", 0xcafebabe, 0x200000001).ljust(1 << 17, b"\0")
ANY = ""  # every refusal has these words


def tar(*files, form=tarfile.PAX_FORMAT):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=form) as archive:
        for name, data in files:
            member = tarfile.TarInfo(name)
            if isinstance(data, Link):
                member.linkname, member.type, data = data.target, data.kind, b""
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return out.getvalue()


class OldName(zipfile.ZipInfo):
    def _encodeFilenameFlags(self):
        return self.filename.encode("cp437"), self.flag_bits


class Pipe(io.BytesIO):
    """A zip that is written to this has the size of each file behind its data."""

    def seek(self, *_):
        raise OSError


def zipped(*files, entry=zipfile.ZipInfo, out=io.BytesIO, method=zipfile.ZIP_DEFLATED):
    out = out()
    with zipfile.ZipFile(out, "w") as archive:
        for name, data in files:
            archive.writestr(entry(name), data, method, 1)
    return out.getvalue()


def sparse_tar(name, size, head):
    table = f"2\n0\n{len(head)}\n{size}\n0\n".encode().ljust(512, b"\0") + head
    member = tarfile.TarInfo("GNUSparseFile.0/" + name)
    member.size = len(table)
    member.pax_headers = {"GNU.sparse.major": "1", "GNU.sparse.minor": "0", "GNU.sparse.name": name, "GNU.sparse.realsize": str(size)}
    return member.tobuf(tarfile.PAX_FORMAT) + table + bytes(-len(table) % 512)


def ovf(*files, disks=1, text="", disk_has="", firmware="efi"):
    """@files: names, or (name, attributes). The first @disks of them are disks."""
    files = [(f, {}) if isinstance(f, str) else f for f in files]
    references = "".join(f"<File ovf:href={quoteattr(name)} ovf:id='file{n}'" + "".join(f' ovf:{k}="{v}"' for k, v in more.items()) + "/>"
                         for n, (name, more) in enumerate(files))
    section = "".join(f'<Disk ovf:diskId="disk{n}" ovf:fileRef="file{n}" {disk_has}/>' for n in range(disks))
    return f"""<?xml version="1.0"?><!-- <File ovf:href="no"/> --><Envelope xmlns:ovf="o"><References>{references}</References>
<DiskSection><Disk ovf:diskId="blank"/>{section}</DiskSection><VirtualSystem><License><![CDATA[<Disk fileRef="x"> {text}]]></License>
<Item><rasd:InstanceID>3</rasd:InstanceID><rasd:ResourceType>5</rasd:ResourceType></Item>
<Item><rasd:InstanceID>4</rasd:InstanceID><rasd:ResourceType>6</rasd:ResourceType></Item>
<Item><rasd:HostResource>ovf:/disk/blank</rasd:HostResource><rasd:Parent>3</rasd:Parent><rasd:ResourceType>17</rasd:ResourceType></Item>
<Item><rasd:HostResource>ovf:/disk/disk0</rasd:HostResource><rasd:Parent>4</rasd:Parent><rasd:ResourceType>17</rasd:ResourceType></Item>
<vmw:Config vmw:key="firmware" vmw:value="{firmware}"/></VirtualSystem></Envelope>""".encode()


def vsphere(disks, system="ubuntu64Guest", firmware="efi", controller=(6, "VirtualSCSI"), card="VmxNet3", secure=False, tpm=False, boots=None):
    """A descriptor as vSphere writes it. @disks: names, or (name, attributes). @boots: the index of the first in the boot order."""
    def item(number, kind, subtype, more=""):
        return (f"<Item><rasd:InstanceID>{number}</rasd:InstanceID>{more}<rasd:ResourceSubType>{subtype}</rasd:ResourceSubType>"
                f"<rasd:ResourceType>{kind}</rasd:ResourceType></Item>\n")

    head = ovf(*disks, disks=len(disks)).decode().partition("<VirtualSystem>")[0]
    items = item(1, 3, "") + item(3, *controller) + item(4, 10, card) + item(5, 15, "vmware.cdrom.remotepassthrough") + item(6, 1, "vmware.vtpm") * tpm
    for n in range(len(disks)):
        items += item(10 + n, 17, "", f"<rasd:AddressOnParent>{n}</rasd:AddressOnParent><rasd:HostResource>ovf:/disk/disk{n}</rasd:HostResource>"
                                      "<rasd:Parent>3</rasd:Parent>")
    order = "" if boots is None else f'<vmw:BootOrderSection vmw:instanceId="{10 + boots}" vmw:type="disk"/>'
    return f"""{head}<VirtualSystem ovf:id="vm"><OperatingSystemSection ovf:id="1" vmw:osType="{system}"/><VirtualHardwareSection>{items}
<vmw:Config vmw:key="firmware" vmw:value="{firmware}"/><vmw:Config vmw:key="bootOptions.efiSecureBootEnabled" vmw:value="{str(secure).lower()}"/>
</VirtualHardwareSection>{order}</VirtualSystem></Envelope>""".encode()


def export(files, descriptor):
    """The files of an exported folder, in the order of an OVA."""
    return [("vm.ovf", descriptor), ("vm.mf", manifest(("vm.ovf", descriptor), *files)), *files]


def manifest(*files, algo="sha256"):
    return "".join(f"{algo.upper()}({name})= {hashlib.new(algo, data).hexdigest()}\n" for name, data in files).encode()


def pieces(data, size, names):
    return [(names(n), data[at:at + size]) for n, at in enumerate(range(0, len(data), size))]


def chunks(name, data, size):
    return pieces(data, size, lambda n: f"{name}.{n:09}")


def flipped(data, at=9000):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]


def iso(blocks):
    volume = (b"\1CD001\1".ljust(80, b"\0") + struct.pack("<I", blocks)).ljust(128, b"\0") + struct.pack("<H", 2048)
    return (bytes(32768) + volume).ljust(blocks * 2048, b"\0")


def disks_in(folder):
    return {"raw": Disk(raw_disk(), "raw"), "qcow2": Disk(converted(folder, "qcow2"), "qcow2"),
            "vmdk": Disk(converted(folder, "vmdk", "-o", "subformat=streamOptimized"), "vmdk"),
            "vhd": Disk(converted(folder, "vpc", "-o", "subformat=fixed,force_size=on"), "vhd")}


def gnu_tar(folder, *options):
    with open(os.path.join(folder, "disk.raw"), "wb") as f:
        f.write(raw_disk()[:400_000])
        f.truncate(len(raw_disk()))
    return subprocess.run(["tar", "-c", *options, "disk.raw"], cwd=folder, capture_output=True, check=True).stdout


def appliances(d):
    vmdk, disk, raw = d["vmdk"], ("d.vmdk", d["vmdk"].data), d["raw"].data
    vm, cd, large_cd = ("vm.ovf", ovf("d.vmdk")), ("cd.iso", iso(30)), ("cd.iso", iso(600))
    with_cd, parts = ("vm.ovf", ovf("d.vmdk", "cd.iso")), chunks("d.raw", raw, 1 << 18)
    chunked = ("vm.ovf", ovf(("d.raw", {"chunkSize": 1 << 18})))
    return {
        "oVirt": Case(tar(("vm.ovf", ovf("6f1c").replace(b'"file0"', b'"group/file0"')), ("6f1c", d["qcow2"].data)), d["qcow2"], None, UEFI),
        "a box of Packer": Case(tar(("box.ovf", vm[1]), disk, ("vm.mf", manifest(vm, disk))), vmdk, None, UEFI),
        "a long descriptor": Case(tar(("vm.ovf", ovf("d.vmdk", text="word " * 500_000)), disk), vmdk, None, UEFI),
        "a descriptor for each hypervisor": Case(zipped(("a.ovf", vm[1]), disk, ("b.ovf", vm[1])), vmdk, None, UEFI),
        "a CD before the disk": Case(tar(with_cd, large_cd, disk), vmdk, None, UEFI),
        "a small CD, the disk, its descriptor": Case(tar(cd, disk, with_cd), vmdk, None, UEFI),
        "a disk that the descriptor omits": Case(tar(vm, ("e.raw", raw), disk), None, "more than one disk"),
        "a disk that the descriptor calls a file": Case(tar(("vm.ovf", ovf("d.vmdk", "e")), disk, ("e", d["qcow2"].data)), None, "more than one disk"),
        "a floppy, and a CD that the descriptor omits": Case(tar(("vm.ovf", ovf("d.vmdk", "a.flp")), ("a.flp", raw.ljust(1440 << 10)), cd, disk),
                                                             vmdk, None, UEFI),
        "a disk that is a hard link": Case(tar(vm, ("x.vmdk", vmdk.data), ("d.vmdk", Link("x.vmdk", tarfile.LNKTYPE))), None, "only a link to x.vmdk"),
        "a sum of all chunks": Case(tar(chunked, *parts, ("vm.mf", manifest(*parts, ("d.raw", raw)))), d["raw"], None, UEFI),
        "a wrong sum of all chunks": Case(tar(chunked, *parts, ("vm.mf", manifest(*parts, ("d.raw", b"")))), None, "d.raw is damaged"),
        "a large CD, the disk, its descriptor": Case(tar(large_cd, disk, with_cd), None, "Put it first"),
        "chunks that may lack the last": Case(tar(chunked, *parts), None, "is the last chunk"),
        "chunks without a descriptor": Case(tar(*parts), None, "is split"),
        "one of two disks": Case(tar(("vm.ovf", ovf("d.vmdk", "e.vmdk", disks=2)), disk), None, "e.vmdk"),
        "no .nvram": Case(tar(("vm.ovf", ovf("d.vmdk", "vm.nvram")), ("vm.mf", manifest(disk, ("vm.nvram", b""))), disk), vmdk, None, UEFI),
        "a wrong size": Case(tar(("vm.ovf", ovf(("d.vmdk", {"size": 9}))), disk), None, "its descriptor says 9"),
        "a wrong size and a manifest": Case(tar(("vm.ovf", ovf(("d.vmdk", {"size": 9}))), ("vm.mf", manifest(disk)), disk), vmdk, None, UEFI),
        "a wrong size and a manifest of other files": Case(tar(("vm.ovf", ovf(("d.vmdk", {"size": 9}))), ("vm.mf", manifest(cd)), cd, disk), None, "says 9"),
        "only a descriptor": Case(vm[1], None, "only a descriptor"),
        "a snapshot": Case(SESPARSE, None, "VMware snapshot"),
        "a disk and its snapshot": Case(tar(("d-flat.vmdk", raw), ("d-000001-sesparse.vmdk", SESPARSE)), None, "VMware snapshot"),
        "a disk and its changed blocks": Case(tar(("d-ctk.vmdk", raw[512:70_144]), ("d-flat.vmdk", raw)), d["raw"]),
        "only changed blocks": Case(tar(("d-ctk.vmdk", raw[512:70_144])), None, "changed blocks"),
        "a delta": Case(tar(("vm.ovf", ovf("d.vmdk", disk_has='ovf:parentRef="base"')), disk), None, "only the changes"),
        "another disk than described": Case(tar(vm, ("e.vmdk", vmdk.data)), None, "d.vmdk, which is missing"),
        "not compressed as described": Case(tar(("vm.ovf", ovf(("d.vmdk", {"compression": "gzip"}))), disk), None, "not compressed"),
        "half a descriptor": Case(tar(("vm.ovf", vm[1][:-30]), disk), None, "not a whole XML"),
        "descriptors that disagree": Case(tar(vm, ("b.ovf", ovf("d.vmdk", firmware="bios")), disk), None, "different firmware"),
        "an unknown checksum": Case(tar(vm, ("vm.mf", manifest(disk, algo="sha3_256")), disk), None, "is no MD5"),
        "hundreds of descriptors": Case(zipped(*((f"{n}.ovf", vm[1]) for n in range(300)), disk), None, "more than 16 descriptors"),
        "an OVA in a zip": Case(zipped(("vm.ova", tar(vm, disk))), None, "vm.ova is an OVA")}


def described_disks(d):
    """Only its descriptor can show that some bytes are not the raw disk."""
    raw, vmdk, half = d["raw"].data, d["vmdk"].data, d["raw"].data[:1 << 19]
    stream, sparse = (f'ovf:format="http://www.vmware.com/interfaces/specifications/vmdk.html#{kind}"' for kind in ("streamOptimized", "sparse"))
    in_gib = 'ovf:capacity="{}" ovf:capacityAllocationUnits="byte * 2^30"'
    rows = {"half the capacity": (half[512:], {}, f'ovf:capacity="{len(raw)}"', None, "less than the capacity"),
            "half the capacity and the partitions": (half, {"size": len(half)}, f'ovf:capacity="{len(raw)}"', None, "less than the capacity"),
            "less than a capacity in GiB": (raw, {}, in_gib.format(2), None, "less than the capacity"),
            "its capacity": (raw, {}, f'ovf:capacity="{len(raw)}"', d["raw"], None),
            "a capacity that oVirt has rounded up": (raw, {}, f"{in_gib.format(1)} {sparse}", d["raw"], None),
            "its size and room to grow": (raw, {"size": len(raw)}, in_gib.format(8), d["raw"], None),
            "a variable capacity": (raw, {}, in_gib.format("${size}"), d["raw"], None),
            "tables and room to grow": (vmdk, {}, f"{in_gib.format(8)} {stream}", d["vmdk"], None),
            "a lost VMDK header": (bytes(512) + vmdk[512:], {}, stream, None, "is no VMDK"),
            "a lost VMDK footer": (vmdk[:56] + b"\xff" * 8 + vmdk[64:] + bytes(2048), {}, stream, None, "has no footer"),
            "no qcow2 header": (raw, {}, 'ovf:format="http://www.gnome.org/~markmc/qcow-image-format.html"', None, "is no qcow2")}
    return {f"a described disk with {name}": Case(tar(("vm.ovf", ovf(("d", file_has), disk_has=disk_has)), ("d", data)), disk, words, UEFI)
            for name, (data, file_has, disk_has, disk, words) in rows.items()}


def checksum_lists(d):
    """Each list is tried with the disk's checksum and with another one, and half of them come before the disk."""
    disk, cases = ("d.vmdk", d["vmdk"].data), {}
    rows = (("SHA256", "sha256", "{}  d.vmdk"), ("d.vmdk.DIGESTS", "sha512", "# SHA512 HASH\n{}  build/7.vmdk"),
            ("SHA256SUMS.asc", "sha256", "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n{} *d.vmdk\n-----BEGIN PGP SIGNATURE-----"),
            ("README", "sha1", "Read me.\n" * 9999 + "x" * 70_000 + "\n\n    {}  ./d.vmdk\n"), ("SHA384SUMS", "sha384", "{}  d.vmdk"),
            ("B2SUMS", "blake2b", "{}  d.vmdk"), ("hashes.txt", "blake2b", "{}  d.vmdk"), ("d.sha256", "sha256", "{}"),
            ("checksum.md5", "md5", "{}  -"), ("d.vmdk.sha256", "sha256", "{}  build-17.vmdk"), ("release.yaml", "sha256", "d.vmdk: {}"),
            ("verify.txt", "sha256", "Algorithm Hash Path\r\nSHA256    {}    C:\\out\\d.vmdk\r\n"),
            ("inventory", "md5", "".join(f"{n:032}  usr/{n}\n" for n in range(12_000)) + "{}  d.vmdk"))
    for n, (name, algo, text) in enumerate(rows):
        for data, outcome in ((disk[1], (d["vmdk"],)), (b"other", (None, "is damaged"))):
            files = (disk, (name, text.format(hashlib.new(algo, data).hexdigest()).encode("utf-16" if name == "verify.txt" else "utf-8")))
            cases[f"{algo} in {name}, {'right' if outcome[0] else 'wrong'}"] = Case(tar(*files[::1 if n % 2 else -1]), *outcome)
    sha3 = ("SHA3-256SUMS", f"{hashlib.sha3_256(disk[1]).hexdigest()}  d.vmdk".encode())
    readme = ("README", b"Read me.")
    no_sums = f"{'0' * 32}  usr/share/README\nd.vmdk {'1' * 40}\n{'2' * 64}\nRSA-SHA256(d.vmdk)= {'3' * 512}\n".encode()
    return {**cases,
            "only an unknown list": Case(tar(disk, sha3), None, "is no MD5"),
            "an unknown list and a known one": Case(tar(sha3, disk, ("SHA256SUMS", manifest(disk))), d["vmdk"]),
            "digits that are no checksums of these files": Case(tar(disk, readme, ("build.log", no_sums)), d["vmdk"]),
            "the list of a form that was left out": Case(tar(disk, ("d.vmdk.sha256", b"0" * 64 + b"  d.vmdk.xz")), d["vmdk"]),
            "the nameless sum of another file": Case(tar(disk, ("d.txt", b"a"), ("d.md5", hashlib.md5(b"a").hexdigest().encode())), d["vmdk"]),
            "a disk that is named like a list": Case(tar(("b2", disk[1])), d["vmdk"])}


def second_disks(d):
    raw, noise = d["raw"].data, random.Random(1).randbytes(1 << 17)
    btrfs = bytes(0x10040) + b"_BHRfS_M"
    seconds = (("sdb.dd", noise), ("disk1", noise), ("data.bin", noise), ("disk1.gz", gzip.compress(noise, 1)), ("home.fs", btrfs))
    firmware = (("OVMF_CODE.img", bytes(40) + b"_FVH" + noise[44:]), ("bios.bin", noise), ("vm.nvram", noise), ("Image", b"MZ" + noise[2:]),
                ("installer", noise[1:]), ("padding", bytes(1 << 17)))
    large = random.Random(2).randbytes(2 << 20)
    seconds += (("vm.hd2", large), ("labeled", b"a label\n" * 64 + large), ("var.lv.gz", gzip.compress(large, 1)))
    firmware += (("flash1.bin", large), ("scratch", bytes(len(large))), ("vm.vmem", large), ("build.out", b"a line.\n" * (1 << 18)), ("tools.pkg", large + b"1"))
    return {**{f"a second disk {name}": Case(tar(("disk0.raw", raw), (name, data)), None, name) for name, data in seconds},
            "firmware and other files": Case(tar(*firmware, ("disk0.raw", raw)), d["raw"])}


def no_disks(d):
    whole, page = zipped(("d.raw", d["raw"].data)), b"<!DOCTYPE html><html>Please log in"
    return {"the last part of a split zip": Case(whole[9000:-18] + b"\2" + whole[-17:], None, "the last part of a split zip"),
            "a zip that extracts itself": Case(b"MZ" + bytes(5000) + whole, None, "behind other data"),
            "a signed one, compressed": Case(gzip.compress(b"MZ" + bytes(5000) + whole + b"signature" * 999, 1), None, "behind other data"),
            "an empty tar": Case(tar(), None, "an empty tar"),
            "an empty tar.gz": Case(gzip.compress(tar()), None, "an empty tar"),
            "an empty gz": Case(gzip.compress(b""), None, "it is empty"),
            "a page": Case(page, None, "an HTML page"),
            "a compressed page": Case(gzip.compress(page), None, "an HTML page")}


def split_disks(d):
    raw = d["raw"].data
    flat = b'# Disk DescriptorFile\nversion=1\ncreateType="monolithicFlat"\nRW 2048 FLAT "d-flat.vmdk" 0\n'
    half = flat.replace(b"2048", b"1024").replace(b"flat.", b"f001.")
    cases = {f"parts such as {names(1)}": Case(zipped(*pieces(raw, 1 << 19, names)), None, "is split") for names in (
        lambda n: f"d.img.{n + 1:03}", lambda n: f"d.img.part{n + 1}", lambda n: f"d.img.a{'ab'[n]}", lambda n: f"xa{'ab'[n]}",
        lambda n: "d.img" + ("", ".1")[n], lambda n: ("first", "rest")[n])}
    return {**cases,
            "only the first part": Case(tar(("d.img.001", raw[:1 << 19])), None, "is split"),
            "XVA": Case(tar(("ova.xml", b"<value/>"), ("Ref:7/00000000", raw)), None, "XVA"),
            "a flat VMDK": Case(tar(("d-flat.vmdk", raw), ("d.vmdk", flat.ljust(512, b"\0")), ("vm.ovf", ovf("d.vmdk"))), d["raw"], None, UEFI),
            "a short flat VMDK": Case(tar(("d.vmdk", flat), ("d-flat.vmdk", raw[:-512])), None, "its descriptor says"),
            "one of two extents": Case(tar(("d-f001.vmdk", raw[:1 << 19]), ("d.vmdk", half + b'RW 1024 FLAT "d-f002.vmdk" 0\n')), None, "is split")}


def other_archives(d, folder):
    raw, qcow2 = d["raw"].data, ("d.qcow2", d["qcow2"].data)
    initramfs, symlink = gzip.compress(b"070701" + raw[512:9999]), Link("d.qcow2", tarfile.SYMTYPE)
    two = zipped(qcow2, ("e.raw", raw), method=zipfile.ZIP_STORED)
    nfd = unicodedata.normalize("NFD", "Grüße.qcow2")

    def sums(name, data):
        return f"{hashlib.md5(data).hexdigest()}  {name}\n{'0' * 32}  elsewhere.iso\n{'0' * 32}  MD5SUMS\n".encode()

    return {
        "GCE": Case(gnu_tar(folder, "-Sz", "--format=oldgnu"), d["raw"]),
        "v7": Case(gnu_tar(folder, "--format=v7"), d["raw"]),
        "Vagrant": Case(gzip.compress(tar(("metadata.json", b"{}"), ("Vagrantfile", b"end"), ("box.img", qcow2[1])), 1), d["qcow2"]),
        "Azure": Case(zipped(("d.vhd", d["vhd"].data)), d["vhd"]),
        "an ISO image alone": Case(zipped(("cd.iso", iso(30))), Disk(iso(30), "iso")),
        "a kernel and its initramfs": Case(tar(("start.img", initramfs), qcow2), d["qcow2"]),
        "links": Case(tar(("latest.qcow2", symlink), qcow2, ("e.qcow2", Link("d.qcow2", tarfile.LNKTYPE))), d["qcow2"]),
        "a link in a zip": Case(zipped(("latest.qcow2", b"d.qcow2"), qcow2), d["qcow2"]),
        "a name like a magic number": Case(tar(("BZh.raw", raw)), d["raw"]),
        "macOS": Case(zipped((nfd, qcow2[1]), ("__MACOSX/._" + nfd, b"\0\5"), ("a.mf", manifest(("Grüße.qcow2", qcow2[1])))), d["qcow2"]),
        "a list of the unpacked disk": Case(tar(("d.raw.gz", gzip.compress(raw, 1)), ("MD5SUMS", sums("d.raw", raw))), d["raw"]),
        "a wrong list of the unpacked disk": Case(tar(("d.raw.gz", gzip.compress(raw, 1)), ("MD5SUMS", sums("d.raw", b""))), None, "is damaged"),
        "a wrong sum without a name": Case(tar(qcow2, ("d.qcow2.sha256", b"0" * 64)), None, "is damaged"),
        "a root file system": Case(tar(("./bin/ls", b"\x7fELF"), ("./boot/memtest.iso", iso(30)), ("./etc/fstab", b"")), None, "root file system"),
        "only an initramfs": Case(tar(("start.img", initramfs)), None, "initramfs"),
        "a disk and an ISO image": Case(tar(qcow2, ("cd.iso", iso(30))), None, "more than one disk"),
        "a second disk that is compressed": Case(tar(qcow2, ("data", bz2.compress(raw, 1))), None, "more than one disk"),
        "a disk that is replaced": Case(tar(qcow2, ("d.qcow2", b"")), None, "more than one file named"),
        "only a link": Case(tar(("latest.qcow2", symlink)), None, "no disk"),
        "a lost header": Case(flipped(two, two.index(b"PK\3\4", len(qcow2[1]))), None, "damaged"),
        "7z": Case(b"7z\xbc\xaf\x27\x1c" + raw[512:9999], None, "a 7z archive"),
        "cpio": Case(initramfs, None, "a cpio archive"),
        "a hole of 1 PiB": Case(sparse_tar("d.raw", 1 << 50, raw[:512]) + bytes(1024), None, "limit"),
        "a hole of 2 GiB beside the disk": Case(sparse_tar("swap", 2 << 30, b"\1" * 512) + tar(qcow2), None, "too much besides")}


def last_chunks(d, folder):
    """Neither a size nor a manifest says whether another chunk follows, so the disk's own tables must."""
    def in_one_chunk(data):
        return tar(("vm.ovf", ovf(("d", {"chunkSize": len(data)}))), *chunks("d", data, len(data)))

    cases = {}
    for what, disk in (("qcow2", d["qcow2"]), ("compressed qcow2", Disk(converted(folder, "qcow2", "-c"), "qcow2")), ("vmdk", d["vmdk"])):
        cases[f"a {what} that fills its last chunk"] = Case(in_one_chunk(disk.data), disk, None, UEFI)
        cases[f"a {what} without the end of its last cluster"] = Case(in_one_chunk(disk.data.rstrip(b"\0")[:-9]), None, "is the last chunk")
    return cases


def table(disks, folder):
    return {**appliances(disks), **described_disks(disks), **checksum_lists(disks), **second_disks(disks), **no_disks(disks),
            **split_disks(disks), **last_chunks(disks, folder), **other_archives(disks, folder)}


class Appliance:
    """A good appliance, from a seed. Each fault_* method spoils it, or returns False if it does not apply."""

    def __init__(self, seed, disks):
        r = self.random = random.Random(seed)
        self.disk = disks[r.choice(sorted(disks))]
        self.kind = r.choice(("pax", "gnu", "zip", "piped zip", "old zip"))
        stem = r.choice(("disk", "my disk (1)", "Größe", "a&b=c#d", "n" * 240, *(() if self.kind == "old zip" else ("磁盘",))))
        self.folder = r.choice(("", "", "./", "vm/", "deep/" * 900))
        self.name, data, attributes = f"{stem}.{self.disk.format}", self.disk.data, {}
        if r.random() < 0.3:
            self.name, data, attributes["compression"] = self.name + r.choice(("", ".gz")), gzip.compress(data, 1, mtime=0), "gzip"
        self.parts = [(self.name, data)]
        if r.random() < 0.5:
            attributes["chunkSize"] = r.choice((len(data) - 99, len(data) // 3 + 7, 70_001))
            self.parts = chunks(self.name, data, attributes["chunkSize"])
        if r.random() < 0.6:
            attributes["size"] = len(data)
        self.attributes, self.href = attributes, r.choice((self.name, urllib.parse.quote(self.name)))
        self.extras = r.sample([("vm.nvram", r.randbytes(5000)), ("cd.iso", iso(20))], r.randrange(3))
        self.encoding = r.choice(("utf-8", "utf-8-sig", "utf-16"))
        self.others = [("vm.ovf", self.descriptor()), *self.extras, *r.sample([("README", b"read me\n"), ("logo.png", r.randbytes(999))], r.randrange(3))]
        self.listed = r.choice((0, 1, 1, 2))
        self.manifests = [(f"vm{n}.mf", self.manifest(*self.others, *self.parts)) for n in range(self.listed)]

    def descriptor(self, *more):
        files = ((self.href, self.attributes), *more, *(name for name, _ in self.extras))
        return ovf(*files, disks=1 + len(more)).decode().encode(self.encoding)

    def manifest(self, *files):
        return manifest(*files, algo=self.random.choice(("sha1", "sha256", "sha512"))).decode().encode(self.encoding)

    def fault_lost_part(self):
        n = self.random.randrange(len(self.parts))
        del self.parts[n]
        return True

    def fault_swapped_parts(self):
        self.parts[:2] = self.parts[1::-1]
        return len(self.parts) > 1

    def fault_repeated_part(self):
        self.parts.append(self.random.choice(self.parts))
        return True

    def fault_changed_file(self):
        files = self.random.choice((self.parts, self.others))
        n = self.random.randrange(len(files))
        files[n] = (files[n][0], flipped(files[n][1], self.random.randrange(len(files[n][1]))))
        return self.listed > 0

    def fault_wrong_size(self):
        key = self.random.choice(("size", "chunkSize"))
        if key not in self.attributes:
            return False
        self.attributes[key] += self.random.choice((-1, 1))
        self.others[0], self.manifests = ("vm.ovf", self.descriptor()), []
        return True

    def fault_lost_second_disk(self):
        self.others[0], self.manifests = ("vm.ovf", self.descriptor("second")), []
        return True

    def fault_wrong_last_manifest(self):
        self.manifests.append(("last.mf", self.manifest((self.random.choice(self.parts)[0], b"other"))))
        return True

    def packed(self):
        """The other files go anywhere among the parts."""
        r, files = self.random, list(self.parts)
        for file in self.others + self.manifests:
            files.insert(r.choice((0, len(files), r.randrange(len(files) + 1))), file)
        files = [(self.folder + name, data) for name, data in files]
        data = {"pax": lambda: tar(*files), "gnu": lambda: tar(*files, form=tarfile.GNU_FORMAT), "zip": lambda: zipped(*files),
                "piped zip": lambda: zipped(*files, out=Pipe), "old zip": lambda: zipped(*files, entry=OldName)}[self.kind]()
        return r.choice((bytes, bytes, lambda d: gzip.compress(d, 1), lambda d: lzma.compress(d, preset=0)))(data)


def generated(seed, disks):
    """(name, case). A case with both a disk and words may end either way."""
    a = Appliance(seed, disks)
    fault = a.random.choice([None] * 7 + ["cut", "cut", "flip", "flip"] + [name for name in dir(a) if name.startswith("fault_")])
    if fault and fault.startswith("fault_"):
        if getattr(a, fault)():
            return f"seed {seed}, {fault}", Case(a.packed(), None, ANY)
        a, fault = Appliance(seed, disks), None
    data = a.packed()
    if fault == "cut":
        return f"seed {seed}, cut", Case(data[:a.random.randrange(512, len(data))], a.disk, ANY, UEFI)
    if fault == "flip" and a.listed:
        return f"seed {seed}, flip", Case(flipped(data, a.random.randrange(512, len(data))), a.disk, ANY, UEFI)
    return f"seed {seed}, good", Case(data, a.disk, None, UEFI)
