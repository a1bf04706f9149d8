"""Checks that every way into the manual leads somewhere. Links to other sites are not followed."""

import re
import sys
from collections.abc import Iterator

from markdown_pages import SUMMARY, Files, anchors, links, pages, read_files

README_WORDS_MAX = 900

# These files name pages that are invented, or that belong to earlier releases.
NOT_SEARCHED = (
    "CHANGELOG.md",
    "scripts/manual/check_test.py",
    "tools/support/tidy/tests/tidy/words.rs",
)

NAMED_PAGE = re.compile(r"(?<!\w/)\b(docs/[\w/-]+\.md)(?:#([\w-]+))?")


def dead_end(files: Files, path: str, anchor: str) -> str | None:
    if path not in files and not any(file.startswith(f"{path}/") for file in files):
        return f"{path} does not exist"
    if anchor and path.endswith(".md") and anchor not in anchors(files[path]):
        return f"{path} has no heading for #{anchor}"
    return None


def line_at(text: str, position: int) -> int:
    return text.count("\n", 0, position) + 1


def broken_links(files: Files) -> Iterator[str]:
    for page, text in pages(files).items():
        for link in links(page, text):
            if reason := dead_end(files, link.path, link.anchor):
                yield f"{page}:{line_at(text, link.start)}: {reason}"


def broken_names(files: Files) -> Iterator[str]:
    """Covers messages, comments, alerts, sample settings and the chart."""
    for path, text in files.items():
        if path in NOT_SEARCHED or "docs/" not in text:
            continue
        for match in NAMED_PAGE.finditer(text):
            if reason := dead_end(files, match[1], match[2] or ""):
                yield f"{path}:{line_at(text, match.start())}: {reason}"


def unlisted_pages(files: Files) -> Iterator[str]:
    listed = [SUMMARY, *(link.path for link in links(SUMMARY, files[SUMMARY]))]
    for page in pages(files):
        if page.startswith("docs/") and listed.count(page) != 1:
            yield f"{page}: list it exactly once in {SUMMARY}"


def untested_tours(files: Files) -> Iterator[str]:
    tests = [text for path, text in files.items() if path.startswith("tools/tests/")]
    for page, text in pages(files).items():
        for name in re.findall("^ *<!-- tour:? ?(.*?) -->$", text, re.MULTILINE):
            if not any(f'"{page}"' in test and f'"{name}"' in test for test in tests):
                yield f"{page}: no test names this page and its tour '{name}'"


def long_readme(files: Files) -> Iterator[str]:
    words = len(files["README.md"].split())
    if words > README_WORDS_MAX:
        yield f"README.md: {words} words, of at most {README_WORDS_MAX}; move text to the manual"


RULES = [
    broken_links,
    broken_names,
    unlisted_pages,
    untested_tours,
    long_readme,
]


def complaints(files: Files) -> list[str]:
    return sorted({complaint for rule in RULES for complaint in rule(files)})


if __name__ == "__main__":
    if found := complaints(read_files()):
        sys.exit("\n".join(found))
    print("manual: all links and named pages exist")
