"""Runs a consumer with `group.protocol=consumer` behind a proxy that makes the broker refuse a commit with error 113.

The broker accepts an earlier epoch for partitions that the member has owned since then (ADR 16). So the consumer takes
another topic first, and the proxy gives the first commit of each group the epoch of that time. It changes no error code.

The consumer uses a group for each kind of commit: TOPIC-manual, TOPIC-periodic and TOPIC-revoked. In each, the broker has to
refuse the altered commit, and to accept the next one, which must have the same offset.

Arguments: the broker, the topic, the consumer's command. That gets the proxy's address and the topic as further arguments.
"""

import asyncio
import io
import sys
from collections import defaultdict

OFFSET_COMMIT, STALE_MEMBER_EPOCH, FIRST_EPOCH, COUNT = 8, 113, 1, 3

broker, topic, *command = sys.argv[1:]
host, port = broker.split(":")
# For each group, the offsets of its commits with their errors.
commits = defaultdict(list)
altered = set()


def number(data):
    return int.from_bytes(data, "big", signed=True)


def parse_commit(frame):
    """The group, the position of the epoch, and the offset. For version 9 or later, short strings and one partition."""
    read = (reader := io.BytesIO(frame)).read

    def string():
        return read(max(read(1)[0] - 1, 0)).decode()

    version = number(read(8)[2:4])
    read(number(read(2)) + 1)  # client id, tagged fields
    group, epoch_at = string(), reader.tell()
    read(4), string(), string()  # epoch, member id, instance id
    assert read(1) == b"\2", "expected one topic"
    read(16) if version >= 10 else string()
    assert read(5)[0] == 2, "expected one partition"
    return group, epoch_at, number(read(8))


async def copy(source, target, change):
    try:
        while True:
            length = await source.readexactly(4)
            target.write(length + change(await source.readexactly(number(length))))
            await target.drain()
    except (asyncio.IncompleteReadError, ConnectionError):
        pass
    finally:
        target.close()


async def connect(reader, writer):
    # The commits without a response, by correlation id.
    pending = {}

    def request(frame):
        if number(frame[:2]) != OFFSET_COMMIT:
            return frame
        group, at, offset = parse_commit(frame)
        # Java also commits before it has read anything.
        if offset == 0:
            return frame
        pending[frame[4:8]] = group, offset
        if group in altered:
            return frame
        altered.add(group)
        return frame[:at] + FIRST_EPOCH.to_bytes(4, "big") + frame[at + 4 :]

    def response(frame):
        if commit := pending.pop(frame[:4], None):
            group, offset = commit
            # Only the empty tagged fields of partition, topic and response follow the error code.
            commits[group].append((offset, number(frame[-5:-3])))
        # Advertise the proxy instead of the broker.
        return frame.replace(address(port), address(writer.get_extra_info("sockname")[1]))

    broker_reader, broker_writer = await asyncio.open_connection(host, port)
    await asyncio.gather(copy(reader, broker_writer, request), copy(broker_reader, writer, response))


def address(port):
    return host.encode() + int(port).to_bytes(4, "big")


async def main():
    server = await asyncio.start_server(connect, host, 0)
    proxy = f"{host}:{server.sockets[0].getsockname()[1]}"
    consumer = await asyncio.create_subprocess_exec(*command, proxy, topic)
    status = await consumer.wait()
    print("offsets and errors of the commits:", dict(commits))
    assert status == 0, "the consumer has failed"
    for kind in "manual", "periodic", "revoked":
        assert commits[f"{topic}-{kind}"][:2] == [(COUNT, STALE_MEMBER_EPOCH), (COUNT, 0)], f"{kind} commit"


asyncio.run(main())
