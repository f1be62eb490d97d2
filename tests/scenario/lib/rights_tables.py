"""All tables of rights, and the checks that run them with either identity service."""
import itertools
import re
import time

import lib
from lib import rights, rights_identity, rights_image, rights_metadefs, rights_tessera, rights_world

# One file a service: each has a TABLE, whose rows without {id} need no image.
SERVICES = (rights_image, rights_metadefs, rights_identity, rights_tessera)
TABLES = tuple(service.TABLE for service in SERVICES)
ROUTE = re.compile(r'\{HTTP_METHOD_(\w+),\s*(\w+\b)?\s*(?:"([^"]*)")?,')
PREFIXES = {"NS": rights_metadefs.ALL, "V3": rights_identity.V3}


def embedded(cluster):
    """The Identity API of the first host."""
    wire = rights.Wire(cluster.base + 300)
    return rights_world.Directory(lambda method, path, body, token, headers: rights.Wire(wire.port).call(
        method, "/identity/v3" + path, body, token, headers), cluster.token(cluster.names()[0]))


def drawn(world, cells, most):
    cells = list(cells)
    return cells if lib.LONG or len(cells) <= most else world.random.sample(cells, most)


def table_cells(world, hosts, images, most, tables=TABLES):
    """Drawn from each table by itself, as the one without images has far fewer cells."""
    return [cell for t in tables for cell in drawn(world, t.cells(hosts, world.everybody(), images, world.words), most)]


def check_lists(results, world, hosts):
    """Each image is on the pages on which the caller may see it, and on no other."""
    began, wrong, count = time.monotonic(), [], 0
    callers = [c for c in world.callers.values() if c.valid and (c.facts["reader"] or c.facts["admin"])]
    for host, (query, rule) in itertools.product(hosts, rights_image.lists()):
        with rights.Wire(world.ports[host]) as wire:
            for caller in callers:
                page = {i["id"] for i in wire.call("GET", f"/v2/images?{query}", token=caller.token)[2]["images"]}
                for image in world.images:
                    count += 1
                    if rights.holds(rule, {**caller.facts, **image.facts(caller)}) != (image.id in page):
                        wrong.append(f"GET /v2/images?{query} by {caller.name} through {host}: {image.name} "
                                     f"{'is' if image.id in page else 'is not'} there")
    for line in wrong[:12]:
        results.note(line)
    results.check(f"lists: {count} cells in {time.monotonic() - began:.1f} s", not wrong, f"{len(wrong)} are wrong" if wrong else "")
    return count
