"""docs/openapi.yaml agrees with the route tables and with real requests and replies.

The document lets replies grow, for the sake of generated clients. Here, a field that it does not describe fails."""
import contextlib
import hashlib
import json
import pathlib
import re
import urllib.parse

import jsonschema
import yaml

import lib
from lib import caches, company

ROUTE = re.compile(r'\{HTTP_METHOD_(\w+),\s*"(/v1/[^"]*)",\s*\w+,([^}]*)\}')
ACCESS = {"API_LOCAL": "local", "API_ADMIN": "admin", "API_OPEN": "open", "API_TICKET": "open"}
JSON = "application/json"
# These need Keystone, a fault or a further host to succeed, so only their refusals are checked.
ONLY_REFUSED = {"registerInKeystone", "unregisterFromKeystone", "takeOver", "admitHost", "exchangeGeneration", "initCluster",
                "joinCluster", "drillRestore", "adoptDisk", "refetchDisk", "listProjectNames"}


def strict(node, document):
    """Resolves references, and closes each object that does not say that it is open."""
    if isinstance(node, list):
        return [strict(item, document) for item in node]
    if not isinstance(node, dict):
        return node
    if "$ref" in node:
        _, _, kind, name = node["$ref"].split("/")
        return strict(document["components"][kind][name], document)
    closed = {"additionalProperties": False} if "properties" in node else {}
    return closed | {key: strict(value, document) for key, value in node.items()}


def read_operations():
    document = yaml.load(pathlib.Path(lib.ROOT, "docs", "openapi.yaml").read_bytes(), yaml.CSafeLoader)
    return {operation["operationId"]: {**operation, "method": method.upper(), "path": path}
            for path, item in strict(document["paths"], document).items() for method, operation in item.items() if method != "parameters"}


def check_routes(results, operations):
    """Compares method, path, access, and whether a JSON body is required (None: there is none)."""
    served, described, read = set(), set(), set()
    for source in pathlib.Path(lib.ROOT, "src", "api").rglob("*.c"):
        text = source.read_text(encoding="utf-8")
        for method, path, flags in ROUTE.findall(text):
            access = next((who for flag, who in ACCESS.items() if flag in flags), "user")
            served.add((method, path, access, "API_JSON_OPTIONAL" not in flags if "API_JSON" in flags else None))
        if source.parent.name == "v1":
            read.update(re.findall(r'(?:api_param|flag|number_of)\(r, "(\w+)"', text))
    for operation in operations.values():
        body = operation.get("requestBody", {"content": {}})
        described.add((operation["method"], re.sub(r"\{\w+\}", "{}", operation["path"]), operation["x-access"],
                       body["required"] if JSON in body["content"] else None))
        read -= {parameter["name"] for parameter in operation.get("parameters", [])}
    results.equal(f"all {len(served)} routes are described", served - described, set())
    results.equal("all described routes exist", described - served, set())
    results.equal("all query parameters are described", read, set())


def violations(schema, value):
    errors = jsonschema.Draft202012Validator(schema).iter_errors(value)
    return [f"{cause.json_path}: {cause.message[:200]}" for error in errors for cause in error.context or [error]]


class Api:
    """Calls operations by their ids, and notes where the exchange differs from the document."""

    def __init__(self, cluster, client, operations):
        self.cluster, self.client, self.operations = cluster, client, operations
        self.words = {word: "none" for operation in operations.values() for word in re.findall(r"\{(\w+)\}", operation["path"])}
        self.wrong, self.succeeded = set(), set()

    def send(self, operation, path, body, headers, token):
        if operation["x-access"] != "local" or token is not None:
            return self.client.call(operation["method"], path, body, headers, token)
        with contextlib.closing(lib.LocalConnection(self.cluster.host("host1")["admin_socket"], 30)) as local:
            local.request(operation["method"], path, json.dumps(body) if isinstance(body, dict) else body)
            reply = local.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())

    def __call__(self, name, /, body=None, headers=None, token=None, refused=None, **query):
        operation = self.operations[name]
        path = operation["path"].format(**self.words) + ("?" + urllib.parse.urlencode(query) if query else "")
        reply = lib.wait_until(lambda: (got := self.send(operation, path, body, headers, token)).status != 503 and got, 30, 0.2)
        assert reply, f"{name} stays unavailable"
        kind = reply.headers.get_content_type() if reply.data else None
        response = operation["responses"].get(str(reply.status))
        wrong = list({*query, *(headers or {})} - {parameter["name"] for parameter in operation.get("parameters", [])})
        if not response or kind not in response.get("content", [None]) or reply.status not in (refused or range(200, 300)):
            wrong.append(f"unexpected {reply!r}")
        elif kind == JSON:
            wrong += violations(response["content"][JSON]["schema"], reply.json())
        if reply.status < 300:
            self.succeeded.add(name)
            wrong += violations(operation["requestBody"]["content"][JSON]["schema"], body) if isinstance(body, dict) else []
        self.wrong.update(f"{name}: {line}" for line in wrong)
        return reply.json() if kind == JSON else reply.data


