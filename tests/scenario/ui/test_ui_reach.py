"""The page and the command work wherever one address of the cluster can be reached.

Chromium lacks the CA, and its user confirms the warning by hand. It opens the page at the virtual IP, at first with the hosts' own
addresses open, then refused, then silently dropped. The address moves during an upload. At last the browser comes through a tunnel,
whose address the cluster does not know. Needs root, Chromium and qemu-img."""
import contextlib
import hashlib
import json
import os
import pathlib
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading

import lib
from lib import archives, browser, netlab
from lib.ui_person import Person
from lib.ui_uploads import choose_files, finish_ova, write_file
from lib.vip_watch import IP4, URL

LONG_ONLY = True
SLOW = True
PIECE, TAIL = 32 * lib.MIB, 12345
FIREWALLS = {"open": None, "refused": ("REJECT", "--reject-with", "tcp-reset"), "dropped": ("DROP",)}
# Notes the size of each body that the page sends, and that a host has stored. While `held` is a promise, short bodies wait for it.
WATCH = f"""(() => {{ const send = XMLHttpRequest.prototype.send; window.bodies = []; window.stored = [];
  XMLHttpRequest.prototype.send = async function (body) {{
    bodies.push(body.size);
    this.addEventListener('load', () => this.status === 200 && stored.push(body.size));
    await (body.size < {PIECE} && window.held);
    send.call(this, body); }}; }})()"""
HOLD = "void (window.held = new Promise((resolve) => (window.release = resolve)))"


@contextlib.contextmanager
def firewall(cluster, kind):
    """Hides the hosts' own addresses from the clients. The rules are in the test's own network namespace."""
    for member in cluster.members if FIREWALLS[kind] else ():
        netlab.run("iptables", "-w", "-A", "OUTPUT", "-p", "tcp", "-d", member.client_ip, "-j", *FIREWALLS[kind])
    yield
    netlab.run("iptables", "-w", "-F", "OUTPUT")


@contextlib.contextmanager
def tunnel():
    """The URL of a local port that leads to the virtual IP, as `ssh -L` makes one."""
    def copy(source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    class Forwarder(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection((IP4, 9292)) as far:
                threading.Thread(target=copy, args=(self.request, far), daemon=True).start()
                copy(far, self.request)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forwarder) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"https://127.0.0.1:{server.server_address[1]}"
        server.shutdown()


def md5(data):
    return hashlib.md5(data).hexdigest()


def write_files(folder):
    """{name of a file: the MD5 of the image that it makes}"""
    iso, qcow2 = archives.iso(200), archives.converted(folder, "qcow2")
    ova = archives.tar(("vm.ovf", archives.ovf("disk.qcow2")), ("disk.qcow2", qcow2))
    for name, data in (("cd.iso", iso), ("cloud.qcow2", qcow2), ("vm.ova", ova)):
        (folder / name).write_bytes(data)
    return {"cd.iso": md5(iso), "cloud.qcow2": md5(qcow2), "vm.ova": md5(qcow2), "large.raw": write_file(folder / "large.raw", PIECE + TAIL)}


class Visit:
    """A user at the page, with files to upload."""

    def __init__(self, b, cluster, results, url, folder, sums):
        self.cluster, self.results, self.folder, self.sums = cluster, results, folder, sums
        self.me = Person(b, cluster, results, trusting=False, url=url)
        self.page = self.me.page
        self.page.call("Page.addScriptToEvaluateOnNewDocument", source=WATCH)
        self.page.confirm_certificate()
        self.me.check(f"logs in at {url}", self.me.log_in_as("admin"))

    def get(self, path):
        with contextlib.closing(lib.LocalConnection(self.cluster.host(running(self.cluster)[0])["admin_socket"], 30)) as connection:
            connection.request("GET", path)
            return json.load(connection.getresponse())

    def begin(self, file, name):
        choose_files(self.page, str(self.folder / file))
        self.page.fill("Name", name)
        self.page.press("Upload")

    def arrives(self, file, name):
        self.me.sees(f"{name} is ready", 120)
        found = [(image["status"], image["checksum"]) for image in self.get(f"/v2/images?name={name}")["images"]]
        self.results.equal(f"{name} is one image with the file's data", found, [("active", self.sums[file])])

    def uploads(self, prefix):
        for file in ("cd.iso", "cloud.qcow2"):
            self.begin(file, f"{prefix}-{file}")
            self.arrives(file, f"{prefix}-{file}")
        choose_files(self.page, str(self.folder / "vm.ova"))
        finish_ova(self.page, f"{prefix}-vm.ova")
        self.arrives("vm.ova", f"{prefix}-vm.ova")
        self.page.js("document.querySelector('.done button').click()")

    def downloads(self, file, name):
        target = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.page.browser.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(target))
        self.page.js(f"location.hash = '#/images/{self.get(f'/v2/images?name={name}')['images'][0]['id']}'")
        self.page.wait(f"document.querySelector('.panel h1')?.innerText === '{name}'")
        self.page.js("document.querySelector('.panel').focus()")
        self.page.press("Download")
        saved = lib.wait_until(lambda: [path for path in target.iterdir() if path.name.startswith(name) and path.suffix != ".crdownload"], 60)
        self.results.equal(f"{name} is downloaded", [md5(path.read_bytes()) for path in saved or ()], [self.sums[file]])
        self.page.js("location.hash = '#/images'")

    def reloads_as_told(self, file):
        self.me.sees("This address has a new certificate. The address has moved to another host", 90)
        self.me.sees("choose the file again, and the upload continues")
        self.me.picture("address-moved", narrow=True)
        self.page.js("location.hash = '#/health'")
        self.me.sees("This page is not connected.")
        self.me.check("nobody is told to start hosts that run", "Start the hosts" not in self.page.text())
        self.me.picture("address-moved-health")
        self.page.js("location.hash = '#/images'")
        self.page.tab_to("Reload")
        with contextlib.suppress(browser.BrowserFailure):  # the page is gone before the key is up
            self.page.key("Enter")
        self.page.confirm_certificate()
        self.me.sees("This upload was interrupted.", 60)
        self.page.choose_file(".up input[type=file]", str(self.folder / file))


