"""Horizon's view of the images, through the calls of its web page: usage: horizon_flow.py FILE FOLDER.

Each line printed is {"what", "good", "detail"}. Horizon runs in this process, and keeps its sessions in FOLDER."""
import json
import logging
import os
import sys
import types
import urllib.request

logging.disable(logging.ERROR)


def configure(folder):
    """What a file local/local_settings.py of an installed Horizon says."""
    settings = types.ModuleType("local.local_settings")
    settings.__dict__.update(
        ALLOWED_HOSTS=["*"], SECRET_KEY="of the test", SESSION_FILE_PATH=folder, STATIC_ROOT=folder, WEBROOT="/",
        SESSION_ENGINE="django.contrib.sessions.backends.file",
        CACHES={"default": {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"}},
        OPENSTACK_HOST="127.0.0.1", OPENSTACK_KEYSTONE_URL=os.environ["OS_AUTH_URL"], HORIZON_IMAGES_UPLOAD_MODE="direct",
        OPENSTACK_API_VERSIONS={"identity": 3, "image": 2}, COMPRESS_ENABLED=False)
    sys.modules["local"] = types.ModuleType("local")
    sys.modules["local.local_settings"] = settings
    os.environ["DJANGO_SETTINGS_MODULE"] = "openstack_dashboard.settings"
    os.environ["REQUESTS_CA_BUNDLE"] = os.environ["OS_CACERT"]


def equal(what, got, expected):
    print(json.dumps({"what": what, "good": got == expected, "detail": f"{got!r}, expected {expected!r}"}), flush=True)


def main(file, folder):
    configure(folder)
    import django
    from django.test import Client
    django.setup()
    from openstack_dashboard.api.rest import utils
    del utils._RestResponse.json  # Django's client sets its own  pylint: disable=protected-access
    page = Client()

    def call(method, path, body=None):
        reply = page.generic(method, "/api/" + path, json.dumps(body) if body else "", content_type="application/json",
                             HTTP_X_REQUESTED_WITH="XMLHttpRequest")
        return reply.status_code, json.loads(reply.content) if reply.content else None

    reply = page.post("/auth/login/", {"username": os.environ["OS_USERNAME"], "password": os.environ["OS_PASSWORD"], "region": "default"})
    equal("login", reply.status_code, 302)
    code, image = call("PUT", "glance/images/", {
        "name": "horizon", "disk_format": "raw", "container_format": "bare", "visibility": "shared", "protected": False, "min_disk": 0,
        "min_ram": 0, "source_type": "file-direct", "data": "disk.raw", "architecture": "x86_64", "description": "ein Bild"})
    equal("a new image", (code, image["status"], image["architecture"]), (201, "queued", "x86_64"))
    with open(file, "rb") as data:  # the page itself sends the file
        request = urllib.request.Request(image["upload_url"], data.read(), {
            "X-Auth-Token": image["token_id"], "Content-Type": "application/octet-stream"}, method="PUT")
    import ssl
    with urllib.request.urlopen(request, context=ssl.create_default_context(cafile=os.environ["OS_CACERT"])) as sent:
        equal("the upload", sent.status, 204)
    path = f"glance/images/{image['id']}/"
    equal("an edit", call("PATCH", path, {"name": "from horizon", "visibility": "shared", "min_disk": 2, "min_ram": 0, "protected": False,
                                          "disk_format": "raw"})[0], 204)
    equal("metadata", call("PATCH", path + "properties/", {"updated": {"hw_qemu_guest_agent": "yes"}, "removed": ["architecture"]})[0], 204)
    image = call("GET", path)[1]
    equal("the image", (image["name"], image["status"], image["size"], image["min_disk"], image["properties"]["hw_qemu_guest_agent"]),
          ("from horizon", "active", os.path.getsize(file), 2, "yes"))
    equal("the list", [i["id"] for i in call("GET", "glance/images/")[1]["items"]], [image["id"]])
    code, spaces = call("GET", "glance/metadefs/namespaces/?resource_type=OS::Glance::Image")
    equal("metadata definitions", (code, bool(spaces["items"])), (200, True))
    equal("services", call("GET", "keystone/user-session/")[1]["available_services_regions"], [os.environ["OS_REGION_NAME"]])
    equal("deletion", (call("DELETE", path)[0], call("GET", path)[0]), (204, 404))


if __name__ == "__main__":
    main(*sys.argv[1:])
