"""The cluster that every_form.py crawls, and for each form its input and its effect.

Each case has a subject of its own, so that no case depends on another.
"""

import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

from browser import Failure, wait_for
from scene import Scene

# The values with which the crawler opens the previews behind a form, by the name of their field.
PREVIEW_SAMPLES = {"to": "beginning", "before": "1", "reason": "rejected"}

TOPICS = "jobs source copies published grown tuned trimmed deleted restored purged"
GROUPS = ["rewound", "dropped", "converted"]
USERS = ["promoted", "rotated", "replaced", "settled", "blocked", "unblocked", "removed"]
SUBJECTS = ["configured", "shortened", "discarded"]

# The exit code of each queue's worker: 1 delays the job, and 65 makes it a dead letter.
QUEUES = {"retried": 1, "skipped": 1, "redriven": 65, "filtered": 65, "emptied": 65}


@dataclass(frozen=True)
class Button:
    """A button that posts a form."""

    action: str
    # Its id, or else its last class.
    button: str
    # A part of the values that it sends, if its page has one such button in each row.
    row: str = ""

    def matches(self, found: Button) -> bool:
        return (self.action, self.button) == (found.action, found.button) and self.row in found.row


@dataclass
class Case:
    button: Button
    # Whether the cluster shows the effect of exactly one action.
    is_done: Callable[[], bool]
    values: dict[str, str] = field(default_factory=dict)
    # Whether the form leads to a question.
    asks: bool = False
    # Whether the form is on the result of the previous case.
    follows: bool = False


