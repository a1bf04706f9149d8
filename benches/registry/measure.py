"""The measurements of benches/registry.sh.

measure.py THALWEG FOLDER VERSIONS ROUNDS MEGABYTES BEFORE

MEGABYTES is the size of one pass of publishing. BEFORE is an earlier binary, or empty.
Prints each round of each row as the arguments of `compare` in benches/shared/figures.sh.
"""

import json
import random
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

THALWEG, FOLDER = sys.argv[1:3]
VERSIONS, ROUNDS, MEGABYTES = map(int, sys.argv[3:6])
BEFORE = sys.argv[6]
VERSIONS_PER_SUBJECT = 5
CONNECTIONS = 16
READ_SECONDS = 2
REGISTRATIONS = 200
PASSES = 4
CODECS = {1024: ["none", "gzip", "snappy", "lz4", "zstd"], 100: ["none", "lz4"]}


class Connection:
    """HTTP over a bare socket, because Python's own client is slower than the broker."""

    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, path: str, body: str = "") -> None:
        content = f"content-type: application/json\r\ncontent-length: {len(body)}\r\n"
        head = f"{'POST' if body else 'GET'} {path} HTTP/1.1\r\nhost: localhost\r\n"
        self.socket.sendall(f"{head}{content if body else ''}\r\n{body}".encode())

    def receive(self) -> bytes:
        received = b""
        while chunk := self.socket.recv(65536):
            received += chunk
            head, end, body = received.partition(b"\r\n\r\n")
            if end and len(body) >= int(head.split(b"content-length: ")[1].split(b"\r")[0]):
                if not head.startswith(b"HTTP/1.1 200"):
                    sys.exit(f"the broker refuses a request: {received[:500]!r}")
                return body
        sys.exit("the broker has closed a connection")

    def milliseconds(self, path: str, body: str = "") -> float:
        began = time.perf_counter()
        self.send(path, body)
        self.receive()
        return (time.perf_counter() - began) * 1000


@contextmanager
def broker(data: str = "data", binary: str = THALWEG) -> Iterator[Any]:
    """Yields the addresses that the broker has printed, and its process id."""
    addresses = ["--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--output", "json"]
    command = [binary, "serve", "--data-dir", f"{FOLDER}/{data}", *addresses]
    with (
        open(f"{FOLDER}/{data}.txt", "w+") as log,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log) as process,
    ):
        try:
            assert process.stdout
            if not (line := process.stdout.readline()):
                log.seek(0)
                sys.exit(f"the broker does not start: {log.read()}")
            yield {**json.loads(line), "pid": process.pid}
        finally:
            process.terminate()


def thalweg(ready: Any, words: str, lines: str = "") -> None:
    command = [THALWEG, *words.split(), "--broker", ready["listen"][0]]
    ran = subprocess.run(
        command, input=lines, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
    )
    if ran.returncode != 0:
        sys.exit(f"thalweg {words}: {ran.stderr}")


def schema(name: str, version: int) -> str:
    """An Avro record of about 500 bytes, with one more field in each version."""
    fields = [{"name": f"field_{it}", "type": "long", "default": 0} for it in range(8 + version)]
    record = {"type": "record", "name": name, "fields": fields}
    return json.dumps(record, separators=(",", ":"))


def stored_record(index: int) -> str:
    subject, version = f"s{index // VERSIONS_PER_SUBJECT}", index % VERSIONS_PER_SUBJECT + 1
    key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
    value = {"subject": subject, "version": version, "id": index + 1, "deleted": False}
    return json.dumps({"key": key, "value": {**value, "schema": schema(subject, version)}})


def fill() -> None:
    """Takes over a topic of records, which is quicker than registering them."""
    with broker() as ready:
        thalweg(ready, "topic create writes -p 1 -c durability=synced")
        thalweg(ready, "topic create _schemas -p 1 -c cleanup.policy=compact -c durability=synced")
        lines = "\n".join(map(stored_record, range(VERSIONS)))
        thalweg(ready, "produce _schemas --format json", lines)
        thalweg(ready, "topic alter _schemas -c schema.registry=true")


def load(ready: Any, connection: Connection) -> tuple[float, float]:
    # The write waits until the partitions have their leader. Its time counts, because the broker
    # loads the registry meanwhile.
    waited = connection.milliseconds("/v1/topics/writes/records", "0")
    loaded = waited + connection.milliseconds(f"/registry/schemas/ids/{VERSIONS}")
    began = time.perf_counter()
    thalweg(ready, "consume _schemas")
    return loaded, (time.perf_counter() - began) * 1000


