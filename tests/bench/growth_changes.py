"""The part of `growth` in which many clients change one image at once, through all hosts and with a webhook."""
import argparse
import concurrent.futures
import contextlib
import http.server
import threading

import measure
from growth_parts import STEP_LIMIT_S, compare, expect
from measure import lib
from lib.webhook_receiver import Receiver

CHANGES, RATIO_MAX = 360, 3


def change(client: lib.Client, image: str, number: int) -> None:
    """The record stays small, so that the size of the messages does not grow with their number."""
    if number % 2 == 0:
        expect(client.call("PUT", f"/v2/images/{image}/tags/t{number % 10}", timeout=STEP_LIMIT_S), 204)
    else:
        expect(client.patch(image, [{"op": "replace", "path": "/min_ram", "value": number}], STEP_LIMIT_S), 200)


def cost(cluster: lib.Cluster, at_once: int) -> dict[str, float]:
    names, pids, together = cluster.names(), [host["pid"] for host in cluster.hosts()], threading.Barrier(at_once)

    def change_together(number: int) -> None:
        together.wait(STEP_LIMIT_S)
        change(clients[number], image, number)

    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(lib.Client(cluster, names[n % len(names)])) for n in range(CHANGES)]
        image = clients[0].create("changed").json()["id"]
        for client in clients:
            expect(client.show(image), 200)  # it connects
        before = measure.cpu_seconds(pids)
        with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
            list(pool.map(change_together, range(CHANGES)))
        return {"changes of one image": measure.cpu_seconds(pids) - before}


def more_changes(_: argparse.Namespace) -> bool:
    Receiver.works.set()
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        with lib.Cluster(hosts=3, settings={"webhook_url": f"http://127.0.0.1:{server.server_port}/"}) as cluster:
            single, all_at_once = cost(cluster, 1), cost(cluster, CHANGES)
        server.shutdown()
    return compare(("CPU seconds", "one after the other", "at once"), single, all_at_once,
                   dict.fromkeys(single, RATIO_MAX))
