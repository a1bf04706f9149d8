"""Operations on the offsets of groups. The recorded clients cover membership."""

from script import Script
from wire import Struct


def some_group(script: Script) -> tuple[str, str]:
    """A group, and the case: `plain` if the group has offsets."""
    # Kafka shows a group that a refused commit has created only after its next write.
    script.commit_marker()
    group = script.random.choice(script.groups)
    has_offsets = script.unrecorded("OffsetFetch", 2, {"group_id": group})["topics"]
    return group, "plain" if has_offsets else "no-offsets"


def commit(script: Script) -> None:
    group, case = some_group(script)
    topic = script.topic()
    entries = [
        {
            "partition_index": partition.index,
            "committed_offset": script.random.randint(0, partition.end + 2),
            "committed_leader_epoch": script.random.choice([-1, 0]),
            "committed_metadata": script.random.choices(
                [None, "", "host-1", "m" * 4097], [10, 10, 10, 1]
            )[0],
        }
        for partition in script.partitions(topic)
    ]
    request: Struct = {
        "group_id": group,
        "topics": [{"name": topic.name, "topic_id": topic.id, "partitions": entries}],
    }
    if script.one_in(10):
        request |= {"member_id": "expired", "generation_id_or_member_epoch": 3}
        case = f"former-member-{case}"
    script.call("OffsetCommit", request, case)


def fetch_offsets(script: Script) -> None:
    group, case = some_group(script)
    topic = script.topic()
    indexes = [partition.index for partition in script.partitions(topic)]
    entry = {"name": topic.name, "partition_indexes": indexes}
    wants_all = script.one_in(3)
    query: Struct = {"group_id": group, "topics": None if wants_all else [entry]}
    with_id = query if wants_all else query | {"topics": [entry | {"topic_id": topic.id}]}
    request = query | {"groups": [with_id], "require_stable": script.one_in(2)}
    script.call("OffsetFetch", request, case, version_min=2 if wants_all else 0)


def delete_offsets(script: Script) -> None:
    group, case = some_group(script)
    topic = script.topic()
    entries = [{"partition_index": partition.index} for partition in script.partitions(topic)]
    request = {"group_id": group, "topics": [{"name": topic.name, "partitions": entries}]}
    script.call("OffsetDelete", request, case)


def describe(script: Script) -> None:
    group, case = some_group(script)
    script.call("DescribeGroups", {"groups": [group]}, case)


def delete(script: Script) -> None:
    group, case = some_group(script)
    script.call("DeleteGroups", {"groups_names": [group]}, case)
