"""Operations that read records and their offsets."""

import time

import batches
from producing import produce_one, recent_time
from script import TIMEOUT_MS, Exchange, Partition, Script, Topic
from wire import Struct

MIB = 1 << 20
UNKNOWN_PARTITION = 3
# Kafka has waited only if it uses up each of these waits. A single response may just be slow.
WAITS_MS = (100, 200, 600)
# Kafka's timer counts whole milliseconds.
TIMER_ERROR_MS = 5
# The special times of ListOffsets, with the first version that has them.
SPECIAL_TIMES = {
    "latest": (-1, 0),
    "earliest": (-2, 0),
    "max-timestamp": (-3, 7),
    "earliest-local": (-4, 8),
    "latest-tiered": (-5, 9),
}


def position(script: Script, partition: Partition) -> Struct:
    inside = script.random.randint(partition.start, partition.end)
    offsets = [partition.start, inside, partition.end, partition.start - 1, partition.end + 1]
    return {
        "partition": partition.index,
        "current_leader_epoch": script.random.choices([-1, 0, 1], [20, 20, 1])[0],
        "fetch_offset": script.random.choices(offsets, [12, 12, 6, 1, 1])[0],
        "partition_max_bytes": script.random.choice([1, 200, 600, MIB, MIB]),
    }


def fetched_topics(topic: Topic, positions: list[Struct]) -> list[Struct]:
    return [{"topic": topic.name, "topic_id": topic.id, "partitions": positions}]


def fetch(script: Script) -> None:
    topic = script.topic()
    positions = [position(script, partition) for partition in script.partitions(topic)]
    request = {
        "min_bytes": script.random.choice([0, 1, 1, 1, 300, MIB]),
        "max_bytes": script.random.choice([1, 500, 50 * MIB, 50 * MIB]),
        "isolation_level": script.random.randrange(2),
        "topics": fetched_topics(topic, positions),
    }
    exchange = timed_fetch(script, request)
    exchange.case = fetch_case(request, exchange.response)
    script.record(exchange)


def timed_fetch(script: Script, request: Struct) -> Exchange:
    codec = script.codec("Fetch")
    for wait_ms in WAITS_MS:
        sent = time.monotonic()
        exchange = script.connection.call(codec, request | {"max_wait_ms": wait_ms})
        exchange.waited = (time.monotonic() - sent) * 1000 >= wait_ms - TIMER_ERROR_MS
        if not exchange.waited:
            break
    return exchange


def fetch_case(request: Struct, response: Struct) -> str:
    """Tells what has shaped Kafka's response.

    - `full`: the limits keep existing or future records out.
    - `full-by-fragment`: a truncated batch has also taken space from a later partition.
    - `unknown-partition`: the response has space left, and a partition does not exist.
    """
    results = {it["partition_index"]: it for it in response["responses"][0]["partitions"]}
    left = request["max_bytes"]
    has_backlog = has_fragment = has_space = False
    for asked in request["topics"][0]["partitions"]:
        result = results[asked["partition"]]
        records = result["records"] or b""
        next_offset, fragment = batches.consume(records, asked["fetch_offset"])
        if not result["error_code"] and next_offset < result["high_watermark"]:
            if has_fragment and left < asked["partition_max_bytes"]:
                return "full-by-fragment"
            has_backlog = True
        has_fragment |= bool(fragment)
        has_space |= len(records) < asked["partition_max_bytes"]
        left -= len(records)
    if has_backlog or not has_space or left <= 0:
        return "full"
    is_unknown = any(result["error_code"] == UNKNOWN_PARTITION for result in results.values())
    return "unknown-partition" if is_unknown else "plain"


def fetch_until_produced(script: Script) -> None:
    """The wait exceeds the patience of the replay, so the record has to end it."""
    topic = script.topic()
    if not topic.partitions:
        return
    partition = script.random.choice(topic.partitions)
    end = {"partition": partition.index, "fetch_offset": partition.end, "partition_max_bytes": MIB}
    request = {"min_bytes": 1, "max_wait_ms": TIMEOUT_MS, "topics": fetched_topics(topic, [end])}
    exchange = script.second_connection.send(script.codec("Fetch"), request)
    exchange.case = "woken"
    script.lines.append(exchange.request_line(2))
    produce_one(script, topic, partition)
    script.second_connection.receive(exchange)
    script.lines.append(exchange.response_line(2))


def list_offsets(script: Script) -> None:
    topic = script.topic()
    case = "by-time" if script.one_in(3) else script.random.choice(list(SPECIAL_TIMES))
    timestamp, version_min = SPECIAL_TIMES.get(case, (recent_time(script), 0))
    partition = script.partitions(topic)[0]
    entry = {"partition_index": partition.index, "timestamp": timestamp}
    request = {
        "replica_id": -1,
        "isolation_level": script.random.randrange(2),
        "topics": [{"name": topic.name, "partitions": [entry]}],
        "timeout_ms": TIMEOUT_MS,
    }
    exchange = script.connection.call(script.codec("ListOffsets", version_min), request)
    offset = exchange.response["topics"][0]["partitions"][0]["offset"]
    exchange.case = f"{case}-deleted" if 0 <= offset < partition.start else case
    script.record(exchange)


def find_end_of_epoch(script: Script) -> None:
    topic = script.topic()
    entries = [{"partition": it.index, "leader_epoch": 0} for it in script.partitions(topic)]
    request = {"replica_id": -1, "topics": [{"topic": topic.name, "partitions": entries}]}
    script.call("OffsetForLeaderEpoch", request)
