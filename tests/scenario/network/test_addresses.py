"""Where a host listens, and where it says that it is, on machines with many interfaces, without IPv6, and without IPv4.

The test moves into a network namespace of its own, whose interfaces it makes."""
import ctypes
import os
import re
import socket
import struct
import subprocess
import tempfile

import lib
from lib import netlab, remedy
from lib.lone_host import Host

AF_INET6_REFUSED = 97  # EAFNOSUPPORT, as after booting with ipv6.disable=1
PR_SET_NO_NEW_PRIVS, PR_SET_SECCOMP = 38, 22
SYSCALL_SOCKET = {"x86_64": 41, "aarch64": 198}


def without_ipv6():
    """In a child: the kernel refuses sockets of IPv6 from now on."""
    load, equal, answer = 0x20, 0x15, 0x06
    rules = [(load, 0, 0, 0), (equal, 0, 3, SYSCALL_SOCKET[os.uname().machine]), (load, 0, 0, 16),
             (equal, 0, 1, int(socket.AF_INET6)), (answer, 0, 0, 0x00050000 | AF_INET6_REFUSED), (answer, 0, 0, 0x7fff0000)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    program = ctypes.create_string_buffer(struct.pack("HxxxxxxP", len(rules), ctypes.addressof(code)))
    if netlab.LIBC.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or netlab.LIBC.prctl(PR_SET_SECCOMP, 2, program):
        os._exit(99)


def interfaces(results, host):
    for name, kind, address in (("virbr0", ("bridge",), "192.168.122.1"), ("docker0", ("bridge",), "172.17.0.1"),
                                ("lan0", ("veth", "peer", "name", "lan1"), "10.88.0.5"),
                                ("wan0", ("veth", "peer", "name", "wan1"), "10.99.0.5")):
        netlab.run("ip", "link", "add", "name", name, "type", *kind)
        netlab.run("ip", "addr", "add", address + "/24", "dev", name)
        if name != "wan0":
            netlab.run("ip", "link", "set", name, "up")
    host.start()
    lib.wait_for(lambda: os.path.exists(host.socket), 20)
    host.tessera("cluster", "init")
    results.equal("bridges of hypervisors and containers are not preferred", host.address(), "https://10.88.0.5:9292")
    results.check("the choice is logged, with what there was", "others reach this host at 10.88.0.5" in host.said() and
                  "virbr0 192.168.122.1" in host.said())
    host.stop()
    netlab.run("ip", "link", "set", "wan0", "up")
    netlab.run("ip", "link", "set", "wan1", "up")
    netlab.run("ip", "route", "add", "default", "via", "10.99.0.1")
    host.start()
    results.equal("an address that works is kept, also when another one would be chosen now", host.address(), "https://10.88.0.5:9292")
    host.stop()
    netlab.run("ip", "link", "set", "lan0", "down")
    host.start()
    results.check("one that the machine has no more is replaced", lib.wait_until(
        lambda: host.address() == "https://10.99.0.5:9292", 20), str(host.address()))
    results.check("and that is logged", "at 10.99.0.5, no longer at 10.88.0.5" in host.said())
    host.stop()


def answers(address):
    with lib.contextlib.suppress(OSError), socket.create_connection((address, 9292), 5):
        return True
    return False


def no_ipv6(results, host):
    host.start(without_ipv6)
    results.check("without IPv6 in the kernel the default settings work", host.ready() and answers("10.99.0.5"), host.said()[-600:])
    host.stop()
    if os.access("/proc/sys/net/ipv6/conf/all/disable_ipv6", os.W_OK):
        netlab.run("sysctl", "-w", "net.ipv6.conf.all.disable_ipv6=1")
        host.start()
        results.check("and with IPv6 disabled for all interfaces", host.ready() and answers("10.99.0.5"))
        host.stop()
    else:
        results.skip("IPv6 disabled for all interfaces, as /proc/sys cannot be written here")
    for setting, value, prepare, code, words in (
            ("api_listen", "[::1]:9292", without_ipv6, 78, "IPv6 is off in this machine's kernel: set an IPv4 address"),
            ("raft_listen", "[2001:db8::7]:9294", without_ipv6, 78, "IPv6 is off in this machine's kernel: set an IPv4 address"),
            ("peer_listen", "10.1.2.3:9293", None, 69, "no network interface of this machine has that address")):
        ended = host.start(prepare, **{setting: value}).process.wait(30)
        last = host.said().strip().splitlines()[-1]
        results.check(f"{setting} = {value} ends with {code} and its reason", ended == code and value in last and words in last and
                      "input/output" not in last, f"{ended}: {last}")


def only_ipv6(results, folder):
    """Two hosts and their clients in a network that has no IPv4."""
    netlab.unshare_network()
    netlab.run("ip", "link", "set", "lo", "up")
    netlab.run("ip", "addr", "del", "127.0.0.1/8", "dev", "lo")
    netlab.run("ip", "link", "add", "name", "six0", "type", "bridge")
    netlab.run("ip", "link", "set", "six0", "up")
    hosts = []
    try:
        for number in (1, 2):
            address = f"fd77::{number}"
            netlab.run("ip", "addr", "add", address + "/64", "dev", "six0", "nodad")
            place = os.path.join(folder, f"six{number}")
            os.mkdir(place)
            hosts.append(Host(place).start(host_name=f"six{number}", api_listen=f"[{address}]:9292", peer_listen=f"[{address}]:9293",
                                           raft_listen=f"[{address}]:9294"))
            lib.wait_for(lambda: os.path.exists(hosts[-1].socket), 20)
        first, second = hosts
        password = first.tessera("cluster", "init")["admin_password"]
        second.tessera("cluster", "join", first.tessera("cluster", "token", "create")["token"])
        results.check("hosts form a cluster over IPv6 alone", second.ready() and len(second.tessera("status")["hosts"]) == 2, second.said()[-600:])
        file, copy = os.path.join(folder, "disk"), os.path.join(folder, "copy")
        with open(file, "wb") as f:
            f.write(os.urandom(3 << 20))
        for number, words in ((1, ("image", "upload", file, "--name", "six")), (2, ("image", "download", "six", "--file", copy))):
            done = subprocess.run(
                [os.path.join(lib.BIN, "tessera"), *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                timeout=90, check=False, env={**os.environ, "OS_AUTH_URL": f"https://[fd77::{number}]:9292/identity/v3", "OS_USERNAME": "admin",
                                              "OS_PASSWORD": password, "OS_PROJECT_NAME": "admin", "OS_USER_DOMAIN_NAME": "Default",
                                              "OS_PROJECT_DOMAIN_NAME": "Default",
                                              "OS_CACERT": os.path.join(folder, "six1", "data", "certs", "ca.pem")})
            results.check(f"tessera {words[0]} {words[1]} through host {number}", done.returncode == 0, done.stdout)
        with open(file, "rb") as sent, open(copy, "rb") as came:
            results.check("the image comes back the same", sent.read() == came.read())
    finally:
        for host in hosts:
            host.stop()


def lasting_addresses(results, folder):
    """A machine with privacy extensions, on which other programs have floating addresses."""
    def doctor():
        return " ".join(remedy.tessera("doctor", "--config", os.path.join(folder, "conf"), socket=host.socket).stdout.split())

    def move_to(address):
        host.stop()
        host.start(advertise_address=address)
        lib.wait_for(lambda: address in host.address(), 30)
        host.stop()
        return host.start().address()

    netlab.unshare_network()
    for line in ("link set lo up", "link add six0 type veth peer name six1", "link set six0 up", "link set six1 up"):
        netlab.run("ip", *line.split())
    netlab.run("sysctl", "-w", "net.ipv6.conf.six0.use_tempaddr=2", "net.ipv6.conf.six0.accept_dad=0")
    for words in ("fd77::a/128", "fd77::b/64 preferred_lft 0", "fd77::1/64 mngtmpaddr", "fd77::c/64 nodad", "fd77::d/64"):
        netlab.run("ip", "addr", "add", "dev", "six0", *words.split())
    temporary = lib.wait_until(lambda: re.search(r"inet6 (\S+)/", netlab.run("ip", "-6", "addr", "show", "temporary")), 20)[1]
    host = Host(folder).start()
    try:
        lib.wait_for(lambda: os.path.exists(host.socket), 20)
        host.tessera("cluster", "init")
        results.equal("a new host takes the address that lasts", host.address(), "https://[fd77::1]:9292")
        results.check("and the doctor has nothing against it", "ADDRESS_TEMPORARY" not in doctor())
        for address, words in (temporary, "privacy"), ("fd77::a", "floating"), ("fd77::b", "deprecated"), ("fd77::c", "floating"):
            results.equal(f"a recorded {words} address stays", move_to(address), f"https://[{address}]:9292")
            results.check("but the doctor warns, and names a better one", words in (said := doctor()) and "such as fd77::1," in said, said)
        host.tessera("config", "set", "virtual_ip", "fd77::100/64")
        with open(os.path.join(folder, "disk"), "wb") as disk:
            disk.write(bytes(lib.Noise(1, 4096)))
        image = host.tessera("image", "upload", disk.name)["id"]
        results.check("root's link names the virtual IP", lib.wait_until(lambda: "//[fd77::100]:9292/" in host.tessera("image", "link", image)["url"], 20, 1))
    finally:
        host.stop()


def main():
    name = os.path.basename(__file__)
    why = netlab.unavailable()
    if why:
        return lib.skip_all(name, why)
    results = lib.Results(name)
    netlab.unshare_network()
    netlab.run("ip", "link", "set", "lo", "up")
    with tempfile.TemporaryDirectory(prefix="tessera-addresses-") as folder:
        host = Host(folder)
        try:
            interfaces(results, host)
            no_ipv6(results, host)
            results.equal("it always stops in order", set(host.ends), {0})
            only_ipv6(results, folder)
            if os.access("/proc/sys/net/ipv6/conf/all/use_tempaddr", os.W_OK):
                lasting_addresses(results, tempfile.mkdtemp(dir=folder))
            else:
                results.skip("privacy extensions, as /proc/sys cannot be written here")
        finally:
            if host.process and host.process.poll() is None:
                host.process.kill()
                host.process.wait()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
