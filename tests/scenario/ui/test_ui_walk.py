"""A user walks through the page at random, in a library with more than a page of every list, while others change things. Needs Chromium and qemu-img.

After each step, the page shows what the API has, a reload changes nothing, and no success was reported without a 2xx. No change begins
after Cancel, a double click has one effect, an answer changes only what its question has shown although a colleague works in a second
browser, the disks of an import are of one build, a refused upload keeps its cause and can start over with any file,
and no token works after a logout.
The walk knows only what a user sees, so it also judges the page of another release.
SEED repeats a run, STEPS=NAME,NAME takes only those steps, and LONG=1 walks further.
Each fault costs the whole patience, so the walk reports it once and goes on to find others.
"""
import contextlib
import functools
import hashlib
import lzma
import os
import random
import re
import sys

import lib
from lib import archives, browser, machines, ui_hosts
from lib.builds import Build, Vendor
from lib.ui_imports import await_end, begin_import, card, images_of, sums_of
from lib.ui_tenants import Team, User
from lib.ui_uploads import choose_files, file_with, overlay, start_over, upload_card

ROUNDS = 20 if lib.LONG else 2  # each has every kind of step once
GUESTS = 5 if lib.LONG else 1  # hosts that come and go, which takes longer than any other step
OWN, MORE_THAN_A_PAGE = 230, 30
PATIENCE = 30
QUERIES = {"Main list": "", "Hidden images": "visibility=all&os_hidden=true", "Community images": "visibility=community"}

# Notes each change that the page begins, each sentence of its toast, and the time of each Cancel. While spy.held is a promise, replies to changes wait for it.
SPY = """(() => {
  const [real, spy] = [fetch, (window.spy = {changes: [], said: [], canceled: Infinity})];
  window.fetch = async (url, init) => {
    const change = /^(PUT|PATCH|DELETE)$/.test(init?.method) && url.includes('/v2/images/') && {url, at: performance.now()};
    change && spy.changes.push(change);
    const reply = await real(url, init);
    return change ? ((change.status = reply.status), await spy.held, reply) : reply;
  };
  addEventListener('DOMContentLoaded', () => new MutationObserver((all) => all.forEach((m) => m.addedNodes.forEach((text) => spy.said.push(text.data))))
    .observe(document.getElementById('say'), {childList: true}));
})()"""

SEEN = """(() => {
  const one = (selector) => document.querySelector(selector), all = (selector) => [...document.querySelectorAll(selector)];
  return one('.foot') && !one('.bone') && {
    tab: one('.tabs [aria-pressed=true]').ariaLabel, search: one('#find')?.value ?? '', visibility: one('select[aria-label=Visibility]')?.value ?? '',
    order: one('[aria-sort]')?.innerText ?? '', count: parseInt(one('.foot').innerText) || 0, rows: all('.list th a').map((a) => a.title).slice(0, 10),
    offers: all('.note p').map((p) => / shares (.*) with you/.exec(p.textContent)?.[1]).filter(Boolean).sort(), panel: one('.panel h1')?.innerText ?? null,
  };
})()"""


