"""Describes the binary and the machine, and tells whether the machine is quiet."""

import hashlib
import json
import os
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

# A machine is quiet while other work takes less than this many cores.
BUSY_CORES_MAX = 0.25
SAMPLE_SECONDS = 2


@dataclass(frozen=True)
class Setup:
    """Figures may stand side by side only if all of this is equal."""

    checksum: str
    binary: str
    machine: str
    is_debug: bool

    def key(self) -> str:
        return hashlib.sha256(repr(self).encode()).hexdigest()[:12]


def checksum(binary: Path) -> str:
    with binary.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def output(binary: Path, *arguments: str) -> str:
    ran = subprocess.run([binary, *arguments], capture_output=True, text=True, timeout=120)
    if ran.returncode != 0:
        sys.exit(f"bench-all: {binary} {' '.join(arguments)} has failed: {ran.stderr}")
    return ran.stdout.strip()


def describe(binary: Path, folder: Path) -> Setup:
    """Asks the binary itself, whose benchmarks report the machine and the profile of the build."""
    workload = "bench produce --embedded --records 10 --no-control --timeout 1min --output json"
    it = json.loads(output(binary, *workload.split(), "--data-dir", str(folder)))["machine"]
    version, _, commit = output(binary, "--version").split()[-1].partition("+")
    with binary.open("rb") as file:
        # The name of the dynamic loader follows the headers.
        linkage = "dynamically linked" if b"/ld-" in file.read(4096) else "static"
    origin = f"commit `{commit}`" if commit else "an unknown commit"
    return Setup(
        checksum(binary),
        f"a {linkage} {it['build']} build of {version}, from {origin}",
        f"{it['cores']} cores ({it['cpu']}), {it['memory_bytes'] / 2**30:.0f} GiB of memory, "
        f"{it['file_system']} and Linux {it['kernel']}",
        it["build"] == "debug",
    )


def busy_seconds() -> float:
    """The time of all cores, except that in which they were idle or waited for the disk."""
    ticks = [int(it) for it in Path("/proc/stat").read_text().split()[1:9]]
    return (sum(ticks) - ticks[3] - ticks[4]) / os.sysconf("SC_CLK_TCK")


def busy_cores(patience_seconds: int) -> float:
    """Waits until the machine is quiet, but only for so long. Returns the last load."""
    deadline = time.monotonic() + patience_seconds
    while True:
        before = busy_seconds()
        time.sleep(SAMPLE_SECONDS)
        cores = (busy_seconds() - before) / SAMPLE_SECONDS
        if cores < BUSY_CORES_MAX or time.monotonic() >= deadline:
            return cores
        print(f"waiting for a quiet machine: other work takes {cores:.2f} cores", flush=True)
