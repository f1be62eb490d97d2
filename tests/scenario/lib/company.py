"""A company with its own CA, whose clients know the cluster by one name and trust no other CA."""
import json
import os
import pathlib
import re
import subprocess

import lib
from lib import pki

NAME = "images.example.test"


class Company:
    def __init__(self, folder):
        self.folder = pathlib.Path(folder, "company")
        self.root = pki.Certificate(self.folder, "Company")
        self.issuer = pki.Certificate(self.folder, "Issuing", self.root)
        self.count = 0

    def issue(self, *names, **options):
        """The files (chain, key) of a new certificate."""
        self.count += 1
        leaf = pki.Certificate(self.folder, f"leaf{self.count}", self.issuer, names=names or [f"DNS:{NAME}"], **options)
        return pki.chain(leaf.file + ".chain", leaf, self.issuer), leaf.key

    def client(self, address, password, line):
        """Runs a line with the RC file, where the name leads to @address. Needs the privilege `mounts`."""
        (self.folder / "hosts").write_text(f"127.0.0.1 localhost\n{address} {NAME}\n", encoding="utf-8")
        script = f"mount --bind hosts /etc/hosts; . ./openrc; export OS_CACERT={self.root.file}; {line}"
        return subprocess.run(["unshare", "--mount", "sh", "-ec", script], cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              env={"PATH": f"{lib.BIN}:{os.environ['PATH']}", "HOME": str(self.folder), "OS_PASSWORD": password}, timeout=240, check=False)


def failover(results, company, hosts, address):
    """A certificate is installed, a third host joins, the holder of the virtual IP is killed, and `openstack` uploads.

    Each of the three new @hosts has a name, and the methods tessera(*words), take(*files), has(address) and kill()."""
    one, two, three = hosts

    def healthy():
        return json.loads(one.tessera("status", "--json"))["health"] == "OK"

    def succeeds(what, line):
        done = company.client(address, password, line)
        results.check(what, done.returncode == 0, done.stderr[-600:] if done.returncode else "")

    said = one.tessera("cluster", "init", "--virtual-ip", f"{address}/24")
    results.check("init names the page at the virtual IP", f"web UI: https://{address}:9292/ui/" in said)
    password = re.search(r"admin: (\S+)", said)[1]
    two.tessera("cluster", "join", one.tessera("cluster", "token", "create"))
    one.tessera("cert", "install", *one.take(*company.issue()))
    one.tessera("config", "set", "public_endpoint", f"https://{NAME}:9292")
    three.tessera("cluster", "join", one.tessera("cluster", "token", "create"))
    results.check("with the third host, the status is OK", lib.wait_until(healthy, 60, 0.5))
    (company.folder / "openrc").write_text(three.tessera("openrc", "--interface", "admin") + "\n", encoding="utf-8")
    (company.folder / "disk").write_bytes(bytes(lib.Body(1, 300_000)))

    holder = next(host for host in hosts if host.has(address))
    holder.kill()
    lib.wait_for(lambda: any(host.has(address) for host in hosts if host is not holder), 60, 0.2)
    lib.wait_at_most(lambda: company.client(address, password, "tessera image list").returncode == 0, 60, 0.5)
    succeeds("after the holder's crash, openstack uploads through the admin interface",
             'test "$OS_INTERFACE" = admin; openstack image create --file disk first')
    if not three.has(address):
        three.tessera("admin-endpoint", "move", three.name)
        lib.wait_for(lambda: three.has(address), 60, 0.2)
    succeeds("the host that joined later serves that image at the name", "tessera image download first --file copy; cmp disk copy")
