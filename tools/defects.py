"""Small defects that a source can have, for tools/mutants, and sources that hold many of them at once.

A function with defects gets a copy for each of them; the function itself calls the copy whose number is switched on. So
one build serves them all, and the functions say which defects a test comes by.
"""
from __future__ import annotations

import functools
import random
import re
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent

COMPARISONS = {" < ": " <= ", " <= ": " < ", " > ": " >= ", " >= ": " > ", " == ": " != ", " != ": " == "}
CONDITIONS = {" && ": " || ", " || ": " && "}
BOUNDS = {" + 1": "", " - 1": ""}
# What these calls do is for people who read logs or memory, for other threads, for the leak checker or for the analyzer.
UNSEEN = re.compile(r"\b(?:pthread_mutex_\w+|log_\w+|tsr_assert|metric_\w+|free|\w+_free|\w+_decref|\w+_unref|\w+_destroy|explicit_bzero|wipe"
                    r"|err_set|err_add|snprintf|vsnprintf|setname_np|status_warn|fprintf|printf|va_end|(?:__builtin_)?prefetch)\(")
# Calls that write what their first argument names and do nothing else, and calls that only look.
WRITER = re.compile(r"(?:str_copy|strcpy|memcpy|memset|json_set_\w+|json_object_del|put_(?:str|int|bool|copy|value)|le_put\w+"
                    r"|key_of_\w+|list_push|list_remove|timer_stop|\w+_init"
                    r"|loop_post|timer_start|peer_call_start|bufpool_wait|bufpool_unwait)\(")  # what these start runs later
# How much is allocated: one byte more or less is for the analyzer too.
ALLOCATION = re.compile(r"\b(?:malloc|calloc|realloc)\(.*")
LOOKS = re.compile(r"sizeof|strlen|json_(?:str|str_or|int|bool|obj|arr|array_size|object_get|array|object)|apply_time|atomic_load"
                   r"|core_(?:commit|term|state|leader|last_index)|\w+_now(?:_ms|_ns)?"
                   r"|\w+_of")
STEP = re.compile(r"^\s+(?:[a-z]\w*(?:(?:->|\.)\w+|\[[^\]]*\])* (?:=|\+=|-=|\|=) .*|\(void\)\w+\(.*\)|\w+\(.*\)|[\w>.\-]+(?:\+\+|--));$")
MINIMUM = re.compile(r"(\w[\w>.\-+ ]*) [<>] (\w[\w>.\-+ ]*) \? (?:\1 : \2|\2 : \1)\b")  # the same with <= and >=
CLAMP = re.compile(r"^\s+if \((\w[\w>.\-]*) [<>] (\w[\w>.\-]*(?:\([\w>.\-]*\))?)\) \{\n\s+(?:\1 = \2|\2 = \1);\n\s+\}$")  # and so here
# A variable of the function gets a constant. No function that is called can see that.
CONSTANT = re.compile(r"([a-z]\w*) = (?:true|false|NULL|-?\d+|[A-Z][A-Z0-9_]*|\"[^\"]*\");$")
DECLARATION = re.compile(r"^\s+(?:const |static |struct |enum |unsigned |u?int\d*_t |s?size_t |bool |int |char |void |json_t |double )")


@dataclass(frozen=True)
class Defect:
    """One changed place: lines @first .. @first + len(@old) - 1 of @path, counted from 0."""
    path: str
    first: int
    kind: str
    old: tuple[str, ...]
    new: tuple[str, ...]

    def key(self) -> str:
        """A name that stays the same when lines above change."""
        return f"{self.path}: {squeeze(self.old)} => {squeeze(self.new)}"

    def text(self) -> str:
        return f"{self.path}:{self.first + 1}: {self.kind}: {squeeze(self.old)} => {squeeze(self.new)}"


def squeeze(lines: tuple[str, ...]) -> str:
    return " ".join(" ".join(lines).split()) or "(nothing)"


def masked(text: str) -> str:
    """The text with comments, strings and characters blanked, so that positions stay the same."""
    def blank(match: re.Match[str]) -> str:
        return re.sub(r"[^\n]", "#", match.group(0))
    return re.sub(r"/\*.*?\*/|//[^\n]*|\"(?:\\.|[^\"\\\n])*\"|'(?:\\.|[^'\\\n])*'", blank, text, flags=re.DOTALL)


def replaced(line: str, code: str, table: dict[str, str]) -> list[str]:
    """The line with each single place changed that @table names and that stands in code."""
    found = []
    for old, new in table.items():
        for match in re.finditer(re.escape(old) + (r"(?![\w.])" if old in BOUNDS else ""), code):
            found.append(line[:match.start()] + new + line[match.end():])
    return found


