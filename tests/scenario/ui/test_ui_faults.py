"""The page and the command give a tenant the same answer to "can I use this image?", while data is lost and hosts stop. Needs Chromium."""
import contextlib
import hashlib
import http.server
import os
import pty
import subprocess
import sys
import tempfile
import threading

import lib
from lib import browser, data_files, ui_uploads
from lib.ui_person import Person

SETTINGS = {"replicas": "1", "write_replicas": "1", "down_ms": "3s", "suspect_ms": "2s", "election_ms": "2s", "import_addresses_allowed": "127.0.0.1/32"}
MARKS = {"Ready": "active", "Data lost": "data lost", "Unavailable": "unavailable"}
WORDS = {"Data lost": "The data of this image is lost", "Unavailable": "cannot be downloaded at present"}
NOTICE = b"Log in to download this file.\n" * 40


class FileShare(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(NOTICE)


class Tenant:
    """The user demo, at a host that stays up."""

    def __init__(self, b, cluster, results, host):
        self.cluster, self.results, self.host = cluster, results, host
        self.me = Person(b, cluster, results, host=host)
        self.me.log_in_as("demo")
        # A host that has lost its quorum soon refuses logins, so the command brings a token.
        self.environment = cluster.environment(host, "demo", OS_AUTH_TYPE="admin_token", OS_TOKEN=cluster.token(host, "demo"),
                                               OS_ENDPOINT=cluster.host(host)["api_url"])

    def in_pipe(self, *words, **more):
        return subprocess.run([os.path.join(lib.BIN, "tessera"), "image", *words], env={**self.environment, **more},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=True)

    def at_terminal(self, *words):
        ours, theirs = pty.openpty()
        said = b""
        with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "image", *words], env=self.environment,
                              stdin=theirs, stdout=theirs, stderr=theirs) as process:
            os.close(theirs)
            with contextlib.suppress(OSError):  # the command has closed the terminal
                while part := os.read(ours, 65536):
                    said += part
        os.close(ours)
        self.results.equal(f"{words[0]} exits with 0", process.returncode, 0)
        return said.decode()

    def for_scripts(self, image):
        return [self.in_pipe("list").stdout, self.in_pipe("list", COLUMNS="200").stdout, self.in_pipe("list", "--json").stdout,
                self.in_pipe("show", image).stdout, self.in_pipe("show", image, "--json").stdout]

    def faults(self, query=""):
        with lib.Client(self.cluster, self.host, "demo") as client:
            return client.call("GET", "/v1/image-faults" + query).json()

    def reads(self, when, name, state):
        def in_page():
            self.me.app("app.refresh()")
            return self.me.page.js(f"[...document.querySelectorAll('.list tbody tr')].find((row) => row.innerText.includes('{name}'))?.querySelector('td .st').innerText")

        self.me.check(f"{when}: the page calls {name} {state}", lib.wait_until(lambda: in_page() == state, 90, 1))
        row = next(line for line in self.at_terminal("list").splitlines() if name in line)
        self.results.check(f"{when}: the list marks it so", f" {MARKS[state]} " in row, row)
        for where, said in {"at a terminal": self.at_terminal("show", name), "on standard error": self.in_pipe("show", name).stderr}.items():
            self.results.equal(f"{when}: show says so {where}", [key for key, words in WORDS.items() if words in said], [state] if state in WORDS else [])


def upload(client, name, seed):
    image = client.create(name).json()["id"]
    assert client.upload(image, lib.Noise(seed, 8192)).status == 204
    return image


def add_on_all_hosts(cluster, client, name, seed):
    image = upload(client, name, seed)
    cluster.run_tessera(client.name, "image", "set-replicas", image, "3").check_returncode()
    cluster.settle()
    return image


def add_on_one_host(cluster, account, name, seeds, holder):
    with lib.Client(cluster, holder, account) as client:
        for seed in seeds:
            image = upload(client, name, seed)
            if [replica["host"] for replica in cluster.tessera(holder, "image", "locate", image)["replicas"]] == [holder]:
                return image
            client.delete(image)
    raise lib.ClusterFailure(f"no image is placed on {holder}")


