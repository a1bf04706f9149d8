#!/usr/bin/env python3
"""Lets Schemathesis send valid and invalid requests to every route of the OpenAPI document.

Fails on a server error, on a response that the document does not describe, and on a panic.
THALWEG names the program, N the number of examples for each route, and SEED repeats a run.
"""

import os
import subprocess
import sys
from pathlib import Path

from browser import Failure
from cluster import cluster
from scene import fill

REQUIREMENT = "schemathesis==4.32.5"
CONFIG = Path(__file__).resolve().with_name("schemathesis.toml")

CHECKS = [
    "not_a_server_error",
    "status_code_conformance",
    "content_type_conformance",
    "response_schema_conformance",
]


def schemathesis() -> Path:
    """The program in SCHEMATHESIS, or else the pinned version, installed below target/."""
    if program := os.environ.get("SCHEMATHESIS"):
        return Path(program).resolve()
    folder = Path("target", REQUIREMENT.replace("==", "-")).resolve()
    if not (folder / "bin/schemathesis").exists():
        subprocess.run([sys.executable, "-m", "venv", folder], check=True)
        subprocess.run([folder / "bin/pip", "install", "--quiet", REQUIREMENT], check=True)
    return folder / "bin/schemathesis"


def main() -> int:
    program = schemathesis()
    options = ["--checks", ",".join(CHECKS), "--max-examples", os.environ.get("N", "50")]
    if seed := os.environ.get("SEED"):
        options += ["--seed", seed]
    with cluster() as running:
        running.start_brokers(1)
        document = f"{running.console()}/v1/openapi.json"
        command = [str(program), "--config-file", str(CONFIG), "run", document, *options]
        fill(running)
        running.run("queue", "create", "mailers", "--topic", "orders")
        # Topics and groups are deleted last, so that the other routes meet some that exist.
        deletions = r"^DELETE /v1/\w+/[^/]+$"
        selections = [("--exclude-name-regex", deletions), ("--include-name-regex", deletions)]
        runs = [subprocess.run([*command, *it], cwd=running.folder) for it in selections]
        running.run("cluster", "check")
    return max(run.returncode for run in runs)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"FAILED  {failure}")