class Commands:
    """Runs lines of words."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene

    def text(self, line: str, stdin: str = "") -> str:
        return self.scene.cluster.run(*line.split(), stdin=stdin.encode()).decode()

    def json(self, line: str) -> Any:
        return json.loads(self.text(f"{line} --output json"))

    def prints(self, line: str, text: str) -> Callable[[], bool]:
        return lambda: text in self.text(line)

    def lacks(self, line: str, text: str) -> Callable[[], bool]:
        return lambda: text not in self.text(line)

    def has(self, line: str, member: str, value: object) -> Callable[[], bool]:
        return lambda: bool(self.json(line)[member] == value)

    def has_records(self, topic: str, records: str) -> Callable[[], bool]:
        return lambda: self.text(f"consume {topic}") == records

    def accepts_shown_password(self, user: str) -> Callable[[], bool]:
        def logs_in() -> bool:
            shown = self.scene.browser.texts("#new-password")
            (self.scene.cluster.folder / "shown.password").write_text("".join(shown))
            try:
                self.text(f"topic list --user {user} --password-file shown.password")
            except Failure:
                return False
            return True

        return lambda: bool(self.scene.browser.texts("#new-password")) and logs_in()


def prepare(scene: Scene) -> list[Case]:
    """Fills the cluster, and returns the cases."""
    run = Commands(scene)
    run.text(f"topic create {TOPICS} --partitions 1")
    run.text("produce jobs", "job\n")
    parts = [topic_cases, group_cases, queue_cases, schema_cases, access_cases]
    with ThreadPoolExecutor() as pool:
        return [case for cases in pool.map(lambda part: part(run), parts) for case in cases]


def topic_cases(run: Commands) -> list[Case]:
    for topic in ("source", "tuned", "trimmed"):
        run.text(f"produce {topic}", "a\nb\n")
    for topic in ("restored", "purged"):
        run.text(f"topic delete {topic} --yes")
    ids = {it["topic"]: it["topic_id"] for it in run.json("trash list")}
    return [
        Case(
            Button("/new-topic", "create-submit"),
            run.prints("topic list", "created"),
            {"name": "created", "partitions": "1", "configs": "retention.ms=9d"},
        ),
        Case(
            Button("/topics/published/publish", "publish-submit"),
            run.has_records("published", "once\n"),
            {"key": "ann", "value": "once"},
        ),
        Case(
            Button("/topics/source/republish", "republish-submit"),
            run.has_records("copies", "a\n"),
            {"record": "0/0", "to": "copies"},
        ),
        Case(
            Button("/topics/grown/add-partitions", "partitions-submit"),
            lambda: len(run.json("topic describe grown")["partitions"]) == 2,
            {"partitions": "2"},
        ),
        Case(
            Button("/topics/tuned/settings", "alter-submit"),
            run.prints("topic describe tuned --output json", '"7380000"'),
            {"key": "retention.ms", "value": "123min"},
            asks=True,
        ),
        Case(
            Button("/topics/trimmed/delete-records", "delete-submit"),
            run.has_records("trimmed", "b\n"),
        ),
        Case(Button("/topics/deleted/delete", "delete-submit"), run.lacks("topic list", "deleted")),
        Case(
            Button(f"/trash/{ids['restored']}/restore", "restore-submit"),
            run.prints("topic list", "returned"),
            {"name": "returned"},
        ),
        Case(
            Button(f"/trash/{ids['purged']}/purge", "delete-submit"),
            run.lacks("trash list", "purged"),
        ),
    ]


def group_cases(run: Commands) -> list[Case]:
    for group in GROUPS:
        run.text(f"group reset {group} --topic jobs --to-latest --execute")
    return [
        Case(
            Button("/groups/rewound/reset", "reset-confirm"),
            lambda: run.scene.committed("rewound") == {0: 0},
        ),
        Case(
            Button("/groups/rewound/reset", "reset-undo"),
            lambda: run.scene.committed("rewound") == {0: 1},
            follows=True,
        ),
        Case(Button("/groups/dropped/delete", "delete-submit"), run.lacks("group list", "dropped")),
        Case(
            Button("/new-queue", "queue-submit"),
            run.prints("queue list", "converted"),
            {"name": "converted", "topics": "jobs", "ordered": "on"},
            asks=True,
        ),
    ]


def queue_cases(run: Commands) -> list[Case]:
    backoff = "--backoff 1h --config share.retry.backoff.max.ms=3600000"
    for queue in [*QUEUES, "stopped", "continued"]:
        run.text(f"queue create {queue} --topic jobs {backoff}")
    run.text("queue pause continued")
    for queue, code in QUEUES.items():
        worker = f"echo rejected >&2; exit {code}"
        run.scene.cluster.run("work", queue, "--count", "1", "--", "sh", "-c", worker)

    def has_letters(queue: str) -> Callable[[], bool]:
        return lambda: len(run.json(f"queue letters {queue}")["letters"]) == 1

    def has_one_job(queue: str) -> Callable[[], bool]:
        return run.has(f"queue describe {queue}", "lag_records", 1)

    for queue in ("redriven", "filtered", "emptied"):
        wait_for(f"the letter of {queue}", has_letters(queue))
    return [
        Case(
            Button("/groups/stopped/pause", "confirm"),
            run.has("queue describe stopped", "status", "paused"),
        ),
        Case(
            Button("/groups/continued/resume", "confirm"),
            run.has("queue describe continued", "status", "no-members"),
        ),
        Case(Button("/groups/retried/retry", "retry"), run.lacks("queue jobs retried", "delayed")),
        Case(Button("/groups/skipped/skip", "confirm"), has_letters("skipped")),
        Case(Button("/groups/redriven/redrive", "redrive"), has_one_job("redriven")),
        Case(Button("/groups/filtered/redrive", "redrive-listed"), has_one_job("filtered")),
        Case(Button("/groups/emptied/redrive", "confirm"), has_one_job("emptied")),
    ]


def schema_cases(run: Commands) -> list[Case]:
    for subject in SUBJECTS:
        run.text(f"schema add {subject} - --format avro", '"int"')
    run.text("schema add shortened - --format avro", '"long"')
    schema = {"subject": "registered", "schema": '"string"'}
    return [
        Case(
            Button("/new-schema/check", "schema-check"),
            lambda: "compatible" in "".join(run.scene.browser.texts("#done")),
            {"subject": "configured", "schema": '"long"'},
        ),
        Case(
            Button("/new-schema", "schema-submit"), run.prints("schema list", "registered"), schema
        ),
        Case(
            Button("/schemas/configured/settings", "settings-submit"),
            run.has("schema show configured", "compatibility", "NONE"),
            {"compatibility": "none"},
        ),
        Case(
            Button("/schema-settings", "settings-submit"),
            run.prints("schema set", "FULL"),
            {"compatibility": "full"},
        ),
        Case(
            Button("/schemas/shortened/versions/2/delete", "delete-submit"),
            run.has("schema show shortened", "deleted_versions", [2]),
        ),
        Case(
            Button("/schemas/discarded/delete", "delete-submit"),
            run.lacks("schema list", "discarded"),
        ),
    ]


def access_cases(run: Commands) -> list[Case]:
    for user in USERS:
        run.text(f"user add {user} --read jobs")
    run.text("user password settled --keep-former 1h")
    run.text("user block unblocked")
    run.text("acl add promoted write --topic withdrawn")
    run.text("quota set promoted --consume 7MiB")

    def user_has(name: str, member: str, value: object) -> Callable[[], bool]:
        return lambda: any(
            it["user"] == name and it.get(member) == value for it in run.json("user list")
        )

    return [
        Case(
            Button("/new-user", "user-submit"),
            run.accepts_shown_password("added"),
            {"name": "added", "read": "jobs", "monitor": "on"},
        ),
        Case(
            Button("/users/promoted/roles", "roles-submit"),
            run.prints("acl list promoted", "granted"),
            {"write": "granted"},
        ),
        Case(
            Button("/users/rotated/password", "user-rotate"), run.accepts_shown_password("rotated")
        ),
        Case(
            Button("/users/replaced/password", "user-password"),
            run.accepts_shown_password("replaced"),
            asks=True,
        ),
        Case(
            Button("/users/settled/end-former-password", "user-end-former"),
            user_has("settled", "former_password_until_ms", None),
            asks=True,
        ),
        Case(
            Button("/users/blocked/block", "user-block"),
            user_has("blocked", "blocked", True),
            asks=True,
        ),
        Case(
            Button("/users/unblocked/unblock", "user-unblock"),
            user_has("unblocked", "blocked", False),
        ),
        Case(Button("/users/removed/delete", "delete-submit"), run.lacks("user list", "removed")),
        Case(
            Button("/acls", "acl-submit"),
            run.prints("acl list promoted", "allowed"),
            {"user": "promoted", "operation": "write", "name": "allowed"},
        ),
        Case(
            Button("/acls/remove", "remove", row="withdrawn"),
            run.lacks("acl list promoted", "withdrawn"),
            asks=True,
        ),
        Case(
            Button("/quotas", "quota-submit"),
            run.prints("quota list", "rotated"),
            {"user": "rotated", "produce": "2MiB/s"},
        ),
        Case(
            Button("/quotas/remove", "remove", row="promoted"), run.lacks("quota list", "promoted")
        ),
    ]