def changes_of_line(line: str, code: str, step: bool, after: str) -> list[tuple[str, str]]:
    """(kind, changed line) for each defect that one line can have; @after are the two lines below it."""
    code = unsaid(code)
    compared = "" if CLAMP.match(f"{code}\n{after}") else MINIMUM.sub(blanked, code)
    found = [("comparison", new) for new in replaced(line, compared, COMPARISONS)]
    found += [("condition", new) for new in replaced(line, code, CONDITIONS)]
    if not DECLARATION.match(code) or "[" not in code.split("=")[0]:
        found += [("bound", new) for new in replaced(line, ALLOCATION.sub(blanked, code), BOUNDS)]
    for match in re.finditer(r"(?<![\w)])!(?=[a-z(])", code):
        found.append(("condition", line[:match.start()] + line[match.end():]))
    if re.match(r"^\s+return rv;$", code):
        found.append(("lost error", line.replace("return rv;", "return 0;")))
    if re.match(r"^\s+if \(rv != 0\) \{$", code):
        found.append(("lost error", line.replace("rv != 0", "rv != 0 && rv == 0")))
    for old, new in (("true", "false"), ("false", "true")):
        if re.search(rf"(?:= |return |, ){old}(?:;|\))", code):
            found.append(("condition", re.sub(rf"\b{old}\b", new, line, count=1)))
    if step:
        found.append(("missing step", ""))
    return found


def blanked(match: re.Match[str]) -> str:
    return "#" * len(match.group(0))


SAYS = re.compile(r"\b(?:op_fail|apply_refuse)\([^#]*(#.*)")


def unsaid(code: str) -> str:
    """Without what is only written into a sentence for people: the text of a refusal, and its numbers."""
    match = SAYS.search(code)
    return code if match is None else code[:match.start(1)] + "#" * len(match[1])


def is_step(code: str, before: str) -> bool:
    """Whether a line is a whole statement whose absence could be noticed; @before is the code above it."""
    return STEP.match(code) is not None and DECLARATION.match(code) is None and re.search(r"(?:[;{}:]|^)\s*#*$", before) is not None


def effect(line: str) -> tuple[str, str] | None:
    """What a statement writes, and all that it names; None when it calls something that may do more than that."""
    text = line.strip().removeprefix("(void)").rstrip(";")
    call = WRITER.match(text)
    if call is not None:
        arguments = text[call.end():].rstrip(")").split(", ")
        keyed = 2 if text.startswith("json_") else 3 if text.startswith("put_") else 0  # a member of an object
        target = ", ".join(arguments[:keyed]) if keyed else arguments[0].lstrip("&")
        rest = ", ".join(arguments)
    else:
        target, rest = re.split(r" (?:=|\+=|-=|\|=) |\+\+|--", text)[0].strip(), text
    others = [name for name in re.findall(r"(\w+)\(", rest) if LOOKS.fullmatch(name) is None]
    return None if others else (target, rest)


def order_matters(first: str, second: str) -> bool:
    """Two statements that only write may stand in any order, unless one names what the other writes."""
    def names(text: str, target: str) -> bool:
        code = text if '"' in target else re.sub(r'"(?:\\.|[^"\\])*"', "", text)
        return re.search(rf"(?<![\w.>]){re.escape(target)}(?!\w)", code) is not None
    for line, other in ((first, second), (second, first)):
        constant = CONSTANT.match(line.strip())
        if constant is not None and not names(other, constant[1]):
            return False
    one, two = effect(first), effect(second)
    return one is None or two is None or names(two[1], one[0]) or names(one[1], two[0])


def built(code: str) -> str:
    """The code without what is only built to show that a test notices it (TSR_DEFECT in CMakeLists.txt)."""
    lines: list[str] = []
    left_out: bool | None = None  # None: not between such lines
    for line in code.split("\n"):
        word = line.strip()
        if re.match(r"#ifn?def TSR_BREAK_", word):
            left_out = word.startswith("#ifdef")
        elif word == "#else" and left_out is not None:
            left_out = not left_out
        elif word == "#endif":
            left_out = None
        lines.append("" if left_out or re.match(r"#(?:if|el|endif)", word) else line)
    return "\n".join(lines)


