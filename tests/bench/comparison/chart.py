"""A bar chart as SVG. It has a background of its own, so that it can be read on a dark page too."""
from collections.abc import Iterator, Sequence
from typing import NamedTuple
from xml.sax.saxutils import escape

MARGIN, PANEL_WIDTH, NAME_WIDTH, BAR_WIDTH, ROW_HEIGHT, TITLE_HEIGHT = 20, 420, 164, 200, 24, 44
OURS, OTHERS, TEXT, FAINT = "#2c4b9a", "#aab4b8", "#1b2225", "#566368"


class Bar(NamedTuple):
    name: str
    median: float
    low: float
    high: float


class Panel(NamedTuple):
    title: str
    bars: Sequence[Bar]  # the first one is Tessera's


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {style}>{escape(words)}</text>'


def panel_elements(panel: Panel, left: int, top: int, most: float) -> Iterator[str]:
    yield text(left, top + 14, panel.title, 'font-weight="600"')
    for number, bar in enumerate(panel.bars):
        x, y = left + NAME_WIDTH, top + 26 + number * ROW_HEIGHT
        median, low, high = (BAR_WIDTH * value / most for value in (bar.median, bar.low, bar.high))
        yield text(left, y + 13, bar.name)
        yield f'<rect x="{x}" y="{y}" width="{median:.1f}" height="16" fill="{OURS if bar.name.startswith(panel.bars[0].name) else OTHERS}"/>'
        yield f'<path d="M{x + low:.1f} {y + 4}v8m0 -4H{x + high:.1f}m0 -4v8" fill="none" stroke="{TEXT}"/>'
        yield text(x + high + 6, y + 13, f"{bar.median:,.0f}")


def draw(rows: Sequence[Sequence[Panel]], caption: Sequence[str]) -> str:
    """The panels of a row share one scale, which begins at zero."""
    elements, top = [], MARGIN
    for row in rows:
        most = max(bar.high for panel in row for bar in panel.bars)
        for column, panel in enumerate(row):
            elements += panel_elements(panel, MARGIN + column * PANEL_WIDTH, top, most)
        top += TITLE_HEIGHT + ROW_HEIGHT * max(len(panel.bars) for panel in row)
    for line in caption:
        elements.append(text(MARGIN, top + 8, line, f'font-size="12" fill="{FAINT}"'))
        top += 17
    width, height = 2 * MARGIN + PANEL_WIDTH * max(map(len, rows)), top + MARGIN // 2
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
                      f'font-family="system-ui, sans-serif" font-size="13" fill="{TEXT}">',
                      f'<rect width="{width}" height="{height}" rx="6" fill="#fff"/>', *elements, "</svg>\n"])
