#!/usr/bin/env python3
"""Packs a binary of Thalweg and the package beside this script into a wheel, and prints its path.

The wheel's platform is read from the binary. The same files give the same wheel.
"""

import argparse
import base64
import hashlib
import stat
import struct
import subprocess
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent

ELF_64_LITTLE_ENDIAN = b"\x7fELF\x02\x01"
ELF_PROCESSORS = {b"\x3e\x00": "x86_64", b"\xb7\x00": "aarch64"}
ELF_SEGMENT_WITH_LOADER = 3
MACH_O_PLATFORMS = {
    bytes.fromhex("cffaedfe 07000001"): "macosx_11_0_x86_64",
    bytes.fromhex("cffaedfe 0c000001"): "macosx_11_0_arm64",
}

METADATA = """\
Metadata-Version: 2.1
Name: thalweg
Version: {version}
Summary: A Kafka-compatible broker, with a pytest fixture
License: Apache-2.0
Classifier: Framework :: Pytest
Requires-Python: >=3.15
"""
WHEEL = "Wheel-Version: 1.0\nGenerator: thalweg\nRoot-Is-Purelib: false\n"
ENTRY_POINTS = "[pytest11]\nthalweg.pytest_plugin = thalweg.pytest_plugin\n"


def platforms_of(binary: bytes) -> list[str]:
    if binary[:8] in MACH_O_PLATFORMS:
        return [MACH_O_PLATFORMS[binary[:8]]]
    processor = ELF_PROCESSORS.get(binary[18:20])
    if not binary.startswith(ELF_64_LITTLE_ENDIAN) or processor is None:
        raise ValueError("expected a program for Linux or macOS, on x86-64 or arm64")
    if needs_loader(binary):
        # This tag promises nothing about the libraries of other machines.
        return [f"linux_{processor}"]
    return [f"manylinux_2_17_{processor}", f"musllinux_1_1_{processor}"]


def needs_loader(elf: bytes) -> bool:
    (table,) = struct.unpack_from("<Q", elf, 32)
    size, count = struct.unpack_from("<HH", elf, 54)
    kinds = [struct.unpack_from("<I", elf, table + index * size)[0] for index in range(count)]
    return ELF_SEGMENT_WITH_LOADER in kinds


def record_line(name: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
    return f"{name},sha256={digest},{len(content)}\n"


def build(programs: dict[str, bytes], folder: Path, licences: list[Path], compression: int) -> Path:
    platforms = platforms_of(programs["thalweg"])
    if any(platforms_of(binary) != platforms for binary in programs.values()):
        raise ValueError("the exporter is for another platform")
    version = subprocess.check_output([ROOT / "packaging/version.sh"], text=True).strip()
    scripts = {f"thalweg-{version}.data/scripts/{name}": programs[name] for name in programs}
    info = f"thalweg-{version}.dist-info"
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    sources = [*sorted(HERE.glob("thalweg/*.py")), HERE / "thalweg/py.typed"]
    files = {
        **{f"thalweg/{source.name}": source.read_bytes() for source in sources},
        **scripts,
        **{f"{info}/licenses/{licence.name}": licence.read_bytes() for licence in licences},
        f"{info}/METADATA": METADATA.format(version=version).encode(),
        f"{info}/WHEEL": (WHEEL + tags).encode(),
        f"{info}/entry_points.txt": ENTRY_POINTS.encode(),
    }
    record = "".join(record_line(name, content) for name, content in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()

    folder.mkdir(parents=True, exist_ok=True)
    wheel = folder / f"thalweg-{version}-py3-none-{'.'.join(platforms)}.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (stat.S_IFREG | (0o755 if name in scripts else 0o644)) << 16
            archive.writestr(entry, content, compression)
    return wheel


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="built from this clone")
    parser.add_argument("folder", type=Path, help="receives the wheel")
    parser.add_argument("--exporter", type=Path, help="a binary of thalweg-export to pack, too")
    parser.add_argument("--compress", action="store_true", help="slow for a debug build")
    parser.add_argument("--licences", type=Path, help="a file with the dependencies' licences")
    options = parser.parse_args()
    licences = [file for file in (ROOT / "LICENSE", options.licences) if file]
    compression = zipfile.ZIP_DEFLATED if options.compress else zipfile.ZIP_STORED
    files = {"thalweg": options.binary, "thalweg-export": options.exporter}
    try:
        programs = {name: file.read_bytes() for name, file in files.items() if file}
        print(build(programs, options.folder, licences, compression))
    except (OSError, ValueError, struct.error) as error:
        parser.error(f"cannot pack {options.binary}: {error}")


if __name__ == "__main__":
    main()
