"""What the pages of the web UI stand on: how they are served, how large they are, which origins may call, where the hosts
and the images are, and downloads by ticket."""
import gzip
import re
import time

import lib

SLOW = True
ALL_MAX, FIRST_MAX = 190_000, 85_000  # compressed bytes: of all files, of the first screen
TICKET_SECONDS = 60
BROWSER = {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8", "Accept-Encoding": "gzip, deflate, br"}


def get(cluster, path, headers=None, host="host1", token=False, method="GET"):
    with lib.Client(cluster, host) as client:
        return client.call(method, path, headers=headers, token=token)


def check_page(cluster, results):
    """The page, its headers, and that its parts are kept by browsers."""
    page = get(cluster, "/ui/", BROWSER)
    text = gzip.decompress(page.data).decode()
    results.equal("the page comes compressed", (page.status, page.headers["Content-Encoding"]), (200, "gzip"))
    results.equal("and plain to those who ask for that", get(cluster, "/ui/").data.decode(), text)
    policy = page.headers["Content-Security-Policy"]
    urls = [h["api_url"] for h in cluster.hosts()]
    results.check("the policy allows nothing else", policy.startswith("default-src 'none'; script-src 'self'; style-src 'self'") and "unsafe" not in policy, policy)
    results.equal("and requests to the cluster's hosts alone", policy.split("connect-src ")[1].split(), ["'self'", *urls])
    frames = policy.split("frame-src ")[1].split(";")[0].split()
    results.equal("and frames, in which downloads begin, from these alone", frames, ["'self'", *urls])
    results.equal("other guards", [page.headers[k] for k in ("X-Content-Type-Options", "Referrer-Policy")], ["nosniff", "no-referrer"])
    again = get(cluster, "/ui/", {**BROWSER, "If-None-Match": page.headers["ETag"]})
    results.equal("an unchanged page is not sent again", (again.status, again.data), (304, b""))

    version = page.headers["ETag"].strip('"')
    first = re.findall(r'(?:href|src)="([^"]+)"', text)
    results.check("its parts have the version in their path", first and all(part.startswith(version + "/") for part in first), repr(first))
    sizes, waiting, later = {}, ["/ui/" + part for part in first], set()
    while waiting:
        path = waiting.pop()
        if path in sizes:
            continue
        part = get(cluster, path, BROWSER)
        if part.status != 200 or part.headers["Cache-Control"] != "public, max-age=31536000, immutable":
            results.check(f"{path} is served, and kept by browsers", False, f"{part.status} {part.headers}")
        sizes[path] = len(part.data)
        source = gzip.decompress(part.data).decode()
        waiting += [f"/ui/{version}/{name}" for name in re.findall(r"""(?:from|import\()\s*['"]\./([\w.-]+)['"]""", source)]
        if path[len("/ui/"):] in first:
            later |= {f"{version}/{name}" for name in re.findall(r"""from\s*['"]\./([\w.-]+)['"]""", source)} - set(first)
    total = sum(sizes.values()) + len(page.data)
    shown = sum(sizes["/ui/" + part] for part in first) + len(page.data)
    results.check(f"all {len(sizes) + 1} files have at most {ALL_MAX} bytes", total <= ALL_MAX, f"{total}: {sizes}")
    results.check(f"the first screen has at most {FIRST_MAX}", shown <= FIRST_MAX, str(shown))
    results.equal("all that it needs is asked for at once: it is drawn after two requests, one after the other", later, set())
    results.note(f"{total} bytes compressed, {shown} of them for the first screen")

    other = get(cluster, f"/ui/0123456789abcdef/{first[0].split('/')[1]}")
    results.equal("a part of another version is served, and not kept", (other.status, other.headers["Cache-Control"]), (200, "no-store"))
    results.equal("what is not there", [get(cluster, p).status for p in ("/ui/x", f"/ui/{version}/x.js", f"/ui/{version}/index.html", f"/ui/{version}/..%2fapp.js")], [404] * 4)


def check_door(cluster, results):
    """Browsers are led to the pages; programs get what they got."""
    led = get(cluster, "/", BROWSER)
    results.equal("a browser is led to the pages", (led.status, led.headers["Location"]), (302, "ui/"))
    results.equal("programs get the versions", [get(cluster, "/", {"Accept": a}).status for a in ("*/*", "application/json")], [300, 300])
    results.equal("/ui leads there too", get(cluster, "/ui").headers["Location"], "ui/")
    with open(f"{cluster.dir}/ca.pem", encoding="utf-8") as f:
        results.equal("the authority's certificate", get(cluster, "/ui/ca.pem").data.decode(), f.read())


def check_origins(cluster, results):
    """Pages of one host may call the others; those of strangers may not."""
    own, stranger = cluster.host("host2")["api_url"], "https://127.0.0.1:1"

    def allowed(origin, method="GET"):
        reply = get(cluster, "/v2/images", {"Origin": origin, "Access-Control-Request-Headers": "x-tessera-piece"}, token=None, method=method)
        return reply.headers.get("Access-Control-Allow-Origin")

    results.equal("a page of another host of the cluster may call", [allowed(own), allowed(own, "OPTIONS")], [own, own])
    results.equal("a stranger's may not", [allowed(o) for o in (stranger, own + "0", own[:-1], "null", "", own + "/")], [None] * 6)


def check_places(cluster, results):
    endpoints = get(cluster, "/v1/endpoints", token=cluster.token("host1", "demo"))
    results.equal("any user is told where the hosts are", endpoints.json(), {"endpoints": [{"url": h["api_url"], "state": "up"} for h in cluster.hosts()]})
    results.equal("nobody else is", get(cluster, "/v1/endpoints").status, 401)


def check_rights(cluster, results, image):
    """What pages offer: the names of the policy file, for the own project and for images that the caller sees."""
    def rights(account, query=""):
        return get(cluster, f"/v1/rights{query}", token=cluster.token("host1", account))

    own = {who: set(rights(who).json()["rights"]) for who in ("admin", "demo")}
    results.equal("a member adds images, and makes none public", ("add_image" in own["demo"], "publicize_image" in own["demo"], own["demo"] < own["admin"]), (True, False, True))
    asked = f"?images={image},{image[:-1]}x,{lib.uuid.uuid4()}"
    results.check("images have rights of their own", "delete_image" in rights("admin", asked).json()["images"][image])
    results.equal("one that is not seen is left out", rights("demo", asked).json()["images"], {})
    results.equal("too many, or no ids", [rights("demo", f"?images={x}").status for x in (",".join([image] * 101), "x", f"{image},,")], [400] * 3)


def check_tickets(cluster, results, image, body):
    """A URL that needs no header, for one image, for a short time; it ends with the login."""
    token = cluster.authenticate("host1")[0]
    with lib.Client(cluster, "host1") as client:
        made = client.call("POST", f"/v1/images/{image}/ticket", token=token)
        url = made.json()["url"]
        results.equal("a ticket", (made.status, made.headers["Cache-Control"], url.endswith("/a%20%3Cb%3E_c.raw")), (201, "no-store", True))
        results.equal("none without a right to the image", client.call("POST", f"/v1/images/{image}/ticket", token=cluster.token("host1", "demo")).status, 404)
    began = time.monotonic()
    for host in cluster.names():
        reply = get(cluster, url, host=host)
        results.equal(f"{host} takes it", (reply.status, lib.hashlib.sha256(reply.data).hexdigest(), reply.headers["Content-Disposition"]), (200, body.sha256, "attachment"))
    parts = url.split("/")
    spoilt = ["/".join([*parts[:3], parts[3][:n] + ("A" if parts[3][n] != "A" else "B") + parts[3][n + 1:], parts[4]]) for n in range(0, len(parts[3]) - 1, 37)]
    results.equal("one that was changed anywhere is none", {get(cluster, u).status for u in [*spoilt, "/v1/downloads/x/y", f"/v1/downloads/{token}/y"]}, {404})
    results.equal("it changes nothing", get(cluster, url, method="DELETE").status, 405)

    time.sleep(max(0, TICKET_SECONDS + 2 - (time.monotonic() - began)))
    half = {"Range": f"bytes={body.size // 2}-"}
    results.equal("after a minute it begins no download", [get(cluster, url, h).status for h in (None, {"Range": "bytes=0-"}, {"Range": "bytes=-5"})], [404] * 3)
    results.equal("but goes on with one", get(cluster, url, half).data, bytes(body)[body.size // 2:])
    with lib.Client(cluster, "host2") as client:
        client.call("DELETE", "/identity/v3/auth/tokens", headers={"X-Subject-Token": token})
    results.equal("until the logout", get(cluster, url, half, host="host2").status, 401)
    logs = "".join(open(h["log_file"], encoding="utf-8").read() for h in cluster.hosts())
    results.check("no log has it", parts[3] not in logs)


def run(cluster, results):
    body = lib.Body(1, 3 * lib.MIB)
    with lib.Client(cluster, "host1") as client:
        image = client.create("a <b>/c", visibility="private").json()["id"]
        results.equal("an image", client.upload(image, body).status, 204)
    lib.wait_for(lambda: len(cluster.tessera("host1", "image", "show", image)["replicas"]) == 3, 20)
    check_page(cluster, results)
    check_door(cluster, results)
    check_origins(cluster, results)
    check_places(cluster, results)
    check_rights(cluster, results, image)
    check_tickets(cluster, results, image, body)
    cluster.configure("host1", ui="no")
    results.equal("turned off", [get(cluster, p, BROWSER).status for p in ("/ui/", "/ui", "/")], [404, 404, 300])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_ui_calls", run, hosts=3))
