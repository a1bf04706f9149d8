"""The wheel's name tells the platform of its binary, and the exporter lies beside that binary."""

import struct
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parent.parent / "build_wheel.py"


def elf(processor: int, segment: int) -> bytes:
    """The header of a program with one segment of this kind."""
    return struct.pack("<18sH12xQ14xHH6xI", b"\x7fELF\x02\x01", processor, 64, 56, 1, segment)


CASES = {
    "-manylinux_2_17_x86_64.musllinux_1_1_x86_64.whl": elf(62, segment=1),
    "-linux_aarch64.whl": elf(183, segment=3),
    "-macosx_11_0_arm64.whl": struct.pack("<II", 0xFEEDFACF, 0x0100000C),
    "expected a program": b"#!/bin/sh\n",
    "cannot pack": elf(62, segment=1)[:40],
}


@pytest.mark.parametrize("expected", CASES)
def test_platform_is_read_from_the_binary(expected: str, tmp_path: Path) -> None:
    binary = tmp_path / "binary"
    binary.write_bytes(CASES[expected])
    done = subprocess.run(
        [sys.executable, SCRIPT, binary, tmp_path], capture_output=True, text=True, timeout=120
    )
    assert expected in (done.stdout if done.returncode == 0 else done.stderr)


def test_exporter_lies_beside_the_binary(tmp_path: Path) -> None:
    binary, exporter = tmp_path / "binary", tmp_path / "exporter"
    binary.write_bytes(elf(62, segment=1))
    exporter.write_bytes(elf(62, segment=1))
    command: list[str | Path] = [sys.executable, SCRIPT, "--exporter", exporter, binary, tmp_path]
    with zipfile.ZipFile(subprocess.check_output(command, text=True, timeout=120).strip()) as wheel:
        programs = [entry for entry in wheel.infolist() if entry.external_attr >> 16 & 0o100]
    names = [entry.filename.split(".data/")[1] for entry in programs]
    assert names == ["scripts/thalweg", "scripts/thalweg-export"]

    exporter.write_bytes(elf(183, segment=1))
    refused = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert "for another platform" in refused.stderr
