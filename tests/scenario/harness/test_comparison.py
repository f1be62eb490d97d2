"""How tests/scenario/compare judges, with made-up runs: what counts as worse, what is repeated, and what an intended difference may hide."""
import dataclasses
import random

import lib
from lib import comparison, comparison_grid, comparison_sites
from lib.comparison import LATE, WORKING_TREE, Harm, VoidRun
from lib.comparison_intended import INTENDED

CELLS = {cell.name: cell for cell in (*comparison_grid.cells(), *comparison_sites.cells())}
BUSY_HOLDER = CELLS["recurring/three/host2/stall/host1/2000/4500/busy"]
STARVED_HOLDER = CELLS["recurring/three/host2/stall/host1/2000/3000/busy"]
SLOW_LINK = CELLS["recurring/three/host2/very_slow_link/host1/60000/61000/busy"]
CRASHING_HOLDER = CELLS["recurring/three/host2/crash/host1/4000/9000/idle"]
SUPERSEDED = CELLS["site/two/haproxy/superseded/stall/10000"]
LONG_CUT = CELLS["site/three/haproxy/healthy/client_link/24000"]

MOVE = Harm("move", 30, 30, "from host1 to host2")
CUT = Harm("cut upload", -4, 30.1, "another host has the address")
FAILED = Harm("failed upload", 3, 4, "no quorum")
REFUSED = Harm("failed upload", 3, 3, "503 No server is available to handle this request")
NO_CONNECTION = Harm("failed upload", 10, 10, "no connection")
LOSS = Harm("loss", 40, 50, "404")
VOID = VoidRun("it broke")


class Runs:
    """Each release has a list of outcomes, of which the last one repeats."""

    def __init__(self, new, old, cell=BUSY_HOLDER, candidate=WORKING_TREE, reference="0.9.0"):
        self.outcomes, self.asked = {candidate: new, reference: old}, []
        self.verdict = comparison.judge(cell, self.run, candidate, reference, INTENDED)

    def run(self, version, number):
        self.asked.append(version)
        outcome = self.outcomes[version][:number][-1]
        if outcome is VOID:
            raise VOID
        return outcome


def fails(new, old=(), **more):
    return bool(Runs([new], [old], **more).verdict.failure)


def what_is_worse(results):
    for harm in (MOVE, CUT, FAILED, LOSS):
        results.check(f"one {harm.kind} is worse than none", fails([harm]))
        results.check("but not worse than one", not fails([harm], [harm]))
    results.check("less harm passes", not fails([FAILED], [FAILED] * 9))
    results.check("somewhat more of a harm that both do passes", not fails([FAILED] * 9, [FAILED] * 3))
    results.check("much more of it fails", fails([FAILED] * 10, [FAILED] * 3))
    results.check("much harm of one kind hides none of another", fails([LOSS], [FAILED] * 50))
    results.check("a failure gives the counts of both releases", "cut upload: [1, 1, 1], was [0, 0, 0]" in Runs([[CUT]], [[]]).verdict.failure)


def what_is_repeated(results):
    results.equal("without harm, the reference does not run", Runs([[]], [[CUT]]).asked, [WORKING_TREE])
    results.equal("a cut transfer is tried three times", Runs([[CUT]], [[]]).asked, [WORKING_TREE, "0.9.0"] * 3)
    results.equal("a move alone five times", len(Runs([[MOVE]], [[]]).asked), 10)
    results.equal("and so is a single failed request", len(Runs([[FAILED]], [[]]).asked), 10)
    results.check("a difference that does not come again passes", not Runs([[CUT], [CUT], []], [[]]).verdict.failure)
    results.check("so does one that the reference shows later", not Runs([[CUT]], [[], [], [CUT]]).verdict.failure)
    results.check("and another kind of harm in each run", not Runs([[CUT], [LOSS], [CUT]], [[]]).verdict.failure)
    results.check("a candidate without a result fails", Runs([VOID], [[]]).verdict.failure)
    results.check("so does a cell that the reference never finishes", Runs([[CUT]], [VOID]).verdict.failure)
    results.check("one void run of the reference excuses nothing", "cut upload" in Runs([[CUT]], [VOID, []]).verdict.failure)
    results.check("and fails nothing", not Runs([[CUT]], [VOID, [CUT]]).verdict.failure)


