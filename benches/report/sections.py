"""The sections of docs/reference/benchmarks.md with their commands, and other pages' figures."""

import os
from dataclasses import dataclass, field

from ratios import RATE_HEADING


@dataclass(frozen=True)
class Section:
    name: str
    # Below benches/.
    script: str
    # The approximate time on two cores.
    minutes: int
    # The script's variables.
    settings: dict[str, str] = field(default_factory=dict)
    # The variables that a trial adds or replaces, as `NAME=value NAME=value`.
    trial: str = ""

    def environment(self, is_trial: bool) -> dict[str, str]:
        trial = f"ROUNDS=1 {self.trial}".split() if is_trial else []
        return self.settings | dict(setting.split("=") for setting in trial)


def workloads(name: str, rows: str, minutes: int) -> Section:
    return Section(name, "workloads.sh", minutes, {"ROWS": rows}, "RECORDS=20000 ROUND_MS=210")


def peer(name: str, minutes: int, rows: list[str], **settings: str) -> Section:
    # Shorter rounds than the script's own, so a JVM may need more of them to get warm.
    settings |= {"RECORDS": "750000", "ROUND_MS": "1500", "WARM_UPS_MAX": "15"}
    settings["ROWS"] = f"^({'|'.join(rows)})$"
    trial = "RECORDS=9000 ROUND_MS=200 WARM_UPS_MAX=0 AGE_SECONDS=1"
    return Section(name, "peers.sh", minutes, settings, trial)


PRODUCE = "produce 1 KiB, batches of 256 KB"
CONSUME = "consume 1 KiB"
SINGLE = "one record at a time, until its answer"
QUEUE = "queues: 8 workers, 500 records in a fetch"
KAFKA_ROWS = [
    *(PRODUCE, "produce 1 KiB, batches of 16 KB", "produce 1 KiB, batches of 1 MB, flushed"),
    *(CONSUME, SINGLE, QUEUE),
    "consume 1 KiB, four groups",
    "consume 1 KiB, older than a minute, first pass",
    "consume 1 KiB, older than a minute, four groups",
    "three brokers: produce 1 KiB, batches of 1 MB",
]
READING_ROWS = [CONSUME, "consume 1 KiB, four groups"]
KAFKA_SYNCED_ROWS = [
    "transactions of ten records",
    "transactions of ten records, flushed",
    "full batches of 16 KB to 8 partitions, flushed",
    "full batches of 16 KB to 1,000 partitions, flushed",
]
SCALE_ROWS = (
    "topics segments partitions members groups queues readers sessions producers acls clients "
    "brokers failover catch-up"
)
PRODUCTION = {
    "ROWS": "production",
    "RATES": " ".join(rate for rate in ("125", "500", "2000") for _ in range(3)),
    "ROUND_MS": "2000",
}
# Only one script may get this variable, because a broker would take it for a setting.
EXPORTER = {"THALWEG_EXPORT": os.environ.get("THALWEG_EXPORT", "")}

# In the order of the page.
SECTIONS = [
    workloads("broker", "throughput latency instructions", 3),
    Section("starts", "starts.sh", 3, trial="PARTITIONS=100 MB=20 IDLE_SECONDS=1"),
    Section("partitions", "partitions.sh", 3, trial="LATENCY_SECONDS=1 PEAK_SECONDS=1"),
    Section("production", "peers.sh", 4, PRODUCTION, "RATES=125 ROUND_MS=500 WARM_UPS_MAX=0"),
    peer("kafka", 11, KAFKA_ROWS),
    peer("link-reno", 2, READING_ROWS, LINK="veth", CONGESTION="reno"),
    peer("link-bbr", 2, READING_ROWS, LINK="veth", CONGESTION="bbr"),
    peer("own-clients", 3, [PRODUCE, CONSUME], CLIENTS="own"),
    peer("kafka-synced", 6, KAFKA_SYNCED_ROWS),
    peer("kafka-tls", 2, [PRODUCE, CONSUME], TLS="1"),
    peer("nats", 2, [PRODUCE, CONSUME, SINGLE, QUEUE], PEER="nats"),
    workloads("queues", "queues", 1),
    workloads("transactions", "transactions", 1),
    Section("tiering", "tiering.sh", 5, trial="MIB=20 ROUND_MS=300"),
    Section("registry", "registry.sh", 3, trial="VERSIONS=500 MEGABYTES=1"),
    Section("migration", "migration.sh", 3, trial="MIB=200 LENGTH=1"),
    Section("tables", "tables.sh", 7, EXPORTER, "RECORDS=50000 COMMITS=100"),
    Section("search", "search.sh", 2, trial="SIZE=128MiB"),
    Section("http", "http.sh", 1, trial="MB=1 PARTITIONS=20"),
    Section("interfaces", "interfaces.sh", 3, trial="SHRINK=100 IDLE_SECONDS=3"),
    Section("rust-client", "rust-client.sh", 1, trial="RECORDS=20000"),
    Section(
        "moves",
        "moves.sh",
        21,
        trial="RECORDS=10000 ROUND_MS=300 TRASH_MB=20 DISK_MB=20 TRASH_TOPICS=9",
    ),
    Section("scale", "scale.sh", 5, {"ROWS": SCALE_ROWS}, "SHRINK=10 IDLE_SECONDS=1"),
    Section("threads", "scale.sh", 3, {"ROWS": "threads unused"}, "SHRINK=10"),
    Section("background", "background.sh", 4, trial="SHRINK=10 MB=5 LOAD_SECONDS=3"),
    Section("erasure", "erasure.sh", 10, trial="SIZE=256MiB LOAD_SECONDS=1"),
]


@dataclass(frozen=True)
class Headline:
    """A cell of a section's tables that another page repeats."""

    section: str
    row: str
    heading: str
    unit: str


HEADLINES = {
    "idle-memory": Headline("starts", "an idle broker: resident memory, MiB", "result", "MiB"),
    "produce-ratio": Headline("kafka", PRODUCE, RATE_HEADING, "times"),
    "small-ratio": Headline("kafka", "produce 1 KiB, batches of 16 KB", RATE_HEADING, "times"),
    "consume-ratio": Headline("kafka", CONSUME, RATE_HEADING, "times"),
}


def ceiling(row: str) -> Headline:
    return Headline("threads", row, "calculated ceiling, a second", "a second")


# For docs/operating/sizing.md.
CEILINGS = {
    "commits": ceiling("a commit of ten partitions"),
    "transactions": ceiling("a transaction of one record"),
    "small-writes": ceiling("a `synced` write of 1 KiB"),
    "writes": ceiling("a `synced` write of 16 KiB"),
    "large-batches": ceiling("a batch that decompresses to 4 MiB"),
    "fetches": ceiling("a fetch of 256 KiB"),
    "connections": ceiling("a new connection"),
    "jobs": ceiling("a job of a queue, with its write"),
    "copies": ceiling("a follower's copy of 16 KiB, in one partition"),
}