def defects_of_text(path: str, text: str) -> list[Defect]:
    lines, codes = text.splitlines(), built(masked(text)).splitlines()
    found, inside, unseen = [], False, False
    for i, (line, code) in enumerate(zip(lines, codes)):
        if code.startswith(("{", "}")):  # only function bodies begin and end in the first column
            inside = code.startswith("{")
        if unseen or UNSEEN.search(code):  # up to its end
            unseen = re.search(r"[;{}]\s*#*$", code) is None
            continue
        if not inside or code.startswith("#"):
            continue
        step = is_step(code, codes[i - 1])
        found += [Defect(path, i, kind, (line,), (new,)) for kind, new in changes_of_line(line, code, step, "\n".join(codes[i + 1:i + 3]))]
        if step and is_step(codes[i + 1], code) and not UNSEEN.search(codes[i + 1]) and order_matters(line, lines[i + 1]):
            found.append(Defect(path, i, "wrong order", (line, lines[i + 1]), (lines[i + 1], line)))
    return found


@functools.cache
def text_of(path: str) -> str:
    """As it was when we first read it: people go on working, and the lines of a defect would no longer be where they were."""
    return (ROOT / path).read_text(encoding="utf-8")


def defects_of_file(path: str) -> list[Defect]:
    return defects_of_text(path, text_of(path))


# What --self-test looks at: the lines of a function, and how many defects of each kind it can have.
EXAMPLES: list[tuple[tuple[str, ...], dict[str, int]]] = [
    (("if (a < b && c) {", "}"), {"comparison": 1, "condition": 1}),
    (("x = a + 1;",), {"bound": 1, "missing step": 1}),
    (("char *text = malloc(size + 1);",), {}),
    (("out->data = malloc(size + 1);",), {"missing step": 1}),
    (("return rv;",), {"lost error": 1}),
    (("return a < b ? a : b;",), {}),
    (("if (a > limit(b->c)) {", "    a = limit(b->c);", "}"), {"missing step": 1}),
    (("if (a < b) {", "    b = a;", "} else {", "    c = 1;", "}"), {"comparison": 1, "missing step": 2}),
    (("log_info(\"x\", \"%d\", n + 1);",), {}),
    (("a = 1;", "b = 2;"), {"missing step": 2}),
    (("a = 1;", "b = a;"), {"missing step": 2, "wrong order": 1}),
    (("a = 1;", "#ifdef TSR_BREAK_X", "b = 1;", "#else", "c = 1;", "#endif"), {"missing step": 2}),
    (("put_int(a, host, \"x\", 1);", "put_str(a, host, \"y\", json_str(cmd, \"y\"));"), {"missing step": 2}),
    (("put_int(a, host, \"x\", 1);", "host_store(a, host);"), {"missing step": 2, "wrong order": 1}),
    (("op_fail(op, TSR_EINVAL, \"1 to %d\", MOST - 1);",), {"missing step": 1}),
    (("return apply_refuse(a, TSR_ENOENT, \"none: %s\", id == NULL ? \"\" : id);",), {}),
    (("why = \"the disk is slow\";", "slow = YES;"), {"missing step": 2}),
    (("note(s, status);", "rest = REST_MS;"), {"missing step": 2}),
    (("timer_stop(&l->timer);", "l->cb = cb;"), {"missing step": 2}),
    (("json_object_del(props, \"a\");", "put_str(a, props, \"b\", x);"), {"missing step": 2}),
    (("r->from = core_commit(c->core);", "r->count = 0;"), {"missing step": 2}),
    (("w->task.run = end;", "loop_post(w->loop, &w->task);"), {"missing step": 2}),
    (("k->call = (struct peer_call){.arg = k};", "peer_call_start(k->peers, &k->call);"), {"missing step": 2, "wrong order": 1}),
]


def wrong_examples() -> list[str]:
    problems = []
    for lines, wanted in EXAMPLES:
        kinds = [d.kind for d in defects_of_text("example.c", "\n".join(["void f(void)", "{", *("    " + line for line in lines), "}", ""]))]
        found = {kind: kinds.count(kind) for kind in kinds}
        if found != wanted:
            problems.append(f"{' '.join(lines)} has the defects {found}, not {wanted}")
    return problems


def choose(folders: list[str], seed: int) -> list[Defect]:
    """All defects of the folders (or files) in a random order, the kinds and files taking turns."""
    source = random.Random(seed)
    heaps: dict[tuple[str, str], list[Defect]] = {}
    for folder in folders:
        base = ROOT / "src" / folder
        for path in [base] if base.is_file() else sorted(base.rglob("*.c")):
            for defect in defects_of_file(str(path.relative_to(ROOT))):
                heaps.setdefault((defect.kind, folder), []).append(defect)
    for heap in heaps.values():
        source.shuffle(heap)
    order: list[Defect] = []
    while heaps:
        turn = sorted(heaps)
        source.shuffle(turn)
        for name in turn:
            order.append(heaps[name].pop())
            if not heaps[name]:
                del heaps[name]
    return order


