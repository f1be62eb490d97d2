"""The log explains a failed boot, on a host and on a cache. It has no secret, and a stuck log blocks no request."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import ssl
import threading
import time
import urllib.parse

import lib
from lib import caches
from lib.cache_steps import upload

BODY = lib.Body(1, 24 * lib.MIB)


def text_of(log_file):
    return pathlib.Path(log_file).read_text(encoding="utf-8", errors="replace")


def line_with(log_file, text):
    return lib.wait_until(lambda: next((line for line in text_of(log_file).splitlines() if " access " in line and text in line), None), 30) or ""


def has(results, what, line, *fields):
    for field in fields:
        results.check(f"{what} is logged with {field}", field in line, "" if field in line else line)


def transfers(cluster, results, client, log_file, image):
    token = cluster.authenticate("host1")[1]
    path = f"/v2/images/{image}/file"
    client.download(image, headers={"X-OpenStack-Request-ID": "req-whole"})
    line = line_with(log_file, "request=req-whole ")
    has(results, "a download", line, "client=127.0.0.1:", f"user={token['user']['id']}", f"project={token['project']['id']}",
        f'method=GET path="{path}"', "status=200", f"sent={BODY.size} ")
    results.check("and not as aborted", "aborted" not in line)
    client.send("GET", path, headers={"X-OpenStack-Request-ID": "req-left"}).close()
    client.close()
    has(results, "a download whose client leaves", line_with(log_file, "request=req-left "), "aborted=")
    for status, credential in ((404, cluster.token("host1", "demo")), (401, "expired")):
        reply = client.call("GET", path, token=credential)
        has(results, "a refusal", line_with(log_file, reply.headers["x-openstack-request-id"]), f"status={status}")
    results.check("no token is in the log", not any(cluster.token("host1", account) in text_of(log_file) for account in ("admin", "demo")))


def links(results, client, log_file, image):
    path = urllib.parse.urlsplit(client.call("POST", f"/v1/images/{image}/links", {}).json()["url"]).path
    for what, asked in (("a link", path), ("a mistyped link", path.replace("/links/", "/link/"))):
        reply = client.call("GET", asked, token=False)
        has(results, what, line_with(log_file, reply.headers["x-openstack-request-id"]), "/***/")
    results.check("the link's secret is not in the log", path.split("/")[3][-20:] not in text_of(log_file))


def handshakes(results, host):
    address = urllib.parse.urlsplit(host["api_url"])
    with contextlib.suppress(ssl.SSLError), socket.create_connection((address.hostname, address.port)) as plain:
        ssl.create_default_context().wrap_socket(plain, server_hostname=address.hostname)
    has(results, "a client that does not trust the CA", line_with(host["log_file"], "TLS handshake"), "this host's certificate")


def begin_handshake(host):
    """Returns a connection that has sent its first message, and then stays silent."""
    address, hello = urllib.parse.urlsplit(host["api_url"]), ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname=address.hostname).do_handshake()
    silent = socket.create_connection((address.hostname, address.port))
    silent.sendall(hello.read())
    return silent


def stalled_handshake(results, cluster, host):
    """The host accepts the connection, and then stalls for longer than a client may."""
    address = urllib.parse.urlsplit(host["api_url"])
    with socket.create_connection((address.hostname, address.port), 60) as plain:
        time.sleep(1)
        lib.pause(host["pid"])
        threading.Timer(11, os.kill, (host["pid"], signal.SIGCONT)).start()
        with cluster.tls().wrap_socket(plain, server_hostname=address.hostname) as connection:
            connection.sendall(b"GET /health/live HTTP/1.1\r\nHost: x\r\n\r\n")
            results.check("a handshake that has waited for the host does not time out", connection.recv(100).startswith(b"HTTP/1.1 200"))


def silent_handshake(results, host):
    with begin_handshake(host):
        line = line_with(host["log_file"], "did not finish the TLS handshake")
    results.check("a handshake that times out is logged, and not blamed on the certificate", line and "certificate" not in line, line)


def stuck_log(cluster, results, client, host):
    """The log becomes a pipe that nobody reads."""
    pipe = os.path.join(cluster.dir, "pipe")
    os.mkfifo(pipe)
    reader, said = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), bytearray()

    def reads(text):
        said.extend(os.read(reader, lib.MIB))
        return text in said

    settings = pathlib.Path(host["config_file"])
    settings.write_text(text_of(settings).replace(host["log_file"], pipe) + "access_log = all\n", encoding="utf-8")
    os.kill(host["pid"], signal.SIGHUP)
    lib.wait_for(lambda: client.call("GET", "/health/live") and reads(b"/health/live"), 30)
    results.equal("requests are answered while the log is stuck", {client.call("GET", "/health/live").status for _ in range(3500)}, {200})
    results.equal("and so are transfers", client.download(upload(client, b"data"))[0], 200)
    results.check("the log then says that it lost lines", lib.wait_until(lambda: reads(b"lines were lost"), 30))
    cluster.kill("host1")
    os.close(reader)


def failed_logins(results, client, log_file):
    for name in ("admin", "my-s3cret"):
        user = {"name": name, "domain": {"name": "Default"}}
        for method, given in (("password", {"user": {**user, "password": "wrong"}}),
                              ("password", {"user": {"id": "my-s3cret", "password": "wrong"}}),
                              ("application_credential", {"id": "my-s3cret", "secret": "wrong"}),
                              ("application_credential", {"name": "my-s3cret", "user": user, "secret": "wrong"})):
            client.call("POST", "/identity/v3/auth/tokens", {"auth": {"identity": {"methods": [method], method: given}}}, token=False)
    results.check("each failed login is logged", lib.wait_until(lambda: text_of(log_file).count("login refused") == 8, 30))
    results.check("with the name of a user who exists", re.search(r'login refused client=\S+ user="admin"', text_of(log_file)))
    results.check("but not with a password that was typed as a name", "s3cret" not in text_of(log_file))


def test(cluster, results):
    host = cluster.host("host1")
    with lib.Client(cluster, "host1") as client:
        image = upload(client, BODY, visibility="private")
        has(results, "an upload", line_with(host["log_file"], "method=PUT"), "status=204", f"received={BODY.size} ")
        transfers(cluster, results, client, host["log_file"], image)
        results.check("other requests are not logged", "status=201" not in text_of(host["log_file"]))
        with caches.Cache(cluster, "cache1") as cache, cache.client() as nova:
            transfers(cluster, results, nova, cache.log_file, image)
        links(results, client, host["log_file"], image)
        failed_logins(results, client, host["log_file"])
        handshakes(results, host)
        silent_handshake(results, host)
        stalled_handshake(results, cluster, host)
        stuck_log(cluster, results, client, host)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_access_log", test, hosts=1))
