"""The help of `tessera`: every command has a summary, described options and an example within 80 columns, and a slip gets a suggestion.
The program accepts the syntax of every example, and of every command in the manual's code blocks."""
import json
import pathlib
import re
import shlex
import tempfile

import lib
from lib import remedy

OPTION = re.compile(r"--[a-z][a-z0-9-]*")
# What is typed, the exit code, words of the answer, and words that must not be in it.
ANSWERS = (
    ("help", 0, "Maintain hosts:\n  host list", "--lose-images"),
    ("--help", 0, "Exit codes", "no command"),
    ("", 2, "Work with images:", "no command"),
    ("image --help", 0, "image set-format", "event list"),
    ("help", 0, "[OPTION]...\n\nEveryday commands:\n  status ", "no command"),
    ("disk replace --help", 0, "disk add", "image list"),
    ("cluster token make --help", 0, "cluster token create", "cluster init"),
    ("help docs/disks.md", 0, "## Replacing a failed disk", "usage: tessera"),
    ("help disks.md#compression", 0, "## Compression", "usage: tessera"),
    ("help discs.md", 2, "no page discs.md", "no command"),
    ("help ../README.md", 2, "no command", "# Tessera"),
    ("event list -h", 0, "--follow", "image list"),
    ("drain host1 --help", 0, "Examples:", "image list"),
    ("event", 2, "event list", "image list"),
    ("stauts", 2, "did you mean `status`?", "image list"),
    ("help stauts", 2, "did you mean `status`?", "image list"),
    ("imgae list", 2, "no command imgae; did you mean `image list`?", "event list"),
    ("host remvoe a", 2, "did you mean `host remove`?", "event list"),
    ("init", 2, "did you mean `cluster init`?", "event list"),
    ("host frobnicate", 2, "`help host` lists", "host rename"),
    ("list nodes", 2, "did you mean `host list`?", "event list"),
    ("cluster doctor", 2, "did you mean `doctor`?", "event list"),
    ("x" * 500, 2, "lists all commands", "did you mean"),
    ("rebalance --dryrun", 2, "did you mean --dry-run?", "event list"),
    ("image verify --all --qiuck", 2, "did you mean --quick?", "event list"),
    ("image list --limit", 2, "tessera: --limit needs a value (N)", "none.sock"),
    ("image list --limit 1 --limit 2", 2, "tessera: --limit may be given only once", "none.sock"),
    ("rebalance --dry-run=yes", 2, "tessera: --dry-run takes no value", "none.sock"),
    ("image show a -o json -o json", 2, "tessera: -o may be given only once", "is no option"),
    ("image list --name --all", 4, "warning: --name needs a value (NAME), but the option --all follows", "sage:"),
    ("user grant bob", 2, "needs --project P", "none.sock"),
    ("migrate glance --from a --jobs 0", 2, "--jobs needs a number between 1 and 32", "none.sock"),
    ("status --timeout 5s", 2, "--timeout needs --wait", "none.sock"),
    ("version", 0, "tessera ", "{"),
    ("version --json", 0, '"version"', "tessera "),
    ("--output json version", 0, '"version"', "tessera "),
    ("--json image list --name --json", 4, "none.sock", "sage:"),
    ("image list --name --output=yaml", 4, "none.sock", "json or table"),
    ("image list --name --os-cloud --output yaml", 2, "json or table", "none.sock"),
    ("version --output=yaml", 2, "json or table", "{"),
)


def too_wide(text):
    return [line for line in text.splitlines() if len(line) > 80]


def flaws(command):
    shown = remedy.tessera("help", *command["name"].split()).stdout
    described = {name for o in command["options"] if o["help"] and o["name"] in shown for name in OPTION.findall(o["name"])}
    yield from too_wide(shown)
    if not re.fullmatch(r"[A-Z].{,52}[^.]", command["help"]):
        yield "the summary must begin with a capital, and have at most 54 characters and no period"
    for name in sorted(described ^ set(OPTION.findall(command["args"]))):
        yield f"{name} must be both in the usage line and described"
    if not any(command["name"] in example and example in shown for example in command["examples"]):
        yield "it has no example"


def manual_lines():
    pages = [page for page in pathlib.Path(lib.ROOT, "docs").rglob("*.md") if page.parent.name != "adr" and page.name != "commands.md"]
    for page in [pathlib.Path(lib.ROOT, "README.md"), *sorted(pages)]:
        yield from re.findall(r"^ *(?:\$ )?(tessera [-a-z].*)", page.read_text(encoding="utf-8").replace("\\\n", " "), re.M)


def refusal(line):
    """Why the program does not understand the command in this shell line, or None. It runs in an empty directory, to which its absolute paths
    are moved, without a login and with a socket that does not exist, so that it reaches nothing."""
    typed = re.split(r" [|<>&]", re.search(r"\btessera (.*)", re.sub(r"^[^ ]*\$\((.*)\)$", r"\1", line))[1])[0]
    typed = re.sub(r"--(url|os-cloud|socket|config) \S+", "", typed)
    typed = re.sub(r"SHA256|\$SUM", "0" * 64, typed).replace("$URL", "https://host/disk.img")
    words = shlex.split(re.sub(r"\w+://[^/\s]+", "https://127.0.0.1:0", typed), comments=True)
    if words[:1] == ["doctor"] or words[:2] == ["host", "reset"]:  # they would look for this machine's own host
        words += ["--config", "none.conf"]
    with tempfile.TemporaryDirectory() as folder:
        words = [re.sub(r"^(--[a-z-]+=)?/", lambda found: f"{found[1] or ''}{folder}/", word) for word in words]
        done = remedy.tessera(*words, socket="none.sock", cwd=folder, env={"HOME": folder, "OS_CLIENT_CONFIG_FILE": "/dev/null"})
    if done.returncode < 0:
        return f"signal {-done.returncode}"
    return done.stderr if re.search("usage: |no command", done.stderr) and "not a terminal" not in done.stderr else None


def main():
    results = lib.Results("help")
    commands = json.loads(remedy.tessera("help", "--json").stdout)["commands"]
    overview = remedy.tessera("help").stdout
    results.equal("the overview fits 80 columns", too_wide(overview), [])
    results.equal("it lists each command once", [c["name"] for c in commands if len(re.findall(rf"^  {c['name']}(  |$)", overview, re.M)) != 1], [])
    results.equal("it begins with ten commands", len(overview.split("\n\n")[1].splitlines()[1:]), 10)
    found = [f"\n     {c['name']}: {flaw}" for c in commands for flaw in flaws(c)]
    results.check(f"all {len(commands)} commands are fully described", not found, "".join(found))
    for typed, code, has, lacks in ANSWERS:
        done = remedy.tessera(*typed.split(), socket="none.sock")
        said = done.stdout if code == 0 else done.stderr
        good = done.returncode == code and has in said and lacks not in said
        results.check(f"tessera {typed[:40]}", good, "" if good else f"{done.returncode} {said[:400]}")
    results.check("wrong syntax is noticed", all(map(refusal, ("tessera drain", "tessera openrc [--user U] > f", "tessera wipe"))))
    for what, lines in (("examples", {e for c in commands for e in c["examples"] if "tessera " in e}), ("manual's commands", set(manual_lines()))):
        found = [f"\n     {line}: {why}" for line in sorted(lines) if (why := refusal(line))]
        results.check(f"the {what} are understood as typed ({len(lines)})", len(lines) > 30 and not found, "".join(found))
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
