"""Every `tessera ...` that a message, a page or a deployment file names is a command of this program, with options that it has. And
each command of a message or of a page about trouble is typed by a scenario that brings a cluster into that state (remedy.py)."""
import ast
import json
import pathlib
import re

import lib
from lib import remedy
from lib.product_texts import LOOKING, messages, texts

# Words of texts that name a command without advising it.
MENTIONS = ("which `openstack --debug` shows", "has no effect, because", "Probably its disk is older", "this was not written by",
            "usage: tessera COMMAND", "an external Keystone manages the users", "which `tessera image servers` lists",
            "logins with this RC file will fail", "Glance has accepted %s", "this run cannot tell whether Glance")
# Remedies that in_use and lost_chunks type without remedy.follow, because one needs a Nova and the other exits with 1.
TYPED_DIRECTLY = (("`tessera image servers IMAGE`", "tessera image servers"), ("To bring the lost chunks back", "tessera image download"))
# Words of remedies that no test types, because a user of systemd sees or types them.
NEED_SYSTEMD = ("3. Read the log", "shows the exit code, and the last lines", "Correct what follows, then `", "Correct what follows, then start it", "In no cluster yet: tessera",
                "renews this file", "(PrivateTmp)", "become root, and run", "tesserad may not set addresses",
                "but it has no virtual IP", "The next try is with the first request")


def fault(line, usages, common):
    command = re.split(r" && (?!tessera)| -- ", line)[0]  # the rest has another program's options
    words = [word for word in command.split()[1:] if word != "..." and not word.startswith("-")]
    options = set(re.findall(r"(?<!\S)--[a-z][a-z-]*", command)) - common
    if not words or not re.match(r"tessera [a-z]", command):
        return None
    fitting = [args for name, args in usages.items() if name.split()[:len(words)] == words[:len(name.split())]]
    if not fitting:
        return "no such command"
    unknown = options - set(re.findall(r"--[a-z][a-z-]*", " ".join(fitting)))
    return f"no option {unknown}" if unknown else None


def calls():
    """(words, only) of each call in a scenario that types a remedy."""
    for path in sorted(pathlib.Path(lib.SCENARIOS).glob("*/*.py")):
        source = path.read_text(encoding="utf-8")
        for node in ast.walk(ast.parse(source)) if "remedy." in source else ():
            called = ast.unparse(node.func) if isinstance(node, ast.Call) else ""
            if called in ("remedy.follow", "remedy.follow_page", "remedy.mend"):
                says = ast.literal_eval(node.args[2])
                only = next((ast.literal_eval(word.value) for word in node.keywords if word.arg == "only"), ())
                yield f"<{says}>" if called == "remedy.mend" else says, only


def untyped(advice, typed):
    return [(command, text[:100]) for text in advice for command in remedy.commands(text)
            if not LOOKING.fullmatch(command) and not any(says in text and remedy.chosen([command], only) for says, only in typed)]


def check_typed(results):
    advice, typed = messages(), [*calls(), *TYPED_DIRECTLY, *((says, ()) for says in MENTIONS + NEED_SYSTEMD)]
    results.check("remedies are found", len(advice) > 80 and sum(text.startswith("<") for text in advice) > 10, str(len(advice)))
    results.equal("a remedy without a test is noticed, and so is a choice that no test takes",
                  [command for command, _ in untyped(["Run `tessera drain a`.", "Or: tessera scrub start", "`tessera a b` or `tessera c`"],
                                                     [("` or `", "tessera a")])], ["tessera drain a", "tessera scrub start", "tessera c"])
    results.equal("the words in each test fit exactly one text",
                  {says: count for says, _ in typed if (count := sum(says in text for text in advice)) != 1}, {})
    missing = untyped(advice, typed)
    results.check("a test types each remedy", not missing, "".join(f"\n     `{command}` in {text!r}" for command, text in missing))


def main():
    results = lib.Results("remedies")
    described = json.loads(remedy.tessera("--help", "-o", "json").stdout)
    usages = {c["name"]: c["args"] for c in described["commands"]}
    common = {option["name"] for option in described["options"]}
    named = {(path, command) for path, text in texts() for command in remedy.commands(text)}
    results.check("commands are found", len(named) > 100, str(len(named)))
    results.check("a wrong command and a wrong option are noticed",
                  fault("tessera host wipe", usages, common) and fault("tessera status --all", usages, common))
    results.equal("all of them exist", sorted((path, command, why) for path, command in named
                                               if (why := fault(command, usages, common))), [])
    check_typed(results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
