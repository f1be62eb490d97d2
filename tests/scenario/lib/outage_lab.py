"""The cluster of one row of the outage table (cluster/test_outages.py), and the clients that fill the row's cells."""
import contextlib
import os
import pathlib
import threading
import time

import lib
from lib import bent, caches, loop_disk, name_servers, netlab, pair_lab, vip_transfers
from lib.fake_keystone import FakeKeystone, token_body
from lib.vip_watch import IP4, Watch

WATCH_SECONDS = 15  # by then the cluster has reacted to a fault, unless it waits for a turn to fence
CONNECT_SECONDS, TRY_SECONDS = 2, 20
TRIES_AT_ONCE = 3  # of each column
DISK_MIB = 400


class Lab(vip_transfers.LargeImage, pair_lab.Lab):
    def __init__(self, layout, fault, victim):
        super().__init__(2 if layout in ("two", "hook") else 3)
        self.layout, self.fault, self.victim = layout, fault, "host1" if victim == "holder" else "host2"
        self.witnesses = ["host3"] if layout == "witness" else []
        self.started, self.images = contextlib.ExitStack(), []
        self.system_disk = self.image_disk = self.cache = self.keystone = self.proxy = self.context = self.struck = None
        self.storm, self.name_servers = [], []
        self.shared_disks, self.transfers, self.must_survive = {}, {}, ()

    def form(self):
        self.agent, self.settings = os.path.join(self.dir, "agent"), {"virtual_ip": f"{IP4}/24"}
        if self.layout == "hook":
            self.write("", pair_lab.AGENT)
            os.chmod(self.agent, 0o755)
            self.settings["fence_hook"] = self.agent
        if self.fault.endswith("_disk"):
            self.mount_disks(self.host(self.victim)["data_dir"])
        if self.fault.endswith("_san"):
            self.mount_san()
        if self.fault == "large_packets_lost":
            self.use_jumbo_frames()
        if self.fault in ("outdated_password", "disabled_trustor", "keystone_route_lost", "keystone_is_down", "one_corrected_clock"):
            self.use_keystone()
        if self.fault.endswith("_clock"):
            self.use_own_clocks()
        if self.fault == "first_name_server_down":
            self.use_names()
        netlab.NetCluster.form(self)
        for member in self.members:
            self.write(f".{member.name}", str(member.process.pid))
        self.cache = self.started.enter_context(caches.Cache(self, "hv1", address="10.77.1.254"))

    def mount_disks(self, data_dir):
        faulty = self.fault.endswith(("failed_image_disk", "hung_image_disk", "hung_only_disk", "busy_image_disk"))
        kind, only = loop_disk.FaultyDisk if faulty else loop_disk.LoopDisk, self.fault.endswith("only_disk")
        os.rmdir(data_dir)
        self.system_disk = self.started.enter_context((kind if only else loop_disk.LoopDisk)(data_dir, DISK_MIB))
        os.chmod(data_dir, 0o700)
        if only:
            return
        self.image_disk = kind(data_dir + "-images", DISK_MIB)
        self.image_disk.path = os.path.join(data_dir, "blobs")
        os.mkdir(self.image_disk.path)
        self.started.enter_context(self.image_disk)

    def mount_san(self):
        for name in set(self.names()) - set(self.witnesses):
            data_dir = self.host(name)["data_dir"]
            os.rmdir(data_dir)
            self.shared_disks[name] = self.started.enter_context(loop_disk.FaultyDisk(data_dir, DISK_MIB))
            os.chmod(data_dir, 0o700)

    def use_jumbo_frames(self):
        for member in self.members:
            netlab.run("ip", "link", "set", f"p{member.number}", "mtu", "9000")
            member.inside("ip", "link", "set", "peers", "mtu", "9000")

    def use_own_clocks(self):
        library = bent.preloaded(self.dir)
        for member in self.members:
            member.through = ("env", "-C", member.folder, f"LD_PRELOAD={library}")

    def use_names(self):
        """A name stands for all ports of its host, so these are on one network."""
        addresses = {f"{member.name}.test": member.client_ip for member in self.members}
        self.name_servers = self.started.enter_context(name_servers.in_use(self.dir, ("10.77.1.254", "10.77.2.254"), addresses))
        for member, (name, address) in zip(self.members, addresses.items()):
            member.settings.update(advertise_address=name, peer_listen=f"{address}:9293", raft_listen=f"{address}:9294")

    def host(self, name):
        return {"api_url": f"https://127.0.0.1:{self.proxy.port}"} if self.proxy and name == "virtual" else super().host(name)

    def tls(self):
        """It is made once, because each try has a new client."""
        self.context = self.context or super().tls()
        return self.proxy.context if self.proxy else self.context

    def use_keystone(self):
        """Each host has a password file of its own."""
        self.keystone = self.started.enter_context(FakeKeystone("10.77.2.254"))
        self.keystone.password = "right"
        self.settings.update(identity="keystone", keystone_url=self.keystone.url, keystone_username="tessera")
        for member in self.members:
            member.settings["keystone_password_file"] = os.path.join(member.folder, "password")
            self.set_password(member.name, "right")

    def set_password(self, name, password):
        path = pathlib.Path(self.member(name).settings["keystone_password_file"])
        path.touch(0o600)
        path.write_text(password + "\n", encoding="ascii")

    def authenticate(self, name, account="admin", timeout=30):
        if not self.keystone:
            return super().authenticate(name, account, timeout)
        token = lib.new_id()
        self.keystone.tokens[token] = token_body(roles=("admin", "member", "reader"))
        return token, self.keystone.tokens[token]

    def close(self):
        for disk in (self.system_disk, self.image_disk, *self.shared_disks.values()):
            if isinstance(disk, loop_disk.FaultyDisk):
                disk.heal()  # a process that waits for a disk cannot be killed
        for member in self.members:
            member.close()
        self.started.close()
        super().close()

    def client(self):
        """It gives up early on a host that is silent, because TCP would wait longer and longer."""
        client = lib.Client(self, "virtual")
        client.connect(CONNECT_SECONDS).connect()
        return client

    def is_settled(self):
        status = self.status("host1")
        return all(host["raft_role"] == "voter" and (self.count > 2 or host["report"].get("in_step")) for host in status["hosts"])

    def answers(self):
        """What the host says that clients reach, or else one that runs."""
        running = [member for member in self.members if member.process.poll() is None]
        return (self.status(max(running, key=Watch.has).name) or {})["service"]


