"""The examples of the manual: blocks marked `console`, in which a prompt names the machine, and the command's output follows.

    ```console
    host1# tessera host maintenance host2 off
    Host host2 is back in service.
    ```

Output is compared apart from ids, times and sizes. A line `...` stands for any number of lines, such as those of a command's progress."""
import dataclasses
import pathlib
import re
import textwrap

import lib

BLOCK = re.compile(r"^( *)```console\n(.*?)^\1```\n", re.M | re.S)
PROMPT = re.compile(r"([a-z]+\d*)[#$] (.*)")
GAP = "..."
TOKEN = re.compile(r"^([\w.:-]{24})[\w.:=-]{100,}$", re.M)  # a page shows only the beginning of a join token
PROGRESS = re.compile(r"(^\d+ images? left, .*\n)+", re.M)

# What differs from one run to the next, and the word that takes its place in a comparison.
VARYING = [(re.compile(pattern, re.M), word) for pattern, word in (
    (r"^[\w.:-]{24}\.\.\.$", "TOKEN"),
    (r"^On this machine, .*", "HASHING"),  # what the doctor says of the processor
    (r"(?<=password of user admin: )\S+", "PASSWORD"),
    (r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b[0-9a-f]{12,}\b|\b([0-9A-F]{2}:){31}[0-9A-F]{2}\b", "ID"),
    (r"(\b[A-Z][a-z]{2} )?\d{4}-?\d\d-?\d\d([T -]\d\d:?\d\d(:?\d\d)?(\.\d+)?( UTC|Z)?)?", "TIME"),
    (r"\b\d+(\.\d+)? ?(ms|s|min|h|seconds?|minutes?|hours?|days?)\b", "DURATION"),
    (r"\b\d+(\.\d+)? ?([KMGT]i?B|B|bytes)\b|\b\d+(\.\d+)? ?%", "SIZE"),
    (r"^(host\d +[a-z-]+) +(SIZE|-) .* (/\S+)$", r"\1 SIZES \3"),  # a row of `disk list`
    (r"\d+ replicas? \(SIZE\) (is|are)", "SIZE"),  # what a drain moves
    (r"\b(index|term|epoch|applied|recover|line) \d+", r"\1 NUMBER"),
    (r"(?<![\d.])\d+\.\d+\.\d+(?!\.?\d)", "VERSION"),
)]


@dataclasses.dataclass
class Command:
    machine: str
    line: str
    output: list[str]
    at: int  # the index of its prompt among the lines of the page
    indent: str


def without_examples(text):
    """Other blocks of this kind have no prompts with a machine, and stay."""
    return BLOCK.sub(lambda block: "" if is_example(block) else block[0], text)


def is_example(block):
    return PROMPT.match(block[2].lstrip()) is not None


def comparable(lines):
    """Columns are as wide as their contents, so spaces do not count either."""
    text = "\n".join(lines)
    for pattern, word in VARYING:
        text = pattern.sub(word, text)
    return "".join(" ".join(line.split()) + "\n" for line in text.splitlines())


def agree(shown, printed):
    pattern = "".join(r"(.*\n)*" if line == GAP else re.escape(line + "\n") for line in comparable(shown).splitlines())
    return re.fullmatch(pattern, comparable(printed)) is not None


def as_shown(output):
    """The lines that a terminal has after a command, whose questions were answered with yes."""
    output = PROGRESS.sub(f"{GAP}\n", TOKEN.sub(r"\1...", re.sub(r"\[y/N\] |Type yes to [a-z ]+: ", r"\g<0>yes\n", output)))
    return [line.rstrip() for line in output.rstrip().splitlines()]


def with_gaps(shown, printed):
    """@printed, shortened as @shown is. It keeps as many lines before the first gap and after the last one."""
    if GAP not in shown or GAP in printed:
        return printed
    head, tail = shown.index(GAP), shown[::-1].index(GAP)
    return printed if head + tail > len(printed) else [*printed[:head], GAP, *printed[len(printed) - tail:]]


class Page:
    """A page's examples, by the heading above them."""

    def __init__(self, name):
        self.name, self.path = name, pathlib.Path(lib.ROOT, "docs", name)
        self.text = self.path.read_text(encoding="utf-8")
        self.examples, self.new_output = {}, []
        for block in filter(is_example, BLOCK.finditer(self.text)):
            prose = re.sub(r"```.*?```", "", self.text[:block.start()], flags=re.S)
            self.examples.setdefault(re.findall(r"^#+ (.*)", prose, re.M)[-1], []).append(self.commands(block))

    def commands(self, block):
        found, first = [], self.text.count("\n", 0, block.start(2))
        for at, line in enumerate(textwrap.dedent(block[2]).splitlines(), first):
            if prompt := PROMPT.fullmatch(line):
                found.append(Command(prompt[1], prompt[2], [], at, block[1]))
            else:
                found[-1].output.append(line)
        return found

    def replace_output(self, command, printed):
        self.new_output.append((command, with_gaps(command.output, printed)))

    def save(self):
        if not self.new_output:
            return
        if self.path.read_text(encoding="utf-8") != self.text:
            raise lib.ClusterFailure(f"docs/{self.name} was edited during the run, so it is left as it is")
        lines = self.text.splitlines()
        for command, output in sorted(self.new_output, key=lambda change: -change[0].at):
            lines[command.at + 1:command.at + 1 + len(command.output)] = [(command.indent + line).rstrip() for line in output]
        self.path.write_text("\n".join(lines) + "\n", encoding="utf-8")
