"""The cases of ../defaults.sh. Each raises a CaseError if its client gets the wrong records."""

from collections.abc import Callable

from run import CaseError, Run, interrupted, require, wait_until

# Some clients join no group while their only topic is missing. They have begun to wait by then.
JOIN_SECONDS = 30
# The time for a member to find its position, which nobody else can see in an empty partition.
POSITION_SECONDS = 3

Case = Callable[[Run], None]


def expect_own_start(run: Run, older: set[str]) -> None:
    """Only franz-go begins at the log start by default. All other clients ask for the end."""
    if run.client == "franz-go":
        run.expect_all(older)
    else:
        run.expect_none(older)


def restart(run: Run) -> None:
    """Two of three partitions get their first records while the client is down."""
    run.create(3)
    run.start_and_commit()
    run.stop()
    backlog = run.write(range(3))
    run.start()
    run.catch_up(range(3))
    run.expect_all(backlog)


def added_partition(run: Run) -> None:
    """A partition is added and written to before the running client learns of it."""
    run.create(1)
    run.start_and_commit()
    run.add_partitions(2)
    first = run.write([1])
    run.catch_up([1])
    run.expect_all(first)


def added_while_down(run: Run) -> None:
    """The same while the client is down."""
    run.create(1)
    run.start_and_commit()
    run.stop()
    run.add_partitions(2)
    first = run.write([1])
    run.start()
    run.catch_up([1])
    run.expect_all(first)


def late_topic(run: Run) -> None:
    """The client starts before its only topic exists. Some clients create it, others wait."""
    run.start()
    wait_until(run.has_assigned, JOIN_SECONDS)
    interrupted.wait(POSITION_SECONDS)
    first = run.write([0])
    run.catch_up([0])
    run.expect_all(first)


def late_second_topic(run: Run) -> None:
    """The client reads one topic, and has subscribed to another that does not exist yet."""
    late = f"{run.name}-late"
    run.create(1)
    run.start_and_commit(other_topics=[late])
    first = run.broker.write(late, [0], 100)
    run.catch_up([0], late)
    run.expect_all(first)


def below_log_start(run: Run) -> None:
    """While the client is down, five of its unread records are deleted."""
    run.create(1)
    run.start_and_commit()
    run.stop()
    commit = run.committed()
    run.write([0], 5)
    run.delete_records(-1)
    kept = run.write([0])
    if (listed := run.committed()) != commit:
        raise CaseError(f"a listing shows the offset {listed} instead of the commit {commit}")
    run.start()
    run.catch_up([0])
    run.expect_all(kept)


def older_records(run: Run) -> None:
    """A client that asks for the end gets no history, not even in a partition that stays quiet."""
    run.create(2)
    history = run.write(range(2))
    run.start_and_commit()
    if run.client != "franz-go":
        run.expect_none(history)
        run.stop()
        run.start()
    run.catch_up(range(2))
    expect_own_start(run, history)


def never_commits(run: Run) -> None:
    """Such a group begins where its client says at each start, also in once empty partitions."""
    run.create(2)
    run.start("uncommitted")
    run.catch_up([0])
    run.stop()
    between = run.write(range(2))
    run.start("uncommitted")
    run.catch_up(range(2))
    expect_own_start(run, between)


def before_nine_days(run: Run) -> None:
    """The client commits, and stays down while the trial lets nine days pass."""
    run.create(2)
    run.start_and_commit()
    run.stop()


def after_nine_days(run: Run) -> None:
    """It gets its backlog, also in the quiet partition."""
    backlog = run.write(range(2))
    run.start()
    run.catch_up(range(2))
    run.expect_all(backlog)


def start_below_log_start(run: Run) -> set[str]:
    """Starts a framework whose group has committed 5 in a log that starts at 10."""
    run.create(1)
    run.write([0], 10)
    run.commit(5)
    kept = run.write([0])
    run.delete_records(10)
    run.start()
    return kept


def framework_continues(run: Run) -> None:
    kept = start_below_log_start(run)
    wait_until(lambda: kept <= run.printed())
    run.expect_all(kept)


def flink_fails(run: Run) -> None:
    """Flink assigns its partitions itself, and `committedOffsets()` asks for Kafka's error."""
    kept = start_below_log_start(run)

    def has_failed() -> bool:
        run.expect_none(kept)
        return "OffsetOutOfRangeException" in run.output().read_text()

    require("Flink fails", has_failed)


NINE_DAYS = "nine-days"

OF_CONSUMERS: dict[str, Case] = {
    "late-topic": late_topic,
    "late-second-topic": late_second_topic,
    "restart": restart,
    "added-partition": added_partition,
    "added-while-down": added_while_down,
    "below-log-start": below_log_start,
    "older-records": older_records,
    "never-commits": never_commits,
    NINE_DAYS: before_nine_days,
}

# franz-go sends nothing about its group until one of its topics exists. So no broker can tell it
# from a client that starts later and asks for the end.
UNPROVABLE = {("franz-go-latest", "late-topic")}

OF_FRAMEWORKS: dict[str, dict[str, Case]] = {
    "streams": {"below-log-start": framework_continues},
    "connect": {"below-log-start": framework_continues},
    "flink": {"below-log-start": flink_fails},
}
