#!/usr/bin/env python3
"""Records what a release stores, so that the tests of every later release open it.

After each release, run this with the release's binary, and commit the new archives:

    python3 -m venv target/recorder
    target/recorder/bin/pip install -r tools/support/interop/clients/python/requirements.txt
    target/recorder/bin/python scripts/record-release.py 0.6.0 "$(scripts/earlier-release.sh 0.6.0)"

It fills one broker and a cluster of three with each feature that the release has, and archives
them after a clean stop and after a kill. If the release stores something new, first add that
here, and to the comparison in tools/tests/cluster/recordings/. Never replace an archive.

With `--formed-by VERSION BINARY`, it instead records a cluster of that earlier release which has
been upgraded without raising its metadata version.

An archive has the data folders, the backup, the store and `expected.json`. That file lists what
this script has written, not what any broker has read back. Nothing in it may expire.
"""

import argparse
import base64
import copy
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, Self

import confluent_kafka as kafka  # type: ignore[import-not-found, unused-ignore]
from confluent_kafka import admin

ARCHIVES = Path(__file__).resolve().parent.parent / "tools/tests/golden/recordings"
TIMEOUT_S = 180
# Brokers call their former addresses when they start. The system assigns none of these ports, so
# no other test has them.
PORTS = range(23_000, 24_000)
ADMIN_PASSWORD = "password-of-the-recorded-admin"
FIRST_TIMESTAMP = 1_700_000_000_000
CENTURY_MS = 100 * 365 * 24 * 3600 * 1000
# The same moment in the year 2120, in two forms of the header `thalweg.deliver.at`.
DUE_AT = 4_733_510_400_000
DUE_AT_TEXT = "2120-01-01T00:00:00Z"
OUTDATED = "an outdated value"
ERASED_LATE = "a value whose erasure stays open"
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]


@dataclass(frozen=True)
class Release:
    version: str
    binary: Path

    def since(self, version: str) -> bool:
        return [*map(int, self.version.split("."))] >= [*map(int, version.split("."))]


@dataclass
class Record:
    key: str | None
    value: str | None
    headers: list[tuple[str, str | None]] = field(default_factory=list)
    value_base64: str | None = None
    partition: int = 0
    offset: int = 0
    # None if the broker chooses the time.
    timestamp: int | None = None
    is_aborted: bool = False


@dataclass
class Topic:
    settings: dict[str, str]
    # The next offset of each partition, once no transaction is open.
    ends: list[int]
    records: list[Record] = field(default_factory=list)
    is_mirror: bool = False


@dataclass
class Job:
    """An unfinished job, with the number of its next delivery."""

    offset: int
    value: str | None
    attempt: int = 1
    due_at: int | None = None
    is_blocked: bool = False


@dataclass
class Queue:
    topic: str
    settings: dict[str, str]
    jobs: list[Job]


@dataclass
class Unread:
    """The records that a group must get in the partitions in which it has no commit."""

    topic: str
    records: list[Record]


@dataclass
class Contents:
    """What a cluster must have; tools/tests/cluster/recordings/expected.rs reads this."""

    topics: dict[str, Topic] = field(default_factory=dict)
    trash: dict[str, Topic] = field(default_factory=dict)
    groups: dict[str, list[dict[str, object]]] = field(default_factory=dict)
    unread: dict[str, Unread] = field(default_factory=dict)
    queues: dict[str, Queue] = field(default_factory=dict)
    passwords: dict[str, str] = field(default_factory=dict)
    acls: list[dict[str, str]] = field(default_factory=list)
    quotas: list[dict[str, object]] = field(default_factory=list)
    schemas: list[dict[str, object]] = field(default_factory=list)
    settings: dict[str, str] = field(default_factory=dict)


