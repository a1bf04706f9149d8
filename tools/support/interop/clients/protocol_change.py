"""A group changes `group.protocol` and changes it back, member by member, while records arrive.

No member may fail, the members must share the partitions after each step, and every record must be
read. The members commit automatically, so a record may be read twice.

Arguments: the broker, and the style of the members: eager, cooperative or static.
"""

import sys
from collections import Counter
from collections.abc import Callable

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from new_consumer import PARTITIONS, Member, Settings, until

MEMBERS = 2


class Deployment:
    """The members of a group, and the producer of their topic."""

    def __init__(self, broker: str, style: str) -> None:
        self.broker = broker
        self.style = style
        self.topic = f"protocol-change-{style}"
        self.members: dict[int, Member] = {}
        self.read: Counter[str] = Counter()
        self.sent = 0
        self.admin = AdminClient({"bootstrap.servers": broker})
        self.admin.create_topics([NewTopic(self.topic, PARTITIONS)])[self.topic].result(30)
        self.producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True})

    def settings(self, place: int, protocol: str) -> Settings:
        config: Settings = {
            "bootstrap.servers": self.broker,
            "group.id": self.topic,
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
        }
        if self.style == "cooperative" and protocol == "classic":
            config["partition.assignment.strategy"] = "cooperative-sticky"
        if self.style == "static":
            config["group.instance.id"] = f"instance-{place}"
        return config

    def roll_out(self, protocol: str) -> None:
        """Replaces all members, and waits until the group itself has their protocol."""
        for place in range(MEMBERS):
            self.replace(place, protocol)
        self.produce_until(f"the group is no {protocol} group", lambda: self.is_stable(protocol))
        self.catch_up()

    def replace(self, place: int, protocol: str) -> None:
        """Starts a member in place of its predecessor, and waits until the group has caught up."""
        if place in self.members:
            self.members.pop(place).end()
            # The partitions of a static member wait for its successor.
            if self.style != "static":
                self.produce_until("nobody takes over from a stopped member", self.is_balanced)
        self.members[place] = Member(self.topic, self.settings(place, protocol), self.read)
        self.catch_up()

    def catch_up(self) -> None:
        self.produce_until("a member does not get its share", self.is_balanced)
        values = {str(number) for number in range(self.sent)}
        self.produce_until("records are missing", lambda: values <= self.read.keys())

    def is_stable(self, protocol: str) -> bool:
        group = self.admin.describe_consumer_groups([self.topic])[self.topic].result(30)
        return (group.type.name, group.state.name) == (protocol.upper(), "STABLE")

    def is_balanced(self) -> bool:
        share = PARTITIONS // len(self.members)
        return all(member.owned == share for member in self.members.values())

    def produce_until(self, what: str, holds: Callable[[], bool]) -> None:
        def produce_and_check() -> bool:
            for member in self.members.values():
                assert member.process.poll() is None, "a consumer has failed"
            self.producer.produce(self.topic, str(self.sent), partition=self.sent % PARTITIONS)
            self.sent += 1
            return holds()

        until(what, produce_and_check)
        assert self.producer.flush(30) == 0


def main(broker: str, style: str) -> None:
    deployment = Deployment(broker, style)
    try:
        for protocol in ("classic", "consumer", "classic"):
            deployment.roll_out(protocol)
        until("the last records are missing", lambda: len(deployment.read) == deployment.sent)
        for member in deployment.members.values():
            member.end()
    finally:
        for member in deployment.members.values():
            member.process.kill()
    repeated = deployment.read.total() - deployment.sent
    print(f"{style}: {deployment.sent} records, {repeated} read again")


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
