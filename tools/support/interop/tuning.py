"""Compares the effect of the usual client settings on a running Kafka and a running Thalweg.

Each setting is tried at a low and a high value, with confluent-kafka and on both brokers in turn.
A time is the best of several rounds, and an *effect* is a time divided by the time with defaults
on the same broker. Some values equal the defaults, and so show the noise.

Both topics have their broker's defaults. So with `acks=1`, as with `acks=all`, Thalweg waits for a
sync and Kafka does not. For equal promises, start Thalweg with
`topic_defaults.durability=replicated`.

The script writes about 2 GB to a new topic on each broker, and deletes the topic at the end.
"""

import argparse
import random
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass

from confluent_kafka import Consumer, Producer, TopicPartition  # type: ignore[import-not-found]
from confluent_kafka.admin import AdminClient, NewTopic  # type: ignore[import-not-found]

Settings = dict[str, int | str]
Extremes = dict[str, tuple[int | str, int | str]]

KIB = 1024
MIB = 1024 * KIB
PARTITIONS = 3
DEADLINE_S = 120
RATIO_MAX = 2

# These settings show their effect only with many requests.
ROUND_TRIPS: Extremes = {
    "acks": (0, 1),  # The default is the highest value, `all`.
    "max.in.flight.requests.per.connection": (1, 5),
    "enable.idempotence": ("false", "true"),
}
PRODUCER: Extremes = {
    **ROUND_TRIPS,
    "batch.size": (16 * KIB, 1_000_000),
    "linger.ms": (0, 100),
    "compression.type": ("lz4", "gzip"),
}
CONSUMER: Extremes = {
    "fetch.min.bytes": (KIB, MIB),
    "fetch.wait.max.ms": (10, 2000),
    "max.partition.fetch.bytes": (16 * KIB, 10 * MIB),
    "fetch.max.bytes": (MIB, 100 * MIB),
}


@dataclass(frozen=True)
class Workload:
    address: str
    topic: str
    values: list[bytes]

    def consumer(self, settings: Settings) -> Consumer:
        group = {"group.id": self.topic, "enable.auto.commit": False}
        return Consumer({"bootstrap.servers": self.address, **group, **settings})

    def stored(self, consumer: Consumer) -> int:
        partitions = (TopicPartition(self.topic, index) for index in range(PARTITIONS))
        return sum(consumer.get_watermark_offsets(each, DEADLINE_S)[1] for each in partitions)

    def send(self, producer: Producer, values: list[bytes], observer: Consumer) -> float:
        """The seconds until all values are readable, which `acks=0` and `acks=1` do not tell."""
        expected = self.stored(observer) + len(values)
        began = time.monotonic()
        for index, value in enumerate(values):
            producer.produce(self.topic, value, partition=index % PARTITIONS)
        assert producer.flush(DEADLINE_S) == 0, f"{self.address} has not answered all batches"
        while self.stored(observer) < expected:
            assert time.monotonic() < began + DEADLINE_S, f"{self.address} lacks records"
        return time.monotonic() - began

    def produce(self, settings: Settings) -> float:
        producer = Producer({"bootstrap.servers": self.address, **settings})
        with closing(self.consumer({})) as observer:
            # Connect and get a producer id first.
            self.send(producer, self.values[:PARTITIONS], observer)
            return self.send(producer, self.values, observer)

    def produce_small_batches(self, settings: Settings) -> float:
        return self.produce({"batch.size": 16 * KIB, **settings})

    def consume(self, settings: Settings) -> float:
        """The seconds in which a consumer reads as many records as there are values."""
        with closing(self.consumer(settings)) as consumer:
            left = len(self.values)
            assert self.stored(consumer) >= left, f"{self.address} has no backlog"
            began = time.monotonic()
            consumer.assign([TopicPartition(self.topic, index, 0) for index in range(PARTITIONS)])
            while left:
                records = consumer.consume(min(left, 500), DEADLINE_S)
                assert records, f"{self.address} returns no records"
                assert not any(record.error() for record in records), "a fetch has failed"
                left -= len(records)
            return time.monotonic() - began


@contextmanager
def workload(address: str, values: list[bytes]) -> Iterator[Workload]:
    """A new topic with a backlog, in batches of the Java client's default size."""
    admin = AdminClient({"bootstrap.servers": address})
    topic = f"tuning-{uuid.uuid4()}"
    admin.create_topics([NewTopic(topic, PARTITIONS)])[topic].result(DEADLINE_S)
    try:
        producer = Producer({"bootstrap.servers": address, "batch.size": 16 * KIB})
        # Twice the values, so that no consumer waits at the end of the log.
        for index, value in enumerate(values * 2):
            producer.produce(topic, value, partition=index % PARTITIONS)
        assert producer.flush(DEADLINE_S) == 0, f"{address} has not stored the backlog"
        yield Workload(address, topic, values)
    finally:
        admin.delete_topics([topic])[topic].result(DEADLINE_S)


def compare(
    measure: Callable[[Workload, Settings], float],
    extremes: Extremes,
    brokers: list[Workload],
    rounds: int,
) -> None:
    cases: dict[str, Settings] = {"defaults": {}}
    cases |= {f"{name}={value}": {name: value} for name in extremes for value in extremes[name]}
    best = {case: [float("inf")] * len(brokers) for case in cases}
    for _ in range(rounds):
        for case, settings in cases.items():
            for index, broker in enumerate(brokers):
                best[case][index] = min(best[case][index], measure(broker, settings))
    print(f"{measure.__name__:40} Kafka ms  effect  Thalweg ms  effect   ratio")
    for case, (kafka, thalweg) in best.items():
        kafka_effect = kafka / best["defaults"][0]
        thalweg_effect = thalweg / best["defaults"][1]
        is_slow = max(thalweg / kafka, thalweg_effect / kafka_effect) > RATIO_MAX
        line = f"{case:40} {kafka * 1000:8.0f} {kafka_effect:7.2f}"
        line += f" {thalweg * 1000:11.0f} {thalweg_effect:7.2f} {thalweg / kafka:7.2f}"
        print(line + ("  needs an explanation" if is_slow else ""), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kafka", help="host:port")
    parser.add_argument("thalweg", help="host:port")
    parser.add_argument("--records", type=int, default=20_000, help="of 1 KiB; at most 50,000")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    generator = random.Random(1)
    values = [generator.randbytes(KIB // 4).hex().encode() * 2 for _ in range(options.records)]
    with workload(options.kafka, values) as kafka, workload(options.thalweg, values) as thalweg:
        compare(Workload.consume, CONSUMER, [kafka, thalweg], options.rounds)
        compare(Workload.produce, PRODUCER, [kafka, thalweg], options.rounds)
        compare(Workload.produce_small_batches, ROUND_TRIPS, [kafka, thalweg], options.rounds)


if __name__ == "__main__":
    main()
