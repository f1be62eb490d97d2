"""Lets MkDocs build the pages of docs/ as they are written, into a site that works without a web server."""
from __future__ import annotations

import html
import json
import logging
import pathlib
import re
from collections.abc import Iterator
from typing import Any

ITEM = re.compile(r" *(?:[*-]|\d+\.) +")
LINK_TO_SOURCE = re.compile(r"\[([^\]]*)\]\((?:\.\./)+((?:tests/|README)[^)#]*)[^)]*\)")
LINK_BY_FILE_NAME = re.compile(r"\[`?[\w/-]+\.md`?\](\(([\w./-]+\.md)[^)]*\))")
LINK = re.compile(r"\[([^\]]*)\]\(([^)]*)\)")
HEADING = re.compile(r'<h\d id="([^"]*)">(.*?)<a class="headerlink".*?</h\d>')
FIRST_CELL = re.compile(r"<tr>\s*<td[^>]*>(.*?)</td>")
sections: dict[str, list[dict[str, object]]] = {}  # what the search knows, by the URL of the page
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


def title_of(path: pathlib.Path) -> str:
    return path.read_text(encoding="utf-8").partition("\n")[0].removeprefix("# ")


def parts_in(path: pathlib.Path) -> dict[str, list[tuple[str, str]]]:
    """Reads the table whose first column is "part": the title and the target of each link, by part."""
    table = path.read_text(encoding="utf-8").partition("\n| part |")[2].partition("\n\n")[0]
    return {row.split("|")[1].strip(): LINK.findall(row) for row in table.splitlines()[2:]}


def check_readme(path: pathlib.Path, parts: dict[str, list[tuple[str, str]]]) -> None:
    """The README shows every part of the manual, but only some of its pages."""
    shown = parts_in(path)
    if list(shown) != list(parts):
        log.warning("README.md must list the parts of docs/index.md: %s", ", ".join(parts))
    for part, links in shown.items():
        for title, target in links:
            if (title, target.removeprefix("docs/")) not in parts.get(part, []):
                log.warning("README.md has [%s](%s) under \"%s\", but docs/index.md does not", title, target, part)


def on_config(config: Any) -> None:
    """The table in docs/index.md is the one map of the manual, so the menu is made from it."""
    docs = pathlib.Path(config["docs_dir"])
    parts = parts_in(docs / "index.md")
    check_readme(docs.parent / "README.md", parts)
    menu = [{part: [{title: target} for title, target in links if target.endswith(".md")]} for part, links in parts.items()]
    config["nav"] = [{"Overview": "index.md"}, *menu]


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    def with_title(link: re.Match[str]) -> str:
        target = pathlib.Path(page.file.abs_src_path).parent / link[2]
        return f"[{title_of(target)}]{link[1]}" if target.exists() else link[0]  # MkDocs reports a broken link

    markdown = LINK_TO_SOURCE.sub(r"\1 (`\2` in the source)", markdown)
    return "\n".join(four_spaces(LINK_BY_FILE_NAME.sub(with_title, markdown).splitlines()))


def plain(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<[^>]*>", "", markup)).split())


def on_page_content(content: str, page: Any, **_: Any) -> None:
    """MkDocs' own index knows neither a page's part of the manual, nor the terms that its tables explain."""
    parts = HEADING.split(content)
    background = not page.ancestors or page.ancestors[-1].title == "Internals" or page.title == "Changelog"
    sections[page.url] = [
        {"url": f"{page.url}#{anchor}", "page": plain(page.title), "title": plain(title), "text": plain(text),
         "terms": [plain(cell) for cell in FIRST_CELL.findall(text)], "first": anchor == parts[1], "background": background}
        for anchor, title, text in zip(parts[1::3], parts[2::3], parts[3::3])]


def on_nav(nav: Any, files: Any, **_: Any) -> None:
    listed = {page.file.src_uri for page in nav.pages}
    for file in files.documentation_pages():
        if file.src_uri not in listed and not file.src_uri.startswith("adr/"):
            log.warning("docs/%s is missing from the table in docs/index.md", file.src_uri)


def on_post_build(config: Any) -> None:
    """A page that is opened from the disk may load scripts, but no data and no worker. So of MkDocs' search only lunr.js stays."""
    folder = pathlib.Path(config["site_dir"], "search")
    for path in folder.iterdir():
        if path.stem != "lunr":
            path.unlink()
    index = json.dumps([section for url in sorted(sections) for section in sections[url]])
    (folder / "index.js").write_text(f"const SECTIONS = {index};\n", encoding="utf-8")
