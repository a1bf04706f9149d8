"""Turns the figures of a benchmark into tables in Markdown, and reads such tables again.

    tables.py FILE

benches/shared/figures.sh describes the file. A cell is the median of its rounds. In a column whose
heading begins with "range", it is their lowest and highest figure.
"""

import math
import re
import statistics
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

NUMBER = re.compile(r"-?\d+(\.\d*)?(e[+-]?\d+)?")

# The cells of a row by their headings.
Row = dict[str, str]


def significant_digits(value: float) -> int:
    """No benchmark repeats more exactly."""
    return 3 if abs(value) >= 1 else 2


def rounded(value: float) -> str:
    if value == 0:
        return "0"
    value = float(f"{value:.{significant_digits(value)}g}")
    decimals = significant_digits(value) - 1 - math.floor(math.log10(abs(value)))
    return f"{value:,.{max(0, decimals)}f}"


def summary(heading: str, rounds: list[str]) -> str:
    """If a round has a text instead of a figure, the cell shows that text."""
    for cell in rounds:
        if not NUMBER.fullmatch(cell):
            return cell
    figures = [float(cell) for cell in rounds]
    if heading.startswith("range"):
        return f"{rounded(min(figures))} to {rounded(max(figures))}"
    median = statistics.median(figures)
    if heading.endswith("rounds"):
        return f"{median:.0f}"
    return rounded(median)


@dataclass
class Table:
    headings: tuple[str, ...]
    # By the name of the row: the other cells of each round.
    rounds: dict[str, list[list[str]]] = field(default_factory=dict)

    def cell(self, row: str, heading: str) -> str:
        column = self.headings.index(heading) - 1
        return summary(heading, [cells[column] for cells in self.rounds[row]])

    def markdown(self) -> str:
        rows = [[row, *(self.cell(row, it) for it in self.headings[1:])] for row in self.rounds]
        columns = list(zip(*rows, strict=True))[1:]
        rules = ["--:" if any(NUMBER.match(cell) for cell in it) else "---" for it in columns]
        lines = [f"| {' | '.join(cells)} |" for cells in [list(self.headings), *rows]]
        return "\n".join([lines[0], f"|---|{'|'.join(rules)}|", *lines[1:]])


@dataclass
class Figures:
    tables: list[Table]
    remarks: list[str]

    @classmethod
    def parse(cls, text: str) -> Figures:
        """Tables with the same headings are one table, and a remark appears once."""
        tables: dict[tuple[str, ...], Table] = {}
        remarks: list[str] = []
        table = Table(())
        for kind, *cells in (line.split("\t") for line in text.splitlines()):
            if kind == "table":
                table = tables.setdefault(tuple(cells), Table(tuple(cells)))
            elif kind == "remark":
                remarks += cells
            elif kind == "row" and cells and len(cells) == len(table.headings):
                table.rounds.setdefault(cells[0], []).append(cells[1:])
            else:
                raise ValueError(f"the {kind} {cells} does not fit the headings {table.headings}")
        return cls([it for it in tables.values() if it.rounds], list(dict.fromkeys(remarks)))

    def markdown(self) -> str:
        remarks = ["\n".join(f"- {it}" for it in self.remarks)] if self.remarks else []
        return "\n\n".join([table.markdown() for table in self.tables] + remarks)


def read_rows(markdown: str) -> Iterator[Row]:
    """The rows of all tables that `Figures.markdown` has written."""
    for block in markdown.strip().split("\n\n"):
        if block.startswith("|"):
            headings, _, *rows = (line[2:-2].split(" | ") for line in block.splitlines())
            yield from (dict(zip(headings, row, strict=True)) for row in rows)


def number(cell: str) -> float | None:
    digits = cell.replace(",", "")
    return float(digits) if NUMBER.fullmatch(digits) else None


if __name__ == "__main__":
    print(Figures.parse(Path(sys.argv[1]).read_text(encoding="utf-8")).markdown())
