"""The life of a host's volumes with a real Cinder, and what it refuses. test_volumes_faults.py has the slower cases."""
import concurrent.futures
import sys

import lib
from lib import real_cinder, remedy
from lib.real_cinder import tool
from lib.volume_steps import run
from lib.volumes import Volumes, refused


def refusals(results, cinder, host, volumes):
    shared = host.data.parent / "shared"
    shared.mkdir()
    shared.chmod(0o777)
    for settings, cause in (({"size": "2TiB"}, "quota"), ({"type": "gold"}, "gold"), ({"zone": "moon"}, "moon"),
                            ({"cloud": "other"}, "other"), ({"mount_dir": host.data / "volumes"}, "outside data_dir"), ({"size": "100"}, "line 3"),
                            ({"mount_dir": shared / "volumes"}, "other than root"),
                            ({"connector": host.dir / "absent"}, "not installed")):
        volumes.configure(**settings)
        refused(results, f"a wrong {next(iter(settings))} is refused", volumes.run("sync"), cause)
    results.equal("nothing is left in the project", cinder.all("volumes"), [])
    results.check("the status has the cause", lib.wait_until(lambda: "not installed" in host.warns("VOLUME_FAILED"), 30, 0.2))
    volumes.configure(connector=host.dir / "untried")
    results.check("doctor checks the connector", "untried is not installed" in host.command("doctor", "--config", host.config)[1])
    volumes.configure()


def encrypted_type(site, results, cinder, host, volumes):
    path = f"types/{cinder.add_type('secret', 'loop1')}/encryption"
    encryption = cinder.call("POST", path, {"encryption": {
        "provider": "luks", "control_location": "front-end", "cipher": "aes-xts-plain64", "key_size": 256}})["encryption"]
    volumes.configure(type="secret")
    refused(results, "an encrypted type is refused", volumes.run("sync"), "encrypted")
    results.equal("its volume is deleted", cinder.all("volumes"), [])
    cinder.call("DELETE", f"{path}/{encryption['encryption_id']}")
    code, said = volumes.run("sync")
    refused(results, "the next run does not try that type again", (code, said), "type secret is encrypted")
    remedy.follow(site, results, "tried hourly", said, host.name)
    results.equal("the type without encryption gives a volume", [(v["status"], v["state"]) for v in volumes.list()], [("in-use", "ok")])


def life(site, results, cinder):
    host = site.machine().start()
    with Volumes(site, host.name, cinder.cloud()) as volumes:
        volumes.must("sync")
        results.equal("a host without a cluster creates nothing", cinder.all("volumes"), [])
        host.must("cluster", "init")
        refusals(results, cinder, host, volumes)
        volumes.must("sync")
        results.equal("a second run has nothing to do", volumes.must("sync"), "")
        (volume,) = volumes.mounts()
        results.equal("the list shows one volume", [(v["id"], v["status"], v["state"]) for v in volumes.list()], [(volume, "in-use", "ok")])
        results.check("it is mounted safely", "nosuid,nodev,noexec" in tool("findmnt", "-no", "OPTIONS", volumes.mount_dir / volume))
        images = [host.upload(1)]
        results.check("data goes to the volume only", volumes.chunks() and not list(host.data.glob("blobs/chunks/*/*")))

        volumes.fill(volume, 78)
        results.equal("it does not grow at 78 %", volumes.must("sync"), "")
        volumes.fill(volume, 81)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            growth = pool.submit(volumes.must, "sync")
            while len(images) < 50 and concurrent.futures.wait([growth], 0.05).not_done:
                images.append(host.upload(len(images) + 1))
        results.check("it grows at 81 %, during uploads", volumes.gib(volume) == 2, growth.result())
        refused(results, "it does not shrink", volumes.run("grow", volume[:8], "1GiB"), "can only grow")

        volumes.configure(count_max=0)
        volumes.must("retire", volume)
        volumes.must("sync")
        results.equal("a retired volume is gone", (cinder.all("volumes"), volumes.mounts(), volumes.disk(volume)), ([], [], {}))
        results.check("its images are on the local disk", all(map(host.serves, images)))
        encrypted_type(site, results, cinder, host, volumes)
        results.check("no secret was shown", real_cinder.SECRET not in volumes.heard + host.log())


if __name__ == "__main__":
    with real_cinder.RealCinder() as service:
        sys.exit(run("volumes", [life], cinder=service))
