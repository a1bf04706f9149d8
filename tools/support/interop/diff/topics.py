"""Operations on topics and their settings."""

from script import TIMEOUT_MS, Partition, Script, Topic, topic_resource
from wire import Struct

# No value lets records expire during a script. oracle/settings.sh tries the edges of all settings.
SETTINGS = {
    "cleanup.policy": ["delete", "compact", "compact,delete"],
    "max.message.bytes": ["300", "2000000"],
    "message.timestamp.before.max.ms": ["86400000"],
    "min.insync.replicas": ["1"],
    "retention.bytes": ["-1", "1073741824"],
    "retention.ms": ["-1", "2592000000"],
    "segment.bytes": ["1048576", "16777216"],
}
WRONG_SETTINGS = [
    ("retention", "1000"),
    ("log.retention.ms", "1000"),
    ("retention.ms", "forever"),
    ("retention.ms", "-2"),
    ("cleanup.policy", "remove"),
    ("min.insync.replicas", "0"),
]
WRONG_TOPICS: dict[str, Struct] = {
    "empty-name": {"name": ""},
    "illegal-name": {"name": "my topic"},
    "long-name": {"name": "x" * 250},
    "no-partitions": {"num_partitions": 0},
    "no-replicas": {"replication_factor": 0},
    "too-many-replicas": {"replication_factor": 3},
    "counts-and-assignment": {"num_partitions": 1, "assignments": [{"broker_ids": [1]}]},
    "unknown-broker": {
        "num_partitions": -1,
        "replication_factor": -1,
        "assignments": [{"broker_ids": [7]}],
    },
}
SET, DELETE, APPEND, SUBTRACT = range(4)


def some_settings(script: Script) -> list[Struct]:
    names = script.random.sample(list(SETTINGS), script.random.randint(0, 3))
    return [{"name": name, "value": script.random.choice(SETTINGS[name])} for name in names]


def wrong_setting(script: Script) -> Struct:
    name, value = script.random.choice(WRONG_SETTINGS)
    return {"name": name, "value": value}


def refresh(script: Script, topic: Topic) -> None:
    """Learns the outcome of a change. The replay pairs the ids of a new topic here."""
    script.settle()
    request = {"topics": [{"name": topic.name}], "allow_auto_topic_creation": False}
    found = script.call("Metadata", request, version_min=10)["topics"][0]
    topic.id = found["topic_id"] or topic.id
    count = len(found["partitions"])
    del topic.partitions[count:]
    topic.partitions += map(Partition, range(len(topic.partitions), count))


def new_topic(script: Script, name: str) -> Struct:
    return {
        "name": name,
        "num_partitions": script.random.choice([-1, 1, 2, 3]),
        "replication_factor": script.random.choice([-1, 1]),
        "configs": some_settings(script),
    }


def create(script: Script) -> None:
    topic = script.random.choice(script.topics)
    if topic.id != Topic.id and not topic.partitions:
        # Unlike Kafka, Thalweg carries leader epochs and groups over to a topic of the same name.
        topic.name += "x"
    request = {"topics": [new_topic(script, topic.name)], "validate_only": script.one_in(8)}
    script.call("CreateTopics", request, "validate" if request["validate_only"] else "plain")
    refresh(script, topic)


def create_wrongly(script: Script) -> None:
    mistakes = WRONG_TOPICS | {"wrong-setting": {"configs": [wrong_setting(script)]}}
    case = script.random.choice(list(mistakes))
    topic = new_topic(script, "mistake") | mistakes[case]
    script.call("CreateTopics", {"topics": [topic], "validate_only": script.one_in(4)}, case)


def create_similar(script: Script) -> None:
    """Only validates, so that the brokers keep the same topics even if they disagree."""
    name = script.topic().name.translate(str.maketrans("._", "_."))
    request = {"topics": [new_topic(script, name)], "validate_only": True}
    script.call("CreateTopics", request, "validate-similar-name")


def delete(script: Script) -> None:
    topic = script.random.choice(script.topics)
    entry = {"topic_id": topic.id} if script.one_in(2) else {"name": topic.name}
    request = {"topics": [entry], "topic_names": [topic.name], "timeout_ms": TIMEOUT_MS}
    script.call("DeleteTopics", request)
    refresh(script, topic)


def add_partitions(script: Script) -> None:
    topic = script.topic()
    entry = {"name": topic.name, "count": script.random.randint(1, 4)}
    request = {"topics": [entry], "timeout_ms": TIMEOUT_MS, "validate_only": script.one_in(5)}
    script.call("CreatePartitions", request)
    refresh(script, topic)


def describe(script: Script) -> None:
    if script.one_in(4):
        script.call("Metadata", {"topics": [{"topic_id": script.topic().id}]}, "by-id", 12)
        return
    names = script.random.sample([*(topic.name for topic in script.topics), "my topic"], 2)
    request = {"topics": [{"name": name} for name in names], "allow_auto_topic_creation": False}
    script.call("Metadata", request, version_min=4)


def alter_settings(script: Script) -> None:
    topic = script.topic()
    is_wrong = bool(topic.partitions) and script.one_in(4)
    configs = [wrong_setting(script)] if is_wrong else some_settings(script)
    api = "AlterConfigs" if script.one_in(3) else "IncrementalAlterConfigs"
    if api == "AlterConfigs":
        # Unlike Kafka, Thalweg refuses an omission that would keep fewer records.
        named = [config["name"] for config in configs]
        omitted = [name for name in ("cleanup.policy", "retention.ms") if name not in named]
        configs += [{"name": name, "value": SETTINGS[name][0]} for name in omitted]
    elif not is_wrong:
        for config in configs:
            is_list = config["name"] == "cleanup.policy" or script.one_in(8)
            operations = [SET, SET, DELETE] + ([APPEND, SUBTRACT] if is_list else [])
            config["config_operation"] = script.random.choice(operations)
    resource = topic_resource(topic.name) | {"configs": configs}
    request = {"resources": [resource], "validate_only": script.one_in(6)}
    script.call(api, request, "wrong-setting" if is_wrong else "plain")
    script.settle()
    resource = topic_resource(topic.name) | {"configuration_keys": list(SETTINGS)}
    script.call("DescribeConfigs", {"resources": [resource]})


def describe_settings(script: Script) -> None:
    keys = None if script.one_in(4) else script.random.sample([*SETTINGS, "retention"], 2)
    resource = topic_resource(script.topic().name) | {"configuration_keys": keys}
    script.call("DescribeConfigs", {"resources": [resource], "include_synonyms": script.one_in(2)})
