"""Publishes records with Confluent's serializers and Apicurio, and compares Thalweg's JSON with the
input: first with Apicurio's schemas, then with their import.

apicurio.py THALWEG BROKER CONSOLE_URL REGISTRY_URL
"""

import json
import subprocess
import sys
import urllib.request
from collections.abc import Callable
from importlib import import_module
from typing import Any

# Imported by name, because the type checker runs without these packages.
kafka = import_module("confluent_kafka")
schemas = import_module("confluent_kafka.schema_registry")
serialization = import_module("confluent_kafka.serialization")

THALWEG, BROKER, CONSOLE, REGISTRY = sys.argv[1:]
RECORDS = 200
# No floating-point number can hold this number and its neighbours.
LARGE = 2**63 - 1 - RECORDS
CONFIG = {"subject.name.strategy": schemas.topic_subject_name_strategy}

Order = dict[str, Any]
Serializer = Callable[[Order, Any], bytes]

registry = schemas.SchemaRegistryClient({"url": REGISTRY})
http = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def order(number: int) -> Order:
    customer = {"name": f"<Zoë {number % 10}>"}
    return {"order_id": LARGE + number, "customer": customer, "tags": ["a"] * (number % 3)}


def avro() -> Serializer:
    """Returns a serializer for a schema that refers to another subject."""
    name = {"name": "name", "type": ["null", "string"]}
    customer = {"type": "record", "name": "Customer", "namespace": "shop", "fields": [name]}
    registry.register_schema("customer", schemas.Schema(json.dumps(customer), "AVRO"))
    fields = [
        {"name": "order_id", "type": "long"},
        {"name": "customer", "type": "shop.Customer"},
        {"name": "tags", "type": {"type": "array", "items": "string"}},
    ]
    text = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": fields})
    schema = schemas.Schema(text, "AVRO", [schemas.SchemaReference("shop.Customer", "customer", 1)])
    module = import_module("confluent_kafka.schema_registry.avro")
    serializer: Serializer = module.AvroSerializer(registry, schema, conf=CONFIG)
    return serializer


def protobuf() -> Serializer:
    """Returns a serializer for the second message type of a file."""
    text = """
        name: "shop.proto" package: "shop" syntax: "proto3"
        message_type {
            name: "Customer"
            field { name: "name" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
        }
        message_type {
            name: "Order"
            field { name: "order_id" number: 1 label: LABEL_OPTIONAL type: TYPE_INT64 }
            field { name: "customer" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE
                    type_name: ".shop.Customer" }
            field { name: "tags" number: 3 label: LABEL_REPEATED type: TYPE_STRING }
        }
    """
    file = import_module("google.protobuf.descriptor_pb2").FileDescriptorProto()
    import_module("google.protobuf.text_format").Parse(text, file)
    message = import_module("google.protobuf.message_factory").GetMessages([file])["shop.Order"]
    module = import_module("confluent_kafka.schema_registry.protobuf")
    serializer = module.ProtobufSerializer(message, registry, CONFIG)
    return lambda value, context: serializer(message(**value), context)


def json_schema() -> Serializer:
    schema = {"title": "Order", "type": "object", "properties": {"order_id": {"type": "integer"}}}
    module = import_module("confluent_kafka.schema_registry.json_schema")
    serializer: Serializer = module.JSONSerializer(json.dumps(schema), registry, conf=CONFIG)
    return serializer


def thalweg(*arguments: str) -> str:
    command = [THALWEG, *arguments, "--broker", BROKER]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=60).stdout.decode()


def fetch(method: str, path: str) -> str:
    with http.open(urllib.request.Request(CONSOLE + path, method=method), timeout=60) as response:
        return str(response.read().decode())


def lines(text: str) -> list[Any]:
    return [json.loads(line) for line in text.splitlines()]


def values(records: list[Any]) -> list[Any]:
    return [json.loads(it["value"]) for it in records if it.get("kind", "hit") == "hit"]


def expect(name: str, found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"{name}: expected {expected!r:.500}, found {found!r:.500}")


def publish(topic: str, serializer: Serializer, orders: list[Order]) -> None:
    thalweg("topic", "create", topic, "--partitions", "1")
    producer = kafka.Producer({"bootstrap.servers": BROKER})
    context = serialization.SerializationContext(topic, serialization.MessageField.VALUE)
    for value in orders:
        producer.produce(topic, serializer(value, context))
    expect(f"{topic}: unsent records", producer.flush(60), 0)


def check(topic: str, orders: list[Order]) -> None:
    option = ("--schema-registry", REGISTRY)
    expect(f"{topic}: consume", lines(thalweg("consume", topic, *option)), orders)
    found = lines(thalweg("find", topic, "--contains", "Zoë 3", "--output", "json", *option))
    expect(f"{topic}: find", values(found), orders[3::10][::-1])
    expect(f"{topic}: complete", found[-1]["complete"], True)

    records = lines(fetch("GET", f"/v1/topics/{topic}/records"))
    expect(f"{topic}: API", values(records), orders)
    expect(f"{topic}: format", records[0]["value_schema"]["format"], topic)
    found = lines(fetch("POST", f"/v1/topics/{topic}/find?field=order_id%3D{LARGE + 7}"))
    expect(f"{topic}: search by API", values(found), [orders[7]])
    page = fetch("GET", f"/topics/{topic}/0/7")
    expect(f"{topic}: console", str(LARGE + 7) in page and "&lt;Zoë 7&gt;" in page, True)


def check_import(orders: list[Order]) -> None:
    subjects = registry.get_subjects()
    report = json.loads(thalweg("schema", "import", "--from", REGISTRY, "--output", "json"))
    expect("the imported versions", report["imported"], len(subjects))
    for subject in subjects:
        theirs = registry.get_latest_version(subject)
        ours = json.loads(thalweg("schema", "show", subject, "--output", "json"))
        found = (ours["id"], ours["version"])
        expect(f"{subject}: id and version", found, (theirs.schema_id, theirs.version))
    for topic in SERIALIZERS:
        decoded = lines(thalweg("consume", topic, "--schema-registry", "cluster"))
        expect(f"{topic}: consume after the import", decoded, orders)
    report = json.loads(thalweg("schema", "import", "--from", REGISTRY, "--output", "json"))
    expect("the versions of a second import", report["imported"], 0)
    print(f"import: {len(subjects)} subjects keep their ids, and decode all records")


SERIALIZERS = {"avro": avro, "protobuf": protobuf, "json": json_schema}


def main() -> None:
    orders = [order(number) for number in range(RECORDS)]
    for topic, make_serializer in SERIALIZERS.items():
        publish(topic, make_serializer(), orders)
        check(topic, orders)
        print(f"{topic}: {RECORDS} records are shown and found as JSON")
    check_import(orders)


main()
