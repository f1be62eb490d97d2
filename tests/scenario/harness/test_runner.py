"""tests/scenario/run repeats only a test that was merely late beside others, and never counts a skip as a pass."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import lib

# Its second run passes, whatever the first one did.
TEST = """import os, lib
results = lib.Results("sample")
results.check("first", True)
if not os.path.exists("tried"):
    os.mkdir("tried")
    {}
raise SystemExit(results.close())
"""
LATE = 'results.timely("time", False)'
WRONG = 'results.equal("bytes", 1, 2)'
FINAL = {
    "a wrong result": WRONG,
    "a wrong result beside a late one": f"{LATE}; {WRONG}",
    "a result that is late and wrong": 'results.timely("time", False, right=False)',
    "a download with wrong bytes that the test ignores": f'{LATE}; lib.Reply(200, {{"Content-MD5": "0" * 32}}, b"data")',
    "an exception after the total": f"{LATE}; results.close(); 1 / 0",
    "a signal after the total": f"{LATE}; results.close(); os.kill(os.getpid(), 9)",
    "a failure before a skip": f'{WRONG}; lib.skip_rest("no")',
    "a failure that no total counts": 'lib.Results("other").equal("bytes", 1, 2)',
    "an end without a total": "raise SystemExit(0)",
}


def run(first_time, long="", beside=False):
    """Runs a copy of the runner, in a tree without a git history. It has one test, or a second one to run @beside it."""
    with tempfile.TemporaryDirectory() as root:
        folder = pathlib.Path(root, "tests", "scenario")
        (folder / "subject").mkdir(parents=True)
        (folder / "subject" / "test_sample.py").write_text(TEST.format(first_time), encoding="utf-8")
        if beside:
            (folder / "subject" / "test_other.py").write_text('print("other: 1 passed, 0 failed")', encoding="utf-8")
        (folder / "lib").symlink_to(os.path.join(lib.SCENARIOS, "lib"))
        runner = shutil.copy(os.path.join(lib.SCENARIOS, "run"), folder)
        environment = {**os.environ, "LONG": long, "TESSERA_BESIDE": "", "TESSERA_JOBS": ""}
        return subprocess.run([sys.executable, runner], cwd=root, env=environment, capture_output=True, text=True, check=False)


def main():
    results = lib.Results("runner")
    results.equal("a test that runs alone fails if it is late", run(LATE).returncode, 1)
    done = run(LATE, beside=True)
    results.equal("beside another test, its second run counts", done.stdout.splitlines()[-1], "scenarios: 2 passed, 0 failed, 0 skipped")
    results.check("the summary names it", "repeated alone: test_sample.py: time" in done.stdout)
    results.equal("it fails if it is late again", run(f'{LATE}; os.rmdir("tried")', beside=True).returncode, 1)
    done = run('results.timely("time", not os.environ.get("TESSERA_BESIDE")); os.rmdir("tried")', beside=True)
    results.equal("the second run has the limits of a test that runs alone", done.returncode, 0)
    results.equal("with LONG=1 that test runs alone, and fails", run(LATE, long="1", beside=True).returncode, 1)
    for what, statement in FINAL.items():
        results.check(f"{what} is final", "\nfailed: test_sample.py\n" in run(statement, beside=True).stdout)
    done = run('from lib import releases; releases.release()')
    results.equal("an earlier release is skipped without the history", done.stdout.splitlines()[-1], "scenarios: 0 passed, 0 failed, 1 skipped")
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
