"""Walks the table of commands. Every verb that takes an image meets hidden images and a tenant's under the name that
is typed, with each kind of login. A new verb fails this test until it has a row below."""
import dataclasses
import json
import shlex

import lib
from lib.named_site import NamedSite


@dataclasses.dataclass(frozen=True)
class Verb:
    line: str                   # NAME stands for the image, and OUT for a new file
    reads: bool = False         # an administrator's name may mean a tenant's private image
    all_versions: bool = False  # it concerns all versions, so it needs no listed one
    needs_listed: bool = False  # it takes not even a hidden image that is alone with its name
    deleted: bool = False       # it takes a deleted image
    filters: bool = False       # it selects nothing, where a name as an operand is refused
    by_events: bool = False     # a name that no listed image has also means those that events know by it
    needs_admin: bool = False   # the hosts refuse it to a tenant
    refusal: str = ""           # why it fails here, although it has found its image


NO_MEMBER = "not found in the member list"
VERBS = [
    Verb("image show NAME", reads=True), Verb("image servers NAME", reads=True, refusal="Nova was not asked"),
    Verb("image download NAME --file OUT", reads=True), Verb("image export NAME OUT", reads=True),
    Verb("image locate NAME", reads=True, needs_admin=True), Verb("image verify NAME", reads=True, needs_admin=True),
    Verb("cache list --image NAME", reads=True, needs_admin=True, by_events=True),
    Verb("event list --image NAME", reads=True, by_events=True),
    Verb("image versions NAME", reads=True, all_versions=True), Verb("image links NAME", reads=True, all_versions=True),
    Verb("image accept NAME", reads=True, refusal=NO_MEMBER), Verb("image reject NAME", reads=True, refusal=NO_MEMBER),
    Verb("image copy NAME --name OUT"), Verb("image link NAME"), Verb("cache warm NAME --all", needs_admin=True),
    Verb("image set NAME --tag new"), Verb("image set NAME --community"), Verb("image unset NAME --tag old"),
    Verb("image set NAME --private", all_versions=True), Verb("image set NAME --name OUT --replace", needs_listed=True),
    Verb("image rollback NAME", all_versions=True),
    Verb("image share NAME PROJECT"), Verb("image unshare NAME PROJECT", all_versions=True, refusal=NO_MEMBER),
    Verb("image unlink NAME --all", all_versions=True),
    Verb("image deactivate NAME"), Verb("image reactivate NAME"),
    Verb("image set-format NAME raw"), Verb("image set-replicas NAME 1", needs_admin=True),
    Verb("image delete NAME", needs_listed=True), Verb("image delete --name NAME --yes", filters=True),
    Verb("image undelete NAME", deleted=True), Verb("image purge NAME", deleted=True, needs_listed=True),
]
# The first two look for the name in a backup and among a mirror's copies. `image inspect` takes a name for a file.
ELSEWHERE = {"backup extract", "mirror promote", "image inspect"}


class Site(NamedSite):
    def __init__(self, cluster, results):
        super().__init__(cluster, results)
        self.partner = json.loads(self.root("tessera project create partner --json"))["id"]
        self.root("tessera config set delete_delay 1d")

    def run(self, shell, verb, name):
        values = {"NAME": name, "OUT": lib.new_id() + ".out", "PROJECT": self.partner}
        return shell.run(shlex.join(["tessera", *(values.get(word, word) for word in verb.line.split())]))

    def prepare(self, verb, *images):
        for image in images if verb.deleted else ():
            assert self.client.delete(image).status == 204

    def state(self, verb, image):
        """What the verb could do to it. A copy or an order for the caches shows in the exit code."""
        if verb.deleted:
            return image.encode() in self.client.call("GET", "/v1/deleted-images?limit=1000").data
        paths = f"/v2/images/{image}", f"/v2/images/{image}/members", f"/v1/images/{image}/links"
        return [self.client.call("GET", path).data for path in paths]


