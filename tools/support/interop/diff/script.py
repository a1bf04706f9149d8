"""The state of one script: its random choices, its topics, and its transcript."""

import socket
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random

from batches import Sender
from wire import SCHEMAS, Codec, Struct

TIMEOUT_MS = 60_000
TOPIC_RESOURCE = 2


@dataclass
class Exchange:
    """A request with its response. broker/tests/kafka/replay/transcript.rs has the format."""

    codec: Codec
    request_frame: bytes
    response_frame: bytes = b""
    # The situation, so that the manual can allow a difference in this situation only.
    case: str = "plain"
    waited: bool | None = None

    @property
    def response(self) -> Struct:
        return self.codec.decode_response(self.response_frame)

    def request_line(self, connection: int) -> str:
        return f"{connection} > {self.request_frame.hex()} {self.case}"

    def response_line(self, connection: int) -> str:
        wait = {None: "", True: " waited", False: " prompt"}[self.waited]
        return f"{connection} < {self.response_frame.hex()}{wait}"


class Connection:
    def __init__(self, address: str) -> None:
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), TIMEOUT_MS / 1000)
        self.source = self.socket.makefile("rb")
        self.correlation_id = 0

    def send(self, codec: Codec, request: Struct) -> Exchange:
        self.correlation_id += 1
        frame = codec.encode_request(self.correlation_id, request)
        self.socket.sendall(len(frame).to_bytes(4) + frame)
        return Exchange(codec, frame)

    def receive(self, exchange: Exchange) -> Exchange:
        exchange.response_frame = self.source.read(int.from_bytes(self.source.read(4)))
        if not exchange.response_frame:
            raise ConnectionError(f"Kafka did not answer {exchange.request_frame.hex()}")
        return exchange

    def call(self, codec: Codec, request: Struct) -> Exchange:
        return self.receive(self.send(codec, request))


@dataclass
class Partition:
    index: int
    start: int = 0
    end: int = 0
    # The next batch of the idempotent producer, and its latest stored batch.
    sender: Sender | None = None
    stored_batch: bytes | None = None


@dataclass
class Topic:
    name: str
    # A deleted topic keeps its id, as in a client with old metadata.
    id: int = 0xBAD
    # Empty if the topic does not exist.
    partitions: list[Partition] = field(default_factory=list)


def until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_MS / 1000
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited in vain until {what}")
        time.sleep(0.02)


class Script:
    """All names contain the seed, so that scripts can share a Kafka."""

    def __init__(self, address: str, seed: int) -> None:
        self.random = Random(seed)
        self.connection = Connection(address)
        self.second_connection = Connection(address)
        self.started_ms = time.time_ns() // 1_000_000
        self.lines = [f"script {seed} {self.started_ms}"]
        self.topics = [Topic(f"{name}-{seed}") for name in ("orders", "web.clicks", "audit_log")]
        self.groups = [f"{name}-{seed}" for name in ("billing", "search")]
        self.marker = f"marker-{seed}"
        self.marks = 0

    def one_in(self, count: int) -> bool:
        return self.random.randrange(count) == 0

    def topic(self) -> Topic:
        """Mostly a topic that exists."""
        existing = [topic for topic in self.topics if topic.partitions]
        return self.random.choice(existing if existing and not self.one_in(12) else self.topics)

    def partitions(self, topic: Topic) -> list[Partition]:
        """Some partitions in any order, and rarely a partition that does not exist."""
        choices = list(topic.partitions)
        if not choices or self.one_in(12):
            choices.append(Partition(len(choices)))
        return self.random.sample(choices, self.random.randint(1, len(choices)))

    def codec(self, api: str, version_min: int = 0) -> Codec:
        """The newest version, or any version that both brokers have."""
        versions = [it for it in SCHEMAS[f"{api} request"].versions if it >= version_min]
        return Codec(api, versions[-1] if self.one_in(3) else self.random.choice(versions))

    def call(self, api: str, request: Struct, case: str = "plain", version_min: int = 0) -> Struct:
        exchange = self.connection.call(self.codec(api, version_min), request)
        exchange.case = case
        self.record(exchange)
        return exchange.response

    def record(self, exchange: Exchange) -> None:
        self.lines += [exchange.request_line(1), exchange.response_line(1)]

    def unrecorded(self, api: str, version: int, request: Struct) -> Struct:
        return self.connection.call(Codec(api, version), request).response

    def setting(self, topic: str, name: str) -> str:
        """Empty if the topic does not exist."""
        resource = topic_resource(topic) | {"configuration_keys": [name]}
        result = self.unrecorded("DescribeConfigs", 1, {"resources": [resource]})["results"][0]
        return "".join(config["value"] for config in result["configs"])

    def prepare(self) -> None:
        """Creates the marker topic, and what Kafka creates at its first use."""
        marker = {"name": self.marker, "num_partitions": 1, "replication_factor": 1}
        self.unrecorded("CreateTopics", 4, {"topics": [marker]})
        self.unrecorded("FindCoordinator", 0, {"key": self.marker})
        until(
            "Kafka has producer ids",
            lambda: not self.unrecorded("InitProducerId", 0, {})["error_code"],
        )
        until("Kafka takes commits", self.commit_marker)

    def settle(self) -> None:
        """Waits until Kafka's broker has applied the changes that its controller has confirmed.

        The broker applies batches of changes in order, and shows a batch before it has applied all
        of it. The second mark is in a later batch than the awaited changes.
        """
        for _ in range(2):
            self.marks += 1
            change = {"name": "retention.bytes", "value": str(self.marks)}
            resource = topic_resource(self.marker) | {"configs": [change]}
            self.unrecorded("IncrementalAlterConfigs", 0, {"resources": [resource]})
            until(
                "Kafka shows the mark",
                lambda: self.setting(self.marker, "retention.bytes") == str(self.marks),
            )
        # The coordinator of groups has a queue of its own.
        until("Kafka takes commits", self.commit_marker)

    def commit_marker(self) -> bool:
        topic = {"name": self.marker, "partitions": [{"partition_index": 0}]}
        response = self.unrecorded("OffsetCommit", 5, {"group_id": self.marker, "topics": [topic]})
        return not response["topics"][0]["partitions"][0]["error_code"]

    def clean_up(self) -> None:
        names = [self.marker, *(topic.name for topic in self.topics)]
        self.unrecorded("DeleteTopics", 1, {"topic_names": names, "timeout_ms": TIMEOUT_MS})


def topic_resource(name: str) -> Struct:
    return {"resource_type": TOPIC_RESOURCE, "resource_name": name}
