"""Lets MkDocs build the pages of docs/ as they are written, into a site that works without a web server."""
from __future__ import annotations

import logging
import pathlib
import re
from collections.abc import Iterator
from typing import Any

ITEM = re.compile(r" *(?:[*-]|\d+\.) +")
LINK_TO_SOURCE = re.compile(r"\[([^\]]*)\]\(\.\./((?:tests/|README)[^)#]*)[^)]*\)")
log = logging.getLogger("mkdocs.hooks")


def four_spaces(lines: list[str]) -> Iterator[str]:
    """The pages are CommonMark, which indents the blocks of a list's item as far as its text. Python-Markdown wants four spaces, and
    knows no fences there."""
    margins, fenced = [0], False
    for line in lines:
        indent = len(line) - len(line.lstrip())
        while line.strip() and not fenced and indent < margins[-1]:
            margins.pop()
        pad, text = "    " * (len(margins) - 1), line[margins[-1]:]
        if text.startswith("```"):
            fenced = not fenced
            yield "" if pad else text
        elif fenced:
            yield f"{pad}    {text}" if pad else text
        elif (item := ITEM.match(line)) and indent - margins[-1] < 4:
            margins.append(item.end())
            yield f"\n{pad}{text.lstrip()}"
        else:
            yield pad + text


def on_page_markdown(markdown: str, **_: Any) -> str:
    return "\n".join(four_spaces(LINK_TO_SOURCE.sub(r"\1 (`\2` in the source)", markdown).splitlines()))


def on_nav(nav: Any, files: Any, **_: Any) -> None:
    listed = {page.file.src_uri for page in nav.pages}
    for file in files.documentation_pages():
        if file.src_uri not in listed and not file.src_uri.startswith("adr/"):
            log.warning("docs/%s is missing from the navigation in tools/site/mkdocs.yml", file.src_uri)


def on_post_build(config: Any) -> None:
    """A page that is opened from the disk may load scripts, but no data."""
    folder = pathlib.Path(config["site_dir"], "search")
    index = (folder / "search_index.json").read_text(encoding="utf-8")
    for path in folder.iterdir():
        path.unlink()
    (folder / "index.js").write_text(f"const SEARCH_INDEX = {index};\n", encoding="utf-8")