def what_is_intended(results):
    for cell in (STARVED_HOLDER, SLOW_LINK):
        verdict = Runs([[MOVE, CUT]], [[]], cell).verdict
        results.check(f"the address may move in {cell.name}, and the verdict says why", not verdict.failure and len(verdict.intended) == 1, str(verdict))
        results.check("but not a second time", fails([MOVE, CUT, MOVE._replace(began=50, ended=50)], cell=cell))
        results.check("nor may a transfer be cut at another time", fails([MOVE, CUT._replace(ended=10)], cell=cell))
        results.check("or a request fail for another reason", fails([MOVE, CUT, FAILED._replace(ended=30)], cell=cell))
        results.check("it must stay with two hosts", fails([MOVE, CUT], cell=dataclasses.replace(cell, layout="two")))
        results.check("and on a holder that is not the victim", fails([MOVE, CUT], cell=dataclasses.replace(cell, victim="host2")))
    results.check("it must stay on a holder that runs half of the time", fails([MOVE], cell=dataclasses.replace(BUSY_HOLDER, period=4)))
    results.check("what a release has brought is not intended against that release", fails([MOVE], cell=SLOW_LINK, reference="1.0.0"))
    results.check("a holder that is back within five seconds may be hit by its next crash", not fails([NO_CONNECTION] * 9, cell=CRASHING_HOLDER))
    results.check("but it must serve in between", fails([NO_CONNECTION._replace(began=14, ended=14)], cell=CRASHING_HOLDER))
    results.check("and so must a host that got the address", fails([MOVE._replace(began=5, ended=5), NO_CONNECTION], [MOVE], cell=CRASHING_HOLDER))
    results.check("a longer crash must still cost it the address", fails([NO_CONNECTION], cell=dataclasses.replace(CRASHING_HOLDER, length=8)))
    results.check("HAProxy may refuse clients beside a superseded host", not fails([REFUSED] * 9, cell=SUPERSEDED))
    results.check("but not in a release before that change", fails([REFUSED] * 9, cell=SUPERSEDED, candidate="1.0.0"))
    results.check("nor long after the good host is back", fails([REFUSED._replace(detail=LATE + REFUSED.detail)], cell=SUPERSEDED))
    results.check("nor in a crowd", fails([REFUSED], cell=CELLS["site/two/haproxy/superseded/crowd/1000"]))
    results.check("nor in a healthy cluster", fails([REFUSED], cell=CELLS["site/two/haproxy/healthy/stall/10000"]))
    results.check("the reference's refusals hide no other failures", fails([FAILED] * 10, [REFUSED], cell=SUPERSEDED))
    results.check("HAProxy may cut the upload of a host that is unreachable for long", not fails([CUT], cell=LONG_CUT))
    results.check("but not that of another host too", fails([CUT, CUT], cell=LONG_CUT))
    results.check("nor after 13 s", fails([CUT], cell=CELLS["site/three/haproxy/healthy/client_link/13000"]))


def what_is_never_intended(results):
    draw, kinds = random.Random(1), ("loss", "outdated answer", "fencing", "no recovery", "end of a host")
    hidden = []
    for cell in CELLS.values():
        for kind in kinds:
            like = draw.choice([MOVE, CUT, FAILED, REFUSED, NO_CONNECTION])
            if not Runs([[MOVE, CUT, REFUSED, like._replace(kind=kind)]], [[]], cell).verdict.failure.count(f"{kind}: "):
                hidden.append((cell.name, kind))
    results.equal("no entry of the list hides one of the grave kinds of harm, in any cell", hidden[:3], [])


def main():
    results = lib.Results("comparison")
    for part in (what_is_worse, what_is_repeated, what_is_intended, what_is_never_intended):
        part(results)
    results.equal("each cell has a name of its own", len(CELLS), len([*comparison_grid.cells(), *comparison_sites.cells()]))
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
