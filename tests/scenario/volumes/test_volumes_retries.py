"""A volume is created, grown, mounted after a reboot and retired with a real Cinder, while one kind of call fails once or three times,
or ends with a kill. tests/unit/agents/test_volume_sync.c does that for each single call, in memory."""
import http.server
import json
import os
import re
import shutil
import sys
import threading

import lib
from lib import real_cinder, volume_steps
from lib.volume_steps import one_host, script

LONG_ONLY = True
TOOLS = ("blkid", "mkfs.xfs", "mount", "umount", "findmnt", "xfs_growfs")
RUNS_MAX = 6

# Each program asks the test for its fate.
ASK = """fate=$(curl -s --noproxy '*' "http://127.0.0.1:{port}/{name}")
[ "$fate" != fail ] || {{ echo "it fails" >&2; exit 1; }}
{act}
code=$?; [ "$fate" != kill ] || kill -9 $PPID; exit $code"""
CONNECTOR = """device=$(jq -r .connection_info.device_path)
case $1 in connect) touch "$0.connected";; disconnect) rm -f "$0.connected";; esac
printf '{"host": "h", "path": "%s"}' "$device" """


class Faults(http.server.ThreadingHTTPServer):
    """Decides about the calls of tools, the connector and Cinder, and sees attachments that are deleted too early."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(self.server.fate(self.path[1:]).encode())

    def __init__(self, volumes, proxy):
        super().__init__(("127.0.0.1", 0), self.Handler)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        self.volumes, self.seen, self.coming, self.victim, self.too_early, self.kills = volumes, {}, [], None, 0, False
        for name in TOOLS:
            real = f'{shutil.which(name)} "$@"'
            script(volumes.dir / "tools" / name, f'[ "$1" != -V ] || exec {real}\n' + ASK.format(port=self.server_port, name=name, act=real))
        self.connector = script(volumes.dir / "connector", ASK.format(port=self.server_port, name="$1", act=CONNECTOR))
        self.connected = volumes.dir / "connector.connected"
        proxy.before, proxy.hook = self.before, lambda *_: volumes.process.kill() if self.kills else None

    def fate(self, name):
        self.seen[name] = None
        return self.coming.pop() if name == self.victim and self.coming else ""

    def before(self, method, path, body):
        fate = self.fate(" ".join([method, re.sub(r"^/v3/\w+/|/[-0-9a-f]{36}|\?.*", "", path), *json.loads(body or "{}")]))
        self.kills = fate == "kill"
        if fate == "fail":
            return 500, {"computeFault": {"message": "it fails"}}
        self.too_early += method == "DELETE" and "attachments" in path and self.connected.exists()
        return None

    def run(self, *words):
        return self.volumes.run(*words, PATH=f"{self.volumes.dir}/tools:{os.environ['PATH']}")


def life(cinder, faults, victim, fates):
    """What went wrong, or None. Each phase gets the same failures."""
    volumes, faults.victim, faults.too_early = faults.volumes, victim, 0

    def state():
        return [(v["status"], v["size"], v["id"] in volumes.mounts() and volumes.gib(v["id"]), volumes.disk(v["id"]).get("state"))
                for v in cinder.all("volumes")], [a["status"] for a in cinder.all("attachments")]

    def reaches(gib, *words):
        wanted, faults.coming = ([("in-use", gib, gib, "ok")], ["attached"]) if gib else ([], []), list(fates)
        for _ in range(RUNS_MAX):
            has_record = any((volumes.mount_dir / ".state").glob("*-*-*"))
            if faults.run(*(words if words and has_record else ["sync"]))[0] == 0 and lib.wait_until(lambda: state() == wanted, 5, 0.2):
                return True
        return False
    volumes.configure(connector=faults.connector, count_max=1)
    if not reaches(1):
        return f"no volume: {state()}"
    (volume,) = volumes.mounts()
    volumes.fill(volume, 85)
    if not reaches(2):
        return f"no growth: {state()}"
    volumes.unmount()
    faults.connected.unlink()
    if not reaches(2) or not any((volumes.mount_dir / volume).glob("ballast-*")):
        return f"not mounted again: {state()}"
    volumes.configure(connector=faults.connector, count_max=0)
    if not reaches(0, "retire", volume):
        return f"not retired: {state()}"
    return "an attachment was deleted before its device was disconnected" if faults.too_early else None


def each_call(site, results, cinder, proxy, fates):
    with one_host(site, cinder, proxy) as (_, volumes):
        faults = Faults(volumes, proxy)
        results.equal("without failures", life(cinder, faults, None, []), None)
        results.check("the calls are known", {*TOOLS, "disconnect", "extend", "DELETE attachments"} <= set(faults.seen))
        for victim in list(faults.seen):
            if not results.equal(f"{victim}: {', '.join(fates)}", life(cinder, faults, victim, fates), None):
                raise lib.ClusterFailure(volumes.heard[-1500:])


def once(site, results, **more):
    each_call(site, results, **more, fates=["fail"])


def three_times(site, results, **more):
    each_call(site, results, **more, fates=["fail"] * 3)


def killed(site, results, **more):
    each_call(site, results, **more, fates=["kill"])


if __name__ == "__main__":
    with real_cinder.RealCinder() as service:
        sys.exit(volume_steps.run("volumes_retries", [once, three_times, killed], cinder=service, proxy=real_cinder.Proxy(service)))