def refusals(api):
    tenant = api.cluster.token("host1", "demo")
    for name, operation in api.operations.items():
        if operation["x-access"] != "open":
            api(name, token=False, refused=[404 if operation["x-access"] == "local" else 401])
        if operation["x-access"] == "admin":
            api(name, token=tenant, refused=[403])
        if name in ONLY_REFUSED:
            api(name, {}, refused=[400, 403, 409])


def disks(api):
    folder = pathlib.Path(api.cluster.dir, "second-disk")
    folder.mkdir()
    disk = {"path": str(folder)}
    api("addDisk", disk)
    api("drainDisk", disk)
    assert lib.wait_until(lambda: any(one["state"] == "drained" for one in api("listDisks")["disks"]), 30, 0.2)
    api("removeDisk", disk)
    api("reportVolumes", {"wanted": False, "warnings": []})


def images(api):
    image = api.words["image"] = api.client.create("described").json()["id"]
    api.words["upload"] = api("startUpload", {"image": image, "size": 10}, keep_image="true")["id"]
    api("putPiece", b"0123456789", {"X-Tessera-Piece": "0"})
    api("listUploads")
    api("checkUpload", {"image": {"name": "planned"}, "sizes": [10]})
    assert api("inspectFile", {"head": "", "size": 0})["data_is"] == "empty"
    assert api("inspectFile", {"head": "AA", "size": 1})["data_is"] is None
    api("listPieces")
    api("sealUpload")
    assert lib.wait_until(lambda: api("getUpload")["state"] == "complete", 60)
    api("setFormat", {"disk_format": "raw"})
    api("checkReplacement", name="described", visibility="shared")
    api("replaceImage")
    api("previewRollback", refused=[409])
    bad = api.words["image"] = api.client.create("described").json()["id"]
    assert api.client.upload(bad, bytes(512)).status == 204
    api("replaceImage")
    api("previewRollback", to=image)
    api("rollBackImage", to=image, visibility="shared", force="false")
    api("replaceImage", refused=[415])
    api.client.delete(bad)
    api.words["image"] = image
    api("setReplicas", {"replicas": 2})
    api("refillImage", b"0123456789")
    manifest = api.client.call("GET", f"/v1/images/{image}/manifest").data
    api("sendImageChunks", manifest)
    api.words["image"] = api.client.create("copied").json()["id"]
    api.words["upload"] = api("startUploadByManifest", {"manifest": hashlib.sha256(manifest).hexdigest(), "length": 10, "chunk_bytes": 4 * lib.MIB})["id"]
    api("sendPieceChunks", manifest + b"0123456789", piece=0)
    api("cancelUpload")
    api.words["image"] = image
    api("verifyReplica", {"host": "host1", "run": 7})
    api("setOrigin", {"from": "elsewhere", "created_at": "2020-01-01T00:00:00Z", "updated_at": "2020-01-01T00:00:00Z"})
    api("listOrigins", all="true")
    api("setProjectPairs", {"pairs": [{"source": "c", "source_project": "p", "project": "q", "reason": "operator"}]})
    api("listProjectPairs")
    api("listRegistrations")
    api("setMergeBase", {"source": "c", "image": {}})
    api("getMergeBase")
    api("getCompressed", headers={"Range": "bytes=2-3"})
    api("setMirrorMark", {"cluster": "c", "generation": "", "from": "elsewhere", "adopt": True, "data": True})
    api.words["cluster"] = "c"
    api("reportToMirrorSource", {"event": "run", "tags": ["golden"]})
    for name in ("listMirrored", "getMirrorMark", "getDeletion", "promoteImage"):
        api(name)
    api("checkImages", {"images": [{"image": {"name": "good"}}, {"image": {"disk_format": "bad"}}]})
    api("getRights", images=image)
    api("listImageFaults", image=image)
    assert api("checkProperties", {"properties": {"hw_disk_bus": "floppy"}})["rejected"]
    api.words["manifest"] = api("getReplicas")["manifest"]
    assert hashlib.sha256(api("getManifest")).hexdigest() == api.words["manifest"]
    assert api("getManifestForBackup") == api("getManifest")
    assert api("getDataForBackup", headers={"Range": "bytes=2-3"}) == b"23"
    api("recoverOrphan")
    api("getAboutImage")
    api.words["ticket"] = api("createTicket")["url"].split("/")[3]
    api("downloadByTicket", headers={"Range": "bytes=2-3"}, token=False)
    link = api("createLink", {"seconds": 600})
    api.words.update(link=link["id"], secret=link["path"].split("/")[3], file_name=link["file_name"])
    api("downloadByLink", token=False)
    api("listLinks")
    api("revokeLink")
    api.words["setting"] = "delete_delay"
    api("setSetting", {"value": "1d"})
    api.words["image"] = api.client.create("deleted").json()["id"]
    api.client.upload(api.words["image"], b"data")
    for operation in ("undeleteImage", "purgeImage"):
        api.client.delete(api.words["image"])
        api("listDeletedImages", limit="1")
        api(operation)
    api("setSetting", {"value": None})
    api.words["image"] = image
    api("getCephImage")
    api("putCephEntry", {"version": 0, "state": "failed", "error": "The pool is full."})
    api("listCephEntries")
    empty = api.client.create("empty").json()["id"]
    api.words["upload"] = api("startUpload", {"image": empty, "size": 10})["id"]
    api("cancelUpload")
    staged = "/v2/images/" + api.client.create("imported").json()["id"]
    api.client.call("PUT", staged + "/stage", b"data", {"Content-Type": "application/octet-stream"})
    api.client.call("POST", staged + "/import", {"method": {"name": "glance-direct"}})
    api.words["job"] = next(job["id"] for job in api("listJobs", all="true")["jobs"] if job["kind"] == "import")


