"""Sends a random script for each seed to a Kafka, and writes its transcript.

usage: generate.py ADDRESS FOLDER SEED...
"""

import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import groups
import producing
import reading
import topics
from script import Script

STEPS = 60
# A script spends most of its time waiting.
SCRIPTS_AT_ONCE = 16
WEIGHTS = {
    topics.create: 2,
    topics.create_wrongly: 2,
    topics.create_similar: 1,
    topics.delete: 1,
    topics.add_partitions: 2,
    topics.describe: 2,
    topics.alter_settings: 4,
    topics.describe_settings: 2,
    producing.produce: 16,
    producing.produce_to_leader: 2,
    producing.produce_wrongly: 4,
    producing.produce_idempotently: 4,
    producing.delete_records: 4,
    reading.fetch: 20,
    reading.fetch_until_produced: 2,
    reading.list_offsets: 12,
    reading.find_end_of_epoch: 1,
    groups.commit: 7,
    groups.fetch_offsets: 6,
    groups.delete_offsets: 2,
    groups.describe: 2,
    groups.delete: 1,
}


def record(address: str, folder: Path, seed: int) -> None:
    script = Script(address, seed)
    script.prepare()
    for operation in script.random.choices(list(WEIGHTS), list(WEIGHTS.values()), k=STEPS):
        if not any(topic.partitions for topic in script.topics):
            topics.create(script)
        operation(script)
    script.clean_up()
    (folder / f"seed-{seed}.txt").write_text("\n".join(script.lines) + "\n")


def main() -> None:
    address, folder, *seeds = sys.argv[1:]
    with ThreadPoolExecutor(SCRIPTS_AT_ONCE) as pool:
        list(pool.map(partial(record, address, Path(folder)), map(int, seeds)))


if __name__ == "__main__":
    main()