def hidden_version(site, shell, verb):
    """The listed version has left the name, and its predecessor needs its id."""
    name = "v-" + lib.new_id()
    old, new = (site.publish(name, owner=shell.project) for _ in range(2))
    site.client.patch(new, [{"op": "replace", "path": "/name", "value": "gone"}])
    site.prepare(verb, old)
    before, done = site.state(verb, old), site.run(shell, verb, name)
    if verb.all_versions:
        return old in done.stderr and "hidden" in done.stderr and "needs its ID" not in done.stderr or done
    if verb.by_events and done.returncode == 0:  # in a burst, the events of one of them may only be counted
        return any(f"this is image {image}, which is hidden" in done.stderr for image in (old, new)) or done
    refused = verb.filters or done.returncode == 3
    return refused and old in done.stderr and site.state(verb, old) == before or done


def lone_hidden_image(site, shell, verb):
    """It has no history, so most verbs take it, and say that it is hidden."""
    name = "h-" + lib.new_id()
    image = site.add(name, owner=shell.project, os_hidden=True, tags=["old"])
    site.prepare(verb, image)
    before, done = site.state(verb, image), site.run(shell, verb, name)
    if image not in done.stderr or "hidden" not in done.stderr or verb.needs_listed != ("needs its ID" in done.stderr):
        return done
    return not (verb.needs_listed or verb.filters) or site.state(verb, image) == before or done


def tenants_image(site, shell, verb):
    """Only a tenant has the name. Only the local socket may change, copy or link that image."""
    name = "t-" + lib.new_id()
    image = site.add(name, owner=site.other.project, tags=["old"])
    site.prepare(verb, image)
    before, done = site.state(verb, image), site.run(shell, verb, name)
    is_admin = shell.project != site.web.project
    if shell is site.root or (is_admin and verb.reads):
        return "its ID" not in done.stderr and "No image found" not in done.stderr or done
    refused = verb.filters or done.returncode == 3
    return refused and (image in done.stderr) == is_admin and site.state(verb, image) == before or done


def all_at_once(site, shell, verb):
    """The name has a listed version, a hidden one, and a tenant's namesake. It means the first."""
    name = "a-" + lib.new_id()
    old, new = (site.publish(name, owner=shell.project, tags=["old"]) for _ in range(2))
    sees_all = shell is site.root or (verb.reads and shell.project != site.web.project)
    spared = [] if sees_all else [site.add(name, owner=site.other.project, tags=["old"])]
    site.prepare(verb, old, new, *spared)
    spared += [] if verb.all_versions else [old]
    before, done = [site.state(verb, image) for image in spared], site.run(shell, verb, name)
    is_found = not any(words in done.stderr for words in ("its ID", "an ID", "No image found"))
    refusal = "needs the role admin" if verb.needs_admin and shell.project == site.web.project else verb.refusal
    ends_well = done.returncode == (3 if refusal else 0) and refusal in done.stderr
    return ends_well and is_found and [site.state(verb, image) for image in spared] == before or done


def takes_image(command):
    operands = command.get("args", "")
    return ("IMAGE" in operands or (command["name"].startswith("image ") and "ID" in operands) or
            any(option["name"].endswith(" IMAGE") for option in command["options"]))


def body(cluster, results):
    site = Site(cluster, results)
    commands = [command["name"] for command in json.loads(site.root("tessera help --json"))["commands"]
                if takes_image(command)]
    known = {" ".join(verb.line.split()[:2]) for verb in VERBS} | ELSEWHERE
    results.equal("each command that takes an image has a row", sorted(known ^ set(commands)), [])
    site.root.project = site.admin.project
    logins = {"the local socket": site.root, "an administrator": site.admin, "a tenant": site.web,
              "an administrator's token": site.with_token(site.admin), "a tenant's token": site.with_token(site.web)}
    with site.client:
        for who, shell in logins.items():
            # An answer needs the login's project, which neither the socket nor a fixed token shows.
            verbs = [verb if "OS_USERNAME" in shell.environment or verb.line.split()[1] not in ("accept", "reject")
                     else dataclasses.replace(verb, line=verb.line + " --project PROJECT") for verb in VERBS]
            for case in (hidden_version, tenants_image, all_at_once, *[lone_hidden_image] * (shell is site.admin)):
                outcomes = {verb.line: case(site, shell, verb) for verb in verbs}
                results.equal(f"{who}: {case.__name__}", {k: v for k, v in outcomes.items() if v is not True}, {})


if __name__ == "__main__":
    raise SystemExit(lib.run_test("namesakes", body, hosts=1))
