"""The rows of the HTTP API. Only the broker's CPU time counts."""

from contextlib import closing
from functools import partial

from calls import create, topic
from costs import (
    PRODUCED,
    Call,
    Cost,
    compare,
    compare_wall_time,
    counted,
    input_file,
    publish,
    serve,
    thalweg,
    with_lines,
)
from inputs import Inputs
from processes import Broker, single_broker
from rounds import shrunk

PUBLISHED = 960
PAGED = 10_000


def callers(inputs: Inputs) -> None:
    with single_broker() as broker, closing(broker.connect()) as connection:
        create(connection, topic("t", partitions=6))
        for count in inputs.callers:
            requests = max(count, shrunk(PUBLISHED))
            calls = [Call("/v1/topics/t/records", inputs.body)] * requests
            work = partial(serve, broker, calls, count)
            # The first requests open the broker's own connections.
            work()
            compare(
                f"{requests:,} records by HTTP from {count} callers, in the broker",
                partial(counted, broker, PRODUCED, requests, work),
                "as many requests of `/healthz`",
                partial(serve, broker, [Call("/healthz")] * requests, count),
            )


def read(broker: Broker, records: int, page_size: int) -> Cost:
    path = "/v1/topics/t/records?partition=0"
    starts = range(0, records, page_size)
    calls = [Call(f"{path}&from={it}&count={min(page_size, records - it)}") for it in starts]
    return with_lines(serve(broker, calls), records)


def pages(inputs: Inputs) -> None:
    events = inputs.flat
    records = min(shrunk(PAGED), events.count)
    with single_broker() as broker, closing(broker.connect()) as connection:
        create(connection, topic("t"))
        with input_file(events.lines()) as file:
            publish(broker, thalweg(broker, "produce", "t", "-f", file), events.count)
        read(broker, records, records)
        for size in inputs.page_sizes:
            name = f"HTTP pages of {size:,}, for {records:,} {events.name}"
            paged = partial(read, broker, records, size)
            whole = partial(read, broker, records, records)
            compare(f"{name}, in the broker", paged, "one response", whole)
            compare_wall_time(name, paged, "one response", whole)
