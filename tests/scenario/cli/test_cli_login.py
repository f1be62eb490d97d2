"""The tessera command logs in with what the stock clients take: an RC file, clouds.yaml, tokens, application credentials, regions."""
import http.server
import json
import os
import socketserver
import subprocess
import threading

import lib


class Command:
    """The tessera command of somebody with a home of his own, on a machine without a host."""

    def __init__(self, cluster):
        self.home = os.path.join(cluster.dir, "home")
        os.makedirs(os.path.join(self.home, ".config", "openstack"))

    def __call__(self, *words, **variables):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), *words], env={"HOME": self.home, **variables}, cwd=self.home,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
        return done.returncode, done.stdout, done.stderr

    def write(self, name, clouds):
        with open(os.path.join(self.home, ".config", "openstack", name), "w", encoding="utf-8") as f:
            json.dump({"clouds": clouds}, f)  # JSON is YAML, too


def auth_of(rc):
    return {"auth_url": rc["OS_AUTH_URL"], "username": rc["OS_USERNAME"], "project_name": rc["OS_PROJECT_NAME"],
            "user_domain_name": "Default", "project_domain_name": "Default"}


def check(results, what, reply, right=True, reason="", code=0):
    got, out, err = reply
    good = got == code and (code != 0 or ("mine" in out) == right) and reason in err
    results.check(what, good, "" if good else f"exit {got}: {out[-300:]} {err[-300:]}")


def clouds_file(results, tessera, rc):
    """A password in secure.yaml; what OS_* variables say counts more than the file."""
    tessera.write("clouds.yaml", {"images": {"auth": auth_of(rc), "cacert": rc["OS_CACERT"], "region_name": rc["OS_REGION_NAME"]}})
    tessera.write("secure.yaml", {"images": {"auth": {"password": rc["OS_PASSWORD"]}}})
    show = ("image", "list")
    check(results, "OS_CLOUD", tessera(*show, OS_CLOUD="images"))
    check(results, "a variable counts more than the file", tessera(*show, OS_CLOUD="images", OS_PASSWORD="wrong"), reason="HTTP 401", code=3)
    check(results, "OS_CLOUD goes before an RC file", tessera(*show, **{**rc, "OS_USERNAME": "other"}, OS_CLOUD="images"), reason="RC file is ignored")
    check(results, "a cluster has only one region", tessera(*show, **{**rc, "OS_REGION_NAME": "other"}), reason="in region other")
    check(results, "an unknown cloud is named", tessera(*show, OS_CLOUD="other"), reason="has no cloud named other", code=2)
    check(results, "no login at all", tessera(*show, "--url", rc["OS_AUTH_URL"]), reason="neither OS_AUTH_URL nor OS_CLOUD is set", code=2)


def broken_clouds_files(results, tessera):
    """What editors make of a file: the message names the line, and what to do."""
    for what, data, reason in (("a byte of another encoding", b"clouds:\n  a:\n    # M\xfcller\n", "line 3: this is not UTF-8: save the file as UTF-8"),
                               ("a tab", b"clouds:\n  a:\n\tauth: x\n", "line 3: a tab indents this line: use spaces"),
                               ("a no-break space", b"clouds:\n  a:\xc2\xa0x\n  b: y\n", "line 2: a no-break space"),
                               ("a Markdown fence", b"```yaml\nclouds:\n", "line 1: this is a Markdown fence"),
                               ("a control character", b"clouds:\n  a: \x01\n", "line 2: control characters are not allowed"),
                               ("an open quote", b"clouds:\n  a: 'x\n", "line 3: found unexpected end of stream")):
        path = os.path.join(tessera.home, "broken.yaml")
        with open(path, "wb") as f:
            f.write(data)
        check(results, f"clouds.yaml with {what}", tessera("image", "list", OS_CLOUD="a", OS_CLIENT_CONFIG_FILE=path), reason=reason, code=2)
    check(results, "a folder in its place", tessera("image", "list", OS_CLOUD="a", OS_CLIENT_CONFIG_FILE=tessera.home),
          reason=f"{tessera.home} cannot be read: Is a directory", code=2)


def variables(results, tessera, rc, client, token):
    show = ("image", "list")
    plain = {k: v for k, v in rc.items() if k not in ("OS_PASSWORD", "OS_AUTH_TYPE")}
    root = rc["OS_AUTH_URL"].removesuffix("/v3")
    check(results, "the URL without a version", tessera(*show, **{**rc, "OS_AUTH_URL": root}))
    check(results, "the URL with a slash at its end", tessera(*show, **{**rc, "OS_AUTH_URL": root + "/v3/"}))
    check(results, "an RC file with the line ends of Windows", tessera(*show, **{k: v + "\r" for k, v in rc.items()}))
    check(results, "a token", tessera(*show, **plain, OS_AUTH_TYPE="v3token", OS_TOKEN=token))
    check(results, "a password counts more than a token", tessera(*show, **rc, OS_TOKEN="old"))
    user = client.call("GET", "/identity/v3/auth/tokens", headers={"X-Subject-Token": token}).json()["token"]["user"]["id"]
    credential = client.call("POST", f"/identity/v3/users/{user}/application_credentials",
                             {"application_credential": {"name": "of a script"}}).json()["application_credential"]
    secret = {"OS_AUTH_TYPE": "v3applicationcredential", "OS_APPLICATION_CREDENTIAL_SECRET": credential["secret"]}
    url = {k: rc[k] for k in ("OS_AUTH_URL", "OS_CACERT")}
    check(results, "an application credential by its id", tessera(*show, **url, **secret, OS_APPLICATION_CREDENTIAL_ID=credential["id"]))
    check(results, "and by its name", tessera(*show, **plain, **secret, OS_APPLICATION_CREDENTIAL_NAME="of a script"))


