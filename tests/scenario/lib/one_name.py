"""One name and its versions at a Machine, for tests in which the host and the command are of different releases."""
import os
import pathlib

import lib
from lib import remedy

PARTNER = "1" * 32
HISTORY = ("os_glance_version_published", "os_glance_version_state", "os_glance_version_build")


class OneName:
    """@programs is the folder with the command."""

    def __init__(self, host, name, programs=lib.BIN):
        self.host, self.name, self.programs = host, name, programs

    def call(self, *request):
        reply = self.host.call(*request)
        if reply.status >= 300:
            raise lib.ClusterFailure(f"{request[:2]}: {reply!r}")
        return reply.json() if reply.data else None

    def run(self, *words):
        """`tessera image WORDS`, as a finished process."""
        return remedy.run(os.path.join(self.programs, "tessera"), "--socket", self.host.socket, "image", *words)

    def must(self, *words):
        done = self.run(*words)
        if done.returncode != 0:
            raise lib.ClusterFailure(f"{words}: {done.stderr}")
        return done

    def upload_replacing(self, data, *options):
        path = pathlib.Path(self.host.dir, "build.raw")
        path.write_bytes(data)
        return self.run("upload", path, "--name", self.name, "--replace", *options)

    def publish(self, *options):
        done = self.upload_replacing(bytes(512) + os.urandom(512), *options)
        if done.returncode != 0:
            raise lib.ClusterFailure(done.stderr)
        return done.stdout.split()[-1]

    def publish_shared(self, count):
        """The ids of so many new versions, which have the member PARTNER."""
        first = self.publish()
        self.share(first, PARTNER)
        return [first] + [self.publish() for _ in range(count - 1)]

    def data(self, image):
        return self.host.call("GET", f"/v2/images/{image}/file").data

    def hide(self, image, hidden=True):
        self.must("set", image, "--hidden" if hidden else "--unhidden")

    def share(self, image, project):
        self.call("POST", f"/v2/images/{image}/members", {"member": project})

    def unshare(self, image, project):
        """As a stock client does."""
        self.call("DELETE", f"/v2/images/{image}/members/{project}")

    def versions(self):
        path = f"/v2/images?visibility=all&limit=1000&name={self.name}&os_hidden="
        return {image["id"]: image for word in ("false", "true") for image in self.call("GET", path + word)["images"]}

    def listed(self):
        return [key for key, image in self.versions().items() if not image["os_hidden"]]

    def marks(self, *images):
        versions = self.versions()
        return [versions[image].get("os_glance_version_state") for image in images]

    def history(self):
        return {key: [image["os_hidden"], *map(image.get, HISTORY)] for key, image in self.versions().items()}

    def open_to(self, project):
        """The versions that admit this project."""
        def has_member(image):
            return self.host.call("GET", f"/v2/images/{image}/members/{project}").status == 200

        return {key for key, image in self.versions().items() if image["visibility"] in ("public", "community") or
                (image["visibility"] == "shared" and has_member(key))}
