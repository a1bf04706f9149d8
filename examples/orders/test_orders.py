import json
import os
import sqlite3
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import ledger
import pytest
from confluent_kafka import Producer
from thalweg import Broker, Error

HERE = Path(__file__).parent


@pytest.fixture(autouse=True)
def set_up(thalweg: Broker, tmp_path: Path) -> None:
    variables = {"THALWEG_BROKER": thalweg.bootstrap_servers, "XDG_CONFIG_HOME": str(tmp_path)}
    subprocess.run([HERE / "setup.sh"], env=os.environ | variables, check=True)


def place(thalweg: Broker, id: str, quantity: int = 1, address: str = "Elm Street 1") -> None:
    order = {"id": id, "address": address, "quantity": quantity, "price_cents": 500}
    options = ["--value-schema", "orders-value", "--key", id]
    thalweg.run("produce", "orders", *options, input=json.dumps(order))


def rows(folder: Path, table: str) -> dict[str, Any]:
    with closing(sqlite3.connect(folder / "ledger.db")) as database:
        database.executescript(ledger.TABLES)
        return dict(database.execute(f"SELECT * FROM {table}"))


def run_ledger(thalweg: Broker, folder: Path, until: Callable[[], bool]) -> None:
    stopping = threading.Event()
    addresses = (thalweg.bootstrap_servers, thalweg.schema_registry_url)
    deadline = time.monotonic() + 60
    with ThreadPoolExecutor() as executor:
        running = executor.submit(ledger.run, *addresses, folder / "ledger.db", stopping)
        try:
            while not (until() or running.done() or time.monotonic() > deadline):
                time.sleep(0.05)
        finally:
            stopping.set()
        running.result()
    assert until()


def test_order_without_a_schema_is_refused(thalweg: Broker) -> None:
    with pytest.raises(Error, match="demands a schema"):
        thalweg.run("produce", "orders", input="two books")


def test_invalid_orders_hold_up_no_other(thalweg: Broker, tmp_path: Path) -> None:
    producer = Producer({"bootstrap.servers": thalweg.bootstrap_servers})
    for partition in range(3):
        producer.produce("orders", b"\0\0\0\0\1garbage", partition=partition)
    assert producer.flush(timeout=30) == 0
    place(thalweg, "a", quantity=-1)
    place(thalweg, "b", quantity=2)

    def is_done() -> bool:
        return rows(tmp_path, "totals") == {"b": 1000} and len(rows(tmp_path, "invalid")) == 4

    run_ledger(thalweg, tmp_path, until=is_done)


def test_order_outlasts_an_outage(
    thalweg: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail_once(*_: object) -> None:
        monkeypatch.undo()
        raise sqlite3.OperationalError("database is locked")

    monkeypatch.setattr(ledger, "total_cents", fail_once)
    place(thalweg, "a")
    run_ledger(thalweg, tmp_path, until=lambda: rows(tmp_path, "totals") == {"a": 500})


def test_replay_corrects_a_bug(
    thalweg: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    place(thalweg, "a", quantity=3)
    with monkeypatch.context() as bug:
        bug.setattr(ledger, "total_cents", lambda order: order["price_cents"])
        run_ledger(thalweg, tmp_path, until=lambda: rows(tmp_path, "totals") == {"a": 500})

    thalweg.run("group", "reset", "ledger", "--to-earliest", "--execute")
    run_ledger(thalweg, tmp_path, until=lambda: rows(tmp_path, "totals") == {"a": 1500})


class Warehouse(BaseHTTPRequestHandler):
    """Responds with the next of `statuses`, and notes the requests."""

    statuses: list[int] = []
    requests: list[tuple[str, str]] = []

    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.requests.append((order["id"], self.headers["Idempotency-Key"]))
        self.send_response(self.statuses.pop(0))
        self.end_headers()


@pytest.fixture
def deliver(thalweg: Broker) -> Iterator[Callable[[list[int]], None]]:
    """Runs the worker until the warehouse has responded with all of these statuses."""
    Warehouse.requests = []
    with HTTPServer(("127.0.0.1", 0), Warehouse) as server:
        threading.Thread(target=server.serve_forever).start()

        def work(statuses: list[int]) -> None:
            Warehouse.statuses = statuses
            options = ["--schema-registry", "cluster", "--count", str(len(statuses))]
            url = f"http://127.0.0.1:{server.server_port}/orders"
            thalweg.run("work", "warehouse", *options, "--", HERE / "deliver.sh", url)

        yield work
        server.shutdown()


def test_delivery_outlasts_an_outage(thalweg: Broker, deliver: Callable[[list[int]], None]) -> None:
    place(thalweg, "a")
    deliver([502, 200])
    first, second = Warehouse.requests
    assert first == second
    assert thalweg.run("consume", "dlq.warehouse") == ""


def test_refused_order_is_redriven(thalweg: Broker, deliver: Callable[[list[int]], None]) -> None:
    place(thalweg, "a", address="the moon")
    deliver([422])
    thalweg.run("consume", "dlq.warehouse", "--count", 1, "--deadline", "30s")
    assert "responded with 422" in thalweg.run("queue", "letters", "warehouse")

    thalweg.run("queue", "redrive", "warehouse", "--all")
    deliver([200])
    assert [id for id, _ in Warehouse.requests] == ["a", "a"]
