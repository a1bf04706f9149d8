"""Draws the ratios against Kafka as an SVG: a row for each workload, on a logarithmic axis."""

import math
from dataclasses import dataclass
from html import escape
from itertools import groupby

from ratios import EFFICIENCY, RATE, Ratio, lowest
from tables import rounded

TITLE = "Thalweg's ratios against Kafka"
# All in pixels. The plot lies between LEFT and RIGHT, and leaves room for a figure on each side.
WIDTH, MARGIN, LEFT, RIGHT = 760, 16, 360, 704
TOP, ROW_HEIGHT, AXIS_HEIGHT = 88, 36, 34
# The picture has its own background, because a page's theme may differ from the system's theme.
STYLE = """\
<style>
text { font: 13px Helvetica, Arial, sans-serif; fill: #17212b }
.title { font-size: 17px; font-weight: bold }
.panel { fill: #fbfcfd; stroke: #c5ced6 }
.stripe { fill: #eef1f4 }
.grid { stroke: #c5ced6 }
.level { stroke: #17212b; stroke-width: 1.5 }
.rate { color: #1d5c8c }
.cpu { color: #a34d00 }
.rate *, .cpu * { fill: currentColor }
.range { stroke: currentColor; stroke-width: 2 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 }
  .panel { fill: #161b22; stroke: #3d4651 }
  .stripe { fill: #1f262f }
  .grid { stroke: #3d4651 }
  .level { stroke: #e6edf3 }
  .rate { color: #79bdf2 }
  .cpu { color: #ffb066 }
}
</style>"""


@dataclass(frozen=True)
class Series:
    css_class: str
    # The corners of the mark are round or square, so that the series differ without colours.
    corner_radius: int


SERIES = {RATE: Series("rate", 5), EFFICIENCY: Series("cpu", 0)}


class Axis:
    """Runs from one power of two to another, and includes 1 and all figures."""

    def __init__(self, ratios: list[Ratio]) -> None:
        figures = [0.5, 2, *(figure for ratio in ratios for figure in extent(ratio))]
        self.first = math.floor(math.log2(min(figures)))
        self.last = math.ceil(math.log2(max(figures)))

    def ticks(self) -> list[float]:
        return [2.0**exponent for exponent in range(self.first, self.last + 1)]

    def x(self, figure: float) -> int:
        share = (math.log2(figure) - self.first) / (self.last - self.first)
        return round(LEFT + share * (RIGHT - LEFT))


def extent(ratio: Ratio) -> tuple[float, float]:
    figures = [ratio.value, *(ratio.span or ())]
    return min(figures), max(figures)


def text(x: int, y: int, content: str, anchor: str = "start") -> str:
    """`y` is the middle of the letters."""
    return f'<text x="{x}" y="{y + 4}" text-anchor="{anchor}">{escape(content, False)}</text>'


def mark(series: Series, x: int, y: int) -> str:
    return f'<rect x="{x - 4}" y="{y - 4}" width="8" height="8" rx="{series.corner_radius}"/>'


def group(series: Series, *elements: str) -> str:
    return f'<g class="{series.css_class}">{"".join(elements)}</g>'


def point(ratio: Ratio, axis: Axis, y: int) -> str:
    """The figure stands on the side that points away from the line at 1."""
    series = SERIES[ratio.measure]
    elements = [mark(series, axis.x(ratio.value), y)]
    if ratio.span:
        start, end = map(axis.x, ratio.span)
        elements.append(f'<path class="range" d="M{start} {y}H{end}"/>')
    left, right = map(axis.x, extent(ratio))
    x, anchor = (left - 9, "end") if ratio.value < 1 else (right + 9, "start")
    return group(series, *elements, text(x, y, rounded(ratio.value), anchor))


def legend(ratios: list[Ratio], axis: Axis) -> list[str]:
    lines = [f'<text x="{MARGIN}" y="28" class="title">{TITLE}</text>']
    for (measure, series), x in zip(SERIES.items(), (MARGIN, MARGIN + 64), strict=True):
        lines.append(group(series, mark(series, x + 4, 48), text(x + 14, 48, measure)))
    if any(ratio.span for ratio in ratios):
        lines.append(text(MARGIN + 236, 48, "A line spans the lowest and the highest round."))
    lines.append(text(axis.x(1) - 8, TOP - 12, "← Kafka is ahead", "end"))
    lines.append(text(axis.x(1) + 8, TOP - 12, "Thalweg is ahead →"))
    return lines


def grid(axis: Axis, bottom: int) -> list[str]:
    lines = []
    for tick in axis.ticks():
        css_class, top = ("level", TOP - 20) if tick == 1 else ("grid", TOP)
        lines.append(f'<path class="{css_class}" d="M{axis.x(tick)} {top}V{bottom}"/>')
        lines.append(text(axis.x(tick), bottom + 14, f"{tick:g}", "middle"))
    return lines


def alternative_text(ratios: list[Ratio]) -> str:
    ahead = sum(ratio.value > 1 for ratio in ratios)
    return f"Chart: Thalweg is ahead of Kafka in {ahead} of {len(ratios)} ratios. {lowest(ratios)}"


def draw(ratios: list[Ratio]) -> str:
    axis = Axis(ratios)
    rows = [list(row) for _, row in groupby(ratios, lambda it: it.workload)]
    bottom = TOP + len(rows) * ROW_HEIGHT
    height = bottom + AXIS_HEIGHT
    stripes = [
        f'<rect class="stripe" x="2" y="{y}" width="{WIDTH - 4}" height="{ROW_HEIGHT}"/>'
        for y in range(TOP, bottom, 2 * ROW_HEIGHT)
    ]
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" '
        f'width="{WIDTH}" role="img">',
        f"<title>{TITLE}</title>",
        f"<desc>{escape(alternative_text(ratios), False)}</desc>",
        STYLE,
        f'<rect class="panel" x="1" y="1" width="{WIDTH - 2}" height="{height - 2}" rx="5"/>',
        *stripes,
        *legend(ratios, axis),
        *grid(axis, bottom),
    ]
    for index, row in enumerate(rows):
        middle = TOP + index * ROW_HEIGHT + ROW_HEIGHT // 2
        lines.append(text(MARGIN, middle, row[0].workload))
        offsets = (-7, 7) if len(row) == 2 else (0,)
        lines += [point(ratio, axis, middle + dy) for ratio, dy in zip(row, offsets, strict=True)]
    return "\n".join([*lines, "</svg>\n"])
