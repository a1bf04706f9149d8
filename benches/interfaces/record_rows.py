"""The rows of commands that parse, encode or decode each record."""

import csv
import io
import json
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

from calls import create, topic
from costs import (
    Command,
    Cost,
    compare,
    consume,
    input_file,
    kcat,
    publish,
    require,
    run,
    thalweg,
    with_lines,
)
from inputs import Events, Inputs
from processes import Broker, single_broker
from schemas import FORMATS, register

PLAIN = "plain"
# A search finds about this part of the events.
HIT_SHARE = 1 / 400


@contextmanager
def broker_for(events: Events) -> Iterator[Broker]:
    """Has a topic for plain records, and a topic and a subject with the name of each format."""
    with single_broker() as broker, closing(broker.connect()) as connection:
        create(connection, *(topic(name, partitions=6) for name in [PLAIN, *FORMATS]))
        for format in FORMATS:
            register(broker, format, format, events.fields)
        yield broker


def produce(broker: Broker, format: str, file: Path, *options: str) -> Command:
    schema = [] if format == PLAIN else [f"--value-schema={format}"]
    return thalweg(broker, "produce", format, "-f", file, *schema, *options)


def keyed_lines(events: Events) -> list[str]:
    return [f"key-{number // 2}|{line}" for number, line in enumerate(events.lines())]


def field_of(line: str | bytes, path: str) -> float:
    """Null counts as 0, also if Protobuf leaves it out."""
    value = json.loads(line)
    for name in path.split("."):
        value = value.get(name)
    return float(value or 0)


def check_decoded(broker: Broker, command: Command, events: Events) -> None:
    """The timed runs discard their output, so this run looks at it."""
    lines = with_lines(run(broker, command, keeps_output=True), events.count).output.splitlines()
    printed = {field_of(line, events.searched) for line in set(lines)}
    written = {field_of(line, events.searched) for line in events.different}
    require("changed values", len(printed ^ written), 0)


def compare_searches(broker: Broker, format: str, events: Events) -> None:
    numbers = sorted(events.repeated(lambda line: field_of(line, events.searched)))
    limit = numbers[-1 - int(len(numbers) * HIT_SHARE)]
    hits = sum(number >= limit for number in numbers)

    def search(name: str) -> Cost:
        options = [f"--field={events.searched}>={limit}", f"-n{hits + 1}", "--format=json"]
        command = thalweg(broker, "find", name, *options)
        return with_lines(run(broker, command, keeps_output=True), hits)

    name = f"`find --field` in {events.label} with {format}"
    compare(name, partial(search, format), "the same in plain JSON", partial(search, PLAIN))


def decoding(inputs: Inputs) -> None:
    for events in (inputs.flat, inputs.nested):
        with broker_for(events) as broker:
            with input_file(keyed_lines(events)) as file:
                for format in [PLAIN, *FORMATS]:
                    command = produce(broker, format, file, "--key-separator=|")
                    publish(broker, command, events.count)
            for format in FORMATS:
                command = thalweg(broker, "consume", format, "--schema-registry=cluster")
                check_decoded(broker, command, events)
                compare(
                    f"`consume` of {events.label} with {format}",
                    partial(consume, broker, command, events.count),
                    "kcat on plain JSON",
                    partial(consume, broker, kcat(broker, "-C", "-e", "-t", PLAIN), events.count),
                )
                if events is inputs.nested:
                    compare_searches(broker, format, events)


def encoding(inputs: Inputs) -> None:
    events = inputs.nested
    with broker_for(events) as broker, input_file(events.lines()) as file:
        control = produce(broker, PLAIN, file, "--key-field=id")
        for format in FORMATS:
            compare(
                f"`produce` of {events.label} with {format}",
                partial(publish, broker, produce(broker, format, file), events.count),
                "`--key-field`",
                partial(publish, broker, control, events.count),
            )


def csv_line(cells: Iterable[object]) -> str:
    line = io.StringIO()
    csv.writer(line, lineterminator="").writerow(cells)
    return line.getvalue()


def csv_with_schema(inputs: Inputs) -> None:
    events = inputs.flat
    rows = events.repeated(lambda line: csv_line(json.loads(line).values()))
    with broker_for(events) as broker, input_file([csv_line(events.fields), *rows]) as file:
        control = produce(broker, PLAIN, file, "--format=csv")
        for format in FORMATS:
            command = produce(broker, format, file, "--format=csv")
            compare(
                f"`produce --format csv` of {events.label} with {format}",
                partial(publish, broker, command, events.count),
                "plain CSV",
                partial(publish, broker, control, events.count),
            )


def key_field(inputs: Inputs) -> None:
    events = inputs.nested
    with (
        broker_for(events) as broker,
        input_file(events.lines()) as file,
        input_file(keyed_lines(events)) as keyed,
    ):
        command = produce(broker, PLAIN, file, f"--key-field={events.key}")
        control = kcat(broker, "-P", "-t", PLAIN, "-K|", "-l", keyed)
        compare(
            f"`produce --key-field` of {events.label}",
            partial(publish, broker, command, events.count),
            "kcat, with keys before the lines",
            partial(publish, broker, control, events.count),
        )


def gzip(inputs: Inputs) -> None:
    events = inputs.nested
    with broker_for(events) as broker, input_file(events.lines()) as file:

        def broker_cost(codec: str) -> Cost:
            command = kcat(broker, "-P", "-t", PLAIN, "-z", codec, "-l", file)
            return Cost(0, publish(broker, command, events.count).broker_ms)

        name = f"{events.label} with gzip, from kcat, in the broker"
        compare(name, partial(broker_cost, "gzip"), "uncompressed", partial(broker_cost, "none"))
