"""The manual's site, opened from the disk: its search, its links, and its layout on a phone. Needs Chromium and MkDocs."""
import json
import pathlib
import re
import subprocess
import tempfile

import lib
from lib import browser

# A query, and how the URL of its first result begins.
FIRST = {
    '"delete_delay"': "reference/settings.html#delete_delay",
    "How do I upgrade?": "upgrades.html",
    "which ports": "network.html",
    "restore": "restore.html",
    "this host is part of a cluster already": "restore.html",
    "EVEN_VOTERS": "reference/warnings.html",
    "tessera host rename": "reference/commands.html#tessera-host-rename",
    "unins": "install.html",
    "+title:webhooks^": "webhooks.html",
}
PHONE = {"width": 375, "height": 667}


def opened(b, path, **size):
    page = b.page(path.as_uri(), **size)
    if not page.wait("location.protocol === 'file:' && document.readyState === 'complete'", 120):
        raise browser.BrowserFailure(f"{path} does not load")
    return page


def search(page, query):
    page.fill("Search", query)
    return page.js("[...document.querySelectorAll('#results a')].map((a) => a.href)")


def on_screen(page, selector):
    return page.js(f"(box => box.height > 0 && box.top >= 0 && box.bottom < innerHeight)(document.querySelector({json.dumps(selector)}).getBoundingClientRect())")


def searches(results, b, site):
    page = opened(b, site / "adr" / "index.html")
    results.check("a wide window shows the menu", on_screen(page, "#pages summary"))
    for query, url in FIRST.items():
        first, *_ = search(page, query) or ["nothing"]
        results.check(f"{query} finds {url}", first.startswith(f"{site.as_uri()}/{url}"), first)
    for query in ("zzzzqqqq", "*?"):
        results.equal(f"{query} finds nothing", search(page, query), [])
    results.equal("the console has no errors", page.complaints, [])


def phone(results, b, site):
    for name in ("index", "recovery", "reference/commands", "reference/settings"):
        page = opened(b, site / f"{name}.html", **PHONE)
        results.check(f"{name} fits a phone", on_screen(page, "article h1") and page.js("document.documentElement.scrollWidth <= innerWidth"))
    page.press("Menu")
    results.check("the button opens the menu", on_screen(page, "#pages summary"))
    search(page, "backup")
    results.check("which makes way for results", on_screen(page, "#results a"))


def main():
    results = lib.Results("manual_site")
    with tempfile.TemporaryDirectory() as folder, browser.Browser() as b:
        site = pathlib.Path(folder)
        subprocess.run(["mkdocs", "build", "--quiet", "-f", f"{lib.ROOT}/tools/site/mkdocs.yml", "-d", folder], check=True)
        results.equal("the site has no symbolic links", [path for path in site.rglob("*") if path.is_symlink()], [])
        results.check("lunr.js has its licence", (site / "search" / "lunr.LICENSE").exists())
        results.equal("no link shows a file name", [name for path in site.rglob("*.html")
                                                    for name in re.findall(r">([\w/-]+\.md)</a>", path.read_text(encoding="utf-8"))], [])
        searches(results, b, site)
        phone(results, b, site)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
