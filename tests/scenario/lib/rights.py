"""The engine of the table of rights: what a row says, and many requests at once. Who asks about what: rights_world.py.

A table (rights_image.py, one file a service) is text. Each row is a request, the right that it needs, and what is answered to
those who have it:

    GET    /v2/images/{id}/file   | download_image | 204 not data; 403 deactivated and not admin; 200

A cell is one row, asked by one caller about one image through one host. Its expected answer follows from the rights, which are
written as Glance and Keystone publish them, and from nothing that Tessera says: who does not see the image gets 404, who lacks
the right 403. `right!` is asked before the image is looked for; who has `right?` need not see the image. The answer `-` stands
for a request that would change something: those who may make it do not try.
"""
import collections
import itertools
import json
import random
import socket
import threading
import time

Row = collections.namedtuple("Row", "request method path body headers right answers order")
Cell = collections.namedtuple("Cell", "host request expected row caller image")


# ---- what a row says ---------------------------------------------------------------------------------

def holds(rule, facts):
    return bool(eval(rule, {"__builtins__": {}}, facts))  # pylint: disable=eval-used


def lines_of(text):
    return [line for line in text.splitlines() if line.strip() and not line.startswith("#")]


class Table:
    """Rows and rights of one service. `hidden`: what is said of an image to who does not see it."""

    def __init__(self, rights, rows, hidden="404", bodies=None, headers=None):
        self.rights = {}
        for line in lines_of(rights):
            name, _, rule = line.partition("=")
            self.rights[name.strip()] = compile(rule.strip(), name.strip(), "eval")
        self.hidden, self.bodies, self.headers = hidden, bodies or {}, headers or {}
        self.rows = [self.row(line) for line in lines_of(rows)]

    def row(self, line):
        request, right, answers = (part.strip() for part in line.split("|"))
        method, path, *body = request.split()
        cases = []
        for case in answers.split(";"):
            answer, _, when = case.strip().partition(" ")
            cases.append((answer, compile(when.strip() or "True", line, "eval")))
        order = right[-1] if right[-1] in "!?" else ""
        return Row(request, method, path, self.bodies[body[0]] if body else None,
                   self.headers.get(body[0], {}) if body else {}, self.rights[right.rstrip("!?")], cases, order)

    def expected(self, row, caller, image):
        """The answer as a text: "200", or "-" for what is not to be tried."""
        if not (caller.valid and caller.passes(row)) and row.right is not self.rights.get("anybody"):
            return "401"
        facts = {**caller.facts, **(image.facts(caller) if image else {})}
        may = holds(row.right, facts)
        if image and row.order != "!" and not holds(self.rights["get_image"], facts) and not (may and row.order == "?"):
            return self.hidden
        return next(answer for answer, when in row.answers if holds(when, facts)) if may else "403"

    def cells(self, hosts, callers, images, words):
        for row in self.rows:
            asked = images if "{id}" in row.path + str(row.body) else [None]
            for image, caller in itertools.product(asked, callers):
                expected = self.expected(row, caller, image)
                if expected != "-":
                    request = encode(row, caller.token, {**words, "id": image.id if image else ""})
                    for host in hosts:
                        yield Cell(host, request, expected, row, caller, image)


def encode(row, token, words):
    """The request as it goes out; {words} are replaced in its path, its headers and the texts of its body."""
    def filled(text):
        for word, meant in words.items():
            text = text.replace("{" + word + "}", meant)
        return text

    body = json.dumps(row.body) if isinstance(row.body, (dict, list)) else row.body
    body = filled(body).encode() if isinstance(body, str) else body
    lines = [f"{row.method} {filled(row.path)} HTTP/1.1", "Host: rights"]
    lines += [f"X-Auth-Token: {token}"] if token else []
    lines += [f"{name}: {filled(value)}" for name, value in row.headers.items()]
    lines += [f"Content-Length: {len(body)}"] if body is not None else []
    return ("\r\n".join(lines) + "\r\n\r\n").encode() + (body or b"")


# ---- many requests at once ---------------------------------------------------------------------------

