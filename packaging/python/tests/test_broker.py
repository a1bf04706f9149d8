"""The fixture and the class `Broker`. Run pytest where the wheel is installed."""

import json
import signal
import subprocess
import sys
import time
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest
from thalweg import Broker, Error


@pytest.mark.parametrize("thalweg_settings", [{"default_partitions": 3, "delete_topics": False}])
def test_settings_apply(thalweg: Broker) -> None:
    assert "3 partitions" in thalweg.run("topic", "create", "orders")
    with pytest.raises(Error, match="ended with 1"):
        thalweg.run("topic", "delete", "orders", "--yes")


def test_commands_ignore_the_users_context(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("THALWEG_CONTEXT", "production")
    with Broker() as broker:
        broker.run("topic", "create", "orders")
        broker.run("produce", "orders", input="größe\n")
        assert broker.run("consume", "orders") == "größe\n"
        broker.stop()


def test_commands_take_numbers_and_paths(thalweg: Broker, tmp_path: Path) -> None:
    assert "3 partitions" in thalweg.run("topic", "create", "orders", "--partitions", 3)
    with pytest.raises(Error, match="offsets.csv` ended with 1"):
        thalweg.run("queue", "describe", "unknown", "--export", tmp_path / "offsets.csv")


def test_registry_answers(thalweg: Broker) -> None:
    direct = build_opener(ProxyHandler({}))
    with direct.open(f"{thalweg.schema_registry_url}/subjects", timeout=120) as response:
        assert json.load(response) == []


def test_failed_start_names_its_cause(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(Error, match="no_such_setting"):
        Broker({"no_such_setting": 1})
    monkeypatch.setenv("THALWEG", "no-such-program")
    with pytest.raises(Error, match="there is no program no-such-program"):
        Broker()


def test_killed_group_leaves_no_folder(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    script = "import os, thalweg; broker = thalweg.Broker(); os.killpg(os.getpid(), 9)"
    killed = subprocess.run([sys.executable, "-Bc", script], start_new_session=True, timeout=120)
    assert killed.returncode == -signal.SIGKILL
    deadline = time.monotonic() + 120
    while any(tmp_path.iterdir()):
        assert time.monotonic() < deadline, "the folder stays"
        time.sleep(0.02)