def web_page(tenant):
    me = tenant.me
    me.click("Import from URL")
    me.page.wait("!!document.querySelector('dialog [name=url]')", 60)
    me.page.fill("URL", f"http://127.0.0.1:{tenant.cluster.settings['import_ports']}/win.iso?dl=0")
    me.page.fill("Checksum", hashlib.sha256(NOTICE).hexdigest())
    me.click("Import", "dialog footer")
    me.check("an imported text stays above the list as what it is", me.page.wait("document.querySelector('.done')?.innerText.includes('text')", 60))
    me.check("and is not called ready", "is ready" not in me.page.text())
    me.picture("faults-web-page", narrow=True)
    me.click("Close", ".done")
    with tempfile.NamedTemporaryFile(suffix=".img") as file:
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", file.name, "1M"], check=True)
        ui_uploads.choose_files(me.page, file.name)
        me.page.choose("Format", "raw")
        me.click("Upload", "dialog footer")
        me.check("nor is an upload of the wrong format", me.page.wait("/is stored, but[^]*qcow2/.test(document.querySelector('.done')?.innerText)", 60))
    me.click("Close", ".done")


def health_of_an_owner(me):
    me.click("Health", "nav")
    me.sees("The data of 1 image is lost", 60)
    me.check("its owner is not told that nothing needs doing", not any(words in me.page.text() for words in ("Nothing to do", "need not do")))
    me.picture("faults-health", narrow=True)
    me.click("ruined")
    me.sees("No host has all of this image’s data", 60)
    me.click("Close", "aside")


def run(cluster, results):
    first = cluster.leader()  # it stops first, so the others must know of the loss without it
    second, home = (name for name in cluster.names() if name != first)
    with lib.Client(cluster, home) as admin, lib.Client(cluster, home, "demo") as demo, browser.Browser() as b:
        ruined = add_on_all_hosts(cluster, demo, "ruined", 1)
        add_on_all_hosts(cluster, admin, "secret-ruined", 2)
        files = [path for name in cluster.names() for path in data_files.files(cluster, name, "chunks")]
        add_on_all_hosts(cluster, demo, "sound", 3)
        single = add_on_one_host(cluster, "demo", "single", range(100, 130), first)
        secret = add_on_one_host(cluster, "admin", "secret-single", range(200, 230), first)
        tenant = Tenant(b, cluster, results, home)
        web_page(tenant)
        for image in demo.call("GET", "/v2/images").json()["images"]:
            if image["name"] not in ("ruined", "sound", "single"):  # its only replica may be on any host
                demo.delete(image["id"])
        before = [tenant.for_scripts(image) for image in (ruined, single)]

        for path in files:
            os.unlink(path)
        cluster.run_tessera(first, "image", "verify", "--all", timeout=120)
        tenant.reads("all hosts are up", "ruined", "Data lost")
        health_of_an_owner(tenant.me)

        cluster.stop(first)
        for name, state in {"single": "Unavailable", "ruined": "Data lost", "sound": "Ready"}.items():
            tenant.reads("one host is down", name, state)
        results.equal("scripts get the same output as before", [tenant.for_scripts(image) for image in (ruined, single)], before)
        lost = [{"id": ruined, "fault": "data_lost"}]
        results.equal("the call names the tenant's images alone", tenant.faults(), {"images": lost, "more_lost": False, "unavailable": [single], "more_unavailable": False})
        results.equal("an administrator is told of all", sorted(admin.call("GET", "/v1/image-faults").json()["unavailable"]), sorted([single, secret]))
        results.equal("another project's image looks like one that does not exist", tenant.faults(f"?image={secret}"), tenant.faults(f"?image={lib.new_id()}"))
        results.equal("a question about one image leaves out the others", tenant.faults(f"?image={single}")["images"], [])
        results.equal("a name in place of an ID is refused", demo.call("GET", "/v1/image-faults?image=single").status, 400)
        tenant.me.click("single")
        tenant.me.sees(WORDS["Unavailable"], 60)
        tenant.me.picture("faults-unavailable", narrow=True)
        tenant.me.click("Close", "aside")

        cluster.kill(second)
        for name, state in {"single": "Unavailable", "ruined": "Data lost", "sound": "Ready"}.items():
            tenant.reads("without a quorum", name, state)
        cluster.start(first, second)
        cluster.await_ready()
        tenant.reads("the hosts are back", "single", "Ready")


def main():
    if not browser.PROGRAM:
        lib.skip_rest("Chromium is not installed (tools/install-deps --test)")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), FileShare) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return lib.run_test("test_ui_faults", run, hosts=3, settings={**SETTINGS, "import_ports": str(server.server_port)})


if __name__ == "__main__":
    sys.exit(main())
