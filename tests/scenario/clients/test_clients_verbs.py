"""Every verb of the stock openstack and glance clients, against three hosts behind one address, with Tessera's own
identity. With LONG=1 each command is a process of its own, as a user runs it."""
import os

import lib
from lib import clients, importing, verbs_openstack
from lib.verbs import drive_both


def main():
    origin = importing.serve(importing.Source)
    with clients.Relay() as relay:
        def body(cluster, results):
            relay.spread_over(cluster)
            # Each client has projects of its own, so that lists hold what it made.
            drive_both(results, origin, verbs_openstack.run, lambda title: clients.embedded_cloud(
                cluster, relay.url, os.path.join(cluster.dir, title), title + "-"))

        settings = {**importing.SETTINGS, "public_endpoint": relay.url, "import_ports": f"80, 443, {origin}",
                    "show_multiple_locations": "yes"}
        return lib.run_test("clients_verbs", body, settings=settings)


if __name__ == "__main__":
    raise SystemExit(main())
