"""The row about the list of clients, and about a quota against short connections."""

import json
import secrets
import statistics
import subprocess
import tempfile
import time

from calls import allow_all_operations, log_in, produce, produce_request
from client_rows import CHECKED_RIGHTS, prepare_topic
from processes import ENVIRONMENT, THALWEG, Broker, single_broker
from rounds import ROUNDS, WAIT_SECONDS_MAX, Failure, report, shrunk
from wire import batch, int16, int32, sized, string

API_VERSIONS = 18
QUOTA_BYTES = 1024 * 1024


def command(broker: Broker, *words: str) -> str:
    line = [THALWEG, *words, f"--broker={broker.address}"]
    ran = subprocess.run(
        line, env=ENVIRONMENT, capture_output=True, text=True, timeout=WAIT_SECONDS_MAX, check=False
    )
    if ran.returncode:
        raise Failure(f"`thalweg {' '.join(words)}` has failed: {ran.stderr}")
    return ran.stdout


def listing_seconds(count: int) -> float:
    """Each connection has a client id of its own, which is the worst case."""
    limits = [f"limits.connections{kind}_max={count + 100}" for kind in ("", "_per_address")]
    # By default, half of the process's open files are kept for logs.
    with single_broker(*limits, "storage.open_files_max=1000") as broker:
        connections = []
        for index in range(count):
            connections.append(broker.connect())
            header = int16(API_VERSIONS) + int16(0) + int32(0) + string(f"service-{index}")
            connections[-1].call(sized(header))
        times = []
        for _ in range(ROUNDS):
            began = time.monotonic()
            listed = command(broker, "client", "list", "--output=json")
            times.append(time.monotonic() - began)
            if len(json.loads(listed)) < count:
                raise Failure("clients are missing from the list")
        return statistics.median(times)


def share_of_quota(records: int) -> float:
    """Each record of 500 KB has a connection of its own. The first second's burst counts, too."""
    password = secrets.token_hex(16)
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(password.encode())
        with single_broker(*CHECKED_RIGHTS, f"access.admin_password_file={file.name}") as broker:
            admin = broker.connect()
            log_in(admin, "admin", password)
            allow_all_operations(admin, "ANONYMOUS", ["t"])
            prepare_topic(broker)
            login = ["--user=admin", f"--password-file={file.name}"]
            command(broker, "quota", "set", "*", f"--produce={QUOTA_BYTES}", *login)
            write = produce_request("t", batch(size=500_000))
            began = time.monotonic()
            for _ in range(records):
                produce(broker.connect(), write)
            return records * len(write) / (time.monotonic() - began) / QUOTA_BYTES


def clients() -> None:
    count = shrunk(10_000)
    report("table", "figure", "result")
    listing = f"`client list` with {count:,} connections, each with its own client id"
    report("note", listing, f"{listing_seconds(count):.2f} s")
    stored = "bytes stored by a producer for each request, against its quota"
    report("note", stored, f"{share_of_quota(shrunk(50)):.2f}")
