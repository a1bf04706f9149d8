"""Reads the objects of the S3 mock with four bare streams of range requests; prints the MB/s.

Usage: ranges.py ENDPOINT PREFIX
"""

import http.client
import re
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, urlsplit

STREAMS = 4
# The size of a broker's largest request.
RANGE_BYTES = 8 << 20
# The mock checks only the id of the key.
LOGIN = {"Authorization": "AWS4-HMAC-SHA256 Credential=mock-id/"}


def objects(server: str, prefix: str, token: str = "") -> Iterator[tuple[str, int]]:
    """Yields the key and the size of each object below the prefix."""
    connection = http.client.HTTPConnection(server, timeout=60)
    page = f"&continuation-token={quote(token)}" if token else ""
    connection.request("GET", f"/tiered?list-type=2&prefix={quote(prefix)}{page}", headers=LOGIN)
    listing = connection.getresponse().read().decode()
    for key, size in re.findall("<Key>(.*?)</Key><Size>(.*?)</Size>", listing):
        yield key, int(size)
    for folder in re.findall("<Prefix>(.*?)</Prefix>", listing):
        if not folder.endswith("/catalog/"):
            yield from objects(server, folder)
    for following in re.findall("<NextContinuationToken>(.*?)<", listing):
        yield from objects(server, prefix, following)


def stream(server: str, ranges: list[tuple[str, int]]) -> int:
    """Reads the ranges, each given by its key and its first byte. Returns the number of bytes."""
    connection = http.client.HTTPConnection(server, timeout=60)
    buffer, total = bytearray(RANGE_BYTES), 0
    for key, first in ranges:
        headers = {**LOGIN, "Range": f"bytes={first}-{first + RANGE_BYTES - 1}"}
        connection.request("GET", f"/tiered/{key}", headers=headers)
        total += connection.getresponse().readinto(buffer)
    return total


def main() -> None:
    server = urlsplit(sys.argv[1]).netloc
    sizes = dict(objects(server, sys.argv[2] + "/"))
    ranges = [(key, first) for key, size in sizes.items() for first in range(0, size, RANGE_BYTES)]
    shares = [ranges[number::STREAMS] for number in range(STREAMS)]
    began = time.monotonic()
    with ThreadPoolExecutor(STREAMS) as pool:
        total = sum(pool.map(stream, [server] * STREAMS, shares))
    seconds = time.monotonic() - began
    if total == 0 or total != sum(sizes.values()):
        sys.exit(f"read {total} of {sum(sizes.values())} bytes")
    print(total / seconds / 1e6)


if __name__ == "__main__":
    main()
