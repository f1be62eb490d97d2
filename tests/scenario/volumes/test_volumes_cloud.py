"""Three hosts with nothing but volumes, with a real Cinder and a real Keystone, as a plain member. The stock client moves an image
(1 GiB with LONG=1) while first a host and then the Block Storage API is killed."""
import contextlib
import glob
import hashlib
import subprocess
import sys

import lib
from lib import real_cinder, real_keystone
from lib.volumes import Volumes

LONG_ONLY = True
BODY = lib.Noise(37, (1024 if lib.LONG else 48) * lib.MIB)


def transfers(cluster, results, cinder, victim):
    """Pipes hold the client in the middle of each transfer."""
    def openstack(*words, **pipes):
        first = cluster.names()[0]
        environment = cluster.environment(first, OS_IMAGE_ENDPOINT_OVERRIDE=cluster.host(first)["api_url"])
        return subprocess.Popen(["openstack", "image", *words], env=environment, stdout=subprocess.PIPE, **pipes)
    with openstack("create", "--disk-format", "raw", "-f", "value", "-c", "id", "moved", stdin=subprocess.PIPE) as client:
        for number, piece in enumerate(BODY.pieces()):
            client.stdin.write(piece)
            if number == BODY.size // BODY.PIECE // 2:
                cluster.kill(victim)
        image = client.communicate()[0].decode().strip()
    results.equal("an upload survives the death of a host", client.returncode, 0)
    with openstack("save", image, stdin=subprocess.DEVNULL) as client:
        digest = hashlib.sha256(client.stdout.read(lib.MIB))
        cinder.kill()
        while piece := client.stdout.read(lib.MIB):
            digest.update(piece)
    results.equal("a download survives the death of the Block Storage API", digest.hexdigest(), BODY.sha256)
    return image


def story(cluster, results, cinder):
    first, second, third = cluster.names()
    with contextlib.ExitStack() as stack:
        hosts = {name: stack.enter_context(Volumes(cluster, name, cinder.cloud(), size="4GiB")) for name in cluster.names()}
        for volumes in hosts.values():
            volumes.must("sync")
        results.equal("each host has one volume", sorted(v["host"] for v in hosts[first].list("--all")), cluster.names())
        image = transfers(cluster, results, cinder, third)

        volumes = hosts[second]
        (volume,), chunks = volumes.mounts(), volumes.chunks()
        cluster.kill(second)
        volumes.unmount()
        cluster.start(second)
        lib.wait_for(lambda: volumes.disk(volume), 60)
        code, said = volumes.run("sync")
        results.check("a host that reboots without the API mounts its volume", code == 4 and volumes.serves(volume), said)
        results.check("the cluster warns of the API", lib.wait_until(lambda: "VOLUME_API_DOWN" in str(cluster.status(first)), 60, 0.2))
        cluster.token(second)
        cluster.kill(first)
        with lib.Client(cluster, second) as client:
            results.equal("it serves the image without any other host", (client.download(image)[1], volumes.chunks()), (BODY.sha256, chunks))
        results.equal("no chunk is on a local disk", [p for h in cluster.hosts() for p in glob.glob(h["data_dir"] + "/blobs/chunks/*/*")], [])


if __name__ == "__main__":
    with real_keystone.RealKeystone() as keystone, real_cinder.RealCinder(keystone) as service:
        sys.exit(lib.run_test("volumes_cloud", lambda cluster, results: story(cluster, results, service)))
