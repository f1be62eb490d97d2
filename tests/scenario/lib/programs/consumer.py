"""Lets Debian's Nova or Cinder take images as for a new server or volume. Only the download is replaced, by a copy of a local file.

usage: consumer.py nova|cinder FOLDER < [[PATH, DISK_FORMAT], ...]
Prints a JSON list that has null for each image that was accepted, and otherwise the refusal."""
import contextlib
import json
import os
import shutil
import sys
import types

from oslo_concurrency import processutils


def nova(folder):
    from nova import exception
    from nova.compute import utils
    from nova.privsep import qemu
    from nova.virt import images
    images.CONF([])
    images.CONF.set_override("instances_path", folder)
    utils.disk_ops_semaphore = contextlib.nullcontext()
    qemu.QEMU_IMG_LIMITS = None  # they cost another start of Python for each call

    def take(path, record, target):
        images.IMAGE_API = types.SimpleNamespace(get=lambda *_: record, download=lambda *_, dest_path, **__: shutil.copy(path, dest_path))
        images.fetch_to_raw(None, "image", target)

    return take, (exception.ImageUnacceptable, exception.InvalidDiskInfo)


def cinder(folder):
    from cinder import exception
    from cinder.image import image_utils
    image_utils.CONF.set_override("image_conversion_dir", folder)
    image_utils.QEMU_IMG_LIMITS = None

    def take(path, record, target):
        image_utils.fetch = lambda _context, _service, _image, to, *_: shutil.copy(path, to)
        service = types.SimpleNamespace(show=lambda *_: record, temp_images=types.SimpleNamespace(get=lambda *_: None))
        image_utils.fetch_to_raw(None, service, "image", target, 4096, run_as_root=False)

    return take, (exception.Invalid, image_utils.format_inspector.ImageFormatError, processutils.ProcessExecutionError)


def main(service, folder):
    take, refusals = {"nova": nova, "cinder": cinder}[service](folder)
    target, verdicts = os.path.join(folder, f"{service}.disk"), []
    for path, disk_format in json.load(sys.stdin):
        try:
            take(path, {"disk_format": disk_format, "container_format": "bare", "size": os.path.getsize(path)}, target)
            os.unlink(target)
            verdicts.append(None)
        except refusals as refusal:
            verdicts.append(" ".join(str(refusal).split())[-160:])
    print(json.dumps(verdicts))


if __name__ == "__main__":
    main(*sys.argv[1:])
