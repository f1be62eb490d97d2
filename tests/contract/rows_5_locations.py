"""Locations, where they are shown; rows_5_patch.py has them where they are not."""
import hashlib

from contract import OCTETS, PATCH_0, PATCH_1, add, length, like, one_of, patch, remove, row, section, set_

section("5.4 locations that are shown", shown=True)
WEB = "http://<web>/data/10"
ENTRY = {"url": WEB, "metadata": {"foo": "bar"}}
OTHER = {"url": WEB + "#other", "metadata": {}}
VALID = {"os_hash_algo": "sha512", "os_hash_value": "<web:sha512>"}
HELD = {"os_hash_algo": "sha512", "os_hash_value": hashlib.sha512(b"0123456789").hexdigest()}  # of an `active` one
OWN = like(r"^tessera://[0-9a-f-]{36}/[0-9a-f-]{36}$")


def checked(url=WEB, **data):
    return {"url": url, "metadata": {}, "validation_data": data}


def there(*entries):
    """Requests that come first: the image gets its data from ENTRY's URL, then further locations."""
    return [("member", "PATCH /v2/images/<id>", add("/locations/-", e), PATCH_1) for e in (ENTRY, *entries)]


# ---- what is shown ----
row("an image without data has none", "member", "GET /v2/images/<id>", 200, given="queued", has={"locations": []}, lacks=("direct_url",))
row("a new image has none", "member", "POST /v2/images", 201, body={}, has={"locations": []}, lacks=("direct_url",))
row("uploaded data is at the cluster", "member", "GET /v2/images/<id>", 200, given="active",
    has={"locations": length(1), "locations/0/url": OWN, "locations/0/metadata": {"store": "tessera"}, "direct_url": OWN, "stores": "tessera"})
row("lists show it too", "reader", "GET /v2/images?id=<id>", 200, given="active", has={"images/0/locations/0/url": OWN, "images/0/direct_url": OWN})
row("other projects are not told", "other", "GET /v2/images/<id>", 200, given="active public", has={"locations": []}, lacks=("direct_url",))
row("administrators are", "admin", "GET /v2/images/<id>", 200, given="active private", has={"locations/0/url": OWN})
row("services read them at their own path", "service", "GET /v2/images/<id>/locations", 200, given="active private",
    has={"0/url": OWN, "0/metadata": {"store": "tessera"}})
row("they cannot be set on create", "member", "POST /v2/images", 403, body={"locations": [ENTRY]})

# ---- an image without data ----
GOT = {"status": "active", "size": 10, "os_hash_value": "<web:sha512>", "checksum": "<web:md5>", "locations": [ENTRY], "direct_url": WEB}
patch("its data is fetched", add("/locations/-", ENTRY), 200, has=GOT, then=GOT)
patch("at /locations/0", add("/locations/0", ENTRY), 200, has=GOT)
patch("by replace", set_("/locations", [ENTRY]), 200, has=GOT)
patch("in v2.0", [{"add": "/locations/-", "value": ENTRY}], 200, headers=PATCH_0, has=GOT)
patch("with its hashes, which are not shown", add("/locations/-", checked(**VALID, checksum="<web:md5>")), 200,
      has={"status": "active", "locations": [{"url": WEB, "metadata": {}}]})
row("the data is kept", "member", "GET /v2/images/<id>/file", 200, given="queued", before=there(), gives={"Content-Length": "10", "Content-MD5": "<web:md5>"})
patch("data that does not come at once: the image as it is", add("/locations/-", {"url": "http://<silent>/x", "metadata": {}}), 200,
      has={"status": "importing", "locations": []})
FAILED = {"status": "queued", "size": None, "checksum": None, "locations": []}
patch("a volume is 400, so that Cinder uploads it", add("/locations/-", {"url": "cinder://store/1234", "metadata": {}}), 400, then=FAILED)
row("also when it is posted", "admin", "POST /v2/images/<id>/locations", 400, given="queued", body={"url": "cinder://store/1234"})
for what, location in (
        ("of another scheme", {"url": "gopher://h/x", "metadata": {}}), ("in a file", {"url": "file:///etc/passwd", "metadata": {}}),
        ("at a forbidden address", {"url": "http://127.0.0.1/x", "metadata": {}}),
        ("at a port where nobody listens", {"url": "http://127.0.0.2:443/x", "metadata": {}}),
        ("that does not exist", {"url": "http://<web>/missing", "metadata": {}}),
        ("without data", {"url": "http://<web>/data/0", "metadata": {}}),
        ("with another sha512", checked(os_hash_algo="sha512", os_hash_value="deadbeef" * 16)),
        ("with another checksum", checked(**VALID, checksum="1" * 32))):
    patch(f"one {what} is 400", add("/locations/-", location), 400, has={"error/message": like("^Invalid location")}, then=FAILED)
for what, data, status in (
        ("sha256", {"os_hash_algo": "sha256", "os_hash_value": "ab" * 32}, 409), ("a hash that is too short", {**VALID, "os_hash_value": "ab"}, 409),
        ("a hash that is no hex", {**VALID, "os_hash_value": "xy" * 64}, 409), ("a checksum that is no hex", {**VALID, "checksum": "x" * 32}, 409),
        ("a checksum that is too short", {**VALID, "checksum": "ab"}, 400), ("no value", {"os_hash_algo": "sha512"}, 400),
        ("no algorithm", {"os_hash_value": "ab" * 64}, 400), ("something else", {**VALID, "size": 10}, 400)):
    patch(f"validation_data with {what} is {status}", add("/locations/-", checked(**data)), status, then=FAILED)
