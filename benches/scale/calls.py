"""The requests for topics, records and ACLs. Records go to the first partition by default."""

from collections.abc import Iterable, Sequence
from contextlib import closing
from itertools import repeat

from rounds import WAIT_SECONDS_MAX, Failure, wait_for
from wire import (
    NO_TAGS,
    NULL_STRING,
    Connection,
    Response,
    array,
    batch,
    compact_array,
    compact_string,
    flexible_request,
    int8,
    int16,
    int32,
    int64,
    request,
    require_success,
    sized,
    string,
)

PRODUCE = 0
FETCH = 1
SASL_HANDSHAKE = 17
API_VERSIONS = 18
CREATE_TOPICS = 19
INIT_PRODUCER_ID = 22
CREATE_ACLS = 30
SASL_AUTHENTICATE = 36
INCREMENTAL_ALTER_CONFIGS = 44
DESCRIBE_QUORUM = 55

TIMEOUT_MS = int32(WAIT_SECONDS_MAX * 1000)
TOPIC_RESOURCE = int8(2)
REPLICATED = "durability=replicated"


def configs(settings: Iterable[str]) -> bytes:
    pairs = (setting.split("=") for setting in settings)
    return array(string(name) + string(value) for name, value in pairs)


def topic(name: str, *settings: str, partitions: int = 1, replicas: int = 1) -> bytes:
    return string(name) + int32(partitions) + int16(replicas) + array([]) + configs(settings)


def placed_topic(name: str, brokers: Sequence[int], *settings: str) -> bytes:
    """A topic with one partition, which the first of these brokers leads."""
    assignment = int32(0) + array(map(int32, brokers))
    return string(name) + int32(-1) + int16(-1) + array([assignment]) + configs(settings)


def create_request(*topics: bytes) -> bytes:
    return request(CREATE_TOPICS, 4, topics=array(topics), timeout=TIMEOUT_MS, validates=int8(0))


def create(connection: Connection, *topics: bytes) -> None:
    for first in range(0, len(topics), 500):
        response = connection.call(create_request(*topics[first : first + 500]))
        response.skip(throttle=4)
        for _ in range(response.integer(4)):
            name = response.string()
            require_success(f"the creation of {name}", response.integer(2), response.string())


def alter(connection: Connection, name: str, setting: str, value: int) -> None:
    change = string(setting) + int8(0) + string(str(value))
    resources = array([TOPIC_RESOURCE + string(name) + array([change])])
    frame = request(INCREMENTAL_ALTER_CONFIGS, 0, resources=resources, validates=int8(0))
    response = connection.call(frame)
    response.skip(throttle=4, resources=4)
    require_success(f"a change of {name}", response.integer(2), response.string())


def connect_once(port: int) -> None:
    """Opens a connection, waits for its first response, and closes it."""
    with closing(Connection(port)) as connection:
        require_success("a new connection", connection.call(request(API_VERSIONS, 0)).integer(2))


def quorum_term(connection: Connection) -> int:
    """Rises with each election of a controller."""
    log = compact_string("__cluster_metadata") + compact_array([int32(0) + NO_TAGS]) + NO_TAGS
    response = connection.call(flexible_request(DESCRIBE_QUORUM, 0, topics=compact_array([log])))
    response.skip(tags=1)
    require_success("a question about the quorum", response.integer(2))
    response.skip(topics=1)
    response.compact_string()
    response.skip(partitions=1, index=4)
    require_success("a question about the quorum", response.integer(2))
    response.skip(leader=4)
    return response.integer(4)


def log_in(connection: Connection, user: str, password: str) -> None:
    response = connection.call(request(SASL_HANDSHAKE, 1, mechanism=string("PLAIN")))
    require_success("a login", response.integer(2))
    token = sized(f"\0{user}\0{password}".encode())
    response = connection.call(request(SASL_AUTHENTICATE, 0, token=token))
    require_success("a login", response.integer(2), response.string())


def allow_all_operations(connection: Connection, user: str, topics: Iterable[str]) -> None:
    literal = allow = int8(3)
    all_operations = int8(2)
    rule = literal + string(f"User:{user}") + string("*") + all_operations + allow
    acls = array(TOPIC_RESOURCE + string(name) + rule for name in topics)
    response = connection.call(request(CREATE_ACLS, 1, acls=acls))
    response.skip(throttle=4)
    for _ in range(response.integer(4)):
        require_success("a new ACL", response.integer(2), response.string())


def new_producer_id(connection: Connection) -> int:
    frame = request(INIT_PRODUCER_ID, 1, transactional_id=NULL_STRING, timeout=TIMEOUT_MS)
    response = connection.call(frame)
    response.skip(throttle=4)
    require_success("a request for a producer id", response.integer(2))
    return response.integer(8)


def produce_request(
    name: str,
    records: bytes,
    acks: int = -1,
    partitions: Iterable[int] = (0,),
    transactional_id: bytes = NULL_STRING,
) -> bytes:
    topics = array([string(name) + array(int32(index) + sized(records) for index in partitions)])
    return request(
        PRODUCE,
        7,
        transactional_id=transactional_id,
        acks=int16(acks),
        timeout=TIMEOUT_MS,
        topics=topics,
    )


def produce_error(response: Response) -> int:
    response.skip_to_first_partition()
    return response.integer(2)


def produce(connection: Connection, frame: bytes, count: int = 1, in_flight: int = 1) -> None:
    """Sends the same request `count` times."""
    produce_each(connection, repeat(frame, count), in_flight)


def produce_each(connection: Connection, frames: Iterable[bytes], in_flight: int) -> None:
    unanswered = 0
    for frame in frames:
        connection.send(frame)
        unanswered += 1
        if unanswered == in_flight:
            require_success("a write", produce_error(connection.receive()))
            unanswered -= 1
    for _ in range(unanswered):
        require_success("a write", produce_error(connection.receive()))


def await_write(connection: Connection, name: str) -> None:
    """Offers one record until the broker leads the partition, and has committed that record."""
    frame = produce_request(name, batch())
    wait_for(f"a write to {name}", lambda: not produce_error(connection.call(frame)), 0.005)


def fetch_request(name: str, offsets: Sequence[int], session: int = 0, epoch: int = -1) -> bytes:
    """Names the first partitions of the topic. The epoch 0 asks for a session."""
    no_leader_epoch = int32(-1)
    no_log_start = int64(-1)
    partitions = array(
        int32(index) + no_leader_epoch + int64(offset) + no_log_start + int32(1 << 20)
        for index, offset in enumerate(offsets)
    )
    return request(
        FETCH,
        11,
        replica=int32(-1),
        wait_ms=TIMEOUT_MS,
        bytes_min=int32(1),
        bytes_max=int32(50 << 20),
        isolation=int8(0),
        session=int32(session),
        epoch=int32(epoch),
        topics=array([string(name) + partitions]),
        forgotten=array([]),
        rack=string(""),
    )


def receive_records(connection: Connection) -> int:
    """Demands records of the first partition. Returns the id of the fetch session, or 0."""
    response = connection.receive()
    response.skip(throttle=4)
    require_success("a fetch", response.integer(2))
    session = response.integer(4)
    response.skip_to_first_partition()
    require_success("a fetch", response.integer(2))
    response.skip(high_watermark=8, last_stable=8, log_start=8, aborted=4, read_replica=4)
    if response.integer(4) <= 0:
        raise Failure("a fetch has returned no records")
    return session
