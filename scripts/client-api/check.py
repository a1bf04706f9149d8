"""Compares the API of thalweg-client and thalweg-test with the released API.

Run it in the root of the workspace. Ends with 1 if a rule is violated, or if the changelog lacks a
break. See docs/internals/releasing.md.
"""

import argparse
import re
import sys
from collections.abc import Collection, Iterator
from pathlib import Path

from listing import EXHAUSTIVE, WIRE_MESSAGE, Api, list_api
from rustdoc import Workspace

CRATES = ["thalweg_client", "thalweg_test"]
RELEASED = Path(__file__).with_name("released.txt")
CHANGELOG = Path(__file__).parents[2] / "CHANGELOG.md"
# In the changelog, this text announces all items that have moved into that module of the client.
MOVED = "admin::"
HEADER = (
    "# The API of the last release, written by `check.py --release`; "
    "see docs/internals/releasing.md."
)


def violations(
    released: Api, current: Api, announced: Collection[str] = ()
) -> Iterator[tuple[str, str]]:
    """Yields the name of an item and its problem. Accepts the breaks that are `announced`."""
    if MOVED in announced:
        released = follow_moves(released, current)
    for name, why, needed in breaks(released, current):
        if needed not in announced:
            yield name, f"{why}; keep it, or name `{needed}` in the changelog's table for upgrading"
    removed = [promises for name, promises in released.items() if name not in current]
    for name, promises in sorted(current.items()):
        # A renamed type is not new. Its former name is a break like any other.
        before = released.get(name, promises if promises in removed else set())
        if WIRE_MESSAGE in promises - before:
            yield name, "is a newly exposed wire message; give the client a type of its own"
        if is_exhaustive(promises) and not is_exhaustive(before):
            yield name, "is newly exhaustive; mark it #[non_exhaustive]"


def follow_moves(released: Api, current: Api) -> Api:
    """The released API with the new paths of the moved items. They must keep their promises."""

    def follow(path: re.Match[str]) -> str:
        moved = f"client::{MOVED}{path[1]}"
        return moved if path[0] not in current and moved in current else path[0]

    def rewrite(text: str) -> str:
        return re.sub(r"\bclient::(\w+)\b(?!::)", follow, text)

    return {rewrite(name): set(map(rewrite, promises)) for name, promises in released.items()}


def breaks(released: Api, current: Api) -> Iterator[tuple[str, str, str]]:
    """Yields the name of an item, its break, and the name by which the changelog announces it."""
    for name, promises in sorted(released.items()):
        item = name.rpartition("::")[2]
        if name not in current:
            yield name, "was removed", item
            continue
        # A struct of the client may replace a wire message.
        for promise in sorted(promises - current[name] - {WIRE_MESSAGE}):
            member = re.match(r"(?:async |unsafe )*(?:fn|field|variant|const|type) (\w+)", promise)
            # The only promise of a free function or a constant repeats its name.
            needed = f"{item}::{member[1]}" if member and member[1] != item else item
            yield name, f"no longer matches `{promise}`", needed


def announced_names(changelog: str) -> set[str]:
    """The texts between backticks in the table for upgrading to the next release."""
    section = changelog.partition("\n## Unreleased\n")[2].partition("\n## ")[0]
    steps = section.partition("\n### Upgrading")[2].partition("\n### ")[0]
    rows = (line for line in steps.splitlines() if line.startswith("|"))
    return {name for row in rows for name in re.findall(r"`([^`]+)`", row)}


def is_exhaustive(promises: set[str]) -> bool:
    return any(promise.startswith(EXHAUSTIVE) for promise in promises)


def encode(api: Api) -> str:
    """A paragraph for each item and a line for each promise. Simple traits share one line."""
    paragraphs = [HEADER]
    for name, promises in sorted(api.items()):
        simple = {promise for promise in promises if re.fullmatch(r"impl \w+", promise)}
        lines = [name, *sorted(promises - simple)]
        if simple:
            lines.append("traits " + " ".join(each.split()[1] for each in sorted(simple)))
        paragraphs.append("\n    ".join(lines))
    return "\n\n".join(paragraphs) + "\n"


def decode(text: str) -> Api:
    api: Api = {}
    for paragraph in text.strip().split("\n\n")[1:]:
        name, *lines = paragraph.split("\n    ")
        traits = lines.pop().split()[1:] if lines[-1].startswith("traits ") else []
        api[name] = {*lines, *(f"impl {trait}" for trait in traits)}
    return api


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--release", action="store_true", help="if it passes, record the API")
    is_release = parser.parse_args().release
    released, current = decode(RELEASED.read_text()), list_api(CRATES, Workspace().crate)
    problems = violations(released, current, announced_names(CHANGELOG.read_text()))
    if found := [f"client-api: {name} {why}" for name, why in problems]:
        sys.exit("\n".join([*found, "client-api: docs/internals/releasing.md explains the rules"]))
    print(f"client-api: the changelog names every break of the {len(released)} released items")
    if is_release:
        RELEASED.write_text(encode(current))


if __name__ == "__main__":
    main()