patch("without formats it is 400", add("/locations/-", ENTRY), 400, given="queued noformats")
patch("a position that is no number is 400", add("/locations/first", ENTRY), 400)
patch("two at once are 400", set_("/locations", [ENTRY, OTHER]), 400, then=FAILED)
patch("with other changes it is 400, and nothing changes", set_("/name", "x") + add("/locations/-", ENTRY), 400,
      then={"name": "a row's image", **FAILED})
patch("an empty list is 403", set_("/locations", []), 403)
patch("removing one is 409", remove("/locations/0"), 409, who="admin")
patch("by a reader it is 403", add("/locations/-", ENTRY), 403, who="reader")
patch("by others it is 403", add("/locations/-", ENTRY), 403, who="other", given="queued community")
patch("by who does not see the image it is 404", add("/locations/-", ENTRY), 404, who="other", given="queued private")
KEY = {**PATCH_1, "Idempotency-Key": "locate-<new>"}
patch("the same request again is the same image", add("/locations/-", ENTRY), 200, headers=KEY, has=GOT,
      before=[("member", "PATCH /v2/images/<id>", add("/locations/-", ENTRY), KEY)])
row("a member that is added again is shown as a member", "member", "POST /v2/images/<id>/members", 200, given="queued", body={"member": "<beta>"},
    headers={"Idempotency-Key": "share-<new>"}, lacks=("locations", "stores"), has={"member_id": "<beta>"},
    before=[("member", "POST /v2/images/<id>/members", {"member": "<beta>"}, {"Idempotency-Key": "share-<new>"})])

# ---- an image with data ----
patch("a further one without hashes is 400", add("/locations/-", ENTRY), 400, given="active", then={"locations": length(1)})
patch("with the hashes of the data it is a note", add("/locations/-", checked(**HELD)), 200, given="active",
      has={"status": "active", "locations": length(2), "locations/0/url": OWN, "locations/1/url": WEB, "locations/1/metadata": {}, "size": 10})
patch("with other hashes it is 409", add("/locations/-", checked(**VALID)), 409, given="active", then={"locations": length(1)})
row("what is served stays what it was", "member", "GET /v2/images/<id>/file", 200, given="active", data=b"0123456789",
    before=[("member", "PATCH /v2/images/<id>", add("/locations/0", checked(**HELD)), PATCH_1),
            ("admin", "PATCH /v2/images/<id>", remove("/locations/1"), PATCH_1)])
row("an upload is still 409", "member", "PUT /v2/images/<id>/file", 409, given="queued", before=there(), headers=OCTETS, body=b"x")
patch("the same URL with another fragment is a further one", add("/locations/-", OTHER), 200, before=there(),
      has={"status": "active", "locations": [ENTRY, OTHER], "direct_url": WEB})
patch("in front", add("/locations/0", OTHER), 200, before=there(), has={"locations": [OTHER, ENTRY], "direct_url": OTHER["url"]})
patch("the same one again is 400", add("/locations/-", ENTRY), 400, before=there())
patch("the eleventh is 413", [c for n in range(10) for c in add("/locations/-", {**OTHER, "metadata": {"n": n}})], 413, before=there(),
      then={"locations": [ENTRY]})
patch("a position that is no number is 400 there, too", add("/locations/first", OTHER), 400, before=there())
patch("of a deactivated image it is 409", add("/locations/-", checked(**HELD)), 409, given="deactivated")
CHANGED = {**ENTRY, "metadata": {"foo": "bar", "date": "2015-10-15"}}
patch("the same list again", set_("/locations", [ENTRY, OTHER]), 200, before=there(OTHER), has={"locations": [ENTRY, OTHER]})
patch("new metadata", set_("/locations", [CHANGED, OTHER]), 200, before=there(OTHER), has={"locations": [CHANGED, OTHER]})
patch("a shorter list is 400", set_("/locations", [ENTRY]), 400, before=there(OTHER), then={"locations": [ENTRY, OTHER]})
patch("a list of other URLs is 400", set_("/locations", [ENTRY, {**OTHER, "url": WEB + "#third"}]), 400, before=there(OTHER))
patch("an empty list is 403 there, too", set_("/locations", []), 403, before=there())
patch("administrators remove one", remove("/locations/0"), 200, who="admin", before=there(OTHER),
      has={"status": "active", "size": 10, "locations": [OTHER], "direct_url": OTHER["url"]})
patch("but not the last one: 403", remove("/locations/0"), 403, who="admin", before=there(), then={"locations": [ENTRY]})
patch("members none: 403", remove("/locations/0"), 403, before=there(OTHER))
patch("one that is not there is 400", remove("/locations/2"), 400, who="admin", before=there(OTHER))
row("a location that a service posts", "service", "POST /v2/images/<id>/locations", 202, given="queued", body={"url": WEB},
    then={"status": one_of("importing", "active")})