def crash(lab):
    lab.links(lab.victim, "down")
    lab.kill(lab.victim)
    lab.write(f".{lab.victim}", "")


def hang(lab):
    lib.pause(lab.member(lab.victim).process.pid)


# ---- columns -----------------------------------------------------------------------------------------

def login(lab):
    with lab.client() as client:
        token = lab.authenticate("virtual", timeout=TRY_SECONDS)[0]
        return client.call("GET", "/v2/images?name=none", token=token, timeout=TRY_SECONDS).status == 200


def reads(lab, image, digest):
    with lab.client() as client:
        return client.download(image, timeout=TRY_SECONDS)[:2] == (200, digest)


def download(lab):
    return reads(lab, *lab.images[0])


def store(lab, client, chunked):
    body = lib.Body(lib.new_id(), 20_000)
    with client:
        image = client.create("image", timeout=TRY_SECONDS, visibility="private").json()["id"]
        if client.upload(image, body, chunked, TRY_SECONDS).status != 204:
            return False
    lab.images.append((image, body.sha256))
    return True


def put(lab):
    return store(lab, lab.client(), chunked=False)


def snapshot(lab):
    return store(lab, lab.cache.client(), chunked=True)


COLUMNS = {login: "login", download: "download", put: "upload", snapshot: "upload"}  # with the status's answer for each


def works(column, lab):
    with contextlib.suppress(lib.ClusterFailure, KeyError, ValueError, *lib.NETWORK_ERRORS):
        return column(lab)
    return False


def table_of(corner):
    """{row: {column: cell}} of the table in the manual whose first cell is that."""
    text = pathlib.Path(lib.ROOT, "docs", "guarantees.md").read_text(encoding="utf-8")
    head, _, *rows = (line.strip("| ").split(" | ") for line in text[text.index(f"\n| {corner} |") + 1:].split("\n\n")[0].splitlines())
    table = {cells[0]: dict(zip(head, cells)) for cells in rows}
    others = table.pop("has any other fault of the first table", None)
    return {**dict.fromkeys(table_of("uploads wait, if a host"), others), **table} if others else table


