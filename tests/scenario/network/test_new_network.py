"""The machine of one host gets another address, and then all of them move to another network, as docs/network.md says."""
import os
import re

import lib
from lib import blame, netlab


def renumber(member, address):
    member.inside("ip", "address", "flush", "dev", "peers")
    member.inside("ip", "address", "add", f"{address}/24", "dev", "peers")
    member.peer_ip = address


def warnings(lab, name):
    return {warning["code"]: warning for warning in (lab.status(name) or {}).get("warnings", [])}


def one_host(lab, results):
    renumber(lab.member("host3"), "10.77.1.33")
    lib.wait_for(lambda: "10.77.1.33" in str(warnings(lab, "host3").get("ADDRESS_LOST")), 60, 0.5)
    text = warnings(lab, "host3")["ADDRESS_LOST"]["text"]
    results.check("the host names the lost address beside the new one", "10.77.1.3 " in text, text)
    for name in lab.names():
        results.check(f"{name} names the cause", lib.wait_until(lambda name=name: "ADDRESS_LOST" in warnings(lab, name), 60, 0.5))
        results.equal(f"{name} blames no firewall", [w for w in warnings(lab, name).values() if "firewall" in w["remedy"]], [])
    lab.kill("host3")
    lab.start("host3")
    blame.only(lab, results, "after the restart", lab.names(), besides={"LEADER_FLAPPING": "the machine may be busy"}, seconds=90)


def offline(member, program, *words):
    return member.inside(os.path.join(lib.BIN, program), *words, "--config", os.path.join(member.folder, "tesserad.conf"))


def log_end(member):
    return tuple(map(int, re.search(r"term (\d+) at index (\d+)", offline(member, "tesserad", "--recover")).groups()))


def all_hosts(lab, results):
    lab.kill(*lab.names())
    for member in lab.members:
        renumber(member, f"10.88.1.{member.number}")
    lab.start(*lab.names())
    blame.only(lab, results, "all addresses are new", lab.names(), "ADDRESS_LOST", follows={"NO_QUORUM": "the hosts cannot find each other"},
               besides={"PORT_BLOCKED": "the hosts still see each other in the clients' network"}, seconds=60)
    results.equal("the cause comes first", lab.status("host1")["warnings"][0]["code"], "ADDRESS_LOST")
    results.equal("no running host is to be started", [w for w in lab.status("host1")["warnings"] if "Start" in w["remedy"]], [])
    results.equal("no firewall is blamed", [w for w in lab.status("host1")["warnings"] if "firewall" in w["remedy"]], [])
    lab.kill(*lab.names())
    newest, *others = sorted(lab.members, key=log_end, reverse=True)
    offline(newest, "tesserad", "--recover", str(log_end(newest)[1]))
    lab.start(newest.name)
    lib.wait_for(lambda: (lab.status(newest.name) or {}).get("ready"), 60, 0.3)
    for member in others:
        token = lab.must(newest.name, "cluster", "token", "create")["token"]
        offline(member, "tessera", "host", "reset", "--yes")
        lab.start(member.name)
        lab.must(member.name, "cluster", "join", token)
    lab.settle()
    results.equal("all hosts are up", [host["state"] for host in lab.status("host1")["hosts"]], ["up"] * 3)
    results.check("the warning has ended", lib.wait_until(lambda: "ADDRESS_LOST" not in warnings(lab, "host1"), 30, 0.5))


def test(lab, results):
    images = {}
    for number in range(6):
        with lib.Client(lab, lab.names()[number % 3]) as client:
            image, body = client.create("kept").json()["id"], lib.Body(number, 100_000)
            client.upload(image, body)
            images[image] = (200, body.sha256)
    one_host(lab, results)
    all_hosts(lab, results)
    for name in lab.names():
        lab.authenticate(name)
        with lib.Client(lab, name) as client:
            results.equal(f"{name} serves every image", {image: client.download(image)[:2] for image in images}, images)


if __name__ == "__main__":
    why = netlab.unavailable()
    raise SystemExit(lib.skip_all("new_network", why) if why else lib.run_test("new_network", test, netlab.NetCluster, settings={"replicas": "2"}))