class Wire:
    """A kept connection to a host's plain port. Requests go out some at a time, and answers are read in order."""

    def __init__(self, port, timeout=60):
        self.port, self.timeout, self.socket, self.buffer = port, timeout, None, b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        if self.socket:
            self.socket.close()
        self.socket, self.buffer = None, b""

    def more(self):
        piece = self.socket.recv(262144)
        if not piece:
            raise ConnectionResetError("closed")
        self.buffer += piece

    def read(self, has_body=True):
        """(status, head, body). The answer to a HEAD has none, whatever length it names."""
        while b"\r\n\r\n" not in self.buffer:
            self.more()
        head, _, self.buffer = self.buffer.partition(b"\r\n\r\n")
        head = head.decode("latin-1")
        at = head.lower().find("\r\ncontent-length:")
        size = int(head[at + 17:].split("\r\n", 1)[0]) if at >= 0 and has_body else 0
        while len(self.buffer) < size:
            self.more()
        body, self.buffer = self.buffer[:size], self.buffer[size:]
        if "\r\nconnection: close" in head.lower():
            self.close()
        return int(head[9:12]), head, body

    def ask(self, requests):
        """The answers to all of them. What a closed connection left open is asked again."""
        answers, tries = [], 0
        while len(answers) < len(requests):
            try:
                if not self.socket:
                    self.socket = socket.create_connection(("127.0.0.1", self.port), timeout=self.timeout)
                    self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.socket.sendall(b"".join(requests[len(answers):]))
                while self.socket and len(answers) < len(requests):
                    answers.append(self.read(has_body=not requests[len(answers)].startswith(b"HEAD ")))
                    tries = 0
            except OSError:
                self.close()
                tries += 1
                if tries > 3:
                    raise
        return answers

    def call(self, method, path, body=None, token=None, headers=None):
        """(status, headers, JSON or None): one request by hand."""
        row = Row(path, method, path, body, headers or {}, None, None, None)
        status, head, data = self.ask([encode(row, token, {})])[0]
        fields = dict(line.split(": ", 1) for line in head.split("\r\n")[1:])
        return status, fields, json.loads(data) if data[:1] in (b"{", b"[") else None


def judge(cell, answer):
    """What a cell got, in the words of the table: of tasks also how many there are."""
    status, _, body = answer
    if status == 200 and cell.row.path == "/v2/images/{id}/tasks":
        return f"200:{len(json.loads(body)['tasks'])}"
    return str(status)


def run(cells, ports, threads=8, together=16):
    """Asks all cells; returns the wrong ones as (cell, got, body). `ports`: {host: its plain port}."""
    batches = collections.defaultdict(list)
    for cell in cells:
        batches[cell.host].append(cell)
    work = [(host, part[i:i + together]) for host, part in batches.items() for i in range(0, len(part), together)]
    random.Random(1).shuffle(work)
    wrong, lock = [], threading.Lock()

    def worker():
        wires = {host: Wire(port) for host, port in ports.items()}
        while True:
            with lock:
                if not work:
                    break
                host, batch = work.pop()
            try:
                answers = wires[host].ask([cell.request for cell in batch])
            except OSError as error:
                answers = [(0, "", repr(error).encode())] * len(batch)
            for cell, answer in zip(batch, answers):
                got = judge(cell, answer)
                if got != cell.expected:
                    with lock:
                        wrong.append((cell, got, answer[2]))
        for wire in wires.values():
            wire.close()

    pool = [threading.Thread(target=worker) for _ in range(threads)]
    for thread in pool:
        thread.start()
    for thread in pool:
        thread.join()
    return wrong


def check(results, what, cells, ports, **options):
    """One check for a part of the table. Of each row that has wrong cells, the first are told. Returns how many were asked."""
    cells, began = list(cells), time.monotonic()
    wrong = sorted(run(cells, ports, **options), key=lambda w: (w[0].row.request, w[0].caller.name, w[0].host))
    for _, group in itertools.groupby(wrong, lambda w: w[0].row.request):
        group = list(group)
        for cell, got, body in group[:3]:
            results.note(f"{cell.row.request} by {cell.caller.name} about {cell.image.name if cell.image else 'no image'} "
                         f"through {cell.host}: got {got}, expected {cell.expected} {body[:100]!r}")
        if len(group) > 3:
            results.note(f"    and {len(group) - 3} more cells of this row")
    results.check(f"{what}: {len(cells)} cells in {time.monotonic() - began:.1f} s", cells and not wrong,
                  f"{len(wrong)} are wrong" if wrong else "")
    return len(cells)
