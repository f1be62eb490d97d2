"""Runs the command at a terminal, and answers its question."""
import contextlib
import dataclasses
import os
import pty
import subprocess

import lib

PROMPTS = (b"[y/N] ", b"Type yes")


@dataclasses.dataclass
class Talk:
    code: int
    question: str  # standard error up to the prompt, or "" if the command has not asked
    later: str     # the rest of standard error
    output: str


def answer(words, reply, meanwhile=lambda: None, through=(), **options):
    """Only standard input is the terminal, so the test sees which stream has what. meanwhile() runs while the question is open.
    @through is a program that starts the command."""
    keyboard, terminal = pty.openpty()
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, keyboard)
        stack.callback(os.close, terminal)
        command = stack.enter_context(subprocess.Popen(["timeout", "--foreground", "90", *through, os.path.join(lib.BIN, "tessera"), *words],
                                                       stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options))
        before = b""
        while not any(prompt in before for prompt in PROMPTS) and (more := os.read(command.stderr.fileno(), 4096)):
            before += more
        asked = any(prompt in before for prompt in PROMPTS)
        if asked:
            meanwhile()
            os.write(keyboard, reply.encode() + b"\n")
        output, rest = command.communicate()
    return Talk(command.returncode, before.decode() if asked else "", (rest if asked else before + rest).decode(), output.decode())
