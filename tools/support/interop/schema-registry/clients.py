"""Lets each client read the records of all clients, also in a restored backup.

clients.py THALWEG FOLDER INSTALLED BROKER REGISTRY_URL write|read

FOLDER has the schemas and protoc's output. Each client is a program with the arguments
`write|read REGISTRY BROKER FOLDER FORMAT TOPIC COUNT`. It writes the JSON lines of its input,
after it has registered their schema and its reference; or it prints COUNT records as JSON lines.
In a topic whose name ends with `-guids`, headers name the schemas.
"""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

THALWEG, FOLDER, INSTALLED, BROKER, REGISTRY, STEP = sys.argv[1:]
RECORDS = 20
ENDINGS = {"avro": "avsc", "protobuf": "proto", "json": "json"}
REFERENCES = {"avro": "shop.Customer=customer.avsc", "json": "customer.json=customer.json"}
PROGRAMS = {
    "python": [sys.executable, str(Path(__file__).with_name("python_client.py"))],
    "confluent-js": ["node", f"{INSTALLED}/node/main.mjs", "confluent"],
    "kafkajs": ["node", f"{INSTALLED}/node/main.mjs", "kafkajs"],
    "franz-go": [f"{INSTALLED}/go/schema-registry"],
    "thalweg-client": [f"{INSTALLED}/typed_formats"],
}
# The clients of each topic, by the end of its name. Thalweg writes no guids.
WRITERS = {"": [*PROGRAMS, "thalweg"], "-guids": ["python", "confluent-js"]}
READERS = {
    "": [*PROGRAMS, "thalweg"],
    "-guids": ["python", "confluent-js", "thalweg-client", "thalweg"],
}


def run(command: list[str], records: list[Any] | None = None) -> list[Any]:
    lines = "".join(json.dumps(it) + "\n" for it in records or [])
    ran = subprocess.run(command, input=lines, capture_output=True, text=True, timeout=120)
    if ran.returncode != 0:
        sys.exit(f"{' '.join(command)}:\n{ran.stderr[-3000:]}")
    return [json.loads(line) for line in ran.stdout.splitlines()]


def thalweg(*arguments: str, records: list[Any] | None = None) -> list[Any]:
    return run([THALWEG, *arguments, "--broker", BROKER, "--output", "json"], records)


def orders(writer: str) -> list[Any]:
    return [
        {"id": number, "customer": {"name": f"Zoë {number}"}, "tags": [writer] * (1 + number % 2)}
        for number in range(1, RECORDS + 1)
    ]


def write(client: str, format: str, topic: str) -> None:
    if client != "thalweg":
        run(
            [*PROGRAMS[client], "write", REGISTRY, BROKER, FOLDER, format, topic, "0"],
            orders(client),
        )
        return
    ending, options = ENDINGS[format], []
    if format in REFERENCES:
        options = ["--reference", REFERENCES[format]]
    thalweg("schema", "add", f"{topic}-value", f"{FOLDER}/order.{ending}", *options)
    thalweg("produce", topic, "--value-schema", f"{topic}-value", records=orders(client))


def read(client: str, format: str, topic: str, count: int) -> list[Any]:
    if client == "thalweg":
        return [json.loads(it["value"]) for it in thalweg("consume", topic)]
    return run([*PROGRAMS[client], "read", REGISTRY, BROKER, FOLDER, format, topic, str(count)])


def check(format: str, end: str) -> None:
    topic = format + end
    if STEP == "write":
        thalweg("topic", "create", topic, "--partitions", "1")
        for writer in WRITERS[end]:
            write(writer, format, topic)
        return
    expected = [order for writer in WRITERS[end] for order in orders(writer)]
    for reader in READERS[end]:
        found = read(reader, format, topic, len(expected))
        if found != expected:
            wrong = [pair for pair in zip(expected, found, strict=False) if pair[0] != pair[1]]
            sys.exit(
                f"{reader} reads {len(found)} records of {topic}; expected, found: {wrong[:1]}"
            )
    # The clients spell the schema differently, and the registry must see that it is the same.
    shown = thalweg("schema", "show", f"{topic}-value")[0]
    if shown["versions"] != [1] or len(shown["references"]) != 1:
        sys.exit(f"expected one version with one reference: {shown}")
    schemas = [it["value_schema"] for it in thalweg("consume", topic)]
    if any(("guid" in it) != bool(end) for it in schemas):
        sys.exit(f"the records of {topic} name their schemas in the wrong place")
    print(f"{topic}: {', '.join(READERS[end])} read the records of {', '.join(WRITERS[end])}")


for format in ENDINGS:
    for end in WRITERS:
        check(format, end)
