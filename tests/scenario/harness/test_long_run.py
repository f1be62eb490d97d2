"""tools/test --long remembers its results while the sources stay the same, keeps to its minutes, and gives the gate each seed that has failed."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import lib

# It stands in for the parts, which take hours. The files `fail` and `crash` name a part that fails, and one during which the run is killed.
PARTS = """#!/bin/sh
set -u
[ "${2:-}" != --list ] || exec echo "$3one"
echo "$*" >>build/calls
[ "$*" != "$(cat build/crash)" ] || kill -9 $PPID
[ "$*" = "$(cat build/fail)" ] || exit 0
echo "seed 77 FAILED" >"$TESSERA_TEST_LOG"
exit 1
"""
PASSES = 'print("sample: 1 passed, 0 failed")'
SCENARIOS = {"gated": PASSES, "left": PASSES, "slow": f"LONG_ONLY = True\nimport os\nassert os.environ['LONG']\n{PASSES}",
             "helped": f"from lib import helper\n{PASSES}", "unable": 'print("SKIP no mounts")\nraise SystemExit(77)'}
FILES = {"tools/test": PARTS, "src/fence.c": "", "tests/scenario/gate.txt": "gated helped # left\n",
         "tests/scenario/lib/__init__.py": "", "tests/scenario/lib/helper.py": "LONG = 1", "tests/sim/failed_seeds.txt": "", "build/fail": "", "build/crash": "",
         **{f"tests/scenario/subject/test_{name}.py": text for name, text in SCENARIOS.items()}}


class Tree:
    def __init__(self, folder):
        self.root = pathlib.Path(folder)
        for path, text in FILES.items():
            self.write(path, text)
        for path in "tools/long-run", "tests/scenario/run":
            shutil.copy(os.path.join(lib.ROOT, path), self.root / path)
        subprocess.run(["git", "init", "-q"], cwd=self.root, capture_output=True, check=True)
        self.commit()

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text, encoding="utf-8")
        (self.root / path).chmod(0o755)

    def read(self, path):
        return (self.root / path).read_text(encoding="utf-8")

    def commit(self):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false", "commit", "-q",
                        "--allow-empty", "-m", "a step"], cwd=self.root, check=True)

    def run(self, *words):
        """The exit code, the output, and the parts that it has called."""
        self.write("build/calls", "")
        done = subprocess.run([self.root / "tools/long-run", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, done.stdout, self.read("build/calls").splitlines()

    def records(self):
        return json.loads(self.read("build/long/results.json"))["records"]


def resume(tree, results):
    code, said, first = tree.run("--minutes", "0.5")
    results.equal("an item that may take longer than the limit runs alone", (code, len(first), len(tree.records())), (3, 1, 1))
    pair = next(word for word in said.split() if word.startswith("pair/"))
    tree.write("build/fail", f"--long {pair}")
    tree.write("build/crash", "--long tsan")
    _, _, calls = tree.run()
    results.check("the next call continues with the same seeds", first[0] not in calls and f"--long {pair}" in calls)
    tree.write("build/crash", "")
    code, said, calls = tree.run()
    results.equal("after a crash it begins with the item that was running", (code, calls[0]), (1, "--long tsan"))
    results.equal("a seed that failed twice joins the gate once", tree.read("tests/sim/failed_seeds.txt"), "--seed 77 --pair\n")
    results.equal("each scenario runs in the forms that the gate lacks",
                  {name: record["result"] for name, record in tree.records().items() if name.startswith(("short/", "long/"))},
                  {"short/left": "passed", "short/unable": "skipped", "long/slow": "passed", "long/helped": "passed"})
    code, said, calls = tree.run("--status")
    results.check("the status lists what failed or was skipped", f"failed: {pair}" in said and "SKIP no mounts" in said and not calls)

    tree.write("build/fail", "")
    tree.commit()
    before = tree.records()
    code, said, _ = tree.run()
    results.equal("after a commit that leaves the sources alone, the gate and the failed and skipped items run again",
                  {name for name, record in tree.records().items() if record != before[name]}, {pair, "gate", "short/unable"})
    results.equal("a skip is no pass", code, 3)
    for changed in "src/fence.c", "include/new.h":
        tree.write(changed, "a change that is not committed")
        results.check(f"a change of {changed} voids every result", "\nitems: 0 passed, 0 failed, 0 skipped," in tree.run("--status")[1])
        results.equal("and an item runs again", tree.run("--only", "mix")[::2], (0, ["--long mix"]))
    results.equal("--again repeats an item", tree.run("--again", "mix", "--only", "mix")[::2], (0, ["--long mix"]))
    results.equal("a pattern without items is refused", tree.run("--again", "mxi")[::2], (2, []))
    results.check("a new run draws new seeds", any(tree.run("--new", "--minutes", "0.5", "--only", "seeds/*")[2] != first for _ in range(2)))
    results.check("and has forgotten the results", "gate" not in tree.records())


def main():
    results = lib.Results("long_run")
    with tempfile.TemporaryDirectory() as folder:
        resume(Tree(folder), results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
