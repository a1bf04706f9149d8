"""Bills each order, and publishes a mail for it."""

import logging
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from service import InvalidRecord, kafka_settings, pretend_to_work, start, stopping

PRODUCER = {"enable.idempotence": True, "partitioner": "murmur2_random"}
CONSUMER = {
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    # All work between two polls must fit into this time, so each poll takes only one order.
    "max.poll.interval.ms": int(os.environ.get("MAX_POLL_INTERVAL_MS", 300_000)),
}


def bill(order: Message) -> None:
    """Stands for your work, which must be safe to repeat."""
    pretend_to_work(text(order.value()))
    logging.info("billed %s", text(order.key()))


def text(data: bytes | None) -> str:
    return (data or b"").decode(errors="replace")


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def process(order: Message, consumer: Consumer, producer: Producer) -> None:
    topic = "mails"
    try:
        bill(order)
    except InvalidRecord as error:
        logging.error("setting aside %s: %r", text(order.key()), error)
        topic = "invalid-orders"
    except Exception as error:
        logging.warning("cannot bill %s: %r", text(order.key()), error)
        # The next poll returns the order again, and keeps this consumer in its group.
        consumer.seek(TopicPartition("orders", order.partition() or 0, order.offset() or 0))
        stopping.wait(1)
        return
    producer.produce(topic, key=order.key(), value=order.value(), on_delivery=check_delivery)
    # Raises the error of `check_delivery`, so that no order is committed without its mail.
    producer.flush()
    try:
        consumer.commit(message=order, asynchronous=False)
    except KafkaException as error:
        logging.warning("this order may be billed again: %s", error)


def main() -> None:
    start()
    producer = Producer(kafka_settings() | PRODUCER)
    # The client would repeat a refused login for ever.
    producer.list_topics("mails", timeout=15)
    with Consumer(kafka_settings() | CONSUMER) as consumer:
        consumer.subscribe(["orders"])
        while not stopping.is_set():
            if (order := consumer.poll(timeout=0.2)) is None:
                continue
            if order.error():
                raise KafkaException(order.error())
            process(order, consumer, producer)


if __name__ == "__main__":
    main()
