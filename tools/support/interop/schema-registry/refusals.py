"""Checks that idempotent and transactional producers continue after an invalid record.

refusals.py THALWEG BROKERS JAVA_COMMAND...

Each producer is a program with the arguments `BROKERS TOPIC`, which prints the outcome of each of
its numbered records. An invalid record has neither a schema nor a key, so Kafka refuses it in a
compacted topic, with INVALID_RECORD. A validated topic must give the same outcomes.
"""

import json
import subprocess
import sys
from pathlib import Path

THALWEG, BROKERS, *JAVA = sys.argv[1:]
PROGRAMS = {
    "java": [*JAVA, str(Path(__file__).with_name("Refusals.java"))],
    "librdkafka": [sys.executable, str(Path(__file__).with_name("refused_producer.py"))],
}
# The lines other than `NUMBER stored` that the programs print with Kafka 4.3.1.
OF_KAFKA = {
    "java": "1 KafkaException, 2 InvalidRecordException, 3 KafkaException, "
    "10 InvalidRecordException, 21 InvalidRecordException, aborted, committed",
    "librdkafka": "1 INVALID_RECORD, 2 INVALID_RECORD, 3 INVALID_RECORD, 10 INVALID_RECORD, "
    "21 INVALID_RECORD, aborted, 22 _PURGE_QUEUE, aborted, committed",
}
# Records 2, 10 and 21 are invalid. 1 and 3 share the batch of 2, and 20 the transaction of 21.
COMMITTED = [0, *range(4, 10), *range(11, 20), 22]


def run(command: list[str], input: str = "") -> str:
    ran = subprocess.run(command, input=input, capture_output=True, text=True, timeout=300)
    if ran.returncode != 0:
        sys.exit(f"{' '.join(command)}:\n{ran.stdout}{ran.stderr[-3000:]}")
    return ran.stdout


def thalweg(words: str, input: str = "") -> str:
    return run([THALWEG, *words.split(), "--broker", BROKERS, "--output", "json"], input)


def check(client: str) -> None:
    topic = client
    thalweg(f"topic create {topic} -p 1 -c confluent.value.schema.validation=true")
    if json.loads(thalweg(f"schema add {topic}-value - --format avro", '"int"'))["id"] != 1:
        sys.exit('the producers need the id 1 for the schema "int"')
    lines = run([*PROGRAMS[client], BROKERS, topic]).splitlines()
    outcomes = ", ".join(line for line in lines if not line.endswith(" stored"))
    if outcomes != OF_KAFKA[client]:
        sys.exit(f"{client}: expected {OF_KAFKA[client]}; found {outcomes}")
    read = thalweg(f"consume {topic} --follow --count {len(COMMITTED)} --deadline 1m")
    keys = [json.loads(line)["key"] for line in read.splitlines()]
    if keys != [str(number) for number in COMMITTED]:
        sys.exit(f"{client}: expected the keys {COMMITTED}; found {keys}")
    print(f"{client} continues as on Kafka: {outcomes}")


for client in PROGRAMS:
    check(client)
