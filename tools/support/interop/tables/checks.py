"""Compares what the readers return with what the writer has noted."""

import math
from collections import Counter
from collections.abc import Callable
from itertools import islice
from random import Random
from typing import Any

from programs import Failure
from readers import DuckDb, column_type, python_values
from shapes import JsonText, differences
from writer import PARTITIONS, Place, Topic


def refuse(subject: str, problems: list[str]) -> None:
    if problems:
        raise Failure("\n  ".join([f"{subject}:", *problems[:10]]))


def check_places(subject: str, expected: list[Place], found: list[Place]) -> None:
    missing = sorted(Counter(expected) - Counter(found))
    surplus = sorted(Counter(found) - Counter(expected))
    if missing or surplus:
        raise Failure(
            f"{subject}: {len(missing)} rows are missing, such as {missing[:5]}, "
            f"and {len(surplus)} are repeated or not expected, such as {surplus[:5]}"
        )


def check_rows(
    reader: str, topic: Topic, rows: list[Any], comparable: Callable[[Any], Any] = lambda it: it
) -> None:
    subject = f"{reader}, {topic.name}"
    places = [(it["_record"]["partition"], it["_record"]["offset"]) for it in rows]
    check_places(subject, list(topic.rows), places)
    problems = (
        problem
        for place, row in zip(places, rows, strict=True)
        for problem in differences(comparable(topic.rows[place]), comparable(row), f"row {place}: ")
    )
    refuse(subject, list(islice(problems, 10)))


def check_pyiceberg_rows(topic: Topic, table: Any) -> None:
    """pyiceberg rebuilds a list or a map of structs from its offsets, which makes a null empty.

    So only the other two readers tell these apart.
    """
    columns = topic.columns()
    rows = python_values(table.scan().to_arrow())
    check_rows("pyiceberg", topic, rows, lambda row: without_empty_structs(row, columns))


def without_empty_structs(value: Any, column: Any) -> Any:
    """Replaces each empty list of structs, and each empty map of structs, with null."""
    match value, column:
        case dict(), dict():
            fields = {name: without_empty_structs(it, column[name]) for name, it in value.items()}
            return type(value)(fields)
        case list() | dict(), (_, dict()) if not value:
            return None
        case list(), (_, inner):
            return [without_empty_structs(it, inner) for it in value]
        case dict(), (_, inner):
            return {key: without_empty_structs(it, inner) for key, it in value.items()}
        case _:
            return value


def check_columns(topic: Topic, table: Any) -> None:
    expected = topic.columns()
    found = column_type(table.schema().as_struct())
    names = sorted(expected.keys() | found.keys())
    unequal = [it for it in names if expected.get(it) != found.get(it)]
    problems = [f"{it} is {found.get(it)} instead of {expected.get(it)}" for it in unequal]
    refuse(f"the columns of {topic.name}", problems)


def check_earlier_reading(topic: Topic, found: list[Place]) -> None:
    """At any time, the table has the beginning of each partition."""
    ends = [max((it[1] for it in found if it[0] == at), default=-1) for at in range(PARTITIONS)]
    expected = [it for it in topic.rows if it[1] <= ends[it[0]]]
    check_places(f"DuckDB during the faults, {topic.name}", expected, found)


def check_filters(duckdb: DuckDb, topic: Topic, random: Random) -> None:
    """A reader skips files by the bounds in their manifests, so a wrong bound hides rows."""
    scalars = [name for name, column in topic.columns().items() if isinstance(column, str)]
    for name in scalars:
        values = {
            place: row[name] for place, row in topic.rows.items() if is_ordered(row.get(name))
        }
        if not values:
            continue
        choices = sorted(values.values())
        for value in (choices[-1], random.choice(choices)):
            expected = [place for place, it in values.items() if it == value]
            found = duckdb.places(topic.name, f"{name} = ?", value)
            check_places(f"DuckDB, {topic.name} where {name} = {value!r:.100}", expected, found)


def is_ordered(value: Any) -> bool:
    is_nan = isinstance(value, float) and math.isnan(value)
    return value is not None and not is_nan and not isinstance(value, JsonText)


def count_merges(table: Any) -> int:
    summaries = [it.summary for it in table.snapshots()]
    replacing = [it for it in summaries if it.operation.value == "replace"]
    return sum(int(it["deleted-data-files"] or 0) > 1 for it in replacing)
