"""Whatever fits is stored and repaired. A seed draws the hosts' room, the setting compress_images, the data and its way in.

One thing happens at a time, and a host that has room has only a tenth to spare. SEED=N repeats a run. With LONG=1 there are fresh seeds and more steps."""
import contextlib
import hashlib
import http.server
import os
import pathlib
import random
import re
import shutil
import subprocess
import threading

import lib
from lib import machines, privileges
from lib.data_files import digest_in
from lib.upload_routes import BINARY, Vendor

SLOW = True
MIB, CHUNK, BLOCK = lib.MIB, 256 << 10, 4096
RESERVE, PIECE = 64 * MIB, 32 * MIB
SMALL_FILES = 64 << 10  # manifests and claims
SETTINGS = {"chunk_bytes": CHUNK, "election_ms": "2s", "suspect_ms": "4s", "down_ms": "5s", "repair_after_ms": "6s",
            "import_addresses_allowed": "127.0.0.1/32"}


class Data:
    """Chunks of several kinds, with the most that each one takes of a disk."""

    def __init__(self, dice, base=None, length=0, times=1):
        """In `bytes`, each chunk with data comes so many @times in a row, so that several threads of a host get it at once."""
        self.chunks, self.room = [], {}  # room: by name, {packs: bytes}
        if base:
            self.chunks, self.room = list(base.chunks), dict(base.room)
        kinds = [self.noise, self.text, self.text, self.holes, self.repeated, self.zeros]
        weights = [dice.random() ** 3 for _ in kinds]
        for kind in [self.noise, self.text] + dice.choices(kinds, weights, k=dice.randint(2, 4) if base else dice.randint(12, 32)):
            self.chunks.append(kind(dice))
        self.chunks += [bytes(CHUNK)] * (length // CHUNK - len(self.chunks))
        dice.shuffle(self.chunks)
        self.bytes = b"".join(chunk * (1 if chunk == bytes(CHUNK) else times) for chunk in self.chunks)

    def counted(self, chunk, plain, packed):
        self.room[hashlib.sha256(chunk).hexdigest()] = {False: plain, True: packed}
        return chunk

    def noise(self, dice):
        return self.counted(dice.randbytes(CHUNK), CHUNK, CHUNK)

    def text(self, dice):
        return self.counted(b"".join(dice.randbytes(512) + b"a" * 3584 for _ in range(CHUNK // BLOCK)), CHUNK, CHUNK // 8 + BLOCK)

    def holes(self, dice):
        return self.counted(b"".join(dice.randbytes(BLOCK) + bytes(BLOCK) for _ in range(CHUNK // BLOCK // 2)), CHUNK // 2, CHUNK // 2)

    def repeated(self, dice):
        return dice.choice(self.chunks)

    def zeros(self, _):
        return bytes(CHUNK)


class World:
    """Four hosts, each on a file system whose size changes from step to step."""

    def __init__(self, site, results, seed, stack):
        self.results, self.dice, self.seed, self.images = results, random.Random(seed), seed, []
        self.copies, self.packs = self.dice.choice((1, 2, 2)) if lib.LONG else 2, self.dice.random() < 0.5
        self.server = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Vendor))
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        stack.callback(self.server.shutdown)
        self.hosts = [self.mounted(site, stack) for _ in range(4)]
        self.first = self.hosts[0]
        self.first.start().must("cluster", "init")
        self.first.must("config", "set", "compress_images", "yes" if self.packs else "no")
        for host in self.hosts[1:]:
            host.start().join(self.first)
        self.first.settle()
        self.overfilled, self.last_check, over = {}, "the start", threading.Event()
        watcher = threading.Thread(target=self.watch_reserves, args=(over,))
        watcher.start()
        stack.callback(watcher.join)
        stack.callback(over.set)

    def mounted(self, site, stack):
        """Other files make a host look fuller, whatever its room."""
        host = site.machine(**SETTINGS, replicas=self.copies, write_replicas=self.copies, import_ports=self.server.server_address[1])
        blobs(host).mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m,mode=700", "tmpfs", blobs(host)], check=True)
        stack.callback(subprocess.run, ["umount", "--lazy", blobs(host)], check=True)
        stack.callback(host.kill)
        (blobs(host) / "other-files").write_bytes(b"x" * (self.dice.choice((0, 16)) * MIB))
        return host

    def watch_reserves(self, over):
        while not over.wait(0.2):
            for host in self.hosts:
                if shutil.disk_usage(blobs(host)).free < RESERVE - SMALL_FILES and max(room(host) for _ in range(3)) < -SMALL_FILES:
                    self.overfilled.setdefault(host.name, f"room {room(host)} after '{self.last_check}', {usage(host)}")

    def check(self, what, good, detail=""):
        self.last_check = what
        return self.results.check(f"seed {self.seed}: {what}", good, f"{detail} packs={self.packs} room={[room(host) for host in self.hosts]}")

    def begin_step(self):
        """Draws the setting, and lets the hosts come to rest. One that the last upload has left behind may still be writing, which would go into
        its reserve if its disk shrank meanwhile. It also has chunks that are about to be collected, and must not lower the next cost."""
        if self.dice.random() < 0.6:
            self.packs = not self.packs
            self.first.must("config", "set", "compress_images", "yes" if self.packs else "no")
        self.first.settle()

    def cost(self, host, data):
        has = host.files()
        return sum(room_of[self.packs] for name, room_of in data.room.items() if name not in has)

    def leave(self, rooms):
        """Gives hosts so much room. They must be at rest."""
        self.resize({host: size_for(host, wanted) for host, wanted in rooms.items()})

    def resize(self, sizes):
        """Gives the hosts' file systems these sizes, and waits until all know it."""
        for host, size in sizes.items():
            subprocess.run(["mount", "-o", f"remount,size={size}", blobs(host)], check=True)

        def knows(host):
            shown = host.hosts()
            return all(shown.get(one.name, {}).get("report", {}).get("total_bytes") == size for one, size in sizes.items())
        lib.wait_for(lambda: all(knows(host) for host in self.hosts if host.process.poll() is None), 30, 0.2)

    def enough(self, cost):
        return cost * 1.1 + SMALL_FILES

    def too_little(self, cost):
        return cost * self.dice.uniform(0.1, 0.8)

    def holders(self, image):
        replicas = self.first.call("GET", f"/v1/images/{image}/replicas").json()["replicas"]
        names = {replica["host"] for replica in replicas if replica["state"] == "present"}
        return [host for host in self.hosts if host.name in names and host.process.poll() is None]

    def store_on(self, hosts, *datas):
        self.first.settle()
        self.leave({host: 40 * MIB if host in hosts else 0 for host in self.hosts})
        images = [self.first.create("stored") for _ in datas]
        self.check("images are stored", all(put(self, self.first, image, data) == "" for image, data in zip(images, datas)))
        self.images += images
        return images

    def clear(self):
        for image in self.images:
            self.first.call("DELETE", f"/v2/images/{image}")
        self.images = []
        lib.wait_for(lambda: not any(host.files() for host in self.hosts), 90, 0.2)


def blobs(host):
    return host.data / "blobs"


def usage(host):
    return subprocess.run(["du", "-sk", *blobs(host).iterdir()], capture_output=True, text=True, check=False).stdout.replace(f"{blobs(host)}/", "").split()


def room(host):
    """The trash counts as free. If the host empties it meanwhile, a file would count twice or not at all, so the count is repeated."""
    for _ in range(100):
        free, trash = shutil.disk_usage(blobs(host)).free, 0
        for path in (blobs(host) / "trash").glob("*"):
            with contextlib.suppress(FileNotFoundError):
                trash += path.stat().st_blocks * 512
        if free == shutil.disk_usage(blobs(host)).free:
            break
    return free + trash - RESERVE


def size_for(host, wanted):
    """The size of the file system with which the host has so much room."""
    return (shutil.disk_usage(blobs(host)).total - room(host) + int(wanted)) // BLOCK * BLOCK + BLOCK


# --- the ways in; each returns "" or what the refusal said ---

def refusal(reply):
    return "" if reply.status < 300 else f"{reply.status} {reply.data.decode()}"


def send(host, path, body, headers=None):
    """A host that refuses may answer before it has all of the body."""
    with contextlib.closing(lib.LocalConnection(host.socket, 100)) as connection:
        with contextlib.suppress(ConnectionError):
            connection.request("PUT", path, body, {**BINARY, **(headers or {})})
        reply = connection.getresponse()
        return refusal(lib.Reply(reply.status, reply.headers, reply.read()))


def put(_, host, image, data):
    return send(host, f"/v2/images/{image}/file", data.bytes)


def put_without_length(_, host, image, data):
    return send(host, f"/v2/images/{image}/file", iter(data.chunks))


def pieces(world, host, image, data):
    """Each piece goes to any host, and none is sent twice. The pieces of a refused upload stay until it is canceled."""
    reply = host.call("POST", "/v1/uploads", {"image": image, "size": len(data.bytes)})
    if refusal(reply):
        return refusal(reply)
    path, said = "/v1/uploads/" + reply.json()["id"], ""
    for number, at in enumerate(range(0, len(data.bytes), PIECE)):
        said = said or send(world.dice.choice(world.hosts), path + "/pieces", data.bytes[at:at + PIECE], {"X-Tessera-Piece": str(number)})
    said = said or refusal(host.call("POST", path + "/seal"))
    if not said:
        lib.wait_for(lambda: host.call("GET", path).json()["state"] in ("complete", "failed"), 100, 0.2)
        said = host.call("GET", path).json()["error"] or ""
    if said:
        host.call("DELETE", path)
    return said


def imported(host, image, method):
    said = refusal(host.call("POST", f"/v2/images/{image}/import", {"method": method}))
    lib.wait_for(lambda: host.call("GET", f"/v2/images/{image}").json()["status"] != "importing", 150, 0.2)
    return said or "".join(task["message"] or "" for task in host.call("GET", f"/v2/images/{image}/tasks").json()["tasks"] if task["status"] != "success")


def staged(_, host, image, data):
    return send(host, f"/v2/images/{image}/stage", data.bytes) or imported(host, image, {"name": "glance-direct"})


def from_the_web(world, host, image, data):
    Vendor.files["disk.img"] = data.bytes
    return imported(host, image, {"name": "web-download", "uri": f"http://127.0.0.1:{world.server.server_address[1]}/disk.img"})


WAYS = put, put_without_length, pieces, staged, from_the_web


def upload(world, way, fits, base):
    """Returns the data if it was stored."""
    dice = world.dice
    world.begin_step()
    data = Data(dice, base, PIECE + 8 * MIB if way is pieces else 0, 4 if way is put else 1)
    roomy = dice.sample(world.hosts, world.copies - (not fits))
    world.leave({host: (world.enough if host in roomy else world.too_little)(world.cost(host, data)) for host in world.hosts})
    before, receiver = [host.files() for host in world.hosts], dice.choice(world.hosts)
    image = receiver.create(way.__name__)
    said = way(world, receiver, image, data)
    world.images.append(image)
    if fits:
        good = not said and receiver.serves((image, data.bytes)) and len(world.holders(image)) >= world.copies
        world.check(f"{way.__name__}: what fits on enough hosts is stored", good, f"{said} roomy={[host.name for host in roomy]}")
        return data if good else None
    if said:  # otherwise the data has shrunk more than Data promises, and the watch over the reserves judges that
        world.check(f"{way.__name__}: a refusal names the cause", re.search("room|space", said), said)
        world.check(f"{way.__name__}: and leaves no data",
                    lib.wait_until(lambda: all(host.files() <= had for host, had in zip(world.hosts, before)), 90, 0.2))
    return None


# --- the jobs ---

def prepare(world, twin=False):
    """Stores an image, and gives one of the other hosts room for it: (image, data, the host that will lose it, that other host)."""
    dice, data = world.dice, Data(world.dice)
    source = dice.choice(world.hosts[1:])
    holders = [source] + dice.sample([host for host in world.hosts if host is not source], world.copies - 1)
    others = [host for host in world.hosts if host not in holders]
    if twin:
        world.store_on(others[:world.copies], data)
        data = Data(dice, data)
    image, = world.store_on(holders, data)
    world.begin_step()
    target = dice.choice(others)
    world.leave({host: world.too_little(world.cost(host, data)) for host in others})
    return image, data, source, target


def repair(world):
    image, data, source, target = prepare(world, twin=world.dice.random() < 0.5)
    size = size_for(target, world.enough(world.cost(target, data)))  # later, the chunks of its trials come and go
    source.kill()

    def waits():
        reply = world.first.call("GET", "/v1/jobs")
        return [job for job in (reply.json()["jobs"] if reply.status == 200 else [])
                if job["state"] == "waiting" and re.search(r"Host host\d lacks up to \d+ MiB", job["message"])]
    world.check("a repair that fits nowhere waits, and names the missing room", lib.wait_until(waits, 60, 0.3), world.first.must("job", "list"))
    world.resize({target: size})
    world.check("it ends when a host has that room", lib.wait_until(lambda: target in world.holders(image), 90, 0.3), str(waits()))
    source.start()


def drain(world, twin=False):
    image, data, source, target = prepare(world, twin)
    world.leave({target: world.enough(world.cost(target, data))})
    code, said = world.first.command("drain", source.name, "--yes")
    world.check("a drain that fits ends", code == 0 and target in world.holders(image), said)
    world.first.command("drain", source.name, "--cancel")


def drain_beside_a_twin(world):
    """The other hosts have most of the chunks already, which no record says."""
    drain(world, twin=True)


def mend(world):
    """The host has room only for what it has lost, and no other host has any."""
    data, holders = Data(world.dice), world.dice.sample(world.hosts, world.copies)
    world.store_on(holders, data)
    world.begin_step()
    host, lost = holders[0], world.dice.sample(sorted(data.room), max(len(data.room) // 3, 1))
    for path in list(pathlib.Path(blobs(host), "chunks").glob("*/*")):
        if digest_in(path) in lost:
            os.unlink(path)
    world.leave({host: world.enough(world.cost(host, data))})
    host.must("scrub", "start")
    world.check("lost chunks are fetched again", lib.wait_until(lambda: set(data.room) <= host.files(), 90, 0.3), str(world.first.warnings()))


def rebalance(world):
    datas, holders = [Data(world.dice) for _ in range(4)], world.dice.sample(world.hosts, world.copies)
    images = world.store_on(holders, *datas)
    world.begin_step()
    world.leave({host: world.dice.uniform(0.5, 3) * world.cost(host, datas[0]) for host in world.hosts if host not in holders})
    code, said = world.first.command("rebalance", "--yes")
    world.first.settle()
    world.check("a rebalance ends", code == 0 and all(len(world.holders(image)) == world.copies for image in images), said)


def story_of(seed):
    def whatever_fits(site, results):
        privileges.require("mounts")
        with contextlib.ExitStack() as stack:
            world = World(site, results, seed, stack)
            dice, base = world.dice, None
            results.note(f"seed {seed}: {world.copies} replicas")
            steps = [(way, True) for way in WAYS] + [(way, False) for way in dice.sample(WAYS, len(WAYS) if lib.LONG else 1)]
            for way, fits in dice.sample(steps, len(steps)):
                base = upload(world, way, fits, base if dice.random() < 0.3 else None)
            jobs = [drain, drain_beside_a_twin, rebalance] + [repair, mend] * (world.copies > 1)
            for job in dice.sample(jobs, len(jobs)) if lib.LONG else [repair]:
                world.clear()
                job(world)
            world.check("no host was filled past its reserve", not world.overfilled, str(world.overfilled))
    return whatever_fits


if __name__ == "__main__":
    FIRST = lib.seed_from_environment() if lib.LONG or "SEED" in os.environ else 1
    raise SystemExit(machines.run("space", *[story_of(FIRST + n) for n in range(12 if lib.LONG and "SEED" not in os.environ else 1)]))
