"""Reads Thalweg's ratios against Kafka from the tables of docs/reference/benchmarks.md."""

from collections.abc import Iterator
from dataclasses import dataclass

from tables import Row, number, read_rows, rounded

RATE, EFFICIENCY = "rate", "work per CPU second"
# The sections that compare with Kafka, and the prefix of their workloads.
PREFIXES = {
    "kafka": "",
    "link-bbr": "link with BBR: ",
    "own-clients": "own clients: ",
    "kafka-synced": "",
    "kafka-tls": "TLS: ",
}
# The headings of benches/peers/table.sh.
RATE_HEADING, RATE_RANGE = "Thalweg / Kafka", "range"
CPU_HEADING, CPU_RANGE = "'s CPU, ", "range of Kafka / Thalweg"


@dataclass(frozen=True)
class Ratio:
    """Above 1, Thalweg is ahead."""

    workload: str
    measure: str
    value: float
    # The lowest and the highest round, if the table has them.
    span: tuple[float, float] | None = None


def span(cell: str) -> tuple[float, float] | None:
    low, _, high = cell.partition(" to ")
    lowest, highest = number(low), number(high)
    return (lowest, highest) if lowest and highest else None


def cpu_time(row: Row, side: str) -> float | None:
    cells = [cell for heading, cell in row.items() if heading.startswith(side + CPU_HEADING)]
    return number(cells[0]) if cells else None


def row_ratios(workload: str, row: Row) -> Iterator[Ratio]:
    """A text or a zero in place of a figure gives no ratio."""
    if rate := number(row.get(RATE_HEADING, "")):
        yield Ratio(workload, RATE, rate, span(row.get(RATE_RANGE, "")))
        theirs, ours = cpu_time(row, "Kafka"), cpu_time(row, "Thalweg")
        if theirs and ours:
            yield Ratio(workload, EFFICIENCY, theirs / ours, span(row.get(CPU_RANGE, "")))


def is_charted(section: str, row: Row) -> bool:
    """The flushed rows of `kafka-synced` explain our own costs, in setups that suit Kafka badly."""
    return section != "kafka-synced" or not row["workload"].endswith("flushed")


def read_ratios(sections: dict[str, str]) -> list[Ratio]:
    """`sections` has the Markdown of each section by its name."""
    return [
        ratio
        for name, prefix in PREFIXES.items()
        for row in read_rows(sections[name])
        if is_charted(name, row)
        for ratio in row_ratios(prefix + row["workload"], row)
    ]


def lowest(ratios: list[Ratio]) -> str:
    """A sentence that names the lowest ratio, so that no new measurement can hide a loss."""
    if not ratios:
        return "No ratio was measured."
    ratio = min(ratios, key=lambda it: it.value)
    figure = rounded(ratio.value)
    verdict = "It loses most" if ratio.value < 1 else "It leads least"
    return f'{verdict} in "{ratio.workload}", with {figure} times Kafka\'s {ratio.measure}.'
