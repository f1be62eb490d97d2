"""No field of an image is lost by `backup extract`, on the web page, or by a cache without image hosts. The fields are taken from the
schema, which the hosts make from src/model/image_fields.c, so a new field is tested without a change here."""
import json
import os
import pathlib
import subprocess

import lib
from lib import browser, caches
from lib.ui_person import Person

LOCATIONS = {"locations", "direct_url"}  # are shown only with a setting
OF_THE_SERVICE = {"self", "file", "schema", "stores"}
# The page shows these in words of its own, and all other values as they are.
WORDED = {"status": "Status", "visibility": "Visible to", "protected": "It cannot be deleted", "os_hidden": "Lists leave it out", "owner": "Owner",
          "created_at": "Created", "updated_at": "Changed", "size": "Size", "virtual_size": "Virtual size", "os_hash_algo": "SHA512",
          "container_format": "Format"}


def unusual_values(fields):
    """Gives each field that clients may set another value than a new image has."""
    values = {"visibility": "public", "disk_format": "raw", "container_format": "bare"}
    for number, (name, rule) in enumerate(fields.items(), 70700):
        if not rule.get("readOnly") and name not in ("id", "owner", *values):
            text = rule.get("enum", [f"text{number}"])[-1]
            values[name] = {"integer": number, "boolean": True, "array": [text]}.get(str(rule["type"]), text)
    return values


def lost(record, copy):
    return [name for name, value in record.items() if name not in copy or copy[name] != value]


def extracted(cluster, image):
    backups, export = pathlib.Path(cluster.dir, "backups"), pathlib.Path(cluster.dir, "export")
    backups.mkdir()
    for words in (("create", backups, "--data", "--init"), ("extract", backups, image, export)):
        subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host("host1")["admin_socket"], "backup", *words],
                       stdout=subprocess.DEVNULL, timeout=120, check=True)
    return json.loads((export / "image.json").read_text(encoding="utf-8"))


def check_page(cluster, results, record):
    if not browser.PROGRAM:
        results.skip("the page: Chromium is not installed (tools/install-deps --test)")
        return
    with browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in_as("admin")
        me.page.js(f"location.hash = '#/images/{record['id']}'")
        me.sees("licence", 60)
        text = me.page.js("document.querySelector('.panel').textContent")
        shown = {name: WORDED.get(name, str(value).strip("[']")) for name, value in record.items()}
        results.equal("the page shows each field", [name for name, words in shown.items() if words not in text], [])
        me.page.press("Edit…")
        inputs = me.page.wait("document.querySelector('dialog input') && [...document.querySelectorAll('dialog input')].map((e) => e.value)")
        results.equal("and takes none for a property", set(inputs) & {*record, *OF_THE_SERVICE, "licence"}, {"licence"})


def test(cluster, results):
    with caches.Cache(cluster, "hv1") as cache, cache.client() as admin, cache.client("demo") as demo:
        schema = demo.call("GET", "/v2/schemas/image").json()["properties"]
        fields = {name: rule for name, rule in schema.items() if rule.get("is_base", True) and name not in LOCATIONS}
        values = unusual_values(fields)
        image = admin.create(**values, licence="1234").json()["id"]
        admin.upload(image, b"data" * 1024)
        record = {name: value for name, value in admin.show(image).json().items() if name in fields}
        results.equal("the host keeps what the client has set", lost(values, record), [])
        results.equal("each field has a value", [name for name in fields if not record.get(name)], [])

        own = {name: value for name, value in record.items() if name not in OF_THE_SERVICE}
        results.equal("an extract has each field", lost(own, extracted(cluster, image)), [])
        check_page(cluster, results, own)

        admin.download(image)
        cache.configure(cache_wait_ms="300ms")
        cluster.kill("host1")
        results.equal("a cache without hosts gives another user each field, and no property", demo.show(image).json(), record)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("image_fields", test, hosts=1))
