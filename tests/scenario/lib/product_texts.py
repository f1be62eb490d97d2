"""The messages and pages in which the product gives advice."""
import os
import pathlib
import re

import lib
from lib import remedy

# These commands change nothing, so the state does not matter. test_remedies_typed.py types each of them once.
LOOKING = re.compile(r"tessera (help|--help|status|doctor|host list|disk list|cert list|job list|config list|scrub status|replica list|image show|ok-to-stop|openrc)\b.*"
                     r"|tessera image versions\b.*|tessera orphans|tessera project pairs|tesserad --check-config")
# test_help.py types the examples. test_checklist.py and test_safe_setup.py take the checklist's commands from the status.
TYPED_ELSEWHERE = ("/commands.c", "/status/setup.c")


def texts():
    for top in ("README.md", "conf", "deploy", "docs", "include", "src"):
        root = pathlib.Path(lib.ROOT, top)
        for path in [root] if root.is_file() else sorted(p for p in root.rglob("*") if p.is_file()):
            text = path.read_text(encoding="utf-8", errors="replace")
            if path.suffix in (".c", ".h"):  # strings and comments go on in the next line
                text = re.sub(r"\n +\*(?!/)", " ", re.sub(r'"\s*\\?\n\s*"', "", text))
            yield os.path.relpath(path, lib.ROOT), text


def messages():
    """The texts of the programs and the passages of remedy.PAGES that name a command. A warning's remedy begins with its code."""
    found = [passage for page in remedy.PAGES for passage in remedy.passages(page)]
    for path, text in texts():
        if path.endswith("warning_codes.h"):
            found += [f"<{code}> {advice}" for code, advice in re.findall(r'X\((\w+), \w+,[\s\\]*"[^"]*",[\s\\]*"([^"]*)",', text)]
        elif path.startswith("src/") and path.endswith((".c", ".h")) and not path.endswith(TYPED_ELSEWHERE):
            tokens = re.findall(r'''/\*.*?\*/|'(?:\\.|[^'\\])'|"((?:\\.|[^"\\])*)"''', text, re.S)
            found += [string.replace("\\n", "\n") for string in tokens]
    return sorted({text for text in found if remedy.commands(text)})
