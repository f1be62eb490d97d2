"""Lets a release write the records of volumes in each stage, with a real Cinder. tests/unit/agents/test_volume_sync.c opens them.

  TESSERA_BIN=FOLDER VERSION=969bfc7d PYTHONPATH=tests/scenario python3 -m lib.stored_volumes"""
import os
import pathlib
import sys

import lib
from lib import real_cinder, volume_steps
from lib.volume_steps import one_host, run_killed

FOLDER = pathlib.Path(lib.ROOT, "tests/unit/agents/volume_records", os.environ["VERSION"])


def records(site, results, cinder, proxy):
    with one_host(site, cinder, proxy) as (host, volumes):
        def keep(name):
            (record,) = (volumes.mount_dir / ".state").glob("*-*-*")
            (FOLDER / name).mkdir(parents=True)
            (FOLDER / name / record.name).write_bytes(record.read_bytes())
            return record.name
        results.check("it is killed before it formats", run_killed(volumes, proxy, 4, "sync"))
        volume = keep("new")
        volumes.must("sync")
        keep("in-use")
        cinder.call("PUT", f"os-quota-sets/{cinder.project}", {"quota_set": {"gigabytes": 9000}})
        results.check("the pool has no room", volumes.run("grow", volume, "2000GiB")[0] != 0)
        keep("fixed-size")
        volumes.unmount()
        results.check("it is killed while it adopts", run_killed(volumes, proxy, "blkid", "adopt", volume))
        keep("adopted")
        volumes.must("sync")
        volumes.serves(volume)
        host.upload(1)
        volumes.configure(count_max=0)
        with volumes.start("retire", volume) as retiring:
            results.check("it is killed while it drains", "is being drained" in retiring.stdout.readline())
            retiring.kill()
        keep("draining")
        results.check("it is killed before it disconnects", run_killed(volumes, proxy, "umount", "retire", volume))
        keep("released")


if __name__ == "__main__":
    with real_cinder.RealCinder() as service:
        sys.exit(volume_steps.run("stored_volumes", [records], cinder=service, proxy=real_cinder.Proxy(service)))
