"""Bills each order, and publishes a mail for it."""

import logging
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer
from service import kafka_settings, start, stopping

PRODUCER = {"enable.idempotence": True, "partitioner": "murmur2_random"}
CONSUMER = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}


def bill(order: Message) -> None:
    """Stands for your work, which must be safe to repeat."""
    time.sleep(0.02)
    logging.info("billed %s", (order.key() or b"").decode(errors="replace"))


def check_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def process(orders: list[Message], producer: Producer) -> None:
    for order in orders:
        if order.error():
            raise KafkaException(order.error())
        bill(order)
        producer.produce("mails", key=order.key(), value=order.value(), on_delivery=check_delivery)
    # Raises the error of `check_delivery`, so that no order is committed without its mail.
    producer.flush()


def main() -> None:
    start()
    producer = Producer(kafka_settings() | PRODUCER)
    # The client would repeat a refused login for ever.
    producer.list_topics("mails", timeout=15)
    with Consumer(kafka_settings() | CONSUMER) as consumer:
        consumer.subscribe(["orders"])
        while not stopping.is_set():
            if orders := consumer.consume(num_messages=100, timeout=0.2):
                process(orders, producer)
                try:
                    consumer.commit(asynchronous=False)
                except KafkaException as error:
                    logging.warning("these orders may be billed again: %s", error)


if __name__ == "__main__":
    main()
