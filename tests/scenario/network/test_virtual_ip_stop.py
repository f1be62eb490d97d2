"""A planned stop cuts no transfer at the virtual IP. Hosts run in network namespaces, as in test_virtual_ip.py.

The holder keeps the address until its transfers have ended, and redirects new downloads meanwhile. LONG=1 adds Debian's Nova, Cinder,
glanceclient, openstacksdk and openstack command, which must follow the redirect, and the death of the other of two hosts."""
import contextlib
import hashlib
import json
import os
import signal
import subprocess
import time

import lib
from lib import netlab, privileges
from lib.image_modules import CONFIGS, Service
from lib.real_keystone import PYTHON
from lib.vip_transfers import DATA, IP4, SIZE, URL, WAITS, Download, Lab, Upload, log_of

SLOW = True
PAST_GRACE_S = 3  # longer than the grace for short requests, and than the host waits for a client to close

FENCES_WITHIN_S = 12


def reload(member, **settings):
    config, before = os.path.join(member.folder, "tesserad.conf"), log_of(member).count("settings reloaded")
    with open(config, encoding="utf-8") as f:
        kept = [line for line in f if line.split()[0] not in settings]
    with open(config, "w", encoding="utf-8") as f:
        f.writelines(kept + [f"{name} = {value}\n" for name, value in settings.items()])
    member.process.send_signal(signal.SIGHUP)
    assert lib.wait_until(lambda: log_of(member).count("settings reloaded") > before, 30)


def ends(process):
    return bool(lib.wait_until(lambda: process.poll() is not None, 60)) and process.returncode == 0


def stop(holder):
    before = log_of(holder).count(WAITS)
    holder.process.terminate()
    return lib.wait_until(lambda: log_of(holder).count(WAITS) > before or holder.process.poll() is not None, 30)


# ---- which clients the host redirects ----------------------------------------------------------------

def redirects(lab, results, holder, resting):
    other = next(m for m in lab.members if m not in (holder, resting))
    target = f"https://{other.client_ip}:9292{lab.path}"
    lib.wait_at_most(lambda: lab.first_bytes().status == 307, 30)
    results.equal("new downloads go to another host, but not to one in maintenance",
                  {(r.status, r.headers["Location"]) for r in (lab.first_bytes() for _ in range(4))}, {(307, target)})
    results.equal("the query is kept", lab.ask(lab.path + "?prefer=").headers["Location"], target + "?prefer=")
    results.equal("that host sends the range", lab.first_bytes(address=other.client_ip).data, DATA[:10])
    results.equal("the holder's own address does not redirect", lab.first_bytes(address=holder.client_ip).status, 206)
    results.equal("a wrong token is refused here", lab.first_bytes({"X-Auth-Token": "wrong"}).status, 401)
    results.equal("HEAD is answered here", lab.ask(lab.path, method="HEAD").status, 200)
    for who, headers in (("a script in a browser", {"Origin": "https://horizon.example"}), ("a proxy", {"X-Forwarded-For": "192.0.2.1"}),
                         ("a client that uses a name", {"Host": "images.example:9292"}), ("a client behind NAT", {"Host": "192.0.2.1:9292"}),
                         ("an older tessera command", {"Accept": "*/*"}), ("an import", {"User-Agent": "Tessera/0.3.0"})):
        results.equal(f"{who} is served here", lab.first_bytes(headers).data, DATA[:10])
    with lib.Client(lab, other.name) as client:
        link = client.call("POST", f"/v1/images/{lab.image}/links", {}).json()["url"]
    results.equal("a link is served here", lab.ask(link[link.index("/v1/"):], {"Range": "bytes=0-9"}).data, DATA[:10])


def bytes_from_virtual_ip():
    return int(netlab.run("iptables", "-w", "-nvxL", "INPUT").splitlines()[2].split()[1])


def real_clients(lab, stack, path):
    """{name: a function that downloads the image to path}"""
    def program(*words):
        return lambda: subprocess.run(words, env=lab.variables(), stdin=subprocess.DEVNULL, timeout=200, check=False)

    def service(name):
        driver = Service(name, CONFIGS[name].format(folder=lab.dir, urls=URL, ca=os.path.join(lab.dir, "ca.pem")), lab.dir)
        stack.callback(driver.close)
        driver.result()
        driver("context", user_id="user", project_id="project", token=lab.key)
        return lambda: driver("download", image_id=lab.image, path=path)
    clients = {"tessera image download": program(os.path.join(lib.BIN, "tessera"), "image", "download", lab.image, "--file", path, "--quiet")}
    if lib.LONG:
        sdk = f"import openstack; openstack.connect().image.download_image('{lab.image}', output='{path}')"
        legacy = (f"import glanceclient, os; c = glanceclient.Client('2', '{URL}', token='{lab.key}', cacert=os.environ['OS_CACERT']); "
                  f"open('{path}', 'wb').writelines(c.images.data('{lab.image}'))")
        clients.update({"Nova": service("nova"), "Cinder": service("cinder"), "openstacksdk": program(PYTHON, "-W", "ignore", "-c", sdk),
                        "glanceclient without a session": program(PYTHON, "-W", "ignore", "-c", legacy),
                        "glance image-download": program("glance", "image-download", "--file", path, lab.image),
                        "openstack image save": program("openstack", "image", "save", "--file", path, lab.image)})
    return clients


