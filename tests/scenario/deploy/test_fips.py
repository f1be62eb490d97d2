"""The daemon and the command with OpenSSL in FIPS mode. The real FIPS provider comes from Debian 13, and is kept in build/fips."""
import hashlib
import hmac
import http.server
import os
import pathlib
import queue
import re
import subprocess
import sys
import tempfile
import unittest.mock

import lib
from lib import debian, file_server, machines, pki

LONG_ONLY = True
CONFIGURATION = """config_diagnostics = 1
openssl_conf = init
[init]
providers = providers
alg_section = algorithms
[algorithms]
{properties}
[active]
activate = 1
[providers]
{providers}
"""


def provider():
    kept = pathlib.Path(lib.ROOT, "build", "fips", "fips.so")
    if not kept.exists():
        kept.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=kept.parent) as name:
            folder = pathlib.Path(name)
            (folder / "lists" / "partial").mkdir(parents=True)
            (folder / "sources.list").write_text(f"deb {debian.mirror()} trixie main\n", encoding="utf-8")
            apt = ["apt-get", "-qq", f"-oDir::Etc::SourceList={folder}/sources.list", "-oDir::Etc::SourceParts=-", f"-oDir::Cache={folder}",
                   f"-oDir::State::Lists={folder}/lists", "-oAcquire::Languages=none"]
            for words in (["update"], ["download", "openssl-provider-fips"]):
                subprocess.run([*apt, *words], cwd=folder, check=True)
            subprocess.run(["dpkg-deb", "-x", next(folder.glob("*.deb")), folder], check=True)
            next(folder.rglob("fips.so")).rename(kept)
    return kept


def fips_mode(site, beside="base", properties="default_properties = fips=yes", loaded=True):
    """A context in which new processes are in FIPS mode, with the provider @beside in addition."""
    path = pathlib.Path(site.dir, "openssl.cnf")
    providers = f"{beside} = active\n"
    if loaded:
        subprocess.run(["openssl", "fipsinstall", "-quiet", "-module", provider(), "-out", path], check=True)
        providers += f"fips = fips_sect\n{path.read_text(encoding='utf-8')}module = {provider()}\nhmac-key-check = 1\n"
    path.write_text(CONFIGURATION.format(properties=properties, providers=providers), encoding="utf-8")
    return unittest.mock.patch.dict(os.environ, OPENSSL_CONF=str(path))


class Webhook(http.server.BaseHTTPRequestHandler):
    heard = queue.Queue()

    def log_message(self, *_):
        pass

    def do_POST(self):
        self.heard.put((self.headers["X-Tessera-Signature"], self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.end_headers()


def logs_in(host, password):
    user = {"name": "admin", "domain": {"name": "Default"}, "password": password}
    return host.call("POST", "/identity/v3/auth/tokens", {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}}}).status


def works(site, results, **mode):
    """A cluster that was made without FIPS mode gets it, and a further host."""
    secret, file, copy = (pathlib.Path(site.dir, name) for name in ("secret", "image", "copy"))
    secret.write_text("short\n", encoding="utf-8")
    file.write_bytes(data := bytes(lib.Body(1, 300_000)))
    md5, Webhook.heard = hashlib.md5(data).hexdigest(), queue.Queue()
    settings = {"webhook_url": f"http://127.0.0.1:{file_server.serve(Webhook)}/", "webhook_secret_file": secret}
    first = site.machine(**settings).start()
    password = re.search(r"password of user admin: (\S+)", first.must("cluster", "init")).group(1)
    first.stop()
    with fips_mode(site, **mode):
        results.check("OpenSSL refuses MD5", subprocess.run(["openssl", "md5", file], capture_output=True, check=False).returncode != 0)
        first.start().ready()
        results.equal("stored passwords count", (logs_in(first, password), logs_in(first, "wrong")), (201, 401))
        second = site.machine(**settings).start()
        second.join(first)
        machines.await_voters(first, second)
        results.check("an upload reaches the other host", second.serves(first.upload(2)))
        first.must("image", "upload", file, "--name", "mine")
        image = first.call("GET", "/v2/images?name=mine").json()["images"][0]
        results.equal("the command uploads, and the daemon records the MD5", image["checksum"], md5)
        second.must("image", "export", image["id"], copy)
        record = next(copy.glob("*.json"))
        record.write_text(record.read_text(encoding="utf-8").replace('"sha512"', '"unknown"'), encoding="utf-8")
        code, said = second.command("image", "import", copy, "--new-id")
        results.check("the command verifies an image of which it knows only the MD5", code == 0, said)
        signature, body = Webhook.heard.get(timeout=60)
        results.equal("a short secret signs webhooks", signature, "sha256=" + hmac.new(b"short", body, "sha256").hexdigest())
        first.must("backup", "show", first.backup("backup"))
        results.check("the log names what is outside the module", "MD5" in first.log() and "scrypt" in first.log())
        site.cluster(1)


def beside_the_default_provider(site, results):
    works(site, results, beside="default")


def as_the_only_provider(site, results):
    works(site, results, properties="")


def daemon(host, option):
    done = subprocess.run([os.path.join(lib.BIN, "tesserad"), option, host.config], capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stderr


def forbidden_keys(site, results):
    """Modules differ in what they approve. A key either serves, or the check says why not."""
    for name, kind in (("ed25519", ("ed25519",)), ("secp256k1", ("ec", "-pkeyopt", "ec_paramgen_curve:secp256k1"))):
        cert, key = (os.path.join(site.dir, name + ending) for ending in (".pem", ".key"))
        pki.openssl("req", "-x509", "-newkey", *kind, "-nodes", "-subj", "/CN=host", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert)
        host = site.machine(api_cert_file=cert, api_key_file=key)
        with fips_mode(site):
            code, said = daemon(host, "--check-config")
            if code != 0:
                results.check(f"{name} is refused with the reason", code == 78 and "FIPS mode" in said, said)
                continue
            host.start().must("cluster", "init")
        results.equal(f"{name} serves", subprocess.run(["curl", "-sS", "--noproxy", "*", "--cacert", cert, f"https://127.0.0.1:{host.ports[0]}/"],
                                                       stdout=subprocess.DEVNULL, check=False).returncode, 0)


def without_the_provider(site, results):
    host = site.machine()
    with fips_mode(site, beside="default", loaded=False):
        for option in ("--check-config", "--config"):
            code, said = daemon(host, option)
            results.check(f"{option} names the reason", code == 78 and "its FIPS provider is not loaded" in said, said)


if __name__ == "__main__":
    sys.exit(machines.run("fips", beside_the_default_provider, as_the_only_provider, forbidden_keys, without_the_provider))
