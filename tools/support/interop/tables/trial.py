"""Two exporters follow three topics through faults, and three readers judge their tables.

trial.py PLACE THALWEG EXPORTER WORK RESULTS SEED ROUNDS JAVA...

A round has each kind of fault once, in a random order. The schemas change between the faults.
"""

import os
import signal
import sys
import time
import urllib.request
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from random import Random
from typing import Any

import checks
import readers
from formats import FORMATS
from programs import TIMEOUT_SECONDS, Failure, Program, documents, free_address
from readers import DuckDb, Lake
from writer import CHANGES, KINDS, PARTITIONS, Place, Topic, Writer

PLACE, THALWEG, EXPORTER, WORK, RESULTS, SEED, ROUNDS, *JAVA = sys.argv[1:]
TOPICS = [it.name for it in FORMATS]
INTERVAL_SECONDS = 0.5
# From scripts/seaweedfs.sh. A broker would take these variables for settings.
STORE = [
    os.environ.pop(f"THALWEG_TEST_S3_{it}", "") for it in ("URL", "ENDPOINT", "CREDENTIALS_FILE")
]


def log(event: str) -> None:
    with Path(RESULTS, "trial.txt").open("a") as file:
        print(datetime.now(UTC).isoformat(), event, file=file)


def answers(url: str) -> bool:
    try:
        with urllib.request.urlopen(url, timeout=5):
            return True
    except OSError:
        return False


