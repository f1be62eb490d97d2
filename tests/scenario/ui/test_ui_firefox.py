"""The web UI in Firefox: the other browser tests use Chromium."""
import json
import os

import lib
from lib import firefox

LONG_ONLY = True
SIZE = 100 * lib.MIB + 17
ENTER = "\ue007"
NAME = "<img src=x onerror=alert(1)>"


def main():
    def body(cluster, results):
        account = cluster.rc("demo")
        data = lib.Body(1, SIZE)
        path = os.path.join(cluster.dir, "disk.raw")
        with open(path, "wb") as f:
            f.writelines(data.pieces())
        with firefox.Firefox() as page:
            page.go(cluster.host("host1")["api_url"] + "/ui/")
            page.wait("!!document.querySelector('input[name=user]')")
            page.type("input[name=user]", account["OS_USERNAME"])
            page.type("input[type=password]", account["OS_PASSWORD"] + ENTER)
            results.check("login", page.wait("document.body.innerText.includes('Upload image')"))
            page.press("Upload image")
            page.wait("!!document.querySelector('dialog[open] input[type=file]')")
            page.type("dialog[open] input[type=file]", path)
            page.wait("document.querySelector('dialog[open] input[name=name]')?.value === 'disk'")
            page.js("document.querySelector('dialog[open] input[name=name]').value = ''")
            page.type("dialog[open] input[name=name]", NAME)
            page.press("Upload")
            with lib.Client(cluster, "host2") as client:
                image = lib.wait_until(lambda: next((i for i in client.list() if i["name"] == NAME and i["status"] == "active"), None), 90)
                results.check("an upload in pieces", image)
                results.equal("the bytes are right", client.download(image["id"])[1], data.sha256)
            results.check("its name is text", page.wait(f"document.querySelector('.list').innerText.includes({json.dumps(NAME)})"))
            page.js("location.hash = '#/health'")
            results.check("health", page.wait("document.body.innerText.includes('The library works.')"))
            results.equal("no error, and nothing against the policy", page.js("return complaints"), [])

    return lib.run_test("ui_firefox", body)


if __name__ == "__main__":
    raise SystemExit(main())
