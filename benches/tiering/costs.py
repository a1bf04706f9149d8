"""Projects counted requests to a month of 1,000 slow partitions with a year of retention.

Usage: costs.py PARTITIONS BEFORE AFTER

BEFORE and AFTER each have the numbers of objects, catalogs, sweeps, writes, reads, and listings of
partitions. The projection uses the default timers, and the prices of docs/operating/tiering.md.
Prints the dollars for the requests, those with the lists, and those for one write an object.
"""

import math
import sys

WRITE_DOLLARS = 0.005 / 1000
READ_DOLLARS = 0.0004 / 1000
GIB_DOLLARS = 0.023
PARTITIONS = 1000
# Of one partition, in a month and in the store.
NEW_OBJECTS = 30 * 24 * 12
KEPT_OBJECTS = 365 * 24 * 12
SWEEPS = 30 * 24
# The catalogs and checks of three brokers, whatever the number of partitions.
FIXED_DOLLARS = 430_000 * WRITE_DOLLARS
# On average, the list in an object has half of the 255 entries of each of its first two levels.
LIST_BYTES = 255 / 2 * (69 + 101)


def main() -> None:
    before, after = ([float(it) for it in counts.split()] for counts in sys.argv[2:4])
    objects, catalogs, sweeps, writes, reads, listings = (
        last - first for first, last in zip(before, after, strict=True)
    )
    object_dollars = ((writes - catalogs) * WRITE_DOLLARS + reads * READ_DOLLARS) / objects
    pages = math.ceil(KEPT_OBJECTS / 1000)
    # A long history is listed at most once in as many sweeps as its listing has pages.
    pages_per_sweep = min(1, pages * listings / sweeps / int(sys.argv[1]))
    partition_dollars = FIXED_DOLLARS / PARTITIONS + NEW_OBJECTS * object_dollars
    requests = PARTITIONS * (partition_dollars + SWEEPS * pages_per_sweep * WRITE_DOLLARS)
    lists = PARTITIONS * KEPT_OBJECTS * LIST_BYTES / 2**30 * GIB_DOLLARS
    bare_writes = PARTITIONS * NEW_OBJECTS * WRITE_DOLLARS
    print(requests, requests + lists, bare_writes)


if __name__ == "__main__":
    main()
