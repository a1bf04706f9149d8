"""Reads the repository's files, and the links and anchors of its Markdown pages."""

import posixpath
import re
import subprocess
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parents[2]
SUMMARY = "docs/SUMMARY.md"

FENCED = re.compile(r"^ *(`{3,})[^`\n]*\n.*?^ *\1$", re.DOTALL | re.MULTILINE)
CODE = re.compile(r"(`+)[^`].*?\1")
TARGET = re.compile(r"(?:\]\(|^\[[^]^\n]+\]: )([^)\s]+)", re.MULTILINE)

# The text of each file, by its path in the repository.
Files = dict[str, str]


@dataclass(frozen=True)
class Link:
    """A link within the repository. `start` and `end` enclose its target in the page."""

    path: str
    anchor: str
    start: int
    end: int


def read_files() -> Files:
    """All files that are tracked or new."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    paths = subprocess.check_output(command, cwd=ROOT, text=True).split("\0")
    present = (path for path in sorted(paths) if (ROOT / path).is_file())
    return {path: (ROOT / path).read_text("utf-8", errors="replace") for path in present}


def pages(files: Files) -> Files:
    return {path: text for path, text in files.items() if path.endswith(".md")}


def blank(pattern: re.Pattern[str], text: str) -> str:
    """Replaces the matches by spaces, so that all positions stay."""
    return pattern.sub(lambda match: " " * len(match[0]), text)


def links(page: str, text: str) -> list[Link]:
    found = []
    for match in TARGET.finditer(blank(CODE, blank(FENCED, text))):
        if re.match("[a-z]+:", match[1]):
            continue
        relative, _, anchor = unquote(match[1]).partition("#")
        path = posixpath.join(posixpath.dirname(page), relative) if relative else page
        found.append(Link(posixpath.normpath(path), anchor, *match.span(1)))
    return found


def anchors(text: str) -> set[str]:
    """The anchors of the headings, by GitHub's rules."""
    found = set()
    seen: Counter[str] = Counter()
    for heading in re.findall("^#+ (.*)", blank(FENCED, text), re.MULTILINE):
        name = re.sub(r"\]\(.*?\)|[^\w -]", "", heading.strip().lower()).replace(" ", "-")
        found.add(f"{name}-{seen[name]}" if seen[name] else name)
        seen[name] += 1
    return found
