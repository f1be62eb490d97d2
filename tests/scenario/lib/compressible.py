"""A compressible image, and the commands and caches that fetch it from a host of lib.machines."""
import http.client
import json
import os
import random
import re
import ssl
import subprocess

import lib

CHUNK = 256 << 10
PASSWORD = "a password for this test"
CALM = {"election_ms": "3s", "suspect_ms": "10s", "down_ms": "20s"}


def disk(seed):
    """Text that shrinks to a third, noise, zeros, and an odd end."""
    dice = random.Random(seed)
    text = dice.randbytes(24 * CHUNK + 99).translate(b"acgt" * 64)
    return text[:12 * CHUNK] + dice.randbytes(CHUNK) + bytes(2 * CHUNK) + text[12 * CHUNK:]


def first_host(site, programs=lib.BIN, **settings):
    host = site.machine(**{"chunk_bytes": CHUNK, **CALM, **settings}).start(programs)
    (host.dir / "password").write_text(PASSWORD, encoding="utf-8")
    host.must("cluster", "init", "--admin-password-file", host.dir / "password")
    return host


def store(host, data):
    image = host.create("disk")
    reply = host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
    if reply.status != 204:
        raise lib.ClusterFailure(f"{host.name} takes no upload: {reply!r}")
    return image, data


def login_of(host):
    """The environment of a command that reaches @host over the network."""
    return {"OS_AUTH_URL": f"https://127.0.0.1:{host.ports[0]}/identity/v3", "OS_USERNAME": "admin", "OS_PASSWORD": PASSWORD, "OS_PROJECT_NAME": "admin",
            "OS_USER_DOMAIN_NAME": "Default", "OS_PROJECT_DOMAIN_NAME": "Default", "OS_CACERT": host.data / "certs/ca.pem", "HOME": host.site.dir}


def remote(host, programs, *words):
    """Runs such a command, and returns its output."""
    return subprocess.run([os.path.join(programs, "tessera"), *words], env=login_of(host), stdout=subprocess.PIPE, timeout=120, check=True).stdout


def token_of(host):
    admin = {"name": "admin", "domain": {"name": "Default"}}
    auth = {"identity": {"methods": ["password"], "password": {"user": {**admin, "password": PASSWORD}}}, "scope": {"project": admin}}
    return host.call("POST", "/identity/v3/auth/tokens", {"auth": auth}).headers["X-Subject-Token"]


def request(host, at, method, path, body, headers):
    """The reply, as yet unread, of the host or cache @at."""
    token = token_of(host)
    connection = http.client.HTTPSConnection("127.0.0.1", at.ports[0], timeout=120, context=ssl.create_default_context(cafile=host.data / "certs/ca.pem"))
    connection.request(method, path, body, {"X-Auth-Token": token, "Connection": "close", **headers})
    return connection.getresponse()


def get(host, at, path, headers):
    return request(host, at, "GET", path, None, headers)


def put(host, at, image, data):
    """Uploads as Nova does: without a length, and only once. @data: bytes, or an iterator of them. Returns @image."""
    reply = request(host, at, "PUT", f"/v2/images/{image}/file", iter([data]) if isinstance(data, bytes) else data,
                    {"Content-Type": "application/octet-stream", "User-Agent": "python-glanceclient"})
    if reply.status != 204:
        raise lib.ClusterFailure(f"{at.name} takes no upload: {reply.status} {reply.read()!r}")
    return image


def metric(host, name):
    return float(re.search(rf"^tessera_{re.escape(name)} (\S+)", host.call("GET", "/metrics").data.decode(), re.M)[1])


def new_cache(site, host, programs, **settings):
    cache = site.machine(role="cache", cache_free_min=0, cache_report_ms="1s", **settings).start(programs)
    lib.wait_for(lambda: host.command("cluster", "token", "create", "--role", "cache")[0] == 0, 30, 0.2)
    cache.must("cluster", "join", json.loads(host.must("cluster", "token", "create", "--role", "cache", "-o", "json"))["token"])
    lib.wait_for(lambda: get(host, cache, "/v2/images", {}).status == 200, 30, 0.2)
    return cache
