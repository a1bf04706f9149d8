"""Record batches in Kafka's format."""

import gzip
import struct
from dataclasses import dataclass

from wire import varint

# The base offset and the length, which counts the bytes after these two.
PREFIX = struct.Struct(">qi")
LAST_OFFSET_DELTA_AT = 23


@dataclass
class Record:
    timestamp: int
    key: bytes | None
    value: bytes | None


@dataclass(frozen=True)
class Sender:
    """The defaults stand for a producer that is not idempotent."""

    producer_id: int = -1
    epoch: int = -1
    sequence: int = -1


def zigzag(number: int) -> bytes:
    return varint(number << 1 ^ number >> 63)


def sized(content: bytes | None) -> bytes:
    return zigzag(-1) if content is None else zigzag(len(content)) + content


def crc32c(content: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def encode(records: list[Record], sender: Sender, is_compressed: bool = False) -> bytes:
    first_time = records[0].timestamp
    latest_time = max(record.timestamp for record in records)
    body = b""
    for place, record in enumerate(records):
        deltas = zigzag(record.timestamp - first_time) + zigzag(place)
        body += sized(b"\0" + deltas + sized(record.key) + sized(record.value) + b"\0")
    checked = struct.pack(">hiqq", is_compressed, len(records) - 1, first_time, latest_time)
    checked += struct.pack(">qhii", sender.producer_id, sender.epoch, sender.sequence, len(records))
    checked += gzip.compress(body, mtime=0) if is_compressed else body
    content = struct.pack(">ibI", -1, 2, crc32c(checked)) + checked
    return PREFIX.pack(0, len(content)) + content


def consume(batches: bytes, offset: int) -> tuple[int, bytes]:
    """The next offset of a consumer that has fetched from `offset`, and a truncated last batch."""
    while len(batches) >= PREFIX.size:
        base_offset, length = PREFIX.unpack_from(batches)
        if PREFIX.size + length > len(batches):
            break
        offset = base_offset + struct.unpack_from(">i", batches, LAST_OFFSET_DELTA_AT)[0] + 1
        batches = batches[PREFIX.size + length :]
    return offset, batches
