"""`tessera cert install`: what it refuses, which clients get the certificate, which URLs they are given, and where its key goes."""
import contextlib
import http.client
import json
import pathlib
import re
import signal
import socket
import ssl

import lib
from lib import blame, machines, pki, remedy
from lib.company import NAME, Company


def ca_of(host):
    return host.data / "certs" / "ca.pem"


def connect(host, name, authority):
    return lib.trusting(authority).wrap_socket(socket.create_connection(("127.0.0.1", host.ports[0]), 30), server_hostname=name)


def accepted(host, name, authority):
    """The serial number of the certificate that a client of @name gets, if it accepts that."""
    with contextlib.suppress(ssl.SSLCertVerificationError), connect(host, name, authority) as connection:
        return connection.getpeercert()["serialNumber"]
    return None


class Visitor:
    """The administrator, who reaches a host by a name."""

    def __init__(self, host, name, authority, password):
        self.way, self.url, self.headers = (host, name, authority), f"https://{name}:{host.ports[0]}", {"Content-Type": "application/json"}
        admin = {"name": "admin", "domain": {"id": "default"}}
        login = {"identity": {"methods": ["password"], "password": {"user": {**admin, "password": password}}}, "scope": {"project": admin}}
        reply = self.call("POST", "/identity/v3/auth/tokens", {"auth": login})
        self.headers["X-Auth-Token"] = reply.headers["X-Subject-Token"]
        self.catalog = origins(reply.json()["token"]["catalog"])

    def call(self, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(self.url.removeprefix("https://"))) as connection:
            connection.sock = connect(*self.way)
            connection.request(method, path, None if body is None else json.dumps(body), self.headers)
            reply = connection.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())


def origins(anything):
    return set(re.findall(r"https://[\w.]+:\d+", str(anything)))


def form(site, **settings):
    one, two = (site.machine(**settings).start() for _ in range(2))
    password = re.search(r"admin: (\S+)", one.must("cluster", "init"))[1]
    two.join(one)
    machines.await_voters(one, two)
    return one, two, password


def refuses(results, what, host, words, says, code=None):
    got, said = host.command("cert", "install", *words)
    good = got != 0 and code in (None, got) and says in said
    results.check(what, good, "" if good else f"{got}: {said}")


def wrong_files(results, company, host):
    chain, key = company.issue()
    leaf = pki.Certificate(company.folder, "lone", company.issuer, names=[f"DNS:{NAME}"])
    pki.openssl("pkey", "-in", key, "-aes256", "-passout", "pass:secret", "-out", key + ".locked")
    pki.openssl("x509", "-in", chain, "-outform", "der", "-out", chain + ".der")
    for files, says in (((chain, leaf.key), "belongs to another certificate"), ((chain, key + ".locked"), "passphrase"), ((chain,), "key"),
                        ((key, chain), "no certificate"), ((chain + ".der", key), "PEM"), ((chain, key + ".absent"), "No such file"),
                        ((pki.chain(leaf.file + ".gap", leaf, company.root), leaf.key), "gap"),
                        ((pki.chain(leaf.file + ".turned", company.issuer, leaf), leaf.key), "wrong order"),
                        (company.issue(end=-1), "expired"), (company.issue(start=1), "not valid before"),
                        (company.issue("IP:127.0.0.1"), "no DNS name"), (("--remove",), "no certificate is installed")):
        refuses(results, f"it refuses: {says}", host, (*files, "--yes"), says)


def urls(results, company, host, password):
    named, bare = Visitor(host, NAME, company.root.file, password), Visitor(host, "127.0.0.1", ca_of(host), password)
    addresses = {record["api_url"] for record in host.hosts().values()}
    results.equal("a client of the name gets it for every interface", named.catalog, {named.url})
    results.equal("a client of an address gets addresses", bare.catalog - addresses, set())
    for visitor, expected in (named, {named.url}), (bare, addresses):
        results.equal(f"the page's addresses at {visitor.url}", origins(visitor.call("GET", "/v1/endpoints").json()), expected)
        upload = visitor.call("POST", "/v1/uploads", {"image": host.create("pieces"), "size": 10}).json()
        results.equal("and the hosts for pieces", origins(visitor.call("GET", f"/v1/uploads/{upload['id']}").json()["hosts"]), expected)
    results.equal("the RC file has the name", origins(named.call("GET", "/v1/openrc?interface=admin").data), {named.url})
    results.equal("only the address offers the cluster's CA", [visitor.call("GET", "/ui/ca.pem").status for visitor in (named, bare)], [404, 200])
    results.equal("on the host, the RC file stays as it was", origins(host.must("openrc")), {bare.url})
    results.equal("unless it is for the company's CA", origins(host.must("openrc", "--ca-file", company.root.file)), {named.url})
    host.must("config", "set", "public_endpoint", named.url)
    results.check("with public_endpoint, the admin interface has the name",
                  lib.wait_until(lambda: origins(host.must("openrc", "--interface", "admin")) == {named.url}, 20))
    results.equal("but not for the cluster's CA", origins(host.must("openrc", "--interface", "internal", "--ca-file", ca_of(host))), {bare.url})
    both = pathlib.Path(host.site.dir, "both.pem")
    both.write_bytes(ca_of(host).read_bytes() + pathlib.Path(company.root.file).read_bytes())
    done = remedy.tessera("openrc", "--ca-file", str(ca_of(host)), socket=host.socket)
    results.check("the public interface keeps the name, with a warning that the cluster's CA does not fit", done.returncode == 0 and
                  origins(done.stdout) == origins(done.stderr) == {named.url} and "will fail" in done.stderr and "will fail" not in done.stdout, done.stderr)
    results.equal("which adds nothing to the JSON", list(json.loads(remedy.tessera("openrc", "-o", "json", socket=host.socket).stdout)), ["openrc"])
    results.equal("a file with the company's CA gets no warning, nor does one of another machine",
                  [remedy.tessera("openrc", "--ca-file", str(file), socket=host.socket).stderr for file in (company.root.file, both, f"{both}.absent")], [""] * 3)