class Walk:
    def __init__(self, b, cluster, site, results, rng, vendor):
        self.browser, self.site, self.operator = b, site, Team(cluster, "operator", "admin")
        self.vendor = vendor
        self.results, self.rng, self.numbers = results, rng, iter(range(10 ** 6))
        self.shop, self.partner, self.other = (Team(cluster, name) for name in ("shop", "partner", "other"))
        self.shop.role("PUT", "member", self.other.id)
        self.opened = None
        self.faults = set()  # the parts of the page, the rules and the steps that have failed
        self.stock()
        self.me = User(b, self.shop, results)
        self.me.page.call("Page.addScriptToEvaluateOnNewDocument", source=SPY)
        self.me.enter(choosing=True).reload()
        self.colleague = User(b, self.shop, results, apart=True).enter(choosing=True)  # the same account in a second browser

    def name(self, kind):
        return f"{kind}-{self.rng.choice(['red', 'green', 'blue'])}-{next(self.numbers):04}"

    def stock(self):
        for _ in range(MORE_THAN_A_PAGE):
            self.partner.offer(self.name("offer"), self.shop)
            self.partner.add(self.name("common"), visibility="community")
            self.shop.add(self.name("hidden"), os_hidden=True)
            self.shop.call("DELETE", f"/v2/images/{self.shop.add(self.name('deleted'), b'data')}")
        for _ in range(OWN):
            self.shop.add(self.name("own"), visibility=self.rng.choice(["private", "shared"]))

    # ---- what the API has ----

    def offers(self, answer="pending"):
        return [image for image in self.shop.images(f"visibility=shared&member_status={answer}") if image["owner"] != self.shop.id]

    def own(self, query=""):
        return self.rng.choice(self.shop.images(f"owner={self.shop.id}&protected=false&{query}"))

    def alone_with_its_name(self, hidden):
        """A search for its name finds neither another version, nor a further disk of its archive."""
        images = [image for is_hidden in (True, False) for image in self.shop.images(f"owner={self.shop.id}&os_hidden={is_hidden}")]
        return self.rng.choice([image for image in images if image["os_hidden"] == hidden and not image["protected"]
                                and sum(image["name"] in other["name"] for other in images) == 1])

    def listed(self, seen):
        if seen["tab"] in QUERIES:
            images = self.shop.images(QUERIES[seen["tab"]])
        else:
            images = [kept["image"] for kept in self.shop.call("GET", "/v1/deleted-images?limit=1000")["deleted_images"]]
        return sorted(image["name"] for image in images if seen["search"] in image["name"] and seen["visibility"] in ("", image["visibility"]))

    def difference(self):
        """What the page shows otherwise than the API, or nothing."""
        seen = self.me.page.js(SEEN)
        if not seen:
            return {"list": (None, "a list")}
        names = self.listed(seen)
        by_name = {"Name ↑": names, "Name ↓": names[::-1]}.get(seen["order"])
        wanted = {"count": len(names), "offers": sorted(image["name"] for image in self.offers()),
                  "rows": by_name[:10] if by_name else [name for name in seen["rows"] if name in names],
                  "panel": self.shop.record(self.opened).get("name") if self.opened else None}
        return {key: (seen[key], value) for key, value in wanted.items() if seen[key] != value and key not in self.faults}

    # ---- the rules ----

    def shows_the_library(self, step):
        same = lib.wait_until(lambda: not self.difference(), PATIENCE, 0.2)
        difference = {} if same else self.difference()
        self.faults.update(difference)
        self.results.check(f"{step}: the page shows what the API has", same, "" if same else str({key: str(pair)[:300] for key, pair in difference.items()}))

    def reports_only_what_happened(self, step):
        spy = self.me.page.js("({changes: spy.changes.splice(0), said: spy.said.splice(0)})")
        confirmed = sum(200 <= change.get("status", 0) < 300 for change in spy["changes"])
        claimed = [text for text in spy["said"] if (match := re.match(r"(?:Stopped: )?(\d+) ", text)) and int(match[1]) > confirmed]
        self.results.equal(f"{step}: no success is reported without a 2xx", claimed, [])

    def survives_a_reload(self, step):
        before = self.me.page.js(SEEN)
        self.me.reload()
        if "reload" in self.faults:
            return
        same = lib.wait_until(lambda: self.me.page.js(SEEN) == before, PATIENCE, 0.2)
        if not same:
            self.faults.add("reload")
        self.results.check(f"{step}: a reload changes nothing", same, "" if same else f"{before} became {self.me.page.js(SEEN)}"[:900])

    def others_change_something(self):
        theirs = self.offers(self.rng.choice(["accepted", "pending"])) or self.offers()
        self.rng.choice([
            lambda: self.partner.offer(self.name("offer"), self.shop),
            lambda: self.partner.call("DELETE", f"/v2/images/{self.rng.choice(theirs)['id']}/members/{self.shop.id}"),
            lambda: self.shop.add(self.name("own")),
            lambda: self.shop.set(self.opened if self.opened and self.shop.record(self.opened) else self.own()["id"], name=self.name("renamed")),
            lambda: self.shop.set(self.own()["id"], os_hidden=True),
            lambda: self.shop.call("DELETE", f"/v2/images/{self.own()['id']}"),
        ])()
        self.me.page.js("document.dispatchEvent(new Event('visibilitychange'))")  # the user comes back to the tab

    # ---- the steps ----

    def go(self, tab="Main list", search=""):
        if self.opened:
            self.me.click("Close", "aside")
            self.me.need("!document.querySelector('.panel')")
            self.opened = None
        self.me.click(tab, ".tabs")
        self.me.fill("#find", search)

    def search(self):
        self.me.fill("#find", self.rng.choice(["red", "green", "blue-0"]))

    def filter_and_sort(self):
        self.go()
        self.me.page.choose("Visibility", self.rng.choice(["Private", "Shareable"]))
        self.me.click("Name", "thead")

    def choose_a_list(self):
        self.go(self.rng.choice(["Hidden images", "Community images", "Deleted images"]))

    def go_back(self):
        self.go(search="green")
        self.shows_the_library("before going back")
        before = self.me.page.js(SEEN)
        self.me.click("Hidden images", ".tabs")
        self.me.need(f"{SEEN}?.tab === 'Hidden images'")
        self.me.need("!!location.hash", 5)  # otherwise Back leaves the page
        self.me.page.js("history.back()")
        self.results.check("Back leads to the same view", lib.wait_until(lambda: self.me.page.js(SEEN) == before, PATIENCE, 0.2))

    def open_an_image(self):
        self.opened = self.own(self.rng.choice(["", "os_hidden=true"]))["id"]
        self.me.open(self.opened)

    def hide_or_unhide(self):
        hidden = self.rng.random() < 0.5
        image = self.alone_with_its_name(hidden)
        self.go("Hidden images" if hidden else "Main list", image["name"])
        self.me.need(f"{SEEN}?.rows.join() === '{image['name']}'")
        self.me.does("Unhide" if hidden else "Hide", ".list .act", PATIENCE)
        lib.wait_for(lambda: self.shop.record(image["id"])["os_hidden"] != hidden, PATIENCE)

    def accept_the_oldest_offer(self):
        image = self.offers()[-1]
        self.go()
        offer = f"[...document.querySelectorAll('.note')].find((note) => note.textContent.includes('{image['name']}'))"
        self.me.need(f"((button) => button && !button.click())({offer}?.querySelector('button'))", PATIENCE)
        self.me.answer("Accept")
        self.results.check("the offer is accepted", image["id"] in [accepted["id"] for accepted in self.offers("accepted")])

    def delete_what_is_given_away(self):
        image = self.alone_with_its_name(hidden=False)
        self.go(search=image["name"])
        self.me.need(f"{SEEN}?.rows.join() === '{image['name']}'")
        self.me.does("Delete…", ".list .act")
        self.me.need("!!document.querySelector('dialog')")
        self.shop.set(image["id"], owner=self.partner.id)
        self.me.click("Delete", "dialog footer")
        self.me.need("!document.querySelector('dialog') || !!document.querySelector('dialog .note.er')")
        self.results.check("the refusal is shown", self.me.page.js("!!document.querySelector('dialog .note.er')"))
        self.me.page.key("Escape")

    def cancel_a_change_of_many(self):
        page, deleting = self.me.page, self.rng.random() < 0.5
        self.go(search="own-" + self.rng.choice(["red", "green", "blue"]))
        self.shows_the_library("before selecting")
        self.me.click("Select all")
        self.me.does("Delete…" if deleting else "Visibility…", ".marked")
        if not deleting:
            self.me.click("Community", "dialog")
        page.js("void (spy.held = new Promise((resolve) => (spy.release = resolve)))")
        self.me.click("Delete" if deleting else "Change", "dialog footer")
        self.me.need("spy.changes.length > 0")
        cancel = self.rng.choice(["document.querySelector('dialog footer [type=button]').click()", "document.querySelector('dialog').close()"])
        page.js(f"new Promise((closed) => (document.querySelector('dialog').addEventListener('close', closed), {cancel}))"
                ".then(() => { spy.canceled = performance.now(); spy.release(); })")
        said = self.me.need("spy.said.find((text) => /^(Stopped|\\d+ images?)/.test(text))")
        self.results.equal("no change begins after Cancel", page.js("spy.changes.filter((change) => change.at > spy.canceled).length"), 0)
        self.results.check("the page says what was done", said.startswith(f"Stopped: {page.js('spy.changes.length')} of "), said)
        for _ in range(page.js("spy.changes.length")):
            self.shop.add(self.name("own"))

    def open_own(self, image):
        self.go()
        self.opened = image
        self.me.open(image)

    def double_click_in_a_list(self):
        """The list fills the window, so the next row has moved under the pointer when the second click comes."""
        image = self.shop.add(self.name("own"), b"data")
        path = f"/v1/images/{image}/links"
        for _ in range(MORE_THAN_A_PAGE):
            self.shop.call("POST", path, {"seconds": 3600})
        self.open_own(image)
        self.me.does("Link")
        rows = "document.querySelectorAll('dialog .item button:enabled')"
        self.me.need(f"{rows}.length === {MORE_THAN_A_PAGE}")
        self.me.double_click(f"{rows}[{self.rng.randrange(3)}]", lambda: self.me.page.js(f"{rows}.length") == MORE_THAN_A_PAGE - 1)
        self.me.need(f"{rows}.length > 0")
        self.me.answer("Done")
        self.results.equal("a double click revokes one link", len(self.shop.call("GET", path)["links"]), MORE_THAN_A_PAGE - 1)

    def double_click_on_an_answer(self):
        image = self.shop.offer(self.name("own"), self.partner)
        self.open_own(image)
        self.me.does("Share")
        self.me.double_click("document.querySelector('dialog .item button')")
        self.me.need("!document.querySelector('dialog .item')")
        self.me.answer("Done")
        sent = self.me.page.js("spy.changes.filter((change) => change.url.includes('/members/')).length")
        self.results.equal("a double click sends one change", sent, 1)

    def delete_what_a_colleague_makes_current(self):
        name = self.name("own")
        old, _ = (self.shop.add(name, b"disk" * 128, os_hidden=hidden) for hidden in (True, False))
        self.open_own(old)
        self.me.does("Delete…")
        self.me.need("!!document.querySelector('dialog')")
        self.colleague.open(old)
        self.colleague.does("Make current version")
        self.colleague.answer("Make current")
        self.me.click("Delete", "dialog footer")
        self.me.need("!document.querySelector('dialog') || !!document.querySelector('dialog .note.er')")
        if self.results.check("a version that has become the current one stays", bool(self.shop.record(old))):
            self.me.answer("Cancel")
        else:
            self.opened = None  # the deletion has closed its panel

    def share_what_a_colleague_opens(self):
        image = self.shop.add(self.name("own"), visibility="private")
        self.open_own(image)
        self.me.does("Share")
        self.me.need("document.querySelector('dialog')?.innerText.includes('It has no members')")
        self.colleague.open(image)
        self.colleague.does("Visibility")
        self.colleague.click("Community", "dialog")
        self.colleague.answer("Change")
        self.me.fill("dialog [name=member]", self.partner.id)
        self.me.page.key("Enter")
        self.me.need("!!document.querySelector('dialog :is(.note.er, .item)')")
        self.results.equal("sharing takes the image from nobody unasked", self.shop.record(image)["visibility"], "community")
        self.me.answer("Done")

    def save_too_many_tags(self):
        image = self.shop.add(self.name("own"), tags=["keep", "prod"])
        self.open_own(image)
        self.me.does("Edit")
        self.me.need("!!document.querySelector('dialog')")
        self.me.page.fill("Tags", ", ".join(f"t{n}" for n in range(129)))
        self.me.click("Save", "dialog footer")
        self.me.need("!!document.querySelector('dialog .note.er')")
        self.results.equal("a refused edit changes nothing", sorted(self.shop.record(image)["tags"]), ["keep", "prod"])
        self.me.answer("Cancel")

    def log_out_after_another_project(self):
        self.go()
        self.me.own_menu("other")
        self.me.need("document.querySelector('.who b')?.innerText === 'other'")
        self.me.own_menu("Log out")
        lib.wait_at_most(lambda: not any(map(self.shop.token_works, self.me.tokens)), PATIENCE, 0.2)
        self.results.equal(f"none of the {len(self.me.tokens)} tokens works after the logout", sum(map(self.shop.token_works, self.me.tokens)), 0)
        self.me.enter(choosing=True)

    def import_an_archive_that_changes(self):
        name, disks = self.name("own"), self.rng.choice([2, 3])
        old, new = (Build(self.rng.random(), disks) for _ in range(2))
        self.go()
        begin_import(self.me, self.vendor.publish(f"{name}.ova", *[old.ova] * self.rng.randrange(1, disks), new.ova), name)
        await_end(self.me, name, old)
        arrived = list(filter(None, sums_of(self.me, name)))
        if self.results.equal("no disk of another build is stored", arrived, old.sums[:len(arrived)]):
            self.me.click("Start over", card(name))
            self.me.answer("Delete and start over")
            await_end(self.me, name, new)
            self.results.equal("starting over gives the new build", sums_of(self.me, name), new.sums)

    def import_what_a_colleague_corrects(self):
        name, build = self.name("own"), Build(self.rng.random(), 2)
        self.go()
        begin_import(self.me, self.vendor.publish("wrong.ova"), name)
        await_end(self.me, name, build)
        self.colleague.open(images_of(self.me, name)[0]["id"])
        self.colleague.does("Retry import")
        self.colleague.fill("dialog [name=url]", self.vendor.publish(f"{name}.ova", build.ova))
        self.colleague.page.choose("If there are several disks", "One image for each disk")
        self.colleague.answer("Import")
        await_end(self.colleague, name, build)
        self.me.reload()
        self.me.need(f"[...document.querySelectorAll('.done, .up .note')].some((it) => it.closest('[aria-label$={name}]'))"
                     f" || !JSON.stringify(localStorage).includes('{name}')")  # the page may have ended it before the reload
        self.results.equal("each disk has one image", sums_of(self.me, name), build.sums)

    def refused_upload(self, reload):
        """The hosts refuse a file at its first piece, at its end, or when they unpack it. A good one in another format follows."""
        me, name, folder = self.me, self.name("own"), self.me.cluster.dir
        qcow2, raw = archives.converted(folder, "qcow2"), bytes(4096) + self.rng.randbytes(4096)
        bad = [("a.qcow2", overlay(folder), "backing"), ("b.qcow2", qcow2[:-150_000], "cut off"),
               ("c.qcow2.xz", lzma.compress(qcow2, preset=0)[:-99], "truncated")]
        good = [("d.raw", raw, raw), ("e.raw.xz", lzma.compress(raw), raw), ("f.qcow2.xz", lzma.compress(qcow2, preset=0), qcow2)]
        says = f"document.querySelector('{upload_card(name)} .note.er')?.innerText.includes"
        self.go()
        for n, (file, data, cause) in enumerate(self.rng.sample(bad, len(bad))):
            if n == 0:
                choose_files(me.page, file_with(me, file, data))
                me.fill("dialog [name=name]", name)
                me.answer("Upload")
            else:
                start_over(me, name, file_with(me, file, data))
            me.need(f"{says}('{cause}')", PATIENCE)
            if reload:
                me.reload()
                self.results.check(f"the refusal of {file} outlasts a reload", me.page.wait(f"{says}('{cause}')", PATIENCE))
        file, data, disk = self.rng.choice(good)
        start_over(me, name, file_with(me, file, data))
        wanted = [hashlib.md5(disk).hexdigest()]
        lib.wait_at_most(lambda: sums_of(me, name) == wanted, PATIENCE, 0.2)
        self.results.equal(f"starting over with {file} gives one image with its disk", sums_of(me, name), wanted)
        me.need(f"!document.querySelector('{upload_card(name)}')", PATIENCE)

    def start_a_refused_upload_over(self):
        self.refused_upload(reload=False)

    def start_a_refused_upload_over_after_a_reload(self):
        self.refused_upload(reload=True)

    def a_host_comes_and_goes(self):
        """An administrator has one page open at the first host, and then one at the new host, which is removed."""
        if len(self.site.machines) == GUESTS:
            return
        cluster, name = self.operator.cluster, self.name("guest")
        first = cluster.host("host1")["api_url"]
        before = ui_hosts.at_health(self.browser, self.operator, self.results)
        guest = ui_hosts.add_host(cluster, self.site, name)
        ui_hosts.notices_added_host(before, guest)
        before.page.close()
        there = ui_hosts.at_health(self.browser, self.operator, self.results, f"https://{ui_hosts.address_of(guest)}")
        ui_hosts.knows_host(there, first)
        cluster.run_tessera("host1", "host", "remove", name, "--force", "--yes", timeout=120).check_returncode()
        if self.rng.random() < 0.5:
            guest.kill()
        ui_hosts.notices_own_removal(there, first)
        there.page.close()
        guest.kill()

    def script_errors(self):
        """A page that was loaded before a host was added learns of that from the browser's refusal to call it."""
        guests = [ui_hosts.address_of(guest) for guest in self.site.machines]
        return [text for text in self.me.page.complaints + self.colleague.page.complaints
                if not text.startswith("network:") and not any(f"https://{guest}/" in text.split("\n")[0][:120] for guest in guests)]

    STEPS = (a_host_comes_and_goes,
             search, filter_and_sort, choose_a_list, go_back, open_an_image, hide_or_unhide, accept_the_oldest_offer,
             delete_what_is_given_away, cancel_a_change_of_many, log_out_after_another_project,
             double_click_in_a_list, double_click_on_an_answer, delete_what_a_colleague_makes_current,
             share_what_a_colleague_opens, save_too_many_tags,
             import_an_archive_that_changes, import_what_a_colleague_corrects,
             start_a_refused_upload_over, start_a_refused_upload_over_after_a_reload)

    def take(self, step):
        name = step.__name__.replace("_", " ")
        try:
            step(self)
        except browser.BrowserFailure as failure:
            self.results.check(f"{name}: the user can do it", False, str(failure)[:600])
            self.faults.add(step)
            self.me.reload()
        self.shows_the_library(name)
        self.reports_only_what_happened(name)
        self.others_change_something()
        self.shows_the_library(f"{name}, and a change of others")
        self.survives_a_reload(name)


def run(vendor, cluster, results):
    seed = lib.seed_from_environment()
    print(f"SEED={seed}")
    rng = random.Random(seed)
    cluster.run_tessera("host1", "config", "set", "delete_delay", "7d").check_returncode()
    with browser.Browser() as b, contextlib.closing(machines.Site()) as site:
        walk = Walk(b, cluster, site, results, rng, vendor)
        steps = [getattr(Walk, name) for name in os.environ["STEPS"].split(",")] if "STEPS" in os.environ else Walk.STEPS
        for _ in range(ROUNDS):
            for step in rng.sample(steps, len(steps)):
                if step not in walk.faults:
                    walk.take(step)
        results.equal("no script has failed", walk.script_errors(), [])


if __name__ == "__main__":
    if not browser.PROGRAM:
        sys.exit(lib.skip_all("test_ui_walk", "Chromium is not installed"))
    VENDOR = Vendor()
    sys.exit(lib.run_test("test_ui_walk", functools.partial(run, VENDOR), hosts=1, settings=VENDOR.settings))
