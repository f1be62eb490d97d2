"""Types the commands that a message or a page names, in its order and as they are written.

A test names the message by some of its words (`says`), or a warning by its code. It must write them, and `only`, as literals in the
call of follow, follow_page or mend, because test_remedies.py reads these calls to find remedies that no test types."""
import os
import pathlib
import pty
import re
import subprocess

import lib
from lib import manual, transcripts

PAGES = ("docs/debugging.md", "docs/recovery.md", "docs/restore.md")
PROGRAMS = r"(?:tesserad?|openstack|systemctl|journalctl|chmod|chown)"
COMMAND = re.compile(rf"`({PROGRAMS}\s[^`]+)`|(?:: |\(|^|  )((?:tessera|chmod|chown) [-\w][^`\n()\x22,]*)", re.M)


def run(program, *words, **options):
    """The finished process, with its output as text."""
    path = os.path.join(lib.BIN, program) if program.startswith("tessera") else program
    return subprocess.run([path, *map(str, words)], capture_output=True, text=True, timeout=120, check=False,
                          **{"stdin": subprocess.DEVNULL, **options})


def tessera(*words, socket=None, **options):
    return run("tessera", *(["--socket", socket] if socket else []), *words, **options)


def on(cluster, name, *words, **options):
    return tessera(*words, socket=cluster.host(name)["admin_socket"], **options)


def on_terminal(cluster, name, *words, answer=b"yes\n", **options):
    """As on(), with an operator who gives this answer to a question."""
    ours, theirs = pty.openpty()
    try:
        os.write(ours, answer)
        return on(cluster, name, *words, stdin=theirs, **options)
    finally:
        os.close(ours)
        os.close(theirs)


def commands(text):
    """A command stands in backticks, or ends a line after a colon, or is a line of code."""
    return [" ".join((quoted or bare).split()) for quoted, bare in COMMAND.findall(text)]


def passages(page):
    """The paragraphs, items of lists, rows of tables and lines of code of a page, each as one line. test_manual.py types its examples."""
    text = transcripts.without_examples(pathlib.Path(lib.ROOT, page).read_text(encoding="utf-8"))
    return [re.sub(r"\n +|\n", " ", part.strip("\n")) for part in re.split(r"\n\n|\n(?=\||\d+\. |[-*] )", text)]


def of(cluster, name, code):
    """The remedy that a host's status gives for a code, once it shows the code."""
    return lib.wait_until(lambda: next((w["remedy"] for w in (cluster.status(name) or {}).get("warnings", []) if w["code"] == code), None),
                          60, 0.2) or ""


def type_command(cluster, name, command, values):
    """A test's host is not at the default paths, so the program also gets the host's socket or its settings file.

    A test whose commands need more than that passes an object with a method type_remedy in place of the cluster."""
    if hasattr(cluster, "type_remedy"):
        return cluster.type_remedy(command)
    host = cluster.host(name)
    program, *words = manual.Step(command, "").words(values)
    if program == "tesserad":
        return run(program, *words, *([host["config_file"]] if words == ["--check-config"] else []))
    if program != "tessera":
        return run(program, *words, env=cluster.environment(name) if program == "openstack" else None)
    if words[:1] == ["volume"]:
        words += ["--config", pathlib.Path(host["config_file"]).with_name("volumes.conf")]
    return on_terminal(cluster, name, *words, *(["--config", host["config_file"]] if words == ["host", "reset"] else []))


def type_all(cluster, results, typed, name, other, values):
    """Types each command on host @name, but makes tokens on @other. A command is repeated while its refusal says so."""
    done = None
    for command in typed:
        token = command.startswith("tessera cluster token")
        if "TOKEN" in command and "TOKEN" not in values:
            values["TOKEN"] = on(cluster, other, "cluster", "token", "create").stdout.strip()

        def settled(command=command, at=other if token else name):
            nonlocal done
            done = type_command(cluster, at, command, values)
            return done.returncode == 0 or "try again" not in done.stderr
        lib.wait_at_most(settled, 30, 0.5)
        results.check(f"`{command[:80]}` works as written", done.returncode == 0, done.stderr.strip() if done.returncode else "")
        if token:
            values["TOKEN"] = done.stdout.strip()
    return done


def chosen(typed, only):
    return [command for command in typed if not only or command.startswith(only)]


def follow(cluster, results, says, text, name, other=None, only=(), **values):
    """Types the commands of @text, from the line that has the words @says; of a log, those of the last such line. @only: the
    beginnings of the commands to type, if the text offers a choice. Returns the last process."""
    entry = next((part for part in reversed(re.split(r"\n(?=\d{4}-\d\d-\d\dT)", text)) if says in part), "")
    typed = chosen(commands(entry[entry.rfind("\n", 0, entry.find(says)) + 1:]), only)
    if not typed or not all(chosen(typed, (start,)) for start in ((only,) if only and isinstance(only, str) else only)):
        raise lib.ClusterFailure(f"no remedy says {says!r} and names {only or 'a command'}: {text[-600:]}")
    return type_all(cluster, results, typed, name, other or name, values)


def follow_page(cluster, results, says, name, other=None, only=(), **values):
    """As follow(), for the passage of PAGES that has these words."""
    text = next((passage for page in PAGES for passage in passages(page) if says in passage), "")
    return follow(cluster, results, says, text, name, other, only, **values)


def mend(cluster, results, code, name, other=None, only=(), shown_by=None, **values):
    """Follows the remedy of a warning that host @name or @shown_by shows, and waits until that host shows it no more."""
    shown_by = shown_by or name
    done = follow(cluster, results, "", of(cluster, shown_by, code), name, other, only, **values)

    def gone():
        status = cluster.status(shown_by)
        if not status:
            return "not part of a cluster" in on(cluster, shown_by, "status").stderr
        return code not in {w["code"] for w in status["warnings"]}
    results.check(f"{code} is gone", lib.wait_until(gone, 60, 0.2))
    return done


def join_again(cluster, results, name, other):
    """What "join it again" means."""
    return type_all(cluster, results, ["tessera cluster token create", "tessera cluster join TOKEN"], name, other, {})
