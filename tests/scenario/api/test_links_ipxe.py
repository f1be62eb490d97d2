"""Debian's iPXE under QEMU, with a link: what docs/links.md says about it. The guest can reach nothing but the link's port."""
import pathlib
import subprocess
import urllib.parse

import lib

LONG_ONLY = True
GUEST_SIDE = "10.0.2.100"
PAYLOAD = b"#!ipxe\necho the image has booted\n"


def boot(folder, url):
    """What iPXE prints when it chains to the URL."""
    parts = urllib.parse.urlsplit(url)
    (folder / "boot.ipxe").write_text(f"#!ipxe\nchain {parts._replace(netloc=f'{GUEST_SIDE}:{parts.port}').geturl()} ||\nsleep 1\nreboot\n")
    (folder / "relay").write_text(f"exec 3<>/dev/tcp/127.0.0.1/{parts.port}\ncat <&3 &\ncat >&3\nkill $!\n")
    network = f"user,id=n,restrict=on,tftp={folder},bootfile=boot.ipxe,guestfwd=tcp:{GUEST_SIDE}:{parts.port}-cmd:bash {folder}/relay"
    return subprocess.run(["qemu-system-x86_64", "-m", "64", "-nographic", "-no-reboot", "-boot", "n,reboot-timeout=0", "-netdev", network,
                           "-device", "e1000,netdev=n"], stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace",
                          timeout=180, check=True).stdout


def body(cluster, results):
    host, folder = cluster.host("host1"), pathlib.Path(cluster.dir, "tftp")
    folder.mkdir()
    with lib.Client(cluster, "host1") as client:
        image = client.create("script").json()["id"]
        client.upload(image, PAYLOAD)
        path = client.call("POST", f"/v1/images/{image}/links", {}).json()["path"]
    said = boot(folder, host["plain_url"] + path)
    results.check("it boots from a link without TLS", "the image has booted" in said, said[-200:])
    said = boot(folder, host["api_url"] + path)
    results.check("it has no HTTPS", "Could not start download: Operation not supported" in said, said[-200:])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("links_ipxe", body, hosts=2, plain=True))
