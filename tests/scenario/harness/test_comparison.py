"""How tests/scenario/compare judges, with made-up runs: what counts as worse, what is repeated, and what an intended difference may hide."""
import random

import lib
from lib import comparison, comparison_grid, comparison_sites
from lib.comparison import WORKING_TREE, Harm, VoidRun
from lib.comparison_intended import INTENDED, Intended

CELLS = {cell.name: cell for cell in (*comparison_grid.cells(), *comparison_sites.cells())}
BUSY_HOLDER = CELLS["recurring/three/host2/stall/host1/2000/4500/busy"]
SLOW_LINK = CELLS["recurring/three/host2/very_slow_link/host1/60000/61000/busy"]

MOVE = Harm("move", 30, 30, "from host1 to host2")
CUT = Harm("cut upload", -4, 30.1, "another host has the address")
FAILED = Harm("failed upload", 3, 4, "no quorum")
REFUSED = Harm("failed upload", 3, 3, "503 No server is available to handle this request")
NO_CONNECTION = Harm("failed upload", 10, 10, "no connection")
LOSS = Harm("loss", 40, 50, "404")
VOID = VoidRun("it broke")
# A made-up entry for the list of intended differences.
FIRST_MOVE = Intended("the address moves off a slow link", ("2.1.0",), lambda cell, harms: [MOVE] if cell == SLOW_LINK and MOVE in harms else [])


class Runs:
    """Each release has a list of outcomes, of which the last one repeats."""

    def __init__(self, new, old, cell=BUSY_HOLDER, candidate=WORKING_TREE, reference="2.0.0"):
        self.outcomes, self.asked = {candidate: new, reference: old}, []
        self.verdict = comparison.judge(cell, self.run, candidate, reference, [*INTENDED, FIRST_MOVE])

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
    results.equal("a cut transfer is tried three times", Runs([[CUT]], [[]]).asked, [WORKING_TREE, "2.0.0"] * 3)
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
    verdict = Runs([[MOVE]], [[]], SLOW_LINK).verdict
    results.equal("an intended harm passes", verdict.failure or None, None)
    results.equal("and the verdict names its entry", verdict.intended, {FIRST_MOVE.title})
    results.check("a second harm of its kind fails", fails([MOVE, MOVE._replace(began=50, ended=50)], cell=SLOW_LINK))
    results.check("so does another kind beside it", fails([MOVE, CUT], cell=SLOW_LINK))
    results.check("what a release has brought is not intended against that release", fails([MOVE], cell=SLOW_LINK, reference="2.1.0"))
    results.check("nor in a candidate before it", fails([MOVE], cell=SLOW_LINK, candidate="2.0.1"))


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
