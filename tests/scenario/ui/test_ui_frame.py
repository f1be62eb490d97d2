"""The frame of the page, its login, the lines that it gives for a shell, and the screens Users and Projects."""
import json
import os
import pathlib
import subprocess
import sys

import lib
from lib import browser
from lib.ui_tenants import PASSWORD, V3, Team, User

LONG_ONLY = True
PATIENCE = 60
NO_STORAGE = """for (const name of ['sessionStorage', 'localStorage']) {
  Object.defineProperty(window, name, {get() { throw new DOMException('Access is denied.', 'SecurityError'); }});
}"""


def uncovered(selector):
    return f"""((e, box = e?.getBoundingClientRect()) => !!box && e.contains(
      document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2))
    )(document.querySelector('{selector}'))"""


def storage_is_blocked(b, team, results):
    me = User(b, team, results)
    me.need("!!document.querySelector('input[name=user]')")
    me.page.call("Page.addScriptToEvaluateOnNewDocument", source=NO_STORAGE)
    me.reload()
    me.sees("Allow cookies and site data for this address")
    me.picture("no-storage")
    me.page.close()


def empty_domain_is_the_default(me):
    me.need("!!document.querySelector('input[name=domain]')")
    me.page.js("document.querySelector('input[name=domain]').value = ''")
    me.enter()


def bars_stay_in_sight(me):
    images = [me.team.add(f"image-{number}") for number in range(40)]
    me.reload()
    me.click("Select image-39")
    me.page.js("scrollTo(0, document.body.scrollHeight)")
    me.check("the selection's bar stays in sight", me.page.wait(f"scrollY > 300 && {uncovered('.marked button')}"))
    me.check("and so does the head of the list", me.page.wait(uncovered(".list thead button")))
    me.open(images[0])
    me.page.js("document.querySelector('.who').open = true")
    me.check("the user's menu is above the panel", me.page.wait(uncovered(".who .pop > button:last-child")))
    me.picture("menu-above-panel")
    me.page.js("document.querySelector('.who').open = false")


def logins_replace_an_earlier_one(me, cluster):
    home = pathlib.Path(cluster.dir, "home")
    (home / "Downloads").mkdir(parents=True)
    (home / "Downloads" / "tessera-ca.pem").write_bytes(pathlib.Path(cluster.dir, "ca.pem").read_bytes())
    me.click("Import with CLI")
    lines_of = lambda name: me.need(f"/[^]*OS_CACERT[^]*/.exec(document.getElementById('{name}')?.innerText)?.[0]")
    logins = {"Import with CLI": lines_of("cli-login")}
    me.answer("Done")
    me.page.js("document.querySelector('.who').open = true")
    me.click("Application credentials…")
    me.fill("dialog [name=name]", "pipeline")
    me.click("Create", "dialog")
    logins["a credential"] = lines_of("credential")
    me.answer("Done")
    rc = cluster.tessera("host1", "openrc", "--user", "ops", "--project", "ops")["openrc"]
    logins["tessera openrc"] = f"{rc}export OS_CACERT={cluster.dir}/ca.pem"
    earlier = {f"OS_{name}": "other" for name in "CLOUD PROJECT_ID USER_ID TOKEN AUTH_TYPE INTERFACE".split()}
    earlier["OS_IMAGE_ENDPOINT_OVERRIDE"] = f"{cluster.host('host1')['api_url']}/other"
    for number, (source, lines) in enumerate(logins.items()):
        (home / "disk.raw").write_bytes(os.urandom(4096))
        done = subprocess.run(["bash", "-c", f"{lines}\ntessera image upload disk.raw --name pasted{number}"], cwd=home,
                              env={**earlier, "HOME": str(home), "PATH": f"{lib.BIN}:/usr/bin:/bin"},
                              input=PASSWORD + "\n", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=120, check=False)
        owners = [image["owner"] for image in me.team.images(f"name=pasted{number}")]
        me.results.check(f"the lines of {source} upload to their project", owners == [me.team.id], done.stdout)


def domains_have_names(me):
    domain = me.team.as_admin("POST", V3 + "/domains", {"domain": {"name": "Partners"}})["domain"]["id"]
    user = me.team.as_admin("POST", V3 + "/users", {"user": {"name": "ann", "domain_id": domain}})["user"]["id"]
    role = me.team.as_admin("GET", V3 + "/roles?name=reader")["roles"][0]["id"]
    me.team.as_admin("PUT", f"{V3}/domains/{domain}/users/{user}/roles/{role}")
    me.click("Users")
    me.sees("ann (domain Partners)", PATIENCE)
    me.sees("reader on domain Partners")


def deleted_project_gets_no_quota(me):
    project = me.team.as_admin("POST", V3 + "/projects", {"project": {"name": "gone"}})["project"]["id"]
    me.click("Projects")
    me.click("Quota of gone")
    me.fill("dialog [name=image_count_total]", "5")
    me.team.as_admin("DELETE", f"{V3}/projects/{project}")
    me.click("Save", "dialog footer")
    me.sees("The project gone no longer exists", PATIENCE)
    me.check("no quota is stored", project not in json.dumps(me.team.as_admin("GET", "/v1/quotas")))
    me.page.key("Escape")


def health_says_the_worst(me):
    """The page gets the host's real status, with further trouble in it."""
    warning = {"code": "CATALOG_HOST_DOWN", "host": "host1", "text": "the catalog names it", "remedy": "Register."}
    me.page.js(f"""((real) => window.fetch = async (url, init) => {{
      const reply = await real(url, init);
      if (!url.endsWith('/v1/status')) return reply;
      const status = await reply.json();
      Object.assign(status.service, {{download: {{answer: 'partly'}}, upload: {{answer: 'no'}}}});
      status.warnings = [{json.dumps(warning)}, ...window.more ?? []];
      return new Response(JSON.stringify(status), reply);
    }})(fetch)""")
    me.click("Health")
    me.sees("Images cannot be uploaded, and some downloads fail.", PATIENCE)
    me.sees("No uploads now")
    me.sees("The catalog names it. Register.")
    me.sees("tessera keystone register")
    me.page.js("window.more = [{code: 'NO_QUORUM', reason: 'in_step', text: 'no quorum'}]")
    me.sees("Take over, and then correct Keystone’s catalog", PATIENCE)
    me.check("no registration is offered before the takeover", "keystone register" not in me.page.text())


def run(cluster, results):
    team = Team(cluster, "ops", "admin")
    with browser.Browser() as b:
        storage_is_blocked(b, team, results)
        me = User(b, team, results)
        empty_domain_is_the_default(me)
        logins_replace_an_earlier_one(me, cluster)
        bars_stay_in_sight(me)
        domains_have_names(me)
        deleted_project_gets_no_quota(me)
        health_says_the_worst(me)


if __name__ == "__main__":
    if not browser.PROGRAM:
        sys.exit(lib.skip_all("test_ui_frame", "Chromium is not installed"))
    sys.exit(lib.run_test("test_ui_frame", run, hosts=1))
