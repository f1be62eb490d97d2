"""The differences between releases that are intended (docs/internals/comparison.md).

Each one accounts for single harms in a run, never for a whole cell, so that a regression beside it still shows. It applies only
between a reference before one of its releases and a candidate from that release on. The changelog of that release must name it."""
import dataclasses
import math
import typing

from lib.comparison import LATE

CUT_BY_A_MOVE = ("another host has the address", "its host has reset the connection")  # as tests/sim/visits.c words it
HANDOVER_S = 5  # from the end of one host's connections until the next one has the address
NO_SERVER = "No server is available"  # HAProxy's own 503


@dataclasses.dataclass(frozen=True)
class Intended:
    title: str
    releases: tuple[str, ...]
    explains: typing.Callable  # (cell, harms) -> those of them that it accounts for


def has_three_voters(cell):
    return cell.layout in ("three", "witness")


def move_off_the_victim(cell, harms):
    """The first move, if it takes the address from the victim, and the connections that it cuts."""
    move = next((harm for harm in harms if harm.kind == "move"), None)
    if move is None or not move.detail.startswith(f"from {cell.victim} "):
        return []
    cut = [harm for harm in harms if harm.kind.startswith(("cut", "failed")) and harm.detail in CUT_BY_A_MOVE]
    return [move, *(harm for harm in cut if harm.began <= move.ended and abs(harm.ended - move.ended) <= HANDOVER_S)]


def slow_link(cell, harms):
    """The address must stay while the round trips take less than a second. A move of the lead alone is no harm."""
    return move_off_the_victim(cell, harms) if cell.trouble == "very_slow_link" and has_three_voters(cell) else []


def starved_holder(cell, harms):
    return move_off_the_victim(cell, harms) if cell.trouble == "stall" and cell.length > cell.period / 2 and has_three_voters(cell) else []


def longer_patience(cell, harms):
    """A holder without long transfers is waited for five seconds instead of three. Clients outwait a later move, so that is no harm.
    But a holder that is back in between now keeps the address, and refuses connections again during its next crash."""
    if cell.trouble != "crash" or cell.victim != "host1" or cell.long_transfers or not 3 <= cell.length < 5 or not has_three_voters(cell):
        return []
    moved = min((harm.ended for harm in harms if harm.kind == "move"), default=math.inf)
    refusals = [harm for harm in harms if harm.kind.startswith("failed") and harm.detail == "no connection"]
    return [harm for harm in refusals if cell.period <= harm.began < moved and harm.began % cell.period < cell.length]


def unreachable_host(cell, harms):
    """The victim has one long transfer of either kind, and the requests that were sent to it before its checks failed."""
    if cell.entry != "haproxy" or cell.trouble != "client_link" or cell.length < 19:
        return []
    transfers = [next((harm for harm in harms if harm.kind == kind), None) for kind in ("cut download", "cut upload")]
    return [*filter(None, transfers), *(harm for harm in harms if harm.kind in ("failed download", "failed upload") and harm.began <= 0 and harm.ended >= 18)]


def refusal_beside_a_superseded_host(cell, harms):
    """While the host that has taken over is away, and until HAProxy's checks have seen it return."""
    if cell.entry != "haproxy" or cell.state != "superseded" or cell.trouble not in ("stall", "crash", "restart", "client_link"):
        return []
    refusals = [harm for harm in harms if harm.kind.startswith("failed") and NO_SERVER in harm.detail]
    return [harm for harm in refusals if harm.ended >= 0 and not harm.detail.startswith(LATE)]


# Since 1.1.0, HAProxy also waits 30 minutes instead of 6 for the reply to an upload. That needs no entry, because no client here waits so long.
INTENDED = [
    Intended("the address moves off a slow link", ("1.0.0",), slow_link),
    Intended("the address moves off a holder that runs less than half of the time", ("1.0.0", "1.1.0"), starved_holder),
    Intended("failover waits five seconds for every holder", ("1.1.0",), longer_patience),
    Intended("HAProxy ends a connection to a host that is unreachable for 19 s", ("1.0.0",), unreachable_host),
    Intended("HAProxy refuses clients rather than use a superseded host", ("1.1.0",), refusal_beside_a_superseded_host),
]
