"""Runs the cases side by side: trial.py THALWEG BROKER FOLDER CLIENT=COMMAND..."""

import os
import shlex
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cases import NINE_DAYS, OF_CONSUMERS, OF_FRAMEWORKS, UNPROVABLE, Case, after_nine_days
from confluent_kafka import KafkaException
from run import DEADLINE_SECONDS, Broker, CaseError, Run, interrupted, require

THALWEG = sys.argv[1]
ADDRESS = sys.argv[2]
FOLDER = Path(sys.argv[3])

# Most of a case's time is spent in waits for rebalances and commits.
CASES_AT_ONCE = 12


def passes(run: Run, case: Case) -> bool:
    if interrupted.is_set():
        return False
    try:
        case(run)
    except (CaseError, KafkaException, TimeoutError, subprocess.TimeoutExpired) as error:
        sys.stdout.write(f"FAILED  {run.client}, {run.case}: {error}\n")
        return False
    finally:
        run.kill()
    return True


def passing(planned: list[tuple[Run, Case]]) -> list[Run]:
    with ThreadPoolExecutor(CASES_AT_ONCE) as pool:
        results = [(run, pool.submit(passes, run, case)) for run, case in planned]
        return [run for run, result in results if result.result()]


def pass_nine_days(broker: Broker) -> None:
    """Moves the broker's clock, and confirms it, as if the broker had run all that time."""
    broker.create("week", 1, retention="7d")
    broker.write("week", [0], 1)
    (FOLDER / "next-clock").write_text("+9d\n")
    (FOLDER / "next-clock").replace(FOLDER / "clock")

    def has_passed() -> bool:
        # This has no effect until the broker has noticed the jump.
        confirm = [THALWEG, "cluster", "resume-expiry", "1", "--broker", ADDRESS]
        subprocess.run(confirm, capture_output=True, timeout=DEADLINE_SECONDS)
        return broker.log_start("week") > 0

    require("a record of nine days ago expires", has_passed)
    # Offsets are checked every second, so they have had their turn when this record is gone.
    broker.create("seconds", 1, retention="3s")
    broker.write("seconds", [0], 1)
    require("a record of three seconds ago expires", lambda: broker.log_start("seconds") > 0)


def plan(broker: Broker) -> list[tuple[Run, Case]]:
    known = list(OF_CONSUMERS)
    chosen = os.environ.get("CASES", "").split() or known
    if unknown := set(chosen) - set(known):
        sys.exit(f"CASES names {', '.join(unknown)}; allowed are: {' '.join(known)}")
    commands = dict(argument.split("=", 1) for argument in sys.argv[4:])
    planned = []
    for name in chosen:
        for client, command in commands.items():
            case = OF_FRAMEWORKS.get(client, OF_CONSUMERS).get(name)
            if case and (client, name) not in UNPROVABLE:
                planned.append((Run(broker, FOLDER, client, name, shlex.split(command)), case))
    return planned


def main() -> None:
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: interrupted.set())
    broker = Broker(ADDRESS)
    planned = plan(broker)
    passed = passing(planned)
    if waiting := [run for run in passed if run.case == NINE_DAYS]:
        pass_nine_days(broker)
        passed = [run for run in passed if run.case != NINE_DAYS]
        passed += passing([(run, after_nine_days) for run in waiting])
    print(f"{len(passed)} of {len(planned)} cases have passed")
    sys.exit(0 if planned and len(passed) == len(planned) else 1)


main()
