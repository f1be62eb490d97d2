"""A mirror on loopback that plays other distributions for a fresh Debian 12. It sends apt on to this machine's mirror for the files.

/debian is Debian without the backports. /ubuntu has Debian 12's packages under Ubuntu's names for releases and components, so it shows what
tools/install-deps does there, but nothing of Ubuntu's own compiler and libraries."""
import contextlib
import email.utils
import hashlib
import http.server
import pathlib
import threading

from lib import debian

UBUNTU = {"jammy": "22.04", "noble": "24.04"}
IN_UNIVERSE = {b"ccache", b"libipsec-mb-dev", b"libraft-dev", b"libraft0", b"mold", b"ninja-build", b"node-llhttp"}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        body = self.server.files.get(self.path)
        path = self.path.split("/", 2)[2]
        absent = "-backports/" in path or self.path.startswith(("/ubuntu/dists/", "/ubuntu/pool/main/r/raft/raft_"))
        self.send_response(200 if body is not None else 404 if absent else 302)
        if body is None and not absent:
            self.send_header("Location", self.server.upstream + path.replace("pool/universe/", "pool/main/"))
        self.send_header("Content-Length", str(len(body or b"")))
        self.end_headers()
        self.wfile.write(body or b"")

    def log_message(self, *_):
        pass


class Mirror(http.server.ThreadingHTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.upstream = debian.mirror()
        self.files = {}  # what it serves itself, by path

    def without_backports(self, system):
        """The system's own sources still name them, as on the day when they leave the mirrors."""
        lines = [f"deb {self.url}/debian {suite} main\n" for suite in (system.release, f"{system.release}-backports")]
        pathlib.Path(system.path("/etc/apt/sources.list")).write_text("".join(lines), encoding="utf-8")

    def as_ubuntu(self, system, codename, components="main universe", lacking=()):
        system.apt("update")
        index = next(pathlib.Path(system.path("/var/lib/apt/lists")).glob("*_Packages"))
        architecture = system.run("dpkg", "--print-architecture").stdout.strip()
        lists = {"main": [], "universe": []}
        for stanza in index.read_bytes().strip().split(b"\n\n"):
            name = stanza.split(maxsplit=2)[1]
            if codename == "noble" and name.startswith(b"libraft"):  # its version comes close, but does not fit
                stanza = stanza.replace(b" 0.15.0-", b" 0.22.0-")
            if name.decode() not in lacking:
                lists["universe" if name in IN_UNIVERSE else "main"].append(stanza + b"\n\n")
        release = f"Suite: {codename}\nCodename: {codename}\nDate: {email.utils.formatdate(usegmt=True)}\nArchitectures: {architecture}\nSHA256:\n"
        for component, stanzas in lists.items():
            path = f"{component}/binary-{architecture}/Packages"
            body = self.files[f"/ubuntu/dists/{codename}/{path}"] = b"".join(stanzas)
            release += f" {hashlib.sha256(body).hexdigest()} {len(body)} {path}\n"
        self.files[f"/ubuntu/dists/{codename}/Release"] = release.encode()
        for path, text in {
            "/usr/lib/os-release": f'PRETTY_NAME="Ubuntu {UBUNTU[codename]} LTS"\nID=ubuntu\nID_LIKE=debian\nVERSION_ID="{UBUNTU[codename]}"\n'
                                   f"VERSION_CODENAME={codename}\nUBUNTU_CODENAME={codename}\n",
            "/etc/apt/sources.list": "",
            "/etc/apt/sources.list.d/ubuntu.sources": f"Types: deb\nURIs: {self.url}/ubuntu/\nSuites: {codename}\nComponents: {components}\nTrusted: yes\n",
        }.items():
            pathlib.Path(system.path(path)).write_text(text, encoding="utf-8")


@contextlib.contextmanager
def running():
    debian.own_mounts()  # before the process has a second thread
    with Mirror() as mirror:
        threading.Thread(target=mirror.serve_forever, daemon=True).start()
        try:
            yield mirror
        finally:
            mirror.shutdown()
