"""Requests and files as people and stock clients write them: error pages, tags with a slash, names with a percent sign, several
programs that change one image, and files of metadata definitions."""
import concurrent.futures
import json
import os
import subprocess
import tempfile

import lib


def glance(cluster, *words):
    done = subprocess.run(["glance", *words], env=cluster.environment(cluster.names()[0]), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
    return done.returncode, done.stdout


def check_errors(cluster, results, client):
    missing = lib.new_id()
    code, out = glance(cluster, "image-show", missing)
    results.check("glance prints the number of the status", code != 0 and "HTTP 404 Not Found" in out and missing in out, out)
    path = f"/v2/images/{missing}"
    kinds = {accept: client.call("GET", path, headers={"Accept": accept, "User-Agent": "test"}).headers["Content-Type"].partition(";")[0]
             for accept in ("*/*", "application/json", "text/plain")}
    results.equal("errors have the form that the client takes", list(kinds.values()), ["text/html", "application/json", "text/plain"])
    reply = client.call("GET", "/v2/images/%3Cb%3E", headers={"Accept": "*/*", "User-Agent": "test"})
    results.check("what a user wrote stays text in the page", b"<b>" not in reply.data, repr(reply.data))
    results.equal("a client that sends no User-Agent gets JSON",
                  client.call("GET", path, headers={"Accept": "*/*"}).json()["error"]["code"], 404)


def check_tags(cluster, results, client):
    image = client.create("tagged").json()["id"]
    for tag in ("team/a/b", "plain"):
        code, out = glance(cluster, "image-tag-update", image, tag)
        results.check(f"glance sets the tag {tag}", code == 0, out)
    results.equal("they are there", client.show(image).json()["tags"], ["plain", "team/a/b"])
    code, out = glance(cluster, "image-tag-delete", image, "team/a/b")
    results.equal("a tag with a slash can be removed", (code, out.strip(), client.show(image).json()["tags"]), (0, "", ["plain"]))


def check_names(results, client):
    image = client.create("100%").json()["id"]
    for query in ("name=100%", "name=100%25"):
        reply = client.call("GET", f"/v2/images?{query}")
        results.check(f"{query} finds the image", reply.status == 200 and [i["id"] for i in reply.json()["images"]] == [image], repr(reply))


def check_together(cluster, results, client):
    """As two automations do: each change is made, and no program hears of the others."""
    image, programs, changes = client.create("shared").json()["id"], 12, 10

    def change(program):
        with lib.Client(cluster, client.name) as own:
            return [own.patch(image, [{"op": "replace", "path": "/name", "value": f"{program} {n}"},
                                      {"op": "add", "path": f"/p{program}", "value": str(n)}]).status for n in range(changes)]

    with concurrent.futures.ThreadPoolExecutor(programs) as pool:
        statuses = [status for each in pool.map(change, range(programs)) for status in each]
    results.equal(f"{programs} programs change one image at once", {s: statuses.count(s) for s in statuses}, {200: programs * changes})
    shown = client.show(image).json()
    results.equal("the last change of each is there", [shown.get(f"p{n}") for n in range(programs)], [str(changes - 1)] * programs)


def check_metadefs(cluster, results, client, folder):
    names = {n["namespace"] for n in client.call("GET", "/v2/metadefs/namespaces").json()["namespaces"]}
    results.check("a new cluster has definitions of what Nova reads", {"Tessera::Hardware", "Tessera::OperatingSystem"} <= names, str(names))
    files = {"a.json": b"\xef\xbb\xbf" + json.dumps({"namespace": "My::Space", "protected": True, "visibility": "public", "properties": {
        "rack": {"title": "Rack", "type": "string", "enum": ["a", "b"]}}, "resource_type_associations": [{"name": "OS::Glance::Image"}]}).encode(),
             "b.json": b"{]", "notes.txt": b"x"}
    for name, data in files.items():
        with open(os.path.join(folder, name), "wb") as f:
            f.write(data)
    host = cluster.host(cluster.names()[0])

    def load(*words):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", host["admin_socket"], "metadef", "load", *words],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
        return done.returncode, done.stdout

    code, out = load(folder)
    results.check("files are loaded, and a broken one is named", code == 1 and "b.json: this is not JSON" in out and "1 namespace loaded" in out, out)
    code, out = load(os.path.join(folder, "a.json"))
    results.check("what is there stays", code == 0 and "1 was there already" in out, out)
    code, out = load(os.path.join(folder, "a.json"), "--replace")
    results.check("unless it is to be replaced", code == 0 and "1 namespace loaded" in out, out)
    if lib.LONG or os.path.isdir("/etc/glance/metadefs"):  # only the long tests install Glance
        code, out = load("/etc/glance/metadefs")
        results.check("Glance's own files are taken", code == 0 and " 0 failed" in out, out)


def body(cluster, results):
    with lib.Client(cluster, cluster.names()[0]) as client, tempfile.TemporaryDirectory() as folder:
        check_errors(cluster, results, client)
        check_tags(cluster, results, client)
        check_names(results, client)
        check_together(cluster, results, client)
        check_metadefs(cluster, results, client, folder)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_as_written", body, hosts=1))