class Trial:
    def __init__(self, stack: ExitStack) -> None:
        self.stack = stack
        self.random = Random(f"{SEED} faults")
        self.programs: list[Program] = []
        self.writing: Future[None] | None = None
        self.faults: Counter[str] = Counter()
        self.victims: list[int] = []
        self.readings: list[tuple[Topic, list[Place]]] = []
        self.addresses = [free_address() for _ in range(3)]
        self.http_addresses = [free_address() for _ in range(3)]
        self.served_catalogs = [free_address() for _ in range(2)]
        self.brokers = [self.start_broker(index) for index in range(3)]
        self.thalweg("topic", "create", *TOPICS, "--partitions", str(PARTITIONS))
        self.catalog: Program | None = None
        self.lake, self.destination = self.prepare_place()
        registry = f"http://{self.http_addresses[0]}/registry"
        self.writer = Writer(",".join(self.addresses), registry, int(SEED))
        self.exporters = [self.start_exporter(index) for index in range(2)]
        self.duckdb = DuckDb(self.lake, Path(WORK))

    def start(self, name: str, command: list[str]) -> Program:
        program = Program(name, command, Path(RESULTS))
        self.programs.append(program)
        self.stack.callback(program.close)
        program.start()
        return program

    def until(self, description: str, condition: Callable[[], bool]) -> None:
        log(f"waiting until {description}")
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            for program in self.programs:
                program.check()
            if self.writing and self.writing.done():
                self.writing.result()
            if condition():
                return
            if time.monotonic() > deadline:
                raise Failure(f"waited {TIMEOUT_SECONDS} s in vain until {description}")
            time.sleep(0.3)

    def start_broker(self, index: int) -> Program:
        command = [THALWEG, "serve", "--data-dir", f"{WORK}/broker-{index + 1}"]
        command += ["--listen", self.addresses[index], "--http", self.http_addresses[index]]
        command += ["--set", "groups.offsets_partitions=1"]
        command += ["--join", self.addresses[0]] if index else []
        broker = self.start(f"broker-{index + 1}", command)
        ready = f"http://{self.http_addresses[index]}/readyz"
        self.until(f"{broker.name} is ready", lambda: answers(ready))
        return broker

    def prepare_place(self) -> tuple[Lake, list[str]]:
        """The place for the readers, and the exporter's options for it."""
        folder = f"file://{WORK}/lake"
        Path(WORK, "lake").mkdir()
        if PLACE == "folder":
            return Lake(folder), ["--to", folder]
        if PLACE == "catalog":
            address = free_address()
            self.catalog = self.start("catalog", [*JAVA, "ForeignCatalog", address, WORK])
            self.until("the catalog answers", lambda: answers(f"http://{address}/v1/config"))
            return Lake(catalog=f"http://{address}"), ["--catalog", f"http://{address}"]
        url, endpoint, keys_file = STORE
        keys = dict(line.split("=") for line in Path(keys_file).read_text().split())
        store = {
            "client.region": "us-east-1",
            "s3.endpoint": endpoint,
            "s3.path-style-access": "true",
            "s3.access-key-id": keys["AWS_ACCESS_KEY_ID"],
            "s3.secret-access-key": keys["AWS_SECRET_ACCESS_KEY"],
        }
        options = ["--to", url, "--store-endpoint", endpoint, "--store-credentials-file", keys_file]
        return Lake(url, store=store), options

    def start_exporter(self, index: int) -> Program:
        command = [EXPORTER, "run", *TOPICS, *self.destination, *self.connection(), "--follow"]
        command += ["--interval", f"{INTERVAL_SECONDS * 1000:.0f}ms"]
        command += [] if self.catalog else ["--serve-catalog", self.served_catalogs[index]]
        return self.start(f"exporter-{index + 1}", command)

    def connection(self, without: int = -1) -> list[str]:
        addresses = [it for index, it in enumerate(self.addresses) if index != without]
        return ["--broker", ",".join(addresses), "--output", "json", "--timeout", "2min"]

    def thalweg(self, *words: str, without: int = -1) -> list[Any]:
        return documents([THALWEG, *words, *self.connection(without)])

    def export(self, command: str) -> list[Any]:
        return documents([EXPORTER, command, *TOPICS, *self.destination, *self.connection()])

    def partitions(self, topic: str, without: int = -1) -> list[Any]:
        return list(self.thalweg("topic", "describe", topic, without=without)[0]["partitions"])

    def await_new_rows(self) -> None:
        """Two rounds of the writer contain one that begins after this call."""
        goal = self.writer.rounds + 2
        self.until("the writer continues", lambda: self.writer.rounds >= goal)
        self.await_noted_rows()

    def await_noted_rows(self) -> None:
        with self.writer.lock:
            # Of equal partitions, the highest offset stays in the dictionary.
            lasts = {it.name: dict(sorted(it.rows)) for it in self.writer.topics}

        def has_rows() -> bool:
            return all(
                it["position"] > lasts[table["topic"]].get(it["partition"], -1)
                for table in self.export("status")
                for it in table["partitions"]
            )

        self.until("the tables have the committed records", has_rows)

    def has_committed_to_all(self) -> bool:
        output = "".join(it.output.read_text() for it in self.exporters)
        return all(f'"{topic}"' in output for topic in TOPICS)

    def working_exporter(self) -> Program:
        """The exporter that has committed last. The pause spreads the faults over its work."""
        time.sleep(self.random.uniform(0, INTERVAL_SECONDS))
        return max(self.exporters, key=lambda it: it.output.stat().st_mtime_ns)

    def some_leader(self) -> tuple[str, int]:
        """A topic, and the index of a broker that leads one of its partitions.

        The leaders take turns, because a second fault puts a broker into quarantine for a while.
        """
        topic = self.random.choice(TOPICS)
        leaders = [it["leader"] - 1 for it in self.partitions(topic)]
        index = min(self.random.sample(leaders, len(leaders)), key=self.victims.count)
        self.victims.append(index)
        return topic, index

    def await_replicas(self) -> None:
        self.until(
            "all replicas are in sync",
            lambda: all(len(it["isr"]) == 3 for topic in TOPICS for it in self.partitions(topic)),
        )

    def kill_broker(self) -> None:
        broker = self.brokers[self.some_leader()[1]]
        broker.kill()
        self.await_new_rows()
        broker.start()
        self.await_replicas()

    def pause_broker(self) -> None:
        topic, index = self.some_leader()
        self.brokers[index].pause()
        self.until(
            "the paused broker has lost its partitions",
            lambda: all(
                it["leader"] not in (index + 1, None) for it in self.partitions(topic, index)
            ),
        )
        self.brokers[index].resume()
        self.await_replicas()
        self.await_new_rows()

    def kill_exporter(self) -> None:
        exporter = self.working_exporter()
        exporter.kill()
        self.await_new_rows()
        exporter.start()

    def pause_exporter(self) -> None:
        """The exporter wakes up with an outdated table."""
        exporter = self.working_exporter()
        exporter.pause()
        self.await_new_rows()
        exporter.resume()
        self.await_new_rows()

    def kill_both_exporters(self) -> None:
        """After each start, both compete for the same records."""
        for _ in range(3):
            for exporter in self.exporters:
                exporter.kill()
                exporter.start()
            time.sleep(self.random.uniform(1, 3) * INTERVAL_SECONDS)
        self.await_new_rows()

    def merge_as_owner(self, catalog: Program) -> None:
        """The catalog's owner merges files and expires snapshots, while the exporters append.

        On a busy machine its commit loses against each append, so the writer pauses after a while.
        """

        def has_merged() -> bool:
            return catalog.output.read_text().split() == TOPICS

        for topic in TOPICS:
            catalog.send(topic)
        end = time.monotonic() + 15
        self.until("the owner has competed", lambda: has_merged() or time.monotonic() > end)
        with self.writer.lock:
            self.until("the owner has merged", has_merged)

    def merges(self, topic: str) -> int:
        return checks.count_merges(readers.pyiceberg_table(self.lake, topic))

    def write_through_faults(self) -> None:
        kinds = [self.kill_broker, self.pause_broker]
        kinds += [self.kill_exporter, self.pause_exporter, self.kill_both_exporters]
        faults = [it for _ in range(int(ROUNDS)) for it in self.random.sample(kinds, len(kinds))]
        changes = {len(faults) * step // 5: it for step, it in enumerate(CHANGES, 1)}
        self.until("each table has a commit", self.has_committed_to_all)
        # The names of columns depend on the order in which a table meets the versions. So each
        # fault also waits for new rows.
        self.await_new_rows()
        for step, fault in enumerate(faults):
            if step in changes:
                with self.writer.lock:
                    for topic in self.writer.topics:
                        topic.change(changes[step])
            log(fault.__name__)
            fault()
            self.faults[fault.__name__] += 1
            topic = self.writer.topics[step % len(TOPICS)]
            self.readings.append((topic, self.duckdb.places(topic.name)))
            if self.catalog and step == len(faults) // 2:
                self.merge_as_owner(self.catalog)
        self.until("each table has had a merge", lambda: all(map(self.merges, TOPICS)))
        absent = [it.__name__ for it in kinds if not self.faults[it.__name__]]
        absent += [it for it in [*KINDS, "aborted"] if not self.writer.counts[it]]
        if absent:
            raise Failure(f"these never happened: {', '.join(absent)}")

    def read_tables(self) -> None:
        catalog = self.lake.catalog or f"http://{self.served_catalogs[0]}"
        log("reading with Java")
        java_rows = readers.java_rows(JAVA, catalog, self.lake, TOPICS)
        for topic in self.writer.topics:
            log(f"reading {topic.name}")
            table = readers.pyiceberg_table(self.lake, topic.name)
            checks.check_columns(topic, table)
            checks.check_rows("Java", topic, java_rows[topic.name])
            checks.check_pyiceberg_rows(topic, table)
            checks.check_rows("DuckDB", topic, self.duckdb.rows(self.duckdb.table(topic.name)))
            checks.check_filters(self.duckdb, topic, self.random)
            if self.catalog and checks.count_merges(table) != 1:
                raise Failure(f"not only the catalog's owner has merged the files of {topic.name}")
        for topic, places in self.readings:
            checks.check_earlier_reading(topic, places)

    def verify(self) -> None:
        matching = {it["topic"]: it["matching"] for it in self.export("verify")}
        expected = {it.name: len(it.rows) for it in self.writer.topics}
        if matching != expected:
            raise Failure(f"`export verify` counts {matching} instead of {expected}")

    def read_files(self) -> None:
        for topic in self.writer.topics:
            file = f"{WORK}/{topic.name}.parquet"
            documents([EXPORTER, "file", topic.name, "--to", file, *self.connection()])
            checks.check_rows("DuckDB with a file", topic, self.duckdb.rows(f"'{file}'"))

    def run(self) -> None:
        self.writing = ThreadPoolExecutor(1).submit(self.writer.run)
        try:
            self.write_through_faults()
        finally:
            self.writer.stopping.set()
        self.writing.result()
        self.writer.leave_transaction_open()
        self.await_noted_rows()
        self.read_tables()
        merges = sum(map(self.merges, TOPICS))
        self.writer.transactional.end_transaction(commits=False)
        for exporter in self.exporters:
            exporter.end(signal.SIGTERM, 0)
        self.verify()
        if PLACE == "folder":
            self.read_files()
        rows = sum(len(it.rows) for it in self.writer.topics)
        print(
            f"{PLACE}: three readers return the {rows:,} committed records, and none of the",
            f"{self.writer.counts['aborted']:,} aborted, after {self.faults.total()} faults",
            f"and {merges} merges",
        )


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with ExitStack() as stack:
            Trial(stack).run()
    except Failure as failure:
        print(f"{PLACE}: {failure}", file=sys.stderr, flush=True)
        # `sys.exit` would wait for a writer whose brokers are gone.
        os._exit(1)


if __name__ == "__main__":
    main()
