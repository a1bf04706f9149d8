#!/usr/bin/env python3
"""Prints the licences of the crates in both programs for a target: licences.py TRIPLE."""

import json
import os
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

HEAD = """\
The programs thalweg and thalweg-export contain the following works of others. A work that offers a
choice of licences, as zstd does, is used under a permissive licence.

Rust's standard library: MIT OR Apache-2.0. Copyright The Rust Project Developers.
musl: MIT. Copyright Rich Felker, et al.
LLVM's libunwind: Apache-2.0 WITH LLVM-exception."""
LICENCE_FILE = re.compile(r"licen[cs]e|copying|copyright|notice", re.IGNORECASE)


def cargo(*arguments: str) -> str:
    command = [os.environ.get("CARGO", "cargo"), *arguments, "--locked"]
    return subprocess.check_output(command, text=True)


def licence_texts(crate: Path) -> set[str]:
    """Also searches the subfolders, where crates keep the C libraries that they bundle."""
    files = (file for file in crate.rglob("*") if LICENCE_FILE.match(file.name))
    texts = (file for file in files if file.is_file() and file.suffix != ".rs")
    return {file.read_text(errors="replace").strip() for file in texts}


def main(target: str) -> None:
    # `cargo metadata` alone would add the crates that only features of the tests need.
    edges = "--edges=normal,no-proc-macro"
    packages = ["--package=thalweg", "--package=thalweg-export"]
    tree = cargo("tree", *packages, edges, "--prefix=none", f"--target={target}")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    metadata = json.loads(cargo("metadata", "--format-version=1", f"--filter-platform={target}"))
    crates_by_text = defaultdict(list)
    print(HEAD)
    for crate in metadata["packages"]:
        name = (crate["name"], f"v{crate['version']}")
        if crate["source"] and name in linked:
            print(f"{' '.join(name)}: {crate['license']}")
            for text in sorted(licence_texts(Path(crate["manifest_path"]).parent)):
                crates_by_text[text].append(crate["name"])
    for text, crates in crates_by_text.items():
        print(f"\n======== {', '.join(crates)}\n\n{text}")


if __name__ == "__main__":
    main(sys.argv[1])