def promised_wait(requests, fault, layout):
    """The manual's longest wait of "downloads" or "uploads" in seconds, or None if they wait for the operator."""
    cell = table_of(f"{requests} wait, if a host")[fault][layout]
    return None if cell.startswith("until you ") else int(cell.removesuffix(" s"))


def longest_waits(lab, limits, seconds=WATCH_SECONDS):
    """{column: seconds, or None if it has never worked}"""
    began, successes = time.monotonic(), {column: [] for column in COLUMNS}
    free = {column: threading.Semaphore(TRIES_AT_ONCE) for column in COLUMNS}

    def attempt(column):
        if works(column, lab):
            successes[column].append(time.monotonic() - began)
        free[column].release()

    def is_steady(now):
        return all(sum(when > now - 5 for when in successes[column]) >= 3 for column in COLUMNS if limits[column])

    now, end = 0, seconds + 2 * max(limit or 0 for limit in limits.values())
    while now < seconds or (now < end and not is_steady(now)):
        for column in COLUMNS:
            if free[column].acquire(blocking=False):
                threading.Thread(target=attempt, args=(column,), daemon=True).start()
        time.sleep(1)
        now = time.monotonic() - began
    return {column: max(b - a for a, b in zip([0, *times], [*times, now])) if times else None for column, times in successes.items()}


# ---- running transfers -------------------------------------------------------------------------------

def start_transfers(lab, promise):
    lab.transfers = {"download": vip_transfers.Download(lab, step=16 << 10), "upload": vip_transfers.Upload(lab)}
    lab.must_survive = {"both": ("download", "upload"), "download": ("download",), "none": ()}[promise]
    time.sleep(2)  # they are old enough to be reported to the other hosts


def check_transfers(lab, results):
    transfers, lab.transfers = lab.transfers, {}
    for transfer in transfers.values():
        transfer.hurry.set()
    for kind, transfer in transfers.items():
        if kind in lab.must_survive:
            results.check(f"the running {kind} survives", transfer.finish())
        else:
            transfer.thread.join(2)
    if transfers:
        print("survived:", ", ".join(kind for kind, transfer in transfers.items() if transfer.good) or "none")


# ---- checks -------------------------------------------------------------------------------------------

def check_status(lab, results, expected):
    def said():
        return {action: lab.answers()[action] for action in expected}

    lib.wait_at_most(lambda: all(one["answer"] in expected[action] for action, one in said().items()), 30, 0.5)
    for action, one in said().items():
        results.check(f"the status says {' or '.join(expected[action])} for {action}", one["answer"] in expected[action], str(one))


def check_promised(results, limits, waits):
    """Where the manual gives no time, the service may work or not, depending on which host has the fault."""
    print("cells:", *(f"{'no' if wait is None else f'{wait:.0f} s':>9}" for wait in waits.values()))
    for column, wait in waits.items():
        if limits[column]:
            results.timely(f"a {column.__name__} works within {limits[column]} s", wait and wait <= limits[column], str(wait), right=wait)


def outdated_answers(lab):
    """The hosts whose acknowledged change is missing at the virtual IP right afterwards."""
    def create(name):
        with lib.Client(lab, name) as client:
            return client.create("news", timeout=TRY_SECONDS).json()["id"]

    def is_shown(image):
        with lab.client() as client:
            return client.call("GET", f"/v2/images/{image}", timeout=TRY_SECONDS).status == 200

    return [name for name in lab.names() if name != lab.victim and (image := works(create, name)) and not works(is_shown, image)]


def check_nothing_fails(lab, results, limits):
    """A success now and then keeps the waits short, but Nova repeats no request."""
    promised = [column for column in COLUMNS if limits[column]]
    time.sleep(max(0, lab.struck + max(limit or 0 for limit in limits.values()) - time.monotonic()))
    results.equal("after the promised time, no request is refused", [column.__name__ for column in promised * 5 if not works(column, lab)], [])
    if put in promised:
        results.equal("and no answer is outdated", outdated_answers(lab), [])
