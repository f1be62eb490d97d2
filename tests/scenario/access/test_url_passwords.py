"""No reply, message or log line repeats a password, a download ticket or the query of a refused URL.
Passwords go into every request and setting that takes a URL, and then
every GET route of the source, the commands, the webhook's messages and the logs are searched for them."""
import glob
import http.server
import os
import re
import subprocess

import lib
from lib.importing import DIRECT, await_task, serve, stage, start, web

SECRET = "sesame"
LOGINS = ("ci:sesame", "sesame", "ci:%73esame%40sesame", "ci:12/sesame", "ci:a b#sesame", "ci:p@sesame", "ci:" + "sesame" * 30)


class Server(http.server.BaseHTTPRequestHandler):
    """/N redirects to a URL with login N. POST is the webhook, which takes messages until it is `full`."""

    messages, full = [], False

    def log_message(self, *_):
        pass

    def do_GET(self):
        if self.path.startswith("/v1/"):
            self.send_error(404)
            return
        self.send_response(302)
        self.send_header("Location", f"http://{LOGINS[int(self.path[1:])]}@127.0.0.1:{self.server.server_port}/0")
        self.end_headers()

    def do_POST(self):
        Server.messages.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(500 if Server.full else 204)
        self.end_headers()


def text_of(reply):
    return f"{reply.headers}{reply.data.decode(errors='replace')}"


def requests(client, place, seen):
    """Sends passwords in all places. Returns the images and their tasks."""
    images = [client.create("refused").json()["id"]]
    signed = [f"{scheme}{place}/{path}" for scheme in ("", "//", "http:/", "ftp://") for path in ("0?sig=sesame", "a b?by=ci@corp&sig=se sesame")]
    for url in [f"http://{login}@{place}/0" for login in LOGINS] + [f"{scheme}ci:sesame@{place}" for scheme in ("", "http:/", "ftp://", " http://")] + signed:
        task = {"type": "import", "input": {"import_from": url, "import_from_format": "raw", "image_properties": {}}}
        for reply in (start(client, images[0], web(url)), client.call("POST", f"/v2/images/{images[0]}/locations", {"url": url}),
                      client.call("POST", "/v2/tasks", task),
                      client.patch(images[0], [{"op": "add", "path": "/locations/-", "value": {"url": url, "metadata": {}}}])):
            assert reply.status == 400, (url, reply)
            seen.append((f"the refusal of {url[:40]}", text_of(reply)))
    tickets = [f"http://{place}/v1/{route}/{SECRET * 60}/disk.raw" for route in ("downloads", "%64ownloads")]
    for url in [f"http://{place}/{n}" for n in range(len(LOGINS))] + tickets + ["http://localhost:" + place.split(":")[1] + "/0"]:
        images.append(client.create("fails later").json()["id"])
        assert start(client, images[-1], web(url)).status == 202
    images.append(client.create("staged").json()["id"])
    assert stage(client, images[-1], b"data").status == 204
    assert start(client, images[-1], {**DIRECT, "uri": f"http://ci:sesame@{place}"}).status == 202
    return images, [await_task(client, image) for image in images[1:]]


def get_routes():
    routes = set()
    for path in glob.glob(os.path.join(lib.ROOT, "src", "api", "**", "*.c"), recursive=True):
        with open(path, encoding="utf-8") as f:
            routes.update(re.findall(r'\{HTTP_METHOD_GET,\s+"(/[^"]*)"', f.read()))
    return sorted(routes - {"/v1/backup"})  # a backup has the records as they are stored


def body(cluster, results):
    place, host, seen = f"127.0.0.1:{cluster.settings['import_ports']}", cluster.host("host1"), []
    with lib.Client(cluster, "host1") as client:
        images, tasks = requests(client, place, seen)
        results.equal("the imports end as planned", [task["status"] for task in tasks], ["failure"] * (len(tasks) - 1) + ["success"])
        results.check("a message still names the server", f"@{place}" in tasks[0]["message"], tasks[0]["message"])
        results.check("the webhook gets messages", lib.wait_until(lambda: any(images[-1] in m for m in Server.messages), 30))
        Server.full, count = True, len(Server.messages)
        client.create("waits for the webhook")
        lib.wait_for(lambda: len(Server.messages) > count, 30)
        routes = get_routes()
        results.check("the routes were found", {"/v1/events", "/v1/jobs", "/v2/tasks/{}"} <= set(routes), str(len(routes)))
        for route in routes:
            ids = [t["id"] for t in tasks] if route.startswith("/v2/tasks/") else images if "/images/{}" in route else ["host1"]
            seen += [(f"GET {route}", text_of(client.call("GET", route.replace("{}", i)))) for i in ids]
        seen.append(("a request without a token", text_of(client.call("GET", "/v2/images", token=False))))
        seen.append(("the catalog", str(cluster.authenticate("host1")[1])))
    local = ["--socket", host["admin_socket"]]
    for words in ([*local, "status"], [*local, "doctor", "--config", host["config_file"]], [*local, "config", "list"], [*local, "event", "list"],
                  ["image", "list"]):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                              env={**cluster.environment("host1"), "OS_AUTH_URL": f"https://ci:sesame@{place}/v3"})
        assert done.returncode != 2, done
        seen.append((f"tessera {' '.join(words[-2:])}", done.stdout + done.stderr))
    seen.append(("the webhook's messages", "".join(Server.messages)))
    for path in glob.glob(os.path.join(os.path.dirname(host["log_file"]), "*.log")):
        with open(path, encoding="utf-8") as f:
            seen.append((os.path.basename(path), f.read()))
    results.equal(f"none of {len(seen)} texts has a password", sorted({what for what, text in seen if SECRET in text}), [])


if __name__ == "__main__":
    PORT = serve(Server)  # the proxy has no valid port, because libcurl repeats a proxy that it cannot parse
    raise SystemExit(lib.run_test("url_passwords", body, hosts=1, settings={
        "import_addresses_allowed": "127.0.0.0/8", "import_ports": str(PORT), "log_level": "debug", "show_multiple_locations": "yes",
        "show_image_direct_url": "yes", "import_proxy": "http://ci:sesame@127.0.0.1:none", "import_proxy_except": "127.0.0.1",
        "webhook_url": f"http://ci:sesame@127.0.0.1:{PORT}/", "public_endpoint": f"https://ci:sesame@127.0.0.1:{PORT}",
        "glance_regions": f"West=http://ci:sesame@127.0.0.1:{PORT}"}))