# ---- sources with defects ----------------------------------------------------------------------------

SWITCH_H = """#ifndef TESSERA_BASE_MUTANT_H
#define TESSERA_BASE_MUTANT_H
extern int tsr_mutant_on;
extern unsigned char *tsr_mutants_met;
static inline int tsr_mutant(int number)
{
    tsr_mutants_met[number] = 1;
    return tsr_mutant_on == number;
}
#endif
"""
# The file is shared memory, so that it also tells of processes that are killed.
SWITCH_C = """#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>
#include "tessera/base/mutant.h"
static unsigned char none[65536];
int tsr_mutant_on = -1;
unsigned char *tsr_mutants_met = none;
__attribute__((constructor)) static void mutant_init(void)
{
    const char *on = getenv("TSR_MUTANT"), *met = getenv("TSR_MUTANTS_MET");
    int fd = met != NULL ? open(met, O_RDWR | O_CLOEXEC) : -1;
    void *shared = fd >= 0 ? mmap(NULL, sizeof none, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) : MAP_FAILED;
    tsr_mutants_met = shared != MAP_FAILED ? shared : none;
    if (fd >= 0) {
        close(fd); /* tests count what is open */
    }
    tsr_mutant_on = on != NULL ? atoi(on) : -1;
}
"""
MET_SIZE = 65536


@dataclass(frozen=True)
class Function:
    """Lines @head .. @brace - 1 declare it, its body begins in @brace and ends in @end."""
    head: int
    brace: int
    end: int


def function_at(lines: list[str], at: int) -> Function:
    brace = next(i for i in range(at, -1, -1) if lines[i].startswith("{"))
    end = next(i for i in range(at, len(lines)) if lines[i].startswith("}"))
    head = brace
    while head > 0 and lines[head - 1] and not re.search(r"^[}#]|;$|\*/$", lines[head - 1]):
        head -= 1
    return Function(head, brace, end)


def call_of(declaration: str) -> tuple[str, str, bool] | None:
    """(name, arguments as they are passed on, whether it returns something), or None where they cannot be."""
    match = re.match(r"([^(]*?)(\w+)\((.*)\)$", " ".join(declaration.split()))
    if match is None or "..." in match[3]:
        return None
    names = []
    for part in re.split(r",(?![^()]*\))", match[3]):
        name = re.search(r"\(\*(\w+)\)", part) or re.search(r"(\w+)(?:\[.*\])?$", part.strip())
        if name is None:
            return None
        names += [] if part.strip() == "void" else [name[1]]
    return match[2], ", ".join(names), re.sub(r"\b(?:static|inline)\b", "", match[1]).strip() != "void"


def source_with(path: str, defects: dict[int, Defect]) -> str:
    """The text of @path with a copy of its function for each numbered defect; what cannot be copied stays away."""
    lines = text_of(path).splitlines()
    functions: dict[Function, list[int]] = {}
    for number, defect in defects.items():
        functions.setdefault(function_at(lines, defect.first), []).append(number)
    out = ['#include "tessera/base/mutant.h"', f'#line 1 "{path}"']
    at = 0
    for function, numbers in sorted(functions.items(), key=lambda item: item[0].head):
        out += lines[at:function.head]
        at = function.head
        declaration = "\n".join(lines[function.head:function.brace])
        call = call_of(declaration)
        if call is None:
            continue
        name, arguments, returns = call
        out += [declaration + ";"] if declaration.startswith("static") else []
        switches = ""
        for number in numbers:
            defect, body = defects[number], lines[function.brace:function.end + 1]
            first = defect.first - function.brace
            body[first:first + len(defect.old)] = defect.new
            copy = re.sub(rf"\b{name}\(", f"{name}_m{number}(", declaration.removeprefix("static "), count=1)
            out += [f'#line {function.head + 1} "mutant-{number}"', "static " + copy, *body]
            passed = f"{name}_m{number}({arguments})"
            switches += f" if (tsr_mutant({number})) {{ {f'return {passed};' if returns else f'{passed}; return;'} }}"
        out += [f'#line {function.head + 1} "{path}"', declaration, "{" + switches]
        at = function.brace + 1
    return "\n".join(out + lines[at:]) + "\n"


def can_be_copied(defect: Defect) -> bool:
    lines = text_of(defect.path).splitlines()
    function = function_at(lines, defect.first)
    return call_of("\n".join(lines[function.head:function.brace])) is not None
