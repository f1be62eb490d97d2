"""Real images where the links are the limit. Only uploads are timed, so the other transfers run at full speed."""
import contextlib
import os
from collections.abc import Callable

from lib import netlab

from .images import Images, data_bytes, zstd_bytes
from .network import OneLinkCluster, Site, place, traffic
from .stores import Peer, Store
from .system import curl, disk_bytes, once_started, run, wait
from .tables import Figures, keep


class Links:
    def __init__(self, stack: contextlib.ExitStack, figures: Figures, images: Images, mbit: float) -> None:
        self.site = Site(stack, mbit, OneLinkCluster())
        self.figures, self.images = figures, images
        self.size = os.path.getsize(images.qcow2)

    def put(self, what: str, store: Store, path: str) -> list[str]:
        image = store.new_image("qcow2")
        keep(self.figures, f"{what} {store.name}",
             **self.site.upload(os.path.getsize(path), lambda: curl("-T", path, *image, through=self.site.at_client), store.settle))
        return image

    def count(self, name: str, machine: netlab.NetHost, unit: int, transfer: Callable[[], object]) -> None:
        before = traffic(machine)[0]
        transfer()
        keep(self.figures, name, bytes=(traffic(machine)[0] - before) / unit)

    def store_and_refill(self, store: Store, last_host: netlab.NetHost) -> list[str]:
        def refill() -> None:
            held = store.held(2)
            store.empty_last_host()
            wait(f"the refill of {store.name}", lambda: store.held(2) >= 0.99 * held, 0.3)
            store.settle()
        image = self.put("link PUT", store, self.images.qcow2)
        keep(self.figures, f"room {store.name}", bytes=max(disk_bytes(store.data_dir(host)) for host in range(3)) / self.size)
        self.count(f"link refill {store.name}", last_host, self.size, refill)
        return image

    def fill_cache(self, image: list[str]) -> None:
        site = self.site
        with site.cache() as cache:
            *options, url = image
            url = cache.url + url[url.index("/v2/"):]
            once_started(lambda: curl(*options, url.removesuffix("/file"), through=site.at_client))
            self.count("cache Tessera", site.client, self.size, lambda: curl(*options, url, through=site.at_client))

    def download_raw(self) -> None:
        site, raw = self.site, self.images.raw
        image, copy, data = site.tessera.upload_in_pieces(raw), os.path.join(site.tessera.dir, "copy"), data_bytes(raw)
        self.count("raw download Tessera", site.client, data,
                   lambda: site.tessera.remote_command("image", "download", image, "--file", copy, through=site.at_client))
        run("cmp", raw, copy)
        keep(self.figures, "zstd raw", bytes=zstd_bytes(raw) / data)

    def run(self, peers: list[type[Peer]]) -> None:
        site, tessera = self.site, self.site.tessera
        keep(self.figures, "zstd qcow2", bytes=zstd_bytes(self.images.qcow2) / self.size)
        self.fill_cache(self.store_and_refill(tessera, site.cluster.members[2]))
        self.count("backup Tessera", site.client, self.size, lambda: tessera.remote_command(
            "backup", "create", os.path.join(tessera.dir, "backups"), "--data", "--init", through=site.at_client))
        self.put("link compressed PUT", tessera, self.images.compressed)
        self.download_raw()
        machines = [site.add_machine() for _ in range(3)]
        for peer in peers:
            with contextlib.ExitStack() as stack:
                store = peer(stack, [place(machine) for machine in machines])
                self.store_and_refill(store, machines[2])
                self.put("link compressed PUT", store, self.images.compressed)