def clients_follow(lab, results):
    path = os.path.join(lab.dir, "downloaded")
    netlab.run("iptables", "-w", "-A", "INPUT", "-s", IP4, "-j", "ACCEPT")
    with contextlib.ExitStack() as stack:
        for name, download in real_clients(lab, stack, path).items():
            before, digest = bytes_from_virtual_ip(), None
            download()
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:
                digest = hashlib.sha256(f.read()).digest()
                os.unlink(path)
            here = bytes_from_virtual_ip() - before
            results.check(f"{name} follows with its token", digest == hashlib.sha256(DATA).digest() and 0 < here < SIZE // 4,
                          f"{here} bytes came from the virtual IP")


# ---- stops and moves ---------------------------------------------------------------------------------

def stop_waits(lab, results):
    holder = lab.holder()
    resting, other = (m for m in lab.members if m is not holder)
    download, upload = Download(lab), Upload(lab)
    answer = lab.must(other.name, "ok-to-stop", holder.name)
    results.equal("ok-to-stop lists the transfers", [(t["kind"], t["image"], t["client"], t["host"], t["virtual_ip"]) for t in answer.get("transfers", [])],
                  [("download", lab.image, download.client, holder.name, True), ("upload", upload.image, upload.client, holder.name, True)])
    text = lab.command("ok-to-stop", holder.name, member=other).communicate(timeout=60)[0]
    results.check("and prints them", "2 running transfers" in text and f"upload of {upload.image} by {upload.client}" in text, text)
    stop(holder)

    def second_stop():
        return json.loads(lab.command("ok-to-stop", other.name, "-o", "json", member=other).communicate(timeout=60)[0])
    results.check("no second host may stop meanwhile", lib.wait_until(
        lambda: (a := second_stop()).get("stopping_hosts") == [holder.name] and not a["ok"], 20))
    results.check("the download ends well", download.finish())
    with lib.Client(lab, other.name) as client:
        assert client.call("PATCH", f"/v1/hosts/{resting.name}", {"maintenance": True}).status == 204
        lib.wait_at_most(lambda: all(other.client_ip in lab.first_bytes().headers.get("Location", "") for _ in range(2)), 20)
        redirects(lab, results, holder, resting)
        client.call("PATCH", f"/v1/hosts/{resting.name}", {"maintenance": False})
    clients_follow(lab, results)
    results.check("the holder still has the address", lab.holders() == [holder])
    results.check("the upload ends well", upload.finish())
    results.check("then the host stops, and has cut nothing", ends(holder.process) and " is cut" not in log_of(holder))
    results.check("the next holder serves downloads itself", lib.wait_until(lambda: lab.first_bytes(timeout=2).status == 206, 30))
    holder.start()


def commands_wait(lab, results):
    holder = lab.holder()
    download = Download(lab)
    command = lab.command("admin-endpoint", "move", "--wait", member=holder)
    results.check("move --wait says what it waits for", "waiting for 1 transfer" in command.stdout.readline())
    named = {"Host": "images.example:9292"}
    for value, expected in (("no", (206, 206)), ("yes", (307, 307)), ("auto", (307, 206))):
        reload(holder, virtual_ip_redirect=value)
        results.check(f"virtual_ip_redirect = {value}", lib.wait_until(
            lambda want=expected: (lab.first_bytes().status, lab.first_bytes(named).status) == want, 20))
    command.terminate()
    command.communicate()
    results.check("an interrupted wait ends, and moves nothing", lib.wait_until(lambda: lab.first_bytes().status == 206, 30) and lab.holders() == [holder])
    for words in (("admin-endpoint", "move"), ("host", "maintenance", "{}", "on")):
        download = download if download.thread.is_alive() else Download(lab)
        command = lab.command(*(word.format(holder.name) for word in words), "--wait")
        waits = "waiting for 1 transfer" in command.stdout.readline() and lab.holders() == [holder]
        results.check(f"{words[1]} --wait lets a download end", waits and download.finish() and ends(command), command.communicate()[0])
        before, holder = holder, lab.holder()
        results.check("and then moves the address", holder is not before)
    back = lab.command("admin-endpoint", "move", before.name, member=holder)
    said = "".join(part or "" for part in back.communicate(timeout=60))
    results.check("the address is not moved to a host in maintenance", back.returncode != 0 and "is in maintenance" in said, said)
    lab.command("host", "maintenance", before.name, "off", member=holder).communicate(timeout=60)


