"""Requests with missing, mistyped, empty and oversized parts, made from docs/openapi.yaml and the routes of the stock APIs."""
import json
import os
import re
import urllib.parse

import lib
import yaml

VALUES = [None, True, 0, -1, 1.5, 2 ** 31, 2 ** 63 - 1, -2 ** 63, "", " ", "x" * 70, "x" + "é" * 150, "x" * 70000, [], [None], [""], ["x"] * 300, {}, {"": None}]
TEXTS = ["absent", "-1", "0", "9" * 30, "true", "x" * 70, "x" + "é" * 150, "x" * 3000, ",", "a b", b"b\xfcro"]
# Reads and deletions go to all routes. Of the other calls, these neither reshape the cluster nor take an address or a file's name.
CHANGES = re.compile(r"/v1/(images|uploads|deleted-images|jobs|orphans|properties|quotas/|cache-orders|certs/renew|certs/installed|hosts/)")
SPARED = {("DELETE", "/v1/orphans")}  # it would hide the orphans that the test looks for
STOCK = [
    ("GET", "/v2/images", ["limit", "marker", "sort", "name", "tag", "size_min", "created_at"], []),
    ("POST", "/v2/images", [], ["id", "name", "tags", "min_disk", "visibility", "disk_format", "owner", "other"]),
    ("GET", "/v2/images/{image}/file", [], []),
    ("PATCH", "/v2/images/{image}", [], ["op", "path", "value"]),
    ("PUT", "/v2/images/{image}/tags/{tag}", [], []),
    ("POST", "/v2/images/{image}/members", [], ["member"]),
    ("PUT", "/v2/images/{image}/members/{member}", [], ["status"]),
    ("POST", "/v2/images/{image}/import", [], ["method", "stores"]),
    ("GET", "/v2/tasks/{task}", [], []),
    ("POST", "/v2/metadefs/namespaces", [], ["namespace", "properties", "objects", "tags"]),
    ("DELETE", "/v2/metadefs/namespaces/{namespace}/objects/{name}", [], []),
    ("POST", "/identity/v3/auth/tokens", [], ["auth"]),
    ("POST", "/identity/v3/projects", [], ["project"]),
    ("PATCH", "/identity/v3/users/{user}", [], ["user"]),
    ("PUT", "/identity/v3/projects/{project}/users/{user}/roles/{role}", [], []),
]


def operations():
    """(method, path, names in the query, names in the body) of each call."""
    with open(os.path.join(lib.ROOT, "docs", "openapi.yaml"), encoding="utf-8") as f:
        description = yaml.load(f, getattr(yaml, "CSafeLoader", yaml.SafeLoader))

    def resolved(node):
        while "$ref" in node:
            _, section, kind, name = node["$ref"].split("/")
            node = description[section][kind][name]
        return node

    found = list(STOCK)
    for path, item in description["paths"].items():
        for method in sorted(set(item) - {"parameters"}):
            parameters = map(resolved, item.get("parameters", []) + item[method].get("parameters", []))
            content = resolved(item[method].get("requestBody", {})).get("content", {})
            fields = resolved(content.get("application/json", {}).get("schema", {})).get("properties", {})
            if (method in ("get", "delete") or CHANGES.match(path)) and (method.upper(), path) not in SPARED:
                found.append((method.upper(), path, [p["name"] for p in parameters if p["in"] == "query"], list(fields)))
    return found


def make(source, operation, image=None):
    """(method, target, body, headers). The path names nothing that exists, except @image."""
    method, path, parameters, fields = operation
    if image:
        path = path.replace("{image}", image)
    path = re.sub(r"\{\w+\}", lambda _: urllib.parse.quote(source.choice(TEXTS) if image else "absent", safe=""), path)
    query = urllib.parse.urlencode({name: source.choice(TEXTS) for name in parameters if source.random() < 0.4})
    body = {name: source.choice(VALUES) for name in fields if source.random() < 0.6} if source.random() < 0.9 else source.choice(VALUES)
    kind = "application/json"
    if method == "PATCH" and path.startswith("/v2/"):
        body, kind = [body], "application/openstack-images-v2.1-json-patch"
    return method, f"{path}?{query}", json.dumps(body).encode() if fields else None, {"Content-Type": kind}
