"""The commands of the manual (docs/*.md), as an operator reads them: section by section, in the order of the page.

A section begins with a heading. Its steps are the lines of its indented code blocks, and every `tessera ...` within its sentences. A line
that is only a comment is a step, too: it says what the operator does by hand. The examples with prompts and output (transcripts.py) are
no steps of their section, because they often repeat its sentences. examples() has their commands."""
import os
import re
import shlex
from typing import NamedTuple

import lib
from lib import transcripts

PLACEHOLDER = re.compile(r"\[?([A-Z]{2,})\]?(\.\.\.)?$")  # HOST, [HOST], IMAGE...


class Step(NamedTuple):
    command: str  # empty: a comment stands alone
    remark: str  # what the comment behind the command says, or the comment itself

    def words(self, values=None):
        """The command's words. @values has what stands in the place of HOST, of /srv/backups and so on."""
        known, out = values or {}, []
        for word in shlex.split(self.command):
            name = PLACEHOLDER.match(word)
            if not name:
                out.append(known.get(word, word))
            elif name.group(1) in known:
                out.append(known[name.group(1)])
            elif not word.startswith("["):
                raise lib.ClusterFailure(f"`{self.command}`: the test does not know what {word} is")
        return out


def sections(page):
    """{heading: lines} of a page, without its examples."""
    found, heading = {}, ""
    with open(os.path.join(lib.ROOT, "docs", page), encoding="utf-8") as f:
        for line in transcripts.without_examples(f.read()).splitlines():
            match = re.match(r"#+ (.*)", line)
            heading = match.group(1) if match else heading
            found.setdefault(heading, []).append(line)
    return found


def steps(lines):
    """The steps of a section's lines. A sentence may break a command over two lines."""
    found, text = [], []

    def read_text():
        found.extend(Step(" ".join(c.split()), "") for c in re.findall(r"`(tessera\s[^`]+)`", "\n".join(text)))
        text.clear()

    for line in lines:
        if line.startswith("    "):
            read_text()
            command, _, remark = line.partition("#")
            found.append(Step(command.strip(), remark.strip()))
        else:
            text.append(line)
    read_text()
    return found


def section(page, heading):
    """The steps of one section."""
    lines = next((lines for name, lines in sections(page).items() if heading in name), None)
    if lines is None:
        raise lib.ClusterFailure(f"docs/{page} has no section {heading}")
    return steps(lines)


def examples(page, heading):
    """The commands of a section's examples. The remark of each is the machine of its prompt."""
    return [Step(typed.line, typed.machine) for example in transcripts.Page(page).examples[heading] for typed in example]


def command(page, beginning):
    """The one step of a page whose command begins so."""
    every = [step for lines in sections(page).values() for step in steps(lines)]
    every += [step for heading in transcripts.Page(page).examples for step in examples(page, heading)]
    found = {step.command: step for step in every if step.command.startswith(beginning)}
    if not found:
        raise lib.ClusterFailure(f"docs/{page} has no command {beginning}")
    return min(found.values(), key=lambda step: len(step.command))
