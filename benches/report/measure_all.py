"""Measures one build, and writes the page of benchmarks, the chart and the README's figures.

    make bench-all                         the sections that this build lacks; about 100 minutes
    make bench-all THALWEG=PATH            this binary instead of a new release build
    make bench-all SECTIONS='kafka nats'   these sections, also if they were measured before
    make bench-all TRIAL=1                 tiny runs that only show whether the scripts work

The figures stay in target/bench-all, in a folder for each binary and machine. The pages are written
once each section has succeeded or failed. A trial writes copies of the pages into its own folder.
"""

import os
import re
import signal
import subprocess
import sys
import time
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from machine import BUSY_CORES_MAX, Setup, busy_cores, checksum, describe
from pages import PAGE, ROOT, derived_files, fill_page
from sections import SECTIONS, Section
from tables import Figures

QUIET_WAIT_SECONDS = 60
SECTION_SECONDS_MAX = 30 * 60
# The caller's variables that would change what a script measures, or reach another broker.
SCRIPT_SETTINGS = re.compile(
    r"THALWEG_.*|ROWS|ROUNDS|ROUND_MS|RECORDS|PEER|CLIENTS|TLS|WARM_UPS_MAX|RATES|SIDES"
    r"|COUNTS|COMMITS|CONGESTION|LINK|HAS_NAMESPACE|PARTITIONS|MB|MIB|SIZE|LENGTH|IOPS"
    r"|STORES|INPUTS|SHRINK|OFFSETS|BEFORE|(AGE|IDLE|LATENCY|LOAD|PEAK|WATCH)_SECONDS"
)


class Results:
    """The folder of one binary on one machine.

    SECTION.tsv has the figures of a section that has succeeded. SECTION.failed has those that a
    failed section has left, which no page shows.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True)

    def file(self, section: Section, state: str = "tsv") -> Path:
        return self.folder / f"{section.name}.{state}"

    def lacking(self) -> list[Section]:
        return [it for it in SECTIONS if not self.file(it).exists()]

    def untried(self) -> list[Section]:
        return [it for it in self.lacking() if not self.file(it, "failed").exists()]

    def measured(self) -> dict[str, Figures]:
        files = self.folder.glob("*.tsv")
        return {it.stem: Figures.parse(it.read_text(encoding="utf-8")) for it in files}

    def dates(self) -> str:
        times = [it.stat().st_mtime for it in self.folder.glob("*.tsv")]
        days = sorted({datetime.fromtimestamp(it, UTC).date().isoformat() for it in times})
        return " and ".join(days)


def run_script(section: Section, settings: dict[str, str]) -> bool:
    """The script has a process group of its own, so that its brokers and clients end with it."""
    command, environment = [ROOT / "benches" / section.script], os.environ | settings
    with subprocess.Popen(
        command, env=environment, stdin=subprocess.DEVNULL, start_new_session=True
    ) as script:
        try:
            return script.wait(SECTION_SECONDS_MAX) == 0
        except subprocess.TimeoutExpired:
            print(f"{section.name} did not finish within {SECTION_SECONDS_MAX} s")
            return False
        finally:
            with suppress(ProcessLookupError):
                os.killpg(script.pid, signal.SIGTERM)
            script.wait()


def require_quiet(is_trial: bool) -> None:
    cores = busy_cores(0 if is_trial else QUIET_WAIT_SECONDS)
    if cores >= BUSY_CORES_MAX:
        message = f"bench-all: the machine is busy: other work takes {cores:.2f} cores"
        if not is_trial:
            sys.exit(f"{message}; end that work, and repeat the command to continue")
        print(message, flush=True)


def measure(section: Section, binary: Path, setup: Setup, results: Results, is_trial: bool) -> None:
    require_quiet(is_trial)
    for state in ("tsv", "failed"):
        results.file(section, state).unlink(missing_ok=True)
    running, began = results.file(section, "running"), time.monotonic()
    running.write_text("")
    settings = section.environment(is_trial) | {"THALWEG": str(binary), "FIGURES": str(running)}
    has_succeeded = run_script(section, settings)
    if checksum(binary) != setup.checksum:
        sys.exit(f"bench-all: {binary} has changed during the run; name a copy in THALWEG")
    running.rename(results.file(section, "tsv" if has_succeeded else "failed"))
    verdict = "done" if has_succeeded else "FAILED"
    print(f"\n==== {section.name}: {verdict} after {time.monotonic() - began:.0f} s", flush=True)


def write_pages(setup: Setup, results: Results, is_trial: bool) -> None:
    measured = results.measured()
    origin = (
        f"All figures were measured on {results.dates()} with {setup.binary}. "
        f"The machine has {setup.machine}."
    )
    page = fill_page(PAGE.read_text(encoding="utf-8"), origin, measured)
    for path, text in derived_files(page).items():
        target = results.folder / path.name if is_trial else path
        target.write_text(text, encoding="utf-8")
        print(f"wrote {target.relative_to(ROOT)}")


def names(sections: list[Section]) -> str:
    return " ".join(section.name for section in sections)


def named_sections() -> list[Section]:
    words = os.environ.get("SECTIONS", "").split()
    if unknown := set(words) - {section.name for section in SECTIONS}:
        sys.exit(f"bench-all: SECTIONS names {min(unknown)}; allowed are: {names(SECTIONS)}")
    return [section for section in SECTIONS if section.name in words]


def main() -> None:
    binary = Path(os.environ.get("THALWEG") or ROOT / "target/release/thalweg").resolve()
    is_trial, named = os.environ.get("TRIAL", "") not in ("", "0"), named_sections()
    if not binary.is_file() or not os.access(binary, os.X_OK):
        sys.exit(f"bench-all: {binary} is no program; THALWEG names a built binary")
    for name in list(filter(SCRIPT_SETTINGS.fullmatch, os.environ)):
        del os.environ[name]
    folder = ROOT / "target/bench-all"
    folder.mkdir(parents=True, exist_ok=True)
    setup = describe(binary, folder)
    if setup.is_debug and not is_trial:
        sys.exit(f"bench-all: {binary} is a debug build; use a release build, or TRIAL=1")
    results = Results(folder / f"{setup.key()}{'-trial' if is_trial else ''}")
    print(f"Measuring {setup.binary}; the figures stay in {results.folder.relative_to(ROOT)}.")

    sections = named or results.lacking()
    for index, section in enumerate(sections):
        minutes = sum(it.minutes for it in sections[index:])
        rest = "a trial" if is_trial else f"about {minutes} min until the end"
        print(f"\n==== {section.name}: {index + 1} of {len(sections)}, {rest}", flush=True)
        measure(section, binary, setup, results, is_trial)

    if results.untried():
        print(f"The pages are unchanged, because this build lacks: {names(results.untried())}")
    elif results.measured():
        write_pages(setup, results, is_trial)
    if failed := [it for it in results.lacking() if it not in results.untried()]:
        sys.exit(f"bench-all: these sections failed: {names(failed)}; the next run repeats them")


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        main()
    except KeyboardInterrupt:
        sys.exit("bench-all: interrupted; repeat the command to continue")