def running(cluster):
    return [name for name in cluster.names() if name not in cluster.expected_down]


def holder(cluster):
    return next((name for name in running(cluster) if f" {IP4}/" in cluster.member(name).inside("ip", "-o", "addr")), None)


def holder_dies(visit):
    """The first piece has arrived, and the last one is about to leave."""
    page, cluster = visit.page, visit.cluster
    page.js(HOLD)
    visit.begin("large.raw", "moved")
    visit.me.check("the first piece arrives", page.wait(f"stored.includes({PIECE})", 120))
    visit.me.sees("which can only cost speed")
    visit.me.picture("upload-one-address", narrow=True)
    cluster.kill(holder(cluster))
    page.js("release()")
    visit.reloads_as_told("large.raw")
    visit.arrives("large.raw", "moved")
    visit.results.equal("only the missing piece is sent after the reload", page.js("bodies"), [TAIL])


def address_moves_under_an_ova(visit):
    page, cluster = visit.page, visit.cluster
    page.js(f"bodies.length = 0; {HOLD}")
    visit.begin("vm.ova", "moved-ova")
    page.wait("bodies.length > 0", 60)
    before = holder(cluster)
    cluster.must(before, "admin-endpoint", "move", next(name for name in running(cluster) if name != before))
    visit.results.check("the address moves", lib.wait_until(lambda: holder(cluster) not in (before, None), 60))
    page.js("release()")
    visit.reloads_as_told("vm.ova")
    visit.arrives("vm.ova", "moved-ova")


def command_uses_its_address(cluster, results, folder, sums):
    def tessera(*words):
        login = {**cluster.rc("admin"), "OS_AUTH_URL": f"{URL}/identity/v3", "OS_CACERT": os.path.join(cluster.dir, "ca.pem")}
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "image", *words], env={**login, "HOME": str(folder)}, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        results.check(f"tessera image {words[0]} works with the virtual IP alone", done.returncode == 0, done.stdout)

    tessera("upload", str(folder / "large.raw"), "--name", "typed", "--disk-format", "raw")
    tessera("download", "typed", "--file", str(folder / "typed.raw"))
    results.equal("and keeps the data", md5((folder / "typed.raw").read_bytes()), sums["large.raw"])


def run(cluster, results):
    results.check("a host has the virtual IP", lib.wait_until(lambda: holder(cluster), 60))
    folder = pathlib.Path(cluster.dir, "files")
    folder.mkdir()
    sums = write_files(folder)
    with browser.Browser("--no-proxy-server", addresses=[IP4, *(member.client_ip for member in cluster.members)]) as b:
        visit = Visit(b, cluster, results, URL, folder, sums)
        for kind in FIREWALLS:
            with firewall(cluster, kind):
                visit.uploads(kind)
                visit.downloads("cd.iso", f"{kind}-cd.iso")
        with firewall(cluster, "dropped"):
            command_uses_its_address(cluster, results, folder, sums)
            holder_dies(visit)
            address_moves_under_an_ova(visit)
        visit.page.close()
        with tunnel() as url:
            visit = Visit(b, cluster, results, url, folder, sums)
            visit.uploads("tunnel")
            visit.downloads("cloud.qcow2", "tunnel-cloud.qcow2")
            visit.page.js("location.hash = '#/health'")
            visit.me.sees("The cluster does not know the address of this page.", 60)
            visit.me.picture("health-tunnel")


def main():
    name = os.path.basename(__file__)
    why = netlab.unavailable() or (not browser.PROGRAM and "Chromium is not installed (tools/install-deps --test)")
    if why:
        return lib.skip_all(name, why)
    return lib.run_test(name, run, netlab.NetCluster, hosts=3, settings={"virtual_ip": f"{IP4}/24"})


if __name__ == "__main__":
    sys.exit(main())
