"""Clients that ask for much, and an ordinary one beside them, which must go on.

* Lists with a filter that no index answers, over images with long properties, on the worker that serves the ordinary
  client: it gets many answers while one such list is made.
* Creates with a megabyte of properties, all at once through three hosts: they are served, or refused with the true
  reason, and an ordinary client's creates pass them.
* More imports than a host runs at a time, from a server that sends a byte now and then: those of another project go on.
* Many logins at once with names that nobody has: those of real users pass most of them."""
import http.server
import threading
import time

import lib
from lib.importing import serve

LONG_ONLY = True
LONG_IMAGES, LONG_PROPERTIES, PROPERTY_BYTES = 80, 12, 60000
NEIGHBOURS, LISTS = 4, 5
LONG_CREATES = 160 if lib.LONG else 48
IMPORT_THREADS = 4
LOGINS = 30


def fill(client):
    """Images whose records are long, all with the value that the filter names, but under another name."""
    fields = {f"note{n}": "x" * PROPERTY_BYTES for n in range(LONG_PROPERTIES)}
    for n in range(LONG_IMAGES):
        reply = client.create(f"long{n}", kind="wanted", **fields)
        assert reply.status == 201, reply


def lists_in_turns(cluster, results):
    name = cluster.names()[0]
    made = []

    def neighbour():
        with lib.Client(cluster, name) as client:
            for _ in range(LISTS):
                reply = client.call("GET", "/v2/images?colour=wanted&sort=size:asc,name:asc", timeout=120)
                made.append(reply.status == 200 and reply.json()["images"] == [])

    with lib.Client(cluster, name) as client:
        fill(client)
        image = client.create("ordinary").json()["id"]
        threads = [threading.Thread(target=neighbour) for _ in range(NEIGHBOURS)]
        for thread in threads:
            thread.start()
        answers = 0
        while any(thread.is_alive() for thread in threads):
            answers += client.show(image, timeout=120).status == 200
    results.equal("lists over long records are complete", made, [True] * (NEIGHBOURS * LISTS))
    results.check("an ordinary client is served while they are made", answers >= NEIGHBOURS * LISTS,
                  f"{answers} answers during {NEIGHBOURS * LISTS} lists")


def long_creates(cluster, results):
    names, fields = cluster.names(), {f"note{n}": "x" * 60000 for n in range(16)}
    ids, answers, began = [lib.new_id() for _ in range(LONG_CREATES)], {}, time.monotonic()

    def neighbour(n):
        with lib.Client(cluster, names[n % len(names)]) as client:
            answers[n] = client.create(f"much{n}", ids[n], timeout=120, **fields)

    threads = [threading.Thread(target=neighbour, args=(n,)) for n in range(LONG_CREATES)]
    for thread in threads:
        thread.start()
    behind = []
    with lib.Client(cluster, names[1]) as client:
        while any(thread.is_alive() for thread in threads):
            before = len(answers)
            behind.append((client.create("ordinary", timeout=120).status, len(answers) - before))
        results.equal("an ordinary client creates images beside long ones", {status for status, _ in behind}, {201})
        results.check("and does not wait for all of them", max(n for _, n in behind) < LONG_CREATES / 2, f"{behind}")
        untrue = []
        for n, reply in answers.items():
            there = client.show(ids[n]).status == 200
            settled = reply.status == 201 or b"Nothing was changed" in reply.data
            if settled and there != (reply.status == 201):
                untrue.append((reply.status, reply.data[:200], there))
        results.equal("what each create was told is true", untrue, [])
    served = sum(reply.status == 201 for reply in answers.values())
    results.check("long creates are served", served >= LONG_CREATES / 2,
                  f"{served} of {LONG_CREATES} in {time.monotonic() - began:.0f} s")


class Source(http.server.BaseHTTPRequestHandler):
    """/drip: a byte now and then, until the gate opens; anything else: an image at once."""

    gate = threading.Event()
    dripping = threading.Semaphore(0)

    def log_message(self, *_):
        pass

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        try:
            if self.path == "/drip":
                self.dripping.release()
                while not self.gate.wait(0.5):
                    self.wfile.write(b"x")
                    self.wfile.flush()
            self.wfile.write(bytes(1000))
        except OSError:
            pass


def import_from(client, name, port, path):
    image = client.create(name).json()["id"]
    reply = client.call("POST", f"/v2/images/{image}/import", {"method": {
        "name": "web-download", "uri": f"http://127.0.0.1:{port}{path}"}})
    assert reply.status == 202, reply
    return image


def slow_imports(cluster, results):
    port, name = int(cluster.settings["import_ports"]), cluster.names()[0]

    def active(client, image):
        return client.show(image).json()["status"] == "active"

    with lib.Client(cluster, name, "demo") as neighbour, lib.Client(cluster, name) as client:
        slow = [import_from(neighbour, f"slow{n}", port, "/drip") for n in range(2 * IMPORT_THREADS)]
        results.check("slow imports begin", Source.dripping.acquire(timeout=30))
        image = import_from(client, "ordinary", port, "/data")
        results.check("an import goes on beside more slow ones than a host runs at a time",
                      lib.wait_until(lambda: active(client, image), 30))
        Source.gate.set()
        results.check("the slow ones end, too", lib.wait_until(lambda: all(active(neighbour, i) for i in slow), 60))


def login(cluster, name, user, address):
    """The status, for a client at that address."""
    rc = cluster.rc("demo")
    body = {"auth": {"identity": {"methods": ["password"], "password": {"user": {
        "name": user or rc["OS_USERNAME"], "password": rc["OS_PASSWORD"], "domain": {"name": "Default"}}}}}}
    with lib.Client(cluster, name) as client:
        client.connect(120).source_address = (address, 0)
        return client.call("POST", "/identity/v3/auth/tokens", body, token=False, timeout=120).status


def many_logins(cluster, results):
    """A client is known by its address, and a user by a login some minutes ago."""
    name, over, done = cluster.names()[0], threading.Event(), []

    def neighbour(n):
        while not over.is_set():
            done.append(login(cluster, name, f"nobody{n}-{time.monotonic()}", "127.0.0.1"))

    threads = [threading.Thread(target=neighbour, args=(n,)) for n in range(LOGINS)]
    for thread in threads:
        thread.start()
    passed = {}
    for who, address in (("a user at another address", "127.0.0.2"), ("a user who logged in before", "127.0.0.1")):
        begin = len(done)
        lib.wait_for(lambda: len(done) >= begin + 3, 60)
        before = len(done)
        statuses = [login(cluster, name, None, address) for _ in range(3)]
        passed[who] = len(done) - before
        results.equal(f"{who} can log in", statuses, [201] * 3)
    over.set()
    for thread in threads:
        thread.join()
    for who, count in passed.items():
        results.check(f"{who} does not wait for {LOGINS} others", count < LOGINS, f"{count} came first")
    results.equal("nobody else gets in", set(done), {401})


def body(cluster, results):
    many_logins(cluster, results)
    slow_imports(cluster, results)
    lists_in_turns(cluster, results)
    long_creates(cluster, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("neighbours", body, hosts=3, settings={
        "workers": 1, "import_threads": IMPORT_THREADS, "import_ports": str(serve(Source)), "import_addresses_allowed": "127.0.0.1/32"}))