def rate(address: str, paths: list[str]) -> float:
    """Each connection has one request in flight."""
    with ExitStack() as sockets:
        connections = [Connection(address) for _ in range(CONNECTIONS)]
        for connection in connections:
            sockets.enter_context(connection.socket)
            connection.send(paths[0])
        count, began = 0, time.perf_counter()
        while (seconds := time.perf_counter() - began) < READ_SECONDS:
            for connection in connections:
                connection.receive()
                count += 1
                connection.send(paths[count % len(paths)])
        for connection in connections:
            connection.receive()
    return count / seconds


def register(connection: Connection, round: int) -> tuple[float, float]:
    """Registrations alternate with their control, so that both meet the same disk."""
    registrations, writes = [], []
    for index in range(REGISTRATIONS):
        subject = f"new_{round}_{index // VERSIONS_PER_SUBJECT}"
        body = json.dumps({"schema": schema(subject, index % VERSIONS_PER_SUBJECT + 1)})
        registrations.append(
            connection.milliseconds(f"/registry/subjects/{subject}/versions", body)
        )
        writes.append(connection.milliseconds("/v1/topics/writes/records", body))
    return statistics.median(registrations), statistics.median(writes)


def compare(name: str, control_name: str, figures: tuple[float, float]) -> None:
    print(name, f"{figures[0]:.3f}", control_name, f"{figures[1]:.3f}", sep="\t", flush=True)


def measure(round: int) -> None:
    ids = [f"/registry/schemas/ids/{random.randint(1, VERSIONS)}" for _ in range(10_000)]
    with broker() as ready:
        http = ready["http"]
        connection = Connection(http)
        loaded = load(ready, connection)
        read = rate(http, ids), rate(http, ["/healthz"])
        registered = register(connection, round)
        connection.socket.close()
    compare(f"reads by id on {CONNECTIONS} connections, a second", "`/healthz`", read)
    compare("a registration, ms", "a synced write by HTTP", registered)
    compare(f"loading {VERSIONS:,} versions after a start, ms", "`thalweg consume`", loaded)


def write_records(size: int) -> None:
    """Lines with the schema id 1, which compress to about half."""
    with open(f"{FOLDER}/records-{size}", "wb") as file:
        for _ in range(MEGABYTES * 1_000_000 // size):
            file.write(b"\0\0\0\0\1" + random.randbytes(size).hex()[: size - 5].encode() + b"\n")


def cpu_milliseconds(pid: int) -> float:
    """Reads the clock that `clock_getcpuclockid` names on Linux, because ticks are too coarse."""
    return time.clock_gettime(~pid << 3 | 2) * 1000


def publishing_costs(sides: list[tuple[Any, str]], size: int, codec: str) -> tuple[float, float]:
    """Each side is a broker and the options of its topic. The sides take turns in going first."""
    costs = [0.0, 0.0]
    for side, (ready, options) in enumerate(sides):
        thalweg(ready, f"topic create side{side} -p 1 {options}")
        thalweg(ready, f"schema add side{side}-value - --format avro", '"bytes"')
    for turn in range(PASSES):
        for side in turn % 2, 1 - turn % 2:
            ready = sides[side][0]
            began = cpu_milliseconds(ready["pid"])
            options = f"--format bytes --compression {codec} --file {FOLDER}/records-{size}"
            thalweg(ready, f"produce side{side} {options}")
            costs[side] += cpu_milliseconds(ready["pid"]) - began
    for side, (ready, _) in enumerate(sides):
        thalweg(ready, f"topic delete side{side} --yes --purge")
    return costs[0], costs[1]


def measure_validation() -> None:
    with broker("validating") as ready:
        sides = [(ready, "-c confluent.value.schema.validation=true"), (ready, "")]
        for size, codecs in CODECS.items():
            for codec in codecs:
                name = f"validating records of {size:,} bytes with `{codec}`, CPU ms"
                compare(name, "no validation", publishing_costs(sides, size, codec))
        if BEFORE:
            with broker("before", BEFORE) as earlier:
                costs = publishing_costs([(ready, ""), (earlier, "")], 100, "none")
            compare("records of 100 bytes without validation, CPU ms", "the build before", costs)


def main() -> None:
    fill()
    for size in CODECS:
        write_records(size)
    for round in range(ROUNDS):
        measure(round)
        measure_validation()


main()
