"""A user (ui_tenants.User) who imports from URLs. These steps know only what users see, so they fit each release."""
import lib


def images_of(me, name):
    """The listed images of that import, by their names."""
    return sorted((image for image in me.team.images() if image["name"].split("-disk")[0] == name),
                  key=lambda image: image["name"])


def sums_of(me, name):
    return [image["checksum"] for image in images_of(me, name)]


def begin_import(me, url, name):
    me.click("Import from URL")
    me.fill("dialog [name=url]", url)
    me.fill("dialog [name=name]", name)
    me.answer("Import")


def card(name):
    return f".up[aria-label=\"Import of {name}\"]"


def await_end(me, name, build):
    """Waits until all disks have arrived, or the import's card shows a failure."""
    def ended():
        arrived = list(filter(None, sums_of(me, name)))
        return len(arrived) == len(build.sums) or me.page.js(f"!!document.querySelector('{card(name)} .note.er')")

    lib.wait_for(ended, 90, 0.2)
