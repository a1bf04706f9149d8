"""confluent-kafka for Python, with the arguments that clients.py describes."""

import json
import sys
import time
from importlib import import_module
from pathlib import Path
from typing import Any

# Imported by name, because the type checker runs without these packages.
kafka = import_module("confluent_kafka")
schemas = import_module("confluent_kafka.schema_registry")
avro = import_module("confluent_kafka.schema_registry.avro")
json_schema = import_module("confluent_kafka.schema_registry.json_schema")
protobuf = import_module("confluent_kafka.schema_registry.protobuf")
serialization = import_module("confluent_kafka.serialization")
json_format = import_module("google.protobuf.json_format")

STEP, REGISTRY, BROKER, FOLDER, FORMAT, TOPIC, COUNT = sys.argv[1:]
sys.path.append(FOLDER)
Order = import_module("order_pb2").Order

registry = schemas.SchemaRegistryClient({"url": REGISTRY})


def with_reference(ending: str, name: str) -> Any:
    def schema(file: str, references: list[Any]) -> Any:
        return schemas.Schema(Path(FOLDER, file).read_text(), FORMAT.upper(), references)

    subject = f"customer.{ending}"
    version = registry.register_schema_full_response(subject, schema(subject, [])).version
    return schema(f"order.{ending}", [schemas.SchemaReference(name, subject, version)])


def serializer() -> Any:
    has_guids = TOPIC.endswith("-guids")
    conf = {"schema.id.serializer": schemas.header_schema_id_serializer} if has_guids else {}
    if FORMAT == "avro":
        return avro.AvroSerializer(registry, with_reference("avsc", "shop.Customer"), conf=conf)
    if FORMAT == "json":
        schema = with_reference("json", "customer.json")
        return json_schema.JSONSerializer(schema, registry, conf=conf)
    encode = protobuf.ProtobufSerializer(Order, registry, conf)
    return lambda value, context: encode(Order(**value), context)


def deserializer() -> Any:
    if FORMAT == "avro":
        return avro.AvroDeserializer(registry)
    if FORMAT == "json":
        return json_schema.JSONDeserializer(None, schema_registry_client=registry)
    decode = protobuf.ProtobufDeserializer(Order, {}, registry)
    return lambda value, context: json_format.MessageToDict(decode(value, context))


def context(headers: list[Any]) -> Any:
    return serialization.SerializationContext(TOPIC, serialization.MessageField.VALUE, headers)


def write() -> None:
    producer, encode = kafka.Producer({"bootstrap.servers": BROKER}), serializer()
    for line in sys.stdin:
        headers: list[Any] = []
        value = encode(json.loads(line), context(headers))
        producer.produce(TOPIC, value, headers=headers)
    if producer.flush(60):
        sys.exit("records were not delivered")


def read() -> None:
    consumer = kafka.Consumer({"bootstrap.servers": BROKER, "group.id": f"python-{time.time()}"})
    consumer.assign([kafka.TopicPartition(TOPIC, 0, 0)])
    decode = deserializer()
    for record in consumer.consume(int(COUNT), 60):
        print(json.dumps(decode(record.value(), context(record.headers() or []))))
    consumer.close()


def serialized(request: Any, headers: list[Any]) -> Any:
    if "hex" in request:
        return bytes.fromhex(request["hex"])
    in_header = request["in_header"]
    conf = {"schema.id.serializer": schemas.header_schema_id_serializer} if in_header else {}
    encode = avro.AvroSerializer(registry, request["schema"], conf=conf)
    return encode({"id": request["id"]}, context(headers))


def report(error: Any, _: Any) -> None:
    if error is None:
        print("stored", flush=True)
    else:
        print("invalid" if error.name() == "INVALID_RECORD" else f"failed: {error}", flush=True)


def answer() -> None:
    """kills.py describes the requests and the answers."""
    settings = {"bootstrap.servers": BROKER, "enable.idempotence": True, "log_level": 2}
    producer = kafka.Producer(settings)
    for request in map(json.loads, sys.stdin):
        headers: list[Any] = []
        try:
            value = serialized(request, headers)
        except Exception as error:
            print(f"unregistered: {error!r}", flush=True)
            continue
        producer.produce(TOPIC, value, request["key"], headers=headers, on_delivery=report)
        producer.flush()


{"write": write, "read": read, "answer": answer}[STEP]()
