"""The versions of a name, for scenarios of the web UI. A team is one of lib.ui_tenants."""
import json

MARK = "os_glance_version_state"


def publish(team, name, build, **fields):
    image = team.add(f"{name}-{build}", f"disk {build}".encode() * 100, **fields)
    team.call("POST", f"/v1/images/{image}/replace?name={name}&visibility={fields.get('visibility', 'shared')}")
    return image


def members(team, image):
    return [member["member_id"] for member in team.call("GET", f"/v2/images/{image}/members")["members"]]


def listed(team, name):
    return [image["id"] for image in team.images(f"visibility=all&name={name}")]


def marks(team, versions):
    return [team.record(image).get(MARK) for image in versions]


def asks(me, text):
    shown = f"[...document.querySelectorAll('dialog')].at(-1)?.innerText.includes({json.dumps(text)})"
    me.check(f"the dialog says “{text}”", me.page.wait(shown, 60))