def streams(api):
    described, api.words["image"] = api.words["image"], api.client.create("streamed").json()["id"]
    grant = {"X-Tessera-Grant": "01" * 32}
    api("startStream", headers=grant, length=4, attended="true")
    api("renewStream", headers=grant, token=False, piece=0, size=4)
    api("renewStream", headers=grant, token=False)
    piece = api("putStreamPiece", b"data", {**grant, "X-Tessera-Piece": "0"}, token=False)
    api("sealStream", headers=grant, token=False, size=4, digest=hashlib.sha256(bytes.fromhex(piece["sha256"])).hexdigest())
    api("cancelStream", headers=grant, token=False, cut="false")
    api.words["image"] = described


def administration(api):
    api.words.update(host="host2", project="admin", setting="replicas")
    api("setQuota", {"limits": {"image_count_total": 50}})
    api("setSetting", {"value": 2})
    api("adoptSettings")
    api("confirmSettings")
    api("createJoinToken", {"role": "witness"})
    api("createJoinToken", {"role": "cache", "uses": 2})
    with caches.Cache(api.cluster, "hv1"):
        api.words.update(cache="hv1", order=api("createCacheOrder", {"tag": "golden", "on": ["hv1"]})["id"])
        for name in ("listCaches", "listCacheOrders", "getCacheOrder", "deleteCacheOrder", "removeCache"):
            api(name)
    api("reportRun", {"kind": "backup", "subject": "/b", "outcome": "good", "facts": {"images": 1}})
    api("getBacklog")
    api.words["run"] = api("getStatus")["runs"][0]["id"]
    api("forgetRun")
    api("checkFence")
    api("moveAdminEndpoint")
    api("startScrub")
    api("checkHostsStop", hosts="host1,host2")
    api("removeListedOrphans", listing=api("listOrphans", after="")["listing"])
    api("getOpenrc", format="json")
    chain, key = (pathlib.Path(path).read_text(encoding="utf-8") for path in company.Company(api.cluster.dir).issue())
    for dry_run in True, False:
        api("installCertificate", {"certificate": chain, "private_key": key, "dry_run": dry_run})
    api("rotateAuthority", {"step": "begin"})
    api("updateHost", {"maintenance": True})
    api("listProjectNames", refused=[409])
    for name, operation in api.operations.items():
        if operation["method"] == "GET" and name not in api.succeeded | ONLY_REFUSED:
            api(name)
    api("previewSpace", {"images": [lib.new_id()]})
    api("deleteQuota")
    api("removeOrphans")
    api("removeCertificate")
    api("renewCertificate", {"host": "host3"})
    api("startRebalance", {"version": api("getRebalance")["version"]})


def restore(api):
    backup = api("createBackup")
    api.cluster.kill("host2", "host3")
    api("resetHost")
    assert lib.wait_until(lambda: not api("getReset")["needed"], 60)
    api("restoreBackup", backup)


def run(cluster, results):
    operations = read_operations()
    check_routes(results, operations)
    with lib.Client(cluster, "host1") as client:
        api = Api(cluster, client, operations)
        grown = cluster.status("host1")
        grown["hosts"][0]["surprise"] = 1
        results.check("an undescribed field is noticed",
                      "surprise" in str(violations(operations["getStatus"]["responses"]["200"]["content"][JSON]["schema"], grown)))
        for part in (refusals, disks, images, streams, administration, restore):
            try:
                part(api)
            finally:
                results.check(f"{part.__name__}: requests and replies are as described", not api.wrong, "\n     ".join(sorted(api.wrong)))
                api.wrong.clear()
    with_reply = {name for name, operation in operations.items() if min(operation["responses"]) != "204"}
    results.equal(f"each reply with a body was seen ({len(api.succeeded)} operations succeeded)", with_reply - api.succeeded - ONLY_REFUSED, set())


if __name__ == "__main__":
    raise SystemExit(lib.run_test("openapi", run, settings={"ceph_pool": "0f0f0f0f-0f0f-4f0f-8f0f-0f0f0f0f0f0f/images"}))
