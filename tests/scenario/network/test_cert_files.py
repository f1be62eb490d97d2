"""Certificate files as people and their tools hand them in: what is installed works for a client that trusts only the root, and a timer's renewal
needs nobody unless it would lock clients out."""
import contextlib
import json
import pathlib
import re
import shlex
import signal
import socket
import ssl
import textwrap

import lib
from lib import machines, pki, remedy
from lib.company import NAME, Company

ASKS = 2  # the exit code without a terminal


def curve(name):
    return ("ec", "-pkeyopt", f"ec_paramgen_curve:{name}")


class Operator(Company):
    def __init__(self, site):
        super().__init__(site.dir)
        self.host = site.machine().start(SSL_CERT_DIR=str(self.folder))
        self.host.must("cluster", "init")

    def leaf(self, issuer=None, **options):
        self.count += 1
        return pki.Certificate(self.folder, f"leaf{self.count}", issuer or self.issuer, names=[f"DNS:{NAME}"], **options)

    def file(self, content, name="given.pem"):
        (self.folder / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        return str(self.folder / name)

    def install(self, leaf, content=None, *options):
        return self.host.command("cert", "install", self.file(content or leaf.text() + self.issuer.text()), leaf.key, *options)

    def serves(self, leaf, root=None):
        with contextlib.suppress(ssl.SSLError), socket.create_connection(("127.0.0.1", self.host.ports[0]), 30) as plain:
            with lib.trusting((root or self.root).file).wrap_socket(plain, server_hostname=NAME) as secure:
                return secure.getpeercert(True) == ssl.PEM_cert_to_DER_cert(leaf.text())
        return False

    def reload(self, **settings):
        self.host.configure(**settings)
        self.host.process.send_signal(signal.SIGHUP)


def ends(results, what, outcome, code, *words):
    good = outcome[0] == code and all(word in outcome[1] for word in words)
    results.check(what, good, "" if good else str(outcome))


def forms_of_files(site, results):
    o = Operator(site)
    issuer, root = o.issuer.text(), o.root.text()
    pki.openssl("x509", "-in", o.issuer.file, "-trustout", "-addtrust", "serverAuth", "-out", f"{o.folder}/trusted")
    pki.openssl("crl2pkcs7", "-nocrl", "-certfile", o.issuer.file, "-out", f"{o.folder}/bundle")
    for what, form in {"no line ends between the files": lambda own: own.rstrip() + issuer.rstrip() + root,
                       "an indented issuer": lambda own: own + textwrap.indent(issuer, "  "),
                       "a byte-order mark before the issuer": lambda own: own + "\n\ufeff" + issuer,
                       "all in one line": lambda own: (own + issuer).replace("\n", " "),
                       "UTF-16 with CRLF": lambda own: (own + issuer).replace("\n", "\r\n").encode("utf-16"),
                       "a trusted certificate": lambda own: own + (o.folder / "trusted").read_text(),
                       "an old certificate in a comment": lambda own: own + textwrap.indent(root, "# ") + issuer}.items():
        leaf = o.leaf()
        outcome = o.install(leaf, form(leaf.text()))
        results.check(f"it reads {what}", outcome[0] == 0 and o.serves(leaf), outcome[1] if outcome[0] else "")
    new, bundle = o.leaf(), (o.folder / "bundle").read_bytes()
    place = f"block 2 (line {len(new.text().splitlines()) + 1})"
    for tail, says in ((issuer[:-60].encode(), "cut off"), (issuer[30:].encode(), "without a BEGIN line"), (ssl.PEM_cert_to_DER_cert(issuer), "DER"),
                       (bundle, "openssl pkcs7"), (bundle.replace(b"PKCS7", b"CERTIFICATE"), "openssl pkcs7")):
        ends(results, f"it refuses and names the block: {says}", o.install(new, new.text().encode() + tail, "--yes"), 1 if says == "DER" else 3,
             says, "block 2" if "BEGIN" in says else place)
    results.check("and the installed one is served on", o.serves(leaf))
    ends(results, "a renewal that needs no damaged root goes on, with a warning", o.install(new, new.text() + issuer + root[:-60]), 0, "warning", "block 3")
    results.check("and works", o.serves(new))

    leaf, pfx = o.leaf(), o.folder / "from the CA.pfx"
    pki.openssl("pkcs12", "-export", "-in", leaf.file, "-inkey", leaf.key, "-certfile", o.issuer.file, "-name", "Büro", "-passout", "pass:x", "-out", pfx)
    advice = shlex.split(re.search(r"`openssl (.*)`", o.host.command("cert", "install", pfx)[1])[1])
    pki.openssl(*advice, "-passin", "pass:x")
    o.host.must("cert", "install", advice[-1])
    results.check("a PFX with an umlaut works after the command that is advised", o.serves(leaf))


def renewals(site, results):
    o = Operator(site)
    first, leaf = o.leaf(), o.leaf()
    ends(results, "a chain with its root is installed", o.install(first, first.text() + o.issuer.text() + o.root.text()), 0)
    ends(results, "a renewal without the issuer asks", o.install(leaf, leaf.text()), ASKS, '"Issuing"', "fullchain.pem")
    results.check("and changes nothing", o.serves(first))
    code, said = o.install(leaf)
    results.check("the root may be left out", code == 0 and "another CA" not in said and o.serves(leaf), said if code else "")
    issuer = pki.Certificate(o.folder, "Second", o.root)
    leaf = o.leaf(issuer)
    ends(results, "another issuer needs no answer", o.install(leaf, leaf.text() + issuer.text() + o.root.text()), 0, 'trust "Company", as before')

    root = pki.Certificate(o.folder, "Other")
    issuer = pki.Certificate(o.folder / "other", "Issuing", root)
    leaf = o.leaf(issuer)
    ends(results, "another CA needs no answer, and is named", o.install(leaf, leaf.text() + issuer.text() + root.text(), "--quiet"), 0, 'trust "Other"')
    results.check("its clients are served", o.serves(leaf, root))

    cross = str(o.folder / "cross.pem")
    pki.openssl("x509", "-in", root.file, "-CA", o.root.file, "-CAkey", o.root.key, "-days", "200", "-out", cross)
    short = leaf.text() + issuer.text()
    ends(results, "a root that an older one has signed is installed", o.install(leaf, short + pathlib.Path(cross).read_text(encoding="utf-8")), 0)
    ends(results, "leaving it out asks", o.install(leaf, short), ASKS, '"Other"')
    name = remedy.run("openssl", "x509", "-noout", "-hash", "-in", root.file).stdout.strip()
    o.file(root.text(), f"{name}.0")
    ends(results, "unless the system trusts that root", o.install(leaf, short), 0)

    for kind in curve("P-384"), curve("P-521"), ("rsa:2048",), ("ed25519",):
        leaf = o.leaf(kind=kind)
        results.check(f"{kind[-1]} needs no answer, and works", o.install(leaf)[0] == 0 and o.serves(leaf))
    results.check("browsers accept P-384", "browser" not in o.install(o.leaf(kind=curve("P-384")))[1])
    for name, kind in ("P-521", curve("P-521")), ("Ed25519", ("ed25519",)), ("Ed448", ("ed448",)), ("RSA-PSS", ("rsa-pss",)):
        leaf = o.leaf(kind=kind)
        asked = remedy.on_terminal(site, o.host.name, "cert", "install", o.file(leaf.text() + o.issuer.text()), leaf.key, answer=b"n\n")
        ends(results, f"{name} asks at a terminal", (asked.returncode, asked.stderr), 3, "browsers", name)
        ends(results, "and warns a timer", o.install(leaf, None, "--quiet"), 0, "browsers", name)
    for name in "brainpoolP256r1", "secp224r1", "secp256k1":
        leaf = o.leaf(kind=curve(name))
        ends(results, f"{name} asks", o.install(leaf), ASKS, name)
    results.check("rightly so", o.install(leaf, None, "--yes")[0] == 0 and not o.serves(leaf))
    results.check("the status keeps saying it", "secp256k1" in o.host.warns("CERT_INVALID"))
    ends(results, "but its renewal does not ask again", o.install(o.leaf(kind=curve("secp256k1"))), 0)


def ends_of_chains(site, results):
    o = Operator(site)

    def listed():
        return json.loads(o.host.must("cert", "list", "--json"))

    for start, end, due in (-0.1, 6, False), (-4, 2, False), (-5, 1, True), (-30, 15, False), (-35, 10, True), (-300, 31, False), (-300, 29, True):
        o.install(o.leaf(start=start, end=end))
        results.equal(f"the warning with {end} of {end - start:.0f} days left",
                      ("CERT_EXPIRES" in o.host.warnings(), listed()["installed"]["certificate"]["due"]), (due, due))
    issuer = pki.Certificate(o.folder, "Ending", o.root, start=-300, end=20.5)
    leaf = o.leaf(issuer, start=-1)
    said, shown = o.install(leaf, leaf.text() + issuer.text())[1], listed()["installed"]["certificate"]
    results.equal("the list has the end of an issuer that ends first", shown["days_left"], 20)
    results.check("and so have the command and the status", shown["until"][:10] in said and shown["until"] in o.host.warns("CERT_EXPIRES"))
    o.reload(api_cert_file=o.file(leaf.text() + issuer.text()), api_key_file=leaf.key)
    results.check("also for a host's own file",
                  lib.wait_until(lambda: [c["until"] for c in listed()["certificates"] if c["for"] == "clients"] == [shown["until"]], 30))


def files_in_settings(site, results):
    o = Operator(site)
    issuer, root, leaf = o.issuer.text(), o.root.text(), o.leaf(start=-0.1, end=6)

    def accepted(what, *words):
        done = remedy.run("tesserad", "--check-config", o.host.config)
        results.check(f"{what}: the check and the status warn", done.returncode == 0 and all(word in done.stderr for word in words) and
                      lib.wait_until(lambda: all(word in o.host.warnings().get("CERT_INVALID", "") for word in words), 30), done.stderr)

    o.reload(import_ca_file=o.file(root.rstrip() + issuer, "joined.pem"))
    accepted("CAs without a line end between them", "joined.pem", "none of its CAs", "block 1")
    said = remedy.tessera("openrc", "--ca-file", o.host.settings["import_ca_file"], socket=o.host.socket)
    results.check("and so does the command that names them in an RC file", said.returncode == 0 and "block 1" in said.stderr)
    o.reload(import_ca_file=o.folder, webhook_url="https://127.0.0.1:1/", webhook_ca_file=o.file(root + textwrap.indent(issuer, " "), "indented.pem"))
    accepted("an indented CA", "indented.pem", "not all of its CAs", "block 2")
    o.reload(webhook_url="", api_cert_file=o.file(leaf.text().rstrip() + issuer), api_key_file=leaf.key)
    results.check("a host's own chain is mended, and its six days raise no warning",
                  lib.wait_until(lambda: o.serves(leaf) and not any(code.startswith("CERT_") for code in o.host.warnings()), 30))
    o.reload(api_cert_file=o.file(leaf.text() + issuer + root[:-60], "cut.pem"))
    accepted("a chain that is cut off", "cut.pem", "block 3")
    o.host.stop().start().ready()
    results.check("the host starts with it, and another one joins", o.serves(leaf) and site.machine().start().join(o.host) is not None)


if __name__ == "__main__":
    raise SystemExit(machines.run("cert_files", forms_of_files, renewals, ends_of_chains, files_in_settings))
