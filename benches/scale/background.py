"""Measures one row of benches/background.sh.

background.py ROW

THALWEG names the binary, and BEFORE its control. The brokers keep their data below TMPDIR.
"""

import json
import os
import signal
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

import processes
from calls import REPLICATED, await_write, create, produce, produce_each, produce_request, topic
from processes import ENVIRONMENT, Broker, number_in, single_broker
from rounds import Costs, Failure, report, shrunk, wait_for
from wire import Connection, batch, crc32c, int64, sized, varint

BEFORE = os.environ.get("BEFORE")
LOGS = 4
# Enough requests that the time of a sync does not limit the rate of a load.
IN_FLIGHT = 128
# With fewer than 64 records, all records of a batch have the same size.
BATCH_RECORDS = 60
NUMBER_BITS = 14
NUMBER_MARK = b"\xfe\xfd"


class KeyedBatches:
    """Batches whose keys contain the batch's number.

    A CRC is linear, so that of each batch follows from those of its number's bits. Python would be
    too slow for a whole CRC.
    """

    def __init__(self, value_bytes: int) -> None:
        now = int(time.time() * 1000)
        fields = (0, BATCH_RECORDS - 1, now, now, -1, -1, -1, BATCH_RECORDS)
        self._head = struct.pack(">hiqqqhii", *fields)
        records = (self._record(index, value_bytes) for index in range(BATCH_RECORDS))
        self._parts = b"".join(records).split(NUMBER_MARK)
        self._crcs = [crc32c(self._body(0))]
        for bit in range(NUMBER_BITS):
            change = crc32c(self._body(1 << bit)) ^ self._crcs[0]
            self._crcs += [crc ^ change for crc in self._crcs]

    @staticmethod
    def _record(index: int, value_bytes: int) -> bytes:
        key = NUMBER_MARK + bytes([index])
        value = varint(2 * value_bytes) + b"x" * value_bytes
        body = b"\0\0" + varint(2 * index) + varint(2 * len(key)) + key + value + b"\0"
        return varint(2 * len(body)) + body

    def _body(self, number: int) -> bytes:
        return self._head + number.to_bytes(2).join(self._parts)

    def get(self, number: int) -> bytes:
        """The keys repeat after 16,384 batches."""
        number %= len(self._crcs)
        return int64(0) + sized(struct.pack(">ibI", -1, 2, self._crcs[number]) + self._body(number))


def create_logs(broker: Broker, count: int, *settings: str) -> Connection:
    """Each log is a topic of its own, named by its number."""
    connection = broker.connect()
    create(connection, *(topic(f"t{log}", *settings) for log in range(count)))
    probe = KeyedBatches(1).get(0)
    for log in range(count):
        frame = produce_request(f"t{log}", probe)

        def is_stored(frame: bytes = frame) -> bool:
            with suppress(Failure):
                produce(connection, frame)
                return True
            return False

        wait_for(f"a write to t{log}", is_stored)
    return connection


def compacted_bytes(workers: int) -> float:
    """Eight logs, each of which needs all memory for its keys: a thirty-second of the default."""
    logs = 8
    others_off = ("storage.key_index_bytes_per_second=0", "storage.scrub_bytes_per_second=0")
    settings = (f"worker_threads={workers}", "storage.compaction_memory_max=4MiB", *others_off)
    with single_broker(*settings, "storage.compaction_check_interval_ms=1d") as broker:
        connection = create_logs(broker, logs, "cleanup.policy=compact", "segment.bytes=2097152")
        batches = KeyedBatches(88)
        for log in range(logs):
            records = (batches.get(number % 2000) for number in range(shrunk(4000)))
            frames = (produce_request(f"t{log}", each) for each in records)
            produce_each(connection, frames, IN_FLIGHT)
        # All logs are due in the first round after the restart.
        broker.stop()
        broker.command.append("--set=storage.compaction_check_interval_ms=3s")
        broker.start()
        wait_for("the restart", broker.is_ready)
        wait_for("the runs", lambda: broker.metric("thalweg_compaction_runs_total") >= logs, 0.5)
        read = broker.metric("thalweg_compaction_read_bytes_total")
        return read + broker.metric("thalweg_compaction_after_bytes_total")


def cores() -> None:
    report("comparison", "with 64 workers", "with 2 workers")
    moved = [compacted_bytes(workers) / 1e6 for workers in (64, 2)]
    report("compare", "compaction reads and writes, MB", *moved)


