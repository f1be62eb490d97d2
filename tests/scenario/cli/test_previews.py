"""For random libraries and filters, a deletion or a purge takes exactly the images that its preview has listed. SEED repeats a run."""
import json
import os
import pty
import random
import re
import subprocess

import lib
from lib.fake_nova import FakeNova
from lib.tenant_shell import Shell

SEED = int(os.environ.get("SEED") or random.randrange(1 << 30))
ROUNDS = 200 if os.environ.get("LONG") else 20
FILTERS = (("--kind image", "--kind image", "--kind snapshot", "--kind backup", "--search web", "--status active"),
           ("", "", "--private", "--tag old"))


class Library:
    def __init__(self, client, nova, draw):
        self.client, self.nova, self.draw = client, nova, draw
        self.servers = [nova.add("web", "", status) for status in ("BUILD", "ACTIVE", "SHELVED")]
        self.used, self.of_volumes = set(), set()

    def add(self):
        draw = self.draw
        fields = draw.choice([{}, {"block_device_mapping": "[]"},
                              *({"image_type": kind, "instance_uuid": draw.choice(self.servers)} for kind in ("snapshot", "backup"))])
        image = self.client.create(draw.choice(["web", "web-2", "web-shelved", "db"]), protected=draw.random() < 0.1, os_hidden=draw.random() < 0.2,
                                   visibility=draw.choice(["private", "public", "community"]), tags=draw.choice([[], ["old"]]), **fields).json()["id"]
        empty = "block_device_mapping" in fields and draw.random() < 0.7
        assert self.client.upload(image, b"" if empty else draw.randbytes(512)).status == 204
        if empty:
            self.of_volumes.add(image)
        elif draw.random() < 0.3:
            self.nova.add("guest", image, region=draw.choice(["east", "west"]))
            self.used.add(image)
        return image


def ids(shell, words):
    return {entry.get("image", entry)["id"] for entry in json.loads(shell(f"tessera image {words} --json"))}


def confirmed(shell, words, meanwhile):
    """Answers the command's question with yes, after meanwhile(). Returns the ids that it had shown by then."""
    keyboard, terminal = pty.openpty()
    with subprocess.Popen(["tessera", "image", *words.split()], env=shell.environment, stdin=terminal, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as command:
        shown = b""
        while b"[y/N]" not in shown and (more := command.stdout.read1()):
            shown += more
        meanwhile()
        os.write(keyboard, b"y\n")
        rest = command.communicate(timeout=120)[0]
    os.close(keyboard)
    os.close(terminal)
    assert command.returncode == 0, shown + rest
    return set(re.findall(r"^  ([0-9a-f-]{36})  ", shown.decode(), re.MULTILINE))


def one_round(results, admin, library):
    """Returns how many images went."""
    draw = library.draw
    verb, listing = draw.choice([("delete", "list --all"), ("delete --all", "list --all"), ("purge", "list --deleted")])
    words = " ".join([verb, *filter(None, map(draw.choice, FILTERS))])
    plain, unused = (ids(admin, f"{words} {more} --dry-run") for more in ("", "--unused"))
    results.equal(f"`{words} --unused` takes the same images, less those in use", unused, plain - library.used)
    if "--kind image" in words:
        results.equal("and no snapshot of a server on a volume", plain & library.of_volumes, set())
    words += draw.choice(["", " --unused", " --limit 2"])
    before, announced = ids(admin, listing), ids(admin, f"{words} --dry-run")

    def add_more():
        for _ in range(3):
            library.add()
        before.update(ids(admin, listing))

    shown = confirmed(admin, words, add_more)
    results.equal(f"`{words}` shows and takes the images of its dry run", (shown, before - ids(admin, listing)), (announced, announced))
    return len(shown)


def body(cluster, results):
    print(f"SEED={SEED}")
    with lib.Client(cluster, "host1") as client, FakeNova(cluster.token("host1")) as nova:
        admin = Shell(cluster, results, {**cluster.environment("host1", "admin"), "OS_AUTH_URL": f"{nova.url}/v3", "OS_REGION_NAME": "east",
                                         "OS_IMAGE_ENDPOINT_OVERRIDE": cluster.host("host1")["api_url"]})
        admin("tessera config set delete_delay 1d")
        library, nova.page = Library(client, nova, random.Random(SEED)), 8
        for _ in range(20):
            library.add()
        results.check("the filters have taken images", sum(one_round(results, admin, library) for _ in range(ROUNDS)) > ROUNDS / 3)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("previews", body, hosts=1))