def drain_waits(lab, results):
    holder = lab.holder()
    other = next(m for m in lab.members if m is not holder)
    download = Download(lab)
    command = lab.command("drain", holder.name, "--yes", member=other)
    results.check("a drain says that it waits for transfers", any(WAITS in line for line in command.stdout))
    results.check("new downloads go elsewhere", lib.wait_until(lambda: lab.first_bytes().status == 307, 20))
    with lib.Client(lab, other.name) as client:
        lib.wait_for(lambda: client.call("GET", f"/v1/hosts/{holder.name}/drain").json()["images_left"] == 0, 60, 0.5)
    results.check("the empty holder keeps the address, and its drain goes on", lab.holders() == [holder] and command.poll() is None)
    results.check("the download ends well, and then the drain", download.finish() and ends(command), command.communicate()[0])
    results.check("the address has moved", lab.holder() is not holder)
    lab.command("drain", holder.name, "--cancel", member=other).communicate(timeout=60)


def deadline_cuts(lab, results):
    holder = lab.holder()
    reload(holder, drain_timeout_ms="1s")
    download = Download(lab)
    stop(holder)
    results.check("at drain_timeout_ms the host stops, and the download is cut", ends(holder.process) and not download.finish())
    results.equal("the log names it once", log_of(holder).count(f"this download is cut: image={lab.image} client={download.client}"), 1)


def two_hosts(lab, results):
    """The second reply is so short that the holder has closed the connection long before the client has it."""
    for size in (SIZE, 300_000):
        holder = lab.holder()
        other = next(m for m in lab.members if m is not holder)
        holder.inside("sysctl", "-qw", "net.ipv4.tcp_wmem=4096 1048576 4194304")
        download = Download(lab, size)
        stop(holder)
        time.sleep(PAST_GRACE_S)
        results.check(f"two hosts, {size} bytes: the holder keeps the address, and redirects",
                      lab.holders() == [holder] and lib.wait_until(lambda: lab.first_bytes().status == 307, 20))
        results.check("the download ends well, and the host stops", download.finish() and ends(holder.process))
        with lib.Client(lab, other.name) as client:
            results.check("the other host has the only vote and the address",
                          client.create("alone").status == 201 and lib.wait_until(lambda o=other: lab.holders() == [o], 20))
        holder.start()


def maintenances_do_not_warn(lab, results):
    """Each one makes the leader hand over, and the next one follows at once."""
    lab.holder()
    said = []
    for member in lab.members * 2:
        for state in ("on", "off"):
            said.append(lib.wait_until(lambda m=member, s=state: maintain(lab, m, s), 30) or (False, "it kept failing"))
    results.equal("the maintenances of two healthy hosts print no warning", [text for done, text in said if not done or "warning" in text], [])


def maintain(lab, member, state):
    """(True, the output), or None if a change of leader has failed the command."""
    command = lab.command("host", "maintenance", member.name, state, member=member)
    text = command.communicate(timeout=60)[0]
    return (True, text) if command.returncode == 0 else None


def other_host_dies(lab, results):
    """A host that is about to stop must not switch the other one off, or none would be left."""
    holder = lab.holder()
    other = next(m for m in lab.members if m is not holder)
    lib.wait_for(lambda: all(h.get("report", {}).get("in_step") for h in lab.status(holder.name)["hosts"]), 30)
    download = Download(lab)
    stop(holder)
    other.process.kill()
    fenced = lib.wait_until(lambda: os.path.exists(lab.agent + ".called"), FENCES_WITHIN_S)
    results.check("a holder that waits does not fence, and finishes its download alone", not fenced and download.finish() and ends(holder.process))


def main():
    name = os.path.basename(__file__)
    why = privileges.missing("networks", "sysctl")
    results = lib.Results(name)
    if why:
        results.skip(why)
        return results.close()
    for hosts, parts in ((3, (stop_waits, commands_wait, drain_waits, deadline_cuts)), (2, (two_hosts, maintenances_do_not_warn, *[other_host_dies] * lib.LONG))):
        try:
            with Lab(hosts) as lab:
                for part in parts:
                    part(lab, results)
                if results.failed:
                    lab.keep_logs()
        except lib.ClusterFailure as failure:
            results.check("cluster", False, str(failure))
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