def until(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not holds():
        if time.monotonic() > deadline:
            sys.exit(f"waited {TIMEOUT_S} s in vain until {what}")
        time.sleep(0.3)


def options(name: str, settings: dict[str, str]) -> list[str]:
    return [word for key, value in settings.items() for word in (name, f"{key}={value}")]


def free_ports(count: int) -> list[int]:
    def is_free(port: int) -> bool:
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                return False
            return True

    return [port for port in random.sample(PORTS, 50) if is_free(port)][:count]


class Brokers:
    """The processes of a release. `folder / "recording"` has all that they store."""

    def __init__(self, release: Release, folder: Path, count: int) -> None:
        self.release = release
        self.folder = folder
        self.root = folder / "recording"
        self.ports = free_ports(count)
        self.addresses = ",".join(f"127.0.0.1:{port}" for port in self.ports)
        # A single broker has two disks.
        disks = ["a", "b"] if count == 1 else ["a"]
        self.data = [[f"broker-{index + 1}{disk}" for disk in disks] for index in range(count)]
        self.is_secured = release.since("0.2.0")
        self.has_store = release.since("0.3.0")
        self.processes: list[subprocess.Popen[bytes]] = []
        self.environment = {"PATH": os.environ["PATH"], "XDG_CONFIG_HOME": str(folder)}
        self.root.mkdir(parents=True)
        if self.has_store:
            (self.root / "store").mkdir()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def secret_file(self, name: str, text: str) -> str:
        path = self.folder / name
        path.touch(0o600)
        path.write_text(text)
        return str(path)

    def settings(self) -> dict[str, str]:
        settings = {
            "storage.free_bytes_min": "1MiB",
            "storage.compaction_check_interval_ms": "200ms",
            "storage.retention_check_interval_ms": "200ms",
            "groups.offsets_partitions": "3",
            "groups.initial_delay_ms": "0ms",
            # A busy machine must not fence a broker.
            "broker_session_timeout_ms": "10s",
        }
        if self.release.since("0.2.0"):
            settings["upgrade_delay_ms"] = "never"
            settings["storage.key_index_interval_ms"] = "200ms"
        if self.is_secured:
            settings["access.mode"] = "enforce"
            settings["access.admin_password_file"] = self.secret_file("admin", ADMIN_PASSWORD)
            settings["cluster_secret_file"] = self.secret_file("secret", "recorded" * 8)
        if self.has_store:
            settings["tiering.url"] = (self.root / "store").as_uri()
            settings["tiering.upload_delay_ms"] = "200ms"
            settings["tiering.interval_ms"] = "500ms"
        return settings

    def start(self) -> None:
        settings = options("--set", self.settings())
        for index, port in enumerate(self.ports):
            command = [str(self.release.binary), "serve", "--output", "json", "--http", "off"]
            command += ["--listen", f"127.0.0.1:{port}", "--node-id", str(index + 1), *settings]
            command += [word for disk in self.data[index] for word in ("--data-dir", disk)]
            if len(self.ports) > 1:
                command += ["--join", self.addresses]
            with (self.folder / f"{port}.log").open("ab") as log:
                process = subprocess.Popen(
                    command, cwd=self.root, env=self.environment, stdout=subprocess.PIPE, stderr=log
                )
            self.processes.append(process)
        for process in self.processes:
            if not (process.stdout and process.stdout.readline()):
                sys.exit(f"a broker did not start; see the logs in {self.folder}")

    def stop(self, keep: int = 0) -> None:
        while len(self.processes) > keep:
            self.processes[-1].send_signal(signal.SIGTERM)
            if self.processes[-1].wait(TIMEOUT_S) != 0:
                sys.exit(f"a broker did not stop cleanly; see the logs in {self.folder}")
            self.processes.pop()

    def kill(self) -> None:
        for process in self.processes:
            process.kill()
        while self.processes:
            self.processes.pop().wait()

    def run(self, *words: str, stdin: str = "", tail: Sequence[str] = (), code: int = 0) -> str:
        command = [str(self.release.binary), *words]
        command += ["--broker", self.addresses, "--timeout", f"{TIMEOUT_S}s"]
        if self.is_secured:
            command += ["--user", "admin", "--password-file", str(self.folder / "admin")]
        ran = subprocess.run(
            [*command, *tail], input=stdin, env=self.environment, text=True, capture_output=True
        )
        if ran.returncode != code:
            ended = f"`thalweg {' '.join(words)}` ended with {ran.returncode} in {self.folder}"
            sys.exit(f"{ended}: {ran.stdout}{ran.stderr}")
        return ran.stdout

    def json(self, *words: str, stdin: str = "") -> Any:
        return json.loads(self.run(*words, "--output", "json", stdin=stdin))

    def kafka_settings(self) -> dict[str, Any]:
        settings = {"bootstrap.servers": self.addresses, "log_level": 0}
        if self.is_secured:
            settings["security.protocol"] = "sasl_plaintext"
            settings["sasl.mechanism"] = "SCRAM-SHA-512"
            settings["sasl.username"] = "admin"
            settings["sasl.password"] = ADMIN_PASSWORD
        return settings

    def files(self, pattern: str) -> list[Path]:
        return list(self.root.glob(f"broker-*/{pattern}"))

    def logs_contain(self, text: str) -> bool:
        try:
            return any(text.encode() in file.read_bytes() for file in self.files("*/*.log"))
        except FileNotFoundError:
            return True


class Recorder:
    """Writes to the brokers, and notes in `contents` what they have acknowledged."""

    def __init__(self, brokers: Brokers) -> None:
        self.brokers = brokers
        self.run = brokers.run
        # An upgrade without a higher metadata version brings no features.
        self.since = brokers.release.since
        self.contents = Contents()
        self.backup: Contents | None = None
        self.timestamp = FIRST_TIMESTAMP
        self.metadata_version = 0
        self.producer: Any = None
        self.open_erasure: str | None = None

    def create(self, name: str, partitions: int = 1, more: dict[str, str] | None = None) -> None:
        settings = {"retention.ms": "-1"} | (more or {})
        self.run(
            "topic", "create", name, "--partitions", str(partitions), *options("--config", settings)
        )
        self.contents.topics[name] = Topic(settings, [0] * partitions)

    def alter(self, name: str, settings: dict[str, str]) -> None:
        self.run("topic", "alter", name, *options("--config", settings))
        self.contents.topics[name].settings |= settings

    def purge(self, name: str) -> None:
        self.run("topic", "delete", name, "--yes", *["--purge"] * self.since("0.5.0"))
        del self.contents.topics[name]

    def note(self, name: str, record: Record, partition: int = 0) -> None:
        topic = self.contents.topics[name]
        self.timestamp += 1000
        record.timestamp = self.timestamp
        record.partition = partition
        record.offset = topic.ends[partition]
        topic.ends[partition] += 1
        topic.records.append(record)

    def publish(self, name: str, records: Iterable[Record], *more: str, partition: int = 0) -> None:
        lines = ""
        for record in records:
            self.note(name, record, partition)
            fields = ["key", "value", "value_base64", "headers", "timestamp"]
            lines += json.dumps({key: getattr(record, key) for key in fields}) + "\n"
        self.run(
            "produce", name, "--format", "json", "--partition", str(partition), *more, stdin=lines
        )

    def numbered(self, name: str, count: int, padding: int = 0) -> list[Record]:
        first = sum(self.contents.topics[name].ends)
        numbers = range(first, first + count)
        return [Record(f"key-{n}", f"{name} {n}" + "." * padding) for n in numbers]

    def fill(self) -> None:
        """Uses each feature of the release."""
        self.fill_events()
        self.fill_compacted()
        self.fill_groups()
        if self.since("0.2.0"):
            self.fill_operations()
            self.fill_access()
            self.create("payments", 2)
        if self.since("0.3.0"):
            self.fill_mirror()
            self.fill_schemas()
            self.fill_queue()
            self.fill_tiered()
        if self.since("0.5.0"):
            self.fill_trash()
        if self.since("0.7.0"):
            self.fill_erased()
            self.fill_starts()
            self.fill_joined_queue()
        # Release 0.1.0 does not report its version.
        self.metadata_version = self.brokers.json("cluster", "status").get("metadata_version", 3)

    def fill_events(self) -> None:
        self.create("events", 2, {"segment.bytes": "1024", "index.interval.bytes": "128"})
        for index, codec in enumerate(CODECS):
            records = self.numbered("events", 6, padding=60)
            self.publish("events", records, "--compression", codec, partition=index % 2)
        binary = bytes(range(250, 256))
        unusual = [
            Record(None, "no key", [("trace", "4bf9"), ("trace", "again"), ("empty", None)]),
            Record("no value", None),
            Record("", ""),
            Record("grüße", "日本語\nin two lines"),
            Record("binary", "\ufffd" * len(binary), [], base64.b64encode(binary).decode()),
        ]
        self.publish("events", unusual)
        self.run("topic", "alter", "events", "--partitions", "3")
        self.contents.topics["events"].ends.append(0)
        # Only a segment of 64 KiB gets a key index.
        self.create("large", 1, {"durability": "replicated"})
        self.publish("large", self.numbered("large", 80, padding=1000), "--batch-bytes", "8KiB")
        if self.since("0.2.0"):
            until("the keys are indexed", lambda: self.brokers.files("*/*.keys"))
        self.create("deleted")
        self.publish("deleted", self.numbered("deleted", 2))
        self.purge("deleted")

    def fill_compacted(self) -> None:
        settings = {"cleanup.policy": "compact", "delete.retention.ms": str(CENTURY_MS)}
        self.create("prices", 1, settings | {"max.compaction.lag.ms": "1000"})
        self.publish("prices", [Record("tea", OUTDATED), Record("jam", "3")])
        self.publish("prices", [Record("oil", OUTDATED), Record("tea", OUTDATED)])
        self.publish("prices", [Record("tea", "5"), Record("oil", None)])
        self.run("topic", "compact", "prices")
        until("all replicas are compacted", lambda: not self.brokers.logs_contain(OUTDATED))
        topic = self.contents.topics["prices"]
        topic.records = [record for record in topic.records if record.value != OUTDATED]

    def fill_groups(self) -> None:
        self.run("consume", "prices", "--group", "native")
        self.commit("native", "prices", 0, self.contents.topics["prices"].ends[0])
        for protocol in ["classic", "consumer"]:
            settings = {"group.id": protocol, "group.protocol": protocol}
            settings |= {"enable.auto.commit": "false", "auto.offset.reset": "earliest"}
            consumer = kafka.Consumer(self.brokers.kafka_settings() | settings)
            consumer.subscribe(["events"])
            if consumer.poll(TIMEOUT_S) is None:
                sys.exit(f"group {protocol} got no record")
            for partition, offset in enumerate([11, 7]):
                metadata = f"{protocol} at {offset}"
                position = kafka.TopicPartition("events", partition, offset, metadata)
                consumer.commit(offsets=[position], asynchronous=False)
                # This client also sends the zero byte that ends a string in C.
                self.commit(protocol, "events", partition, offset, metadata + "\0")
            consumer.close()

    def commit(self, group: str, topic: str, partition: int, offset: int, text: str = "") -> None:
        offsets = self.contents.groups.setdefault(group, [])
        offsets[:] = [it for it in offsets if (it["topic"], it["partition"]) != (topic, partition)]
        offsets.append(
            {"topic": topic, "partition": partition, "committed": offset, "metadata": text}
        )

    def fill_operations(self) -> None:
        self.run("topic", "delete-records", "events", "--partition", "0", "--before", "8", "--yes")
        topic = self.contents.topics["events"]
        topic.records = [it for it in topic.records if it.partition != 0 or it.offset >= 8]
        if len(self.brokers.ports) > 1:
            self.run("cluster", "move", "events:1", "--to", "3,1", "--wait", "--yes")
        settings = {"balance": "heal", "heal_after_ms": "2h"}
        if self.since("0.3.0"):
            settings["topic_defaults.max.message.bytes"] = "2000000"
        if self.since("0.6.0"):
            settings["partitions.max.team-a.*"] = "40"
        self.run("cluster", "set", *(f"{key}={value}" for key, value in settings.items()))
        self.contents.settings = settings

    def fill_access(self) -> None:
        for user in ["billing", "shipping", "removed"]:
            self.set_password("add", user, f"first-password-of-{user}")
        self.run("user", "remove", "removed", "--yes")
        del self.contents.passwords["removed"]
        keep_former = ["--keep-former", "1d"] * self.since("0.6.0")
        self.set_password("password", "shipping", "second-password-of-shipping", *keep_former)
        self.add_acl("billing", "allow", "read", "topic", "events")
        self.add_acl("billing", "allow", "read", "group", "billing.*")
        self.add_acl("shipping", "allow", "write", "transactional-id", "shipping-1", "127.0.0.1")
        self.add_acl("shipping", "deny", "write", "topic", "payments")
        self.run("quota", "set", "billing", "--produce", "1MiB")
        self.contents.quotas = [{"user": "billing", "key": "producer_byte_rate", "value": 2**20}]

    def set_password(self, verb: str, user: str, password: str, *more: str) -> None:
        file = self.brokers.secret_file("password", password)
        self.run("user", verb, user, "--new-password-file", file, *more)
        self.contents.passwords[user] = password

    def add_acl(
        self, user: str, permission: str, operation: str, resource: str, name: str, host: str = "*"
    ) -> None:
        more = ["--deny"] * (permission == "deny") + ["--host", host] * (host != "*")
        self.run("acl", "add", user, operation, f"--{resource}", name, *more)
        pattern = "prefixed" if name.endswith("*") else "literal"
        acl = {"user": user, "permission": permission, "operation": operation, "host": host}
        acl |= {"resource": resource, "pattern": pattern, "name": name.removesuffix("*")}
        self.contents.acls.append(acl)

    def fill_mirror(self) -> None:
        with Brokers(self.brokers.release, self.brokers.folder / "source", 1) as source:
            source.is_secured = False
            source.start()
            recorder = Recorder(source)
            recorder.create("mirrored")
            recorder.publish("mirrored", recorder.numbered("mirrored", 5))
            self.run("migrate", "--from", source.addresses, "--once", "--skip", "acls,quotas")
        self.contents.topics["mirrored"] = recorder.contents.topics["mirrored"]
        self.contents.topics["mirrored"].is_mirror = True

    def fill_schemas(self) -> None:
        fields: list[dict[str, object]] = [{"name": "id", "type": "int"}]
        for version in [1, 2]:
            avro = {"name": "Order", "type": "record", "fields": fields}
            text = json.dumps(avro, separators=(",", ":"))
            schema_id = self.add_schema("orders-value", version, "avro", text)
            fields.append({"name": "note", "type": "string", "default": ""})
        proto = 'syntax = "proto3";\n\nmessage Parcel {\n  int32 grams = 1;\n}\n'
        self.add_schema("parcels-value", 1, "protobuf", proto)
        self.add_schema("notes-value", 1, "json", '{"type":"string"}')
        self.run("schema", "set", "orders-value", "--compatibility", "full")
        for schema in self.contents.schemas:
            schema["compatibility"] = "FULL" if schema["format"] == "avro" else "BACKWARD"
        self.create("orders")
        if self.since("0.5.0"):
            self.alter("orders", {"confluent.value.schema.validation": "true"})
            self.alter("orders", {"deletion.protection": "true"})
        # Confluent's frame, and then the order 21 with the note "hi".
        value = b"\0" + schema_id.to_bytes(4) + b"\x2a\x04hi"
        self.publish("orders", [Record("order-21", value.decode())])

    def add_schema(self, subject: str, version: int, kind: str, text: str) -> int:
        added = self.brokers.json("schema", "add", subject, "-", "--format", kind, stdin=text)
        self.contents.schemas.append(
            {"subject": subject, "version": version, "id": added["id"], "format": kind}
            | {"schema": text}
        )
        return int(added["id"])

    def fill_queue(self) -> None:
        self.create("mails")
        self.create("dead-mails")
        settings = {"share.ordering": "key", "share.delivery.count.limit": "7"}
        settings["errors.deadletterqueue.topic.name"] = "dead-mails"
        create = ["queue", "create", "mailers", "--topic", "mails", "--ordered", "--attempts", "7"]
        self.run(*create, "--dead-letter-topic", "dead-mails")
        date = DUE_AT_TEXT if self.since("0.5.0") else str(DUE_AT)
        jobs = [
            Record("ann", "accept the first"),
            Record("bob", "delayed", [("thalweg.deliver.at", str(DUE_AT))]),
            Record("eve", "reject"),
            Record("joe", "accept the second"),
            Record("kim", "also delayed", [("thalweg.deliver.at", date)]),
            Record("bob", "blocked by its key"),
        ]
        self.publish("mails", jobs)
        self.work([0, 2, 3])
        self.publish("mails", [Record("lee", "fail")])
        self.work([6])
        self.publish("mails", [Record("max", "ready")])
        until("the letter is written", lambda: self.run("consume", "dead-mails"))
        letters = self.contents.topics["dead-mails"]
        letters.records = [Record("eve", "reject", [("__dlq.errors.offset", "2")])]
        letters.ends = [1]
        unfinished = [
            Job(1, jobs[1].value, due_at=DUE_AT),
            Job(4, jobs[4].value, due_at=DUE_AT),
            Job(5, jobs[5].value, is_blocked=True),
            Job(6, "fail", attempt=2),
            Job(7, "ready"),
        ]
        if self.since("0.4.0"):
            self.run("queue", "pause", "mailers")
            settings["share.paused"] = "true"
        self.contents.queues["mailers"] = Queue("mails", settings, unfinished)

    def work(self, offsets: list[int]) -> None:
        """Runs the next jobs, whose values say how they end."""
        worker = 'echo "$THALWEG_OFFSET"; '
        worker += 'case "$(cat)" in accept*) exit 0 ;; reject) exit 65 ;; *) exit 1 ;; esac'
        count = str(len(offsets))
        printed = self.run("work", "mailers", "--count", count, tail=["--", "sh", "-c", worker])
        if sorted(map(int, printed.split())) != offsets:
            sys.exit(f"the worker has got the jobs {printed.split()} instead of {offsets}")

    def fill_tiered(self) -> None:
        settings = {"remote.storage.enable": "true", "local.retention.bytes": "1"}
        self.create("history", 1, settings | {"segment.bytes": "1024"})
        for _ in range(3):
            self.publish("history", self.numbered("history", 5, padding=120))
        until("only the store has a record", lambda: not self.brokers.logs_contain("history 0."))

    def fill_trash(self) -> None:
        for name in ["restored", "trashed"]:
            self.create(name)
            self.publish(name, self.numbered(name, 3))
            self.run("topic", "delete", name, "--yes")
        self.run("trash", "restore", "restored")
        self.contents.trash["trashed"] = self.contents.topics.pop("trashed")

    def fill_erased(self) -> None:
        self.create("customers", 1, {"segment.bytes": "1024"})
        for codec in CODECS:
            records = self.numbered("customers", 3, padding=60)
            self.publish("customers", records, "--compression", codec)
        self.publish("customers", [Record("late", ERASED_LATE)], "--compression", "none")
        self.publish("customers", self.numbered("customers", 1))
        # These are a part of a batch in each codec, a whole batch, and the end of the log.
        self.erase("customers", [1, 3, 8, 10, 14])
        self.erase("customers", [0, 2, 16])
        # One transaction was committed, and the other was aborted.
        self.transact()
        self.erase("payments", [0, 2])
        # Only the store has the first record, and the disks have the second.
        self.publish("history", self.numbered("history", 2))
        until("the catalog lists all records", self.is_history_stored)
        self.erase("history", [0, 15])

        settings = {"cleanup.policy": "compact", "delete.retention.ms": str(CENTURY_MS)}
        self.create("profiles", 1, settings)
        self.publish("profiles", self.numbered("profiles", 3))
        self.run("erase", "profiles", "--key", "key-1", "--yes", "--accept", "large-share")
        profiles = self.contents.topics["profiles"]
        del profiles.records[1]
        profiles.records.append(Record("key-1", None, offset=3))
        profiles.ends = [4]

    def erase(self, name: str, offsets: list[int], *more: str, code: int = 0) -> Any:
        """Erases records of partition 0, and returns the report."""
        words = ["erase", name, *(f"0/{offset}" for offset in offsets), *more]
        report = self.run(*words, "--yes", "--accept", "large-share", "--output", "json", code=code)
        topic = self.contents.topics[name]
        topic.records = [it for it in topic.records if it.partition or it.offset not in offsets]
        return json.loads(report)

    def leave_erasure_open(self) -> None:
        """Stops the last broker of a cluster, and orders an erasure that waits for it."""
        if not self.since("0.7.0") or len(self.brokers.ports) == 1:
            return
        self.brokers.stop(keep=2)
        report = self.erase("customers", [15], "--wait", "5s", code=1)
        states = [partition["state"] for partition in report["topics"][0]["partitions"]]
        if states != ["ordered"] or not self.brokers.logs_contain(ERASED_LATE):
            sys.exit(f"the brokers in {self.brokers.folder} have no open order: {report}")
        self.open_erasure = ERASED_LATE

    def await_erasure(self) -> None:
        if self.open_erasure:
            self.erase("customers", [15])
            self.open_erasure = None

    def fill_starts(self) -> None:
        """A group commits in one partition. The second is empty, and the third is added later."""
        self.create("returns", 2)
        self.publish("returns", self.numbered("returns", 1))
        settings = {"group.id": "refunds", "enable.auto.commit": "false"}
        settings["auto.offset.reset"] = "earliest"
        consumer = kafka.Consumer(self.brokers.kafka_settings() | settings)
        consumer.subscribe(["returns"])
        if consumer.poll(TIMEOUT_S) is None:
            sys.exit("group refunds got no record")
        consumer.commit(offsets=[kafka.TopicPartition("returns", 0, 1)], asynchronous=False)
        consumer.close()
        self.commit("refunds", "returns", 0, 1)
        self.run("group", "alter", "refunds", "--config", "consumer.offset.out.of.range=error")
        self.run("topic", "alter", "returns", "--partitions", "3", "--yes")
        topic = self.contents.topics["returns"]
        topic.ends.append(0)
        for partition in [1, 2]:
            self.publish("returns", self.numbered("returns", 2), partition=partition)
        self.contents.unread["refunds"] = Unread("returns", topic.records[1:])

    def fill_joined_queue(self) -> None:
        """A share consumer creates a queue, whose settings the broker chooses."""
        self.create("prints")
        self.publish("prints", [Record("ann", "accept")])
        consumer = kafka.ShareConsumer(self.brokers.kafka_settings() | {"group.id": "printers"})
        consumer.subscribe(["prints"])
        until("the share consumer has a job", lambda: consumer.poll(1))
        consumer.commit_sync()
        consumer.close()
        self.contents.topics["dlq.printers"] = Topic({}, [0])
        self.publish("prints", [Record("bob", "ready")])
        altered = {"errors.deadletterqueue.enable": "false"}
        self.run("queue", "alter", "printers", *options("--config", altered))
        chosen = {
            "share.auto.created": "true",
            "share.auto.offset.reset": "earliest_unless_read",
            "share.isolation.level": "read_committed",
            "errors.deadletterqueue.topic.name": "dlq.printers",
            "errors.deadletterqueue.copy.record.enable": "true",
        }
        self.contents.queues["printers"] = Queue("prints", chosen | altered, [Job(1, "ready")])

    def force_snapshot(self) -> None:
        """Writes long settings, until each broker replaces its metadata log by a snapshot."""
        self.create("padded")
        client = admin.AdminClient(self.brokers.kafka_settings())
        for number in range(1000):
            if len(self.brokers.files("metadata/*.snapshot")) >= len(self.brokers.ports):
                self.purge("padded")
                return
            entry = admin.ConfigEntry(
                "leader.replication.throttled.replicas",
                "0:1," * 8000 + f"0:{number}",
                incremental_operation=admin.AlterConfigOpType.SET,
            )
            topic = admin.ConfigResource("topic", "padded", incremental_configs=[entry])
            client.incremental_alter_configs([topic])[topic].result(TIMEOUT_S)
        sys.exit(f"the brokers in {self.brokers.folder} have written no snapshot")

    def append(self) -> None:
        """Adds records and commits, as each run of the brokers does."""
        for partition in [0, 1]:
            self.publish("events", self.numbered("events", 2), partition=partition)
        self.publish("prices", self.numbered("prices", 2))
        self.run("consume", "prices", "--group", "native")
        self.commit("native", "prices", 0, self.contents.topics["prices"].ends[0])
        if self.since("0.2.0"):
            self.transact()
        if self.since("0.3.0"):
            self.publish("history", self.numbered("history", 2))
            until("the catalog lists all records", self.is_history_stored)

    def is_history_stored(self) -> bool:
        partition = self.brokers.json("topic", "describe", "history")["partitions"][0]
        return bool(partition["saved_end"] == self.contents.topics["history"].ends[0])

    def transactional_producer(self, timeout_ms: int) -> Any:
        settings = {"transactional.id": "cashier", "transaction.timeout.ms": timeout_ms}
        producer = kafka.Producer(self.brokers.kafka_settings() | settings)
        producer.init_transactions(TIMEOUT_S)
        return producer

    def transact(self) -> None:
        producer = self.transactional_producer(TIMEOUT_S * 1000)
        for is_aborted in [False, True, False]:
            self.begin_transaction(producer, is_aborted)
            end = producer.abort_transaction if is_aborted else producer.commit_transaction
            end(TIMEOUT_S)

    def begin_transaction(self, producer: Any, is_aborted: bool) -> None:
        """Writes to both partitions of `payments`, and sends an offset of the group `cashier`."""
        ends = self.contents.topics["payments"].ends
        acknowledged: list[tuple[int, int]] = []
        records = self.numbered("payments", 2)
        producer.begin_transaction()
        for partition, record in enumerate(records):
            record.is_aborted = is_aborted
            self.note("payments", record, partition)
            producer.produce(
                "payments",
                record.value,
                record.key,
                partition,
                timestamp=record.timestamp,
                on_delivery=lambda _, sent: acknowledged.append((sent.partition(), sent.offset())),
            )
            # The marker takes an offset, too.
            ends[partition] += 1
        producer.flush(TIMEOUT_S)
        if sorted(acknowledged) != [(record.partition, record.offset) for record in records]:
            sys.exit(f"the transaction has got the offsets {acknowledged} instead of {records}")
        consumer = kafka.Consumer(self.brokers.kafka_settings() | {"group.id": "cashier"})
        position = kafka.TopicPartition("large", 0, ends[0])
        group = consumer.consumer_group_metadata()
        producer.send_offsets_to_transaction([position], group, TIMEOUT_S)
        consumer.close()
        if not is_aborted:
            self.commit("cashier", "large", 0, ends[0])

    def leave_unfinished(self) -> None:
        """Writes the last records before a kill, and leaves a transaction open."""
        if self.since("0.2.0"):
            self.producer = self.transactional_producer(20_000)
            self.begin_transaction(self.producer, is_aborted=True)
        for partition in range(3):
            self.publish("events", self.numbered("events", 1), partition=partition)

    def back_up(self) -> None:
        if not self.brokers.release.since("0.2.0"):
            return
        self.backup = copy.deepcopy(self.contents)
        self.backup.trash = {}
        # A backup stores the starts as commits, once the coordinator has looked at the partitions.
        for group, unread in self.backup.unread.items():
            for partition in sorted({record.partition for record in unread.records}):
                start = {"topic": unread.topic, "partition": partition, "committed": 0}
                self.backup.groups[group].append(start | {"metadata": ""})
        until("the backup has the starts of the groups", self.update_backup)
        for topic in self.backup.topics.values():
            topic.is_mirror = False
        for queue in self.backup.queues.values():
            if not self.since("0.4.0"):
                # Such a backup has only the offset of the oldest unfinished job.
                unfinished = {job.offset: job for job in queue.jobs}
                records = self.contents.topics[queue.topic].records[min(unfinished) :]
                queue.jobs = [unfinished.get(it.offset, Job(it.offset, it.value)) for it in records]
                for job in queue.jobs:
                    job.attempt = 1

    def update_backup(self) -> bool:
        """Returns whether the backup has an offset in each partition with unread records."""
        folder = self.brokers.root / "backup"
        self.run("backup", "create", str(folder))
        groups = json.loads((folder / "manifest.json").read_text())["backup"]["groups"]
        stored = {(group["name"], it["partition"]) for group in groups for it in group["offsets"]}
        unread = self.contents.unread.items()
        return stored >= {(name, record.partition) for name, it in unread for record in it.records}

    def store(self) -> Contents | None:
        if not self.since("0.3.0"):
            return None
        schemas = self.contents.schemas if self.since("0.4.0") else []
        return Contents({"history": self.contents.topics["history"]}, schemas=schemas)

    def archive(self, name: str) -> None:
        if self.brokers.release.since("0.7.0") and not self.brokers.files("*/*.zonemap"):
            sys.exit(f"the brokers in {self.brokers.folder} have written no zone map")
        store = self.store()
        expected = {
            "recorded_at": int(time.time()),
            "metadata_version": self.metadata_version,
            "ports": self.brokers.ports,
            "data_folders": self.brokers.data,
            "is_secured": self.brokers.is_secured,
            "open_erasure": self.open_erasure,
            "data": asdict(self.contents),
            "backup": self.backup and asdict(self.backup),
            "store": store and asdict(store),
        }
        (self.brokers.root / "expected.json").write_text(json.dumps(expected, indent=1) + "\n")
        path = ARCHIVES / f"{self.brokers.release.version}-{name}.tar.xz"
        with tarfile.open(path, "x:xz", preset=9) as archive:
            for entry in sorted(self.brokers.root.iterdir()):
                archive.add(entry, entry.name, filter=without_owner)
        print(f"{path.name}: {path.stat().st_size // 1024} KiB")


def without_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    return entry.replace(uid=0, gid=0, uname="", gname="", deep=False)


def record(release: Release, brokers: Brokers, name: str) -> None:
    recorder = Recorder(brokers)
    brokers.start()
    recorder.fill()
    recorder.append()
    is_upgraded = brokers.release != release
    if not is_upgraded:
        recorder.back_up()
        recorder.leave_erasure_open()
    brokers.stop()
    if not is_upgraded:
        recorder.archive(f"{name}-stopped")
    brokers.release = release
    brokers.start()
    recorder.await_erasure()
    recorder.force_snapshot()
    recorder.append()
    recorder.back_up()
    if is_upgraded:
        brokers.stop()
        recorder.archive(name)
    else:
        recorder.leave_unfinished()
        brokers.kill()
        recorder.archive(f"{name}-killed")


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("version")
    parser.add_argument("binary", type=Path)
    parser.add_argument("--formed-by", nargs=2, metavar=("VERSION", "BINARY"))
    arguments = parser.parse_args()
    release = Release(arguments.version, arguments.binary.resolve())
    first = release
    counts = {"broker": 1, "cluster": 3}
    if arguments.formed_by:
        first = Release(arguments.formed_by[0], Path(arguments.formed_by[1]).resolve())
        counts = {f"cluster-of-{first.version}": 3}
    ARCHIVES.mkdir(exist_ok=True)
    for name, count in counts.items():
        # After a failure, the folder stays with its logs.
        folder = Path(tempfile.mkdtemp(prefix="thalweg-recording-"))
        with Brokers(first, folder, count) as brokers:
            record(release, brokers, name)
        shutil.rmtree(folder)


if __name__ == "__main__":
    main()
