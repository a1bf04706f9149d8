"""Operations that add or delete records."""

from dataclasses import replace

import batches
from batches import Record, Sender
from script import TIMEOUT_MS, Partition, Script, Topic
from wire import Struct

DAY_MS = 86_400_000


def recent_time(script: Script) -> int:
    """One of few times, so that searches meet equal times and times out of order."""
    return script.started_ms - 1000 * script.random.randrange(20)


def some_records(script: Script) -> list[Record]:
    """Keys are unique, so that the moment of a compaction does not matter."""
    sizes = script.random.choices([None, 0, 10, 40, 150], k=script.random.randint(1, 4))
    values = [None if size is None else b"v" * size for size in sizes]
    return [Record(recent_time(script), script.random.randbytes(6), value) for value in values]


def request_for(topic: Topic, batch_by_partition: dict[int, bytes], acks: int = -1) -> Struct:
    data = [{"index": index, "records": batch} for index, batch in batch_by_partition.items()]
    entry = {"name": topic.name, "topic_id": topic.id, "partition_data": data}
    return {"acks": acks, "timeout_ms": TIMEOUT_MS, "topic_data": [entry]}


def send(script: Script, topic: Topic, request: Struct, case: str = "plain") -> bool:
    """Returns whether all batches were accepted."""
    results = script.call("Produce", request, case)["responses"][0]["partition_responses"]
    accepted = [result["index"] for result in results if not result["error_code"]]
    for index in accepted:
        entry = {"name": topic.name, "partitions": [{"partition_index": index, "timestamp": -1}]}
        listed = script.unrecorded("ListOffsets", 1, {"replica_id": -1, "topics": [entry]})
        topic.partitions[index].end = listed["topics"][0]["partitions"][0]["offset"]
    return len(accepted) == len(results)


def produce(script: Script) -> None:
    topic = script.topic()
    data = {
        partition.index: batches.encode(some_records(script), Sender(), script.one_in(4))
        for partition in script.partitions(topic)
    }
    send(script, topic, request_for(topic, data))


def produce_one(script: Script, topic: Topic, partition: Partition, acks: int = -1) -> None:
    """Produces a record that fits all settings."""
    batch = batches.encode(some_records(script)[:1], Sender())
    send(script, topic, request_for(topic, {partition.index: batch}, acks))


def produce_to_leader(script: Script) -> None:
    """A record with acks=1 must get the same offset, and so must the record after it."""
    topic = script.topic()
    partition = script.partitions(topic)[0]
    produce_one(script, topic, partition, acks=1)
    produce_one(script, topic, partition)


def produce_wrongly(script: Script) -> None:
    """The settings of the topic decide whether some of these cases are mistakes."""
    topic = script.topic()
    record = some_records(script)[0]
    case = script.random.choice(["no-key", "future", "past", "large", "wrong-acks"])
    match case:
        case "no-key":
            record.key = None
        case "future":
            record.timestamp += 2 * DAY_MS
        case "past":
            record.timestamp -= 2 * DAY_MS
        case "large":
            record.value = b"v" * 400
    data = {script.partitions(topic)[0].index: batches.encode([record], Sender())}
    send(script, topic, request_for(topic, data, 2 if case == "wrong-acks" else -1), case)


def produce_idempotently(script: Script) -> None:
    topic = script.topic()
    partition = script.partitions(topic)[0]
    for _ in range(script.random.randint(1, 3)):
        continue_sequence(script, topic, partition)


def continue_sequence(script: Script, topic: Topic, partition: Partition) -> None:
    if partition.sender is None:
        granted = script.call("InitProducerId", {})
        partition.sender = Sender(granted["producer_id"], granted["producer_epoch"], 0)
    sender = partition.sender
    case = script.random.choice(["next", "next", "retry", "gap", "new-epoch", "old-epoch"])
    match case:
        case "retry" if partition.stored_batch:
            send(script, topic, request_for(topic, {partition.index: partition.stored_batch}), case)
            return
        case "gap" if partition.stored_batch:
            sender = replace(sender, sequence=sender.sequence + 3)
        case "new-epoch":
            sender = replace(sender, epoch=sender.epoch + 1, sequence=0)
        case "old-epoch" if sender.epoch > 0:
            sender = replace(sender, epoch=sender.epoch - 1)
        case _:
            case = "next"
    records = some_records(script)
    batch = batches.encode(records, sender)
    if send(script, topic, request_for(topic, {partition.index: batch}), case):
        partition.sender = replace(sender, sequence=sender.sequence + len(records))
        partition.stored_batch = batch


def delete_records(script: Script) -> None:
    topic = script.topic()
    partition = script.partitions(topic)[0]
    inside = script.random.randint(0, partition.end)
    offset = script.random.choice([inside, inside, inside, -1, -2, partition.end + 1])
    case = "plain"
    if script.setting(topic.name, "cleanup.policy") == "compact":
        # Only Thalweg allows this, and the logs must stay equal.
        case = "compacted"
        offset = 0
    entry = {
        "name": topic.name,
        "partitions": [{"partition_index": partition.index, "offset": offset}],
    }
    response = script.call("DeleteRecords", {"topics": [entry], "timeout_ms": TIMEOUT_MS}, case)
    partition.start = max(partition.start, response["topics"][0]["partitions"][0]["low_watermark"])
