"""An export of any size with several disks."""
import random
import tarfile

import lib
from lib import archives, producers


class Export:
    """A folder as vSphere exports it, its OVA, and the raw disks that the guest sees."""

    def __init__(self, home, name, sizes):
        self.folder, self.ova = home / name, home / f"{name}.ova"
        self.raws = [home / f"{name}-{n}.raw" for n in range(len(sizes))]
        names = [f"vm-{n + 1}.vmdk" for n in range(len(sizes))]
        self.folder.mkdir()
        (self.folder / "vm.ovf").write_bytes(archives.vsphere(names))
        for number, (mib, raw, file) in enumerate(zip(sizes, self.raws, names)):
            data = b"".join(random.Random(f"{number} {at}").randbytes(lib.MIB) for at in range(mib))
            raw.write_bytes(data)
            (self.folder / file).write_bytes(producers.stream_vmdk(data, producers.descriptor(data, file), level=0))
        (self.folder / "vm.mf").write_bytes(b"".join(archives.manifest((file, (self.folder / file).read_bytes())) for file in names))
        with tarfile.open(self.ova, "w") as ova:
            for file in ("vm.ovf", "vm.mf", *names):
                ova.add(self.folder / file, file)
        self.size = self.ova.stat().st_size