class Keystone(http.server.BaseHTTPRequestHandler):
    """Gives one token, and a catalog in which only region "here" has an image service that answers."""
    token, image = "", ""

    def do_POST(self):  # pylint: disable=invalid-name
        self.rfile.read(int(self.headers["Content-Length"]))
        regions = {"first": "http://127.0.0.1:1", "here": self.image, "last": "http://127.0.0.1:1"}
        points = [{"interface": "public", "region_id": region, "url": url} for region, url in regions.items()]
        body = json.dumps({"token": {"catalog": [{"type": "image", "endpoints": points}]}}).encode()
        self.send_response(201)
        self.send_header("X-Subject-Token", self.token)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def regions(results, tessera, rc):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Keystone) as keystone:
        threading.Thread(target=keystone.serve_forever, daemon=True).start()
        there = {**rc, "OS_AUTH_URL": f"http://127.0.0.1:{keystone.server_port}/v3"}
        check(results, "the service of the region that is named", tessera("image", "list", **{**there, "OS_REGION_NAME": "here"}))
        keystone.shutdown()


class Listener(socketserver.BaseRequestHandler):
    """Notes the first byte of each connection, and hangs up."""
    heard = []

    def handle(self):
        Listener.heard.append(self.request.recv(65536)[:1])


def without_scheme(results, tessera, rc):
    """An address without a scheme means HTTPS, wherever it stands."""
    bare = rc["OS_AUTH_URL"].removeprefix("https://")
    check(results, "OS_AUTH_URL without a scheme", tessera("image", "list", **{**rc, "OS_AUTH_URL": bare}))
    check(results, "--url without a scheme", tessera("image", "list", "--url", bare, **rc))
    tessera.write("clouds.yaml", {"bare": {"auth": {**auth_of(rc), "auth_url": bare}}})
    check(results, "such a cloud takes the password of its RC file", tessera("image", "list", "--os-cloud", "bare", **rc))
    with socketserver.TCPServer(("127.0.0.1", 0), Listener) as server, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Keystone) as keystone:
        for one in (server, keystone):
            threading.Thread(target=one.serve_forever, daemon=True).start()
        Keystone.image = address = f"127.0.0.1:{server.server_address[1]}"
        plain_keystone = f"127.0.0.1:{keystone.server_port}/v3"
        tessera.write("clouds.yaml", {"bare": {"auth": {**auth_of(rc), "auth_url": address, "password": "secret"}}})
        for what, words, more in (("OS_AUTH_URL", "whoami", {"OS_AUTH_URL": f"{address}/v3"}), ("--url", f"image list --url {address}", {}),
                                  ("clouds.yaml", "whoami --os-cloud bare", {}),
                                  ("image_endpoint_override", "image list", {"OS_IMAGE_ENDPOINT_OVERRIDE": address}),
                                  ("endpoint", "image list", {"OS_AUTH_TYPE": "admin_token", "OS_ENDPOINT": address, "OS_TOKEN": "secret"}),
                                  ("the catalog", "image list", {"OS_AUTH_URL": f"http://{plain_keystone}", "OS_REGION_NAME": "here"}),
                                  ("the source of a migration", "migrate glance --from bare", {}), ("the source of a mirror", "mirror --from bare", {})):
            Listener.heard.clear()
            said = tessera(*words.split(), **{**rc, **more})[2]
            results.check(f"an address in {what} gets only a TLS handshake", set(Listener.heard) == {b"\x16"}, f"{Listener.heard} {said}")
        check(results, "a service without TLS is named", tessera("whoami", **{**rc, "OS_AUTH_URL": plain_keystone}), reason="try http://", code=4)
        for one in (server, keystone):
            one.shutdown()


def main():
    def body(cluster, results):
        rc = {k: v for k, v in cluster.rc("demo").items() if k.startswith("OS_")}
        tessera = Command(cluster)
        with lib.Client(cluster, "host1", "demo") as client:
            client.create("mine")
            clouds_file(results, tessera, rc)
            broken_clouds_files(results, tessera)
            Keystone.token, Keystone.image = cluster.token("host1", "demo"), cluster.host("host1")["api_url"]
            variables(results, tessera, rc, client, Keystone.token)
            regions(results, tessera, rc)
            without_scheme(results, tessera, {**rc, **{k: v for k, v in cluster.rc("admin").items() if k.startswith("OS_")}})

    return lib.run_test("cli_login", body, hosts=1)


if __name__ == "__main__":
    raise SystemExit(main())
