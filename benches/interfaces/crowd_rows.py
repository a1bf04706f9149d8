"""The rows with many topics and groups."""

from collections.abc import Iterator
from contextlib import closing, contextmanager

from calls import create, produce, produce_request, topic
from costs import (
    REQUESTS,
    Call,
    Command,
    Cost,
    call_in_turn,
    compare,
    input_file,
    kcat,
    require,
    run,
    thalweg,
    with_lines,
)
from group_calls import commit
from inputs import Inputs
from processes import Broker, idle_percents, single_broker
from rounds import ROUNDS, Failure, report, shrunk, wait_for
from wire import batch

RECORDS_PER_TOPIC = 20
# The write-back of new topics has ended if it takes less CPU time in an idle period.
QUIET_SECONDS = 0.05


def report_requests(broker: Broker, name: str, command: Command) -> bytes:
    """Returns the output of the command."""
    before = broker.metric(REQUESTS)
    cost = run(broker, command, keeps_output=True)
    report("note", name, broker.metric(REQUESTS) - before, cost.ms)
    return cost.output


def topic_count(broker: Broker) -> int:
    return run(broker, kcat(broker, "-L"), keeps_output=True).output.count(b'topic "t-')


def topics(inputs: Inputs) -> None:
    count = shrunk(inputs.topics)
    names = [f"t-{number}" for number in range(count)]
    tables = [f'[[topic]]\nname = "{name}"\npartitions = 1' for name in names]
    report("table", "command", "requests", "CPU, ms")
    with input_file(tables, ".toml") as file:
        for _ in range(ROUNDS):
            with single_broker() as broker:
                command = thalweg(broker, "topic", "create", *names, "--partitions=1")
                report_requests(broker, f"`topic create` of {count:,} topics", command)
                require("topics", topic_count(broker), count)
                command = thalweg(broker, "topic", "apply", file, "--yes")
                name = f"`topic apply` of {count:,} unchanged topics"
                output = report_requests(broker, name, command)
                if b"nothing to change" not in output:
                    raise Failure(f"the topics differ from their file: {output[:500]!r}")


@contextmanager
def crowd(count: int) -> Iterator[Broker]:
    """Each of so many topics has one partition, some records and a group."""
    with single_broker() as broker, closing(broker.connect()) as connection:
        create(connection, *(topic(f"t-{number}") for number in range(count)))
        records = batch(RECORDS_PER_TOPIC)
        for number in range(count):
            produce(connection, produce_request(f"t-{number}", records))
            commit(connection, f"group-{number}", f"t-{number}", 5)
        yield broker


def find(inputs: Inputs) -> None:
    count = shrunk(inputs.groups)
    with crowd(count) as broker:
        search = thalweg(broker, "find", "t-0", "--contains=xxx")
        control = kcat(broker, "-C", "-e", "-t", "t-0")

        def find_with_group() -> Cost:
            cost = run(broker, search, keeps_output=True)
            if b"group-0" not in cost.output:
                raise Failure(f"the search names no group: {cost.output[:500]!r}")
            return cost

        compare(
            f"`find` in {RECORDS_PER_TOPIC} records among {count:,} groups",
            find_with_group,
            "kcat",
            lambda: with_lines(run(broker, control, keeps_output=True), RECORDS_PER_TOPIC),
        )


def has_written_back(broker: Broker) -> bool:
    def seconds() -> float:
        return sum(it for (_, name), it in broker.thread_seconds().items() if name == "write-back")

    before = seconds()
    idle_percents([broker])
    return seconds() - before < QUIET_SECONDS


def sampler(inputs: Inputs) -> None:
    count = shrunk(inputs.groups)
    with crowd(count) as broker:
        wait_for("the end of the write-back", lambda: has_written_back(broker))
        # The console samples for a long time after a visit, so all rounds share this control.
        [unvisited] = idle_percents([broker])
        report("comparison_with_controls")
        for _ in range(ROUNDS):
            call_in_turn(broker, [Call("/")])
            before = broker.metric(REQUESTS)
            [visited] = idle_percents([broker])
            if broker.metric(REQUESTS) == before:
                raise Failure("the console has taken no sample")
            name = f"the console among {count:,} topics and groups: percent of a core"
            report("compare", name, visited, "before the first visit", unvisited)
