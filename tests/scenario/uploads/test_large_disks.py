"""Disks that are far larger than their files: the limit that image_size_cap cannot raise, and the progress of their conversion."""
import pathlib
import subprocess

import lib
from lib import machines

CHUNKS_MAX = 524_287
SMALL_LIMIT = CHUNKS_MAX * 4096  # with the smallest chunks, so that the test's disks have gigabytes and not terabytes


def empty_disk(site, disk_format, size, *options):
    path = pathlib.Path(site.dir, f"{size}.{disk_format}")
    subprocess.run(["qemu-img", "create", "-q", "-f", disk_format, *options, path, size], check=True)
    return path


def begin_import(host, path, disk_format):
    image = host.call("POST", "/v2/images", {"name": path.name, "disk_format": disk_format, "container_format": "bare"}).json()["id"]
    host.call("PUT", f"/v2/images/{image}/stage", path.read_bytes(), {"Content-Type": "application/octet-stream"})
    host.call("POST", f"/v2/images/{image}/import", {"method": {"name": "glance-direct"}})
    return image


def task_of(host, image):
    return host.call("GET", f"/v2/images/{image}/tasks").json()["tasks"][0]


def imported(host, path, disk_format):
    """The task when it has ended."""
    image = begin_import(host, path, disk_format)
    lib.wait_for(lambda: task_of(host, image)["status"] in ("success", "failure"), 300, 0.2)
    return task_of(host, image)


def names_the_limit(results, what, message):
    results.check(f"{what} is refused with the real limit, and the setting is not blamed",
                  str(SMALL_LIMIT) in message and "image_size_cap" not in message, message)


def raised_limit(site, results):
    host, = site.cluster(1, chunk_bytes="4KiB", import_decompress="yes")
    results.equal("a value that holds gets no warning", host.must("config", "set", "image_size_cap", str(SMALL_LIMIT)), "")
    said = host.must("config", "set", "image_size_cap", "4GiB")
    results.check("a higher one is taken, with a warning that names the limit", "warning" in said and str(SMALL_LIMIT) in said, said)
    results.equal("the value stays as it was set", host.must("config", "get", "image_size_cap"), "4GiB")
    names_the_limit(results, "an upload in pieces", host.call("POST", "/v1/uploads", {"image": host.create("large"), "size": 3 << 30}).data.decode())
    archive = pathlib.Path(site.dir, "disk.tar")
    subprocess.run(["tar", "-cSf", archive, "-C", site.dir, empty_disk(site, "raw", "3G").name], check=True)
    names_the_limit(results, "a disk in an archive", imported(host, archive, "raw")["message"])

    thin, too_large = (empty_disk(site, "vmdk", size, "-o", "subformat=streamOptimized") for size in ("3G", "5G"))
    host.must("config", "set", "import_convert", "raw")
    names_the_limit(results, "a conversion to raw", imported(host, thin, "vmdk")["message"])
    host.must("config", "set", "import_convert", "qcow2")
    task = imported(host, thin, "vmdk")
    results.equal("a conversion to qcow2 takes that disk", task["status"], "success")
    results.equal("and keeps its size", host.call("GET", f"/v2/images/{task['image_id']}").json()["virtual_size"], 3 << 30)
    message = imported(host, too_large, "vmdk")["message"]
    results.check("the setting still limits the virtual size", "virtual size" in message and "image_size_cap" in message, message)


def progress_of_a_conversion(site, results):
    """Hashing 500 GiB of zeros takes many minutes, so the import is far from done when the test ends."""
    host, = site.cluster(1, import_convert="raw")
    disk = empty_disk(site, "qcow2", "500G")
    image = begin_import(host, disk, "qcow2")
    seen = []

    def stores_the_result():
        seen.append(task_of(host, image))
        return (seen[-1].get("bytes_done") or 0) > disk.stat().st_size
    results.check("the stored bytes of the result count as progress", lib.wait_until(stores_the_result, 120, 0.2), str(seen[-1]))
    results.equal("the total is the input and the result", seen[-1]["bytes_total"], disk.stat().st_size + (500 << 30))
    results.equal("it never looked done", [task for task in seen if task.get("bytes_total") and task["bytes_done"] >= task["bytes_total"]], [])
    listed = host.must("job", "list")
    results.check("nor does the list of jobs", "import" in listed and "100 %" not in listed, listed)
    host.kill()


if __name__ == "__main__":
    raise SystemExit(machines.run("large_disks", raised_limit, progress_of_a_conversion))
