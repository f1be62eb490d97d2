#!/usr/bin/env python3
"""Every `tessera ...` that a message, a page or a deployment file names is a command of this program, with options that it has.
The tests that produce a fault type its remedy with remedy.follow."""
import json
import os
import pathlib
import re

import lib
import remedy


def texts():
    for top in ("README.md", "conf", "deploy", "docs", "include", "src"):
        root = pathlib.Path(lib.ROOT, top)
        for path in [root] if root.is_file() else sorted(p for p in root.rglob("*") if p.is_file()):
            text = path.read_text(encoding="utf-8", errors="replace")
            if path.suffix in (".c", ".h"):  # strings and comments go on in the next line
                text = re.sub(r"\n +\*", " ", re.sub(r'"\s*\\?\n\s*"', "", text))
            yield os.path.relpath(path, lib.ROOT), text


def fault(command, usages, common):
    words = [word for word in command.split()[1:] if word != "..." and not word.startswith("-")]
    options = set(re.findall(r"(?<!\S)--[a-z][a-z-]*", command)) - common
    if not words or not re.match(r"tessera [a-z]", command):
        return None
    fitting = [args for name, args in usages.items() if name.split()[:len(words)] == words[:len(name.split())]]
    if not fitting:
        return "no such command"
    unknown = options - set(re.findall(r"--[a-z][a-z-]*", " ".join(fitting)))
    return f"no option {unknown}" if unknown else None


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
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