def life_of_a_certificate(site, results):
    company, (one, two, password) = Company(site.dir), form(site)
    root = company.root.file
    wrong_files(results, company, two)
    two.must("cert", "install", *company.issue(f"DNS:{NAME}", "IP:127.0.0.1", end=8))
    first = accepted(one, NAME, root)
    results.check("both hosts present it when the command ends", first and accepted(two, NAME.upper(), root) == first)
    results.check("addresses and other names keep the cluster's", all(accepted(one, name, ca_of(one)) for name in ("127.0.0.1", "localhost")))
    results.check("the list shows it", NAME in one.must("cert", "list"))
    urls(results, company, two, password)
    refuses(results, "one without the name of public_endpoint is refused", one, (*company.issue("DNS:other.example.test"), "--yes"), NAME)

    three = site.machine().start()
    three.join(one)
    machines.await_voters(one, two, three)
    results.equal("a host that joins has it", accepted(three, NAME, root), first)
    three.stop()
    chain, key = company.issue("DNS:*.example.test")
    remedy.follow(site, results, "Renew it with", one.warns("CERT_EXPIRES"), "host1", CHAIN=chain, KEY=key)
    second = accepted(one, NAME, root)
    results.check("the renewed one is in use", second not in (None, first))
    three.start()
    results.check("a host that returns gets it", lib.wait_until(lambda: accepted(three, NAME, root) == second, 30))
    refuses(results, "a renewal that loses names asks", one, company.issue(), "*.example.test", 2)
    refuses(results, "and so does the removal", one, ["--remove"], "will fail", 2)
    one.must("cert", "install", "--remove", "--yes")
    results.check("afterwards the cluster's CA serves the name", all(accepted(host, NAME, ca_of(one)) for host in (one, two, three)))
    refuses(results, "so the next installation asks", one, (chain, key), "will need the CA", 2)


def files_of_single_hosts(site, results):
    company, (one, two, password) = Company(site.dir), form(site)
    root, (own_chain, own_key) = company.root.file, company.issue()
    two.configure(api_cert_file=own_chain, api_key_file=own_key)
    two.process.send_signal(signal.SIGHUP)
    one.must("config", "set", "public_endpoint", f"https://{NAME}:{two.ports[0]}")
    results.check("the status names the host that lacks the certificate", "refuse host host1" in two.warns("CERT_MISSING"))
    blame.only(site, results, "a certificate on one host", ["host1", "host2"], "CERT_MISSING",
               besides=dict.fromkeys(("EVEN_VOTERS", "FEW_IMAGE_HOSTS"), "the cluster has two hosts"))
    visitor, own = Visitor(two, NAME, root, password), accepted(two, NAME, root)
    results.equal("the catalog fits an api_cert_file too", visitor.catalog, {visitor.url})
    chain, key = company.issue()
    said = remedy.mend(site, results, "CERT_MISSING", "host1", CHAIN=chain, KEY=key).stdout
    results.equal("a host's own file wins", accepted(two, NAME, root), own)
    results.check("and the command says so", "api_cert_file instead: host2" in said)


def key_and_backups(site, results):
    """The host is known by a name of the certificate, and chain and key are in one file."""
    company, host = Company(site.dir), site.machine(advertise_address="localhost")
    host.configure(api_listen=f"localhost:{host.ports[0]}")
    host.start().must("cluster", "init")
    root, (chain, key) = company.root.file, company.issue(f"DNS:{NAME}", "DNS:localhost")
    secret, both = pathlib.Path(key).read_bytes(), company.folder / "both.pem"
    both.write_bytes(secret + pathlib.Path(chain).read_bytes())
    host.must("cert", "install", both, "--yes")
    plain, whole = host.backup("plain.backup"), host.backup("whole.backup", "--with-secrets")
    files = [path for path in pathlib.Path(site.dir).rglob("*") if path.is_file() and company.folder not in path.parents]
    results.equal("no file has the key in the clear", [path for path in files if secret.splitlines()[2] in path.read_bytes()], [])
    results.check("a restarted host presents it at once", accepted(host.kill().start(), "localhost", root))
    results.equal("joining hosts are given that name", host.hosts()["host1"]["api_url"], f"https://localhost:{host.ports[0]}")
    site.machine().start().join(host)
    for machine in site.machines:
        machine.kill()

    spare = site.machine().start()
    spare.must("restore", whole, "--yes")
    results.check("a backup with secrets brings it back", lib.wait_until(lambda: accepted(spare, NAME, root), 20))
    spare.kill()
    spare = site.machine().start()
    said = spare.must("restore", plain, "--yes")
    results.equal("one without does not", accepted(spare, NAME, root), None)
    remedy.follow(site, results, "The backup lacks the certificate", said, spare.name, only="tessera cert", CHAIN=chain, KEY=key)


if __name__ == "__main__":
    raise SystemExit(machines.run("cert_install", life_of_a_certificate, files_of_single_hosts, key_and_backups))