@contextmanager
def live_producer(broker: Broker, seconds: int) -> Iterator[Callable[[], float]]:
    """Writes 200 synced records a second. The function waits for the end, and returns the p99."""
    command = [processes.THALWEG, "bench", "produce", f"--broker={broker.address}", "--rate=200"]
    command += ["--partitions=1", f"--duration={seconds}s", "--no-control", "--output=json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=ENVIRONMENT) as producer:

        def p99_ms() -> float:
            output = producer.communicate()[0]
            if producer.returncode:
                raise Failure(f"thalweg bench produce has failed: {output!r}")
            return float(json.loads(output)["latency_us"]["p99"]) / 1000

        try:
            yield p99_ms
        finally:
            producer.kill()


def under_load(
    broker: Broker, connection: Connection, mb: int, seconds: int, backlog: Callable[[int], float]
) -> Costs:
    """`backlog` gets the bytes written so far. Its minima in the last two thirds show its trend."""
    rate = int(os.environ.get("MB") or mb) * 1e6
    seconds = int(os.environ.get("LOAD_SECONDS") or seconds)
    batches = KeyedBatches(1024)
    samples: list[float] = []
    written = 0

    def load() -> Iterator[bytes]:
        nonlocal written
        sent = 0
        began = time.monotonic()
        while (elapsed := time.monotonic() - began) < seconds:
            if elapsed >= len(samples):
                samples.append(backlog(written))
            time.sleep(max(0, written / rate - elapsed))
            records = batches.get(sent)
            yield produce_request(f"t{sent % LOGS}", records)
            written += len(records)
            sent += 1

    with live_producer(broker, seconds) as p99_ms:
        produce_each(connection, load(), IN_FLIGHT)
        latency = p99_ms()
    third = len(samples) // 3
    growth = (min(samples[-third:]) - min(samples[-2 * third : -third])) / (seconds / 3)
    return {
        "written, MB/s": written / seconds / 1e6,
        "kept up with, MB/s": (written / seconds - max(0, growth)) / 1e6,
        "p99 of another producer, ms": latency,
    }


def compaction() -> Costs:
    """A gigabyte of the records stays, so each run also rewrites old records."""
    with single_broker() as broker:
        connection = create_logs(broker, LOGS, "cleanup.policy=compact", "segment.bytes=33554432")

        def stored(_: int) -> float:
            return broker.metric("thalweg_log_directory_log_bytes")

        return under_load(broker, connection, 110, 90, stored)


def keys() -> Costs:
    with single_broker("storage.retention_check_interval_ms=1s") as broker:
        settings = ("retention.bytes=1200000000", "segment.bytes=134217728")
        connection = create_logs(broker, LOGS, *settings)

        def unread(written: int) -> float:
            return written - broker.metric("thalweg_key_index_read_bytes_total")

        return under_load(broker, connection, 165, 60, unread)


def backup() -> Costs:
    with single_broker() as broker, tempfile.TemporaryDirectory() as bucket:
        connection = broker.connect()
        records = batch(100, 10_000)
        for log in range(6):
            create(connection, topic(f"t{log}", REPLICATED))
            await_write(connection, f"t{log}")
            produce(connection, produce_request(f"t{log}", records), shrunk(200))
        command = [processes.THALWEG, "backup", "create", f"file://{bucket}"]
        command.append(f"--broker={broker.address}")
        peak_kib = 0
        with subprocess.Popen(command, stdout=sys.stderr, env=ENVIRONMENT) as run:
            while run.poll() is None:
                # A process that has just ended has no such line.
                with suppress(ValueError):
                    peak_kib = max(peak_kib, number_in(f"/proc/{run.pid}/status", "RssAnon"))
                time.sleep(0.005)
        if run.returncode:
            raise Failure("the backup has failed")
        return {"peak memory, MiB": peak_kib / 1024}


def compare_builds(title: str, measure: Callable[[], Costs]) -> None:
    figures = measure()
    if not BEFORE:
        report("table", "figure", "result")
        for name, figure in figures.items():
            report("note", f"{title}: {name}", figure)
        return
    processes.THALWEG = BEFORE
    controls = measure()
    report("comparison", "this build", "the build before")
    for name, figure in figures.items():
        report("compare", f"{title}: {name}", figure, controls[name])


ROWS: dict[str, Callable[[], None]] = {
    "cores": cores,
    "compaction": lambda: compare_builds("compaction", compaction),
    "keys": lambda: compare_builds("key index", keys),
    "backup": lambda: compare_builds("backup", backup),
}

if __name__ == "__main__":
    # The exception of an interrupt ends the brokers on its way out.
    for signal_number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(signal_number, signal.default_int_handler)
    try:
        ROWS[sys.argv[1]]()
    except (Failure, OSError) as error:
        sys.exit(f"{sys.argv[1]}: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
