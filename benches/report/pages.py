"""Writes figures into docs/performance.md and the README.

A generated part stands between `<!-- figures: NAME -->` and `<!-- /figures -->`. In the page, NAME
is a section, or `build` for the origin of all figures. In the README, it is a headline.
"""

import re
from pathlib import Path

from sections import HEADLINES, SECTIONS
from tables import Figures

ROOT = Path(__file__).resolve().parents[2]
PAGE, README = ROOT / "docs/performance.md", ROOT / "README.md"
PART = re.compile(r"<!-- figures: (\S+) -->(.*?)<!-- /figures -->", re.DOTALL)


def parts(text: str) -> dict[str, str]:
    return dict(PART.findall(text))


def replace_parts(text: str, contents: dict[str, str]) -> str:
    return PART.sub(lambda it: f"<!-- figures: {it[1]} -->{contents[it[1]]}<!-- /figures -->", text)


def fill_page(text: str, origin: str, measured: dict[str, Figures]) -> str:
    """Replaces every part, so that no figure of another build remains."""
    contents = {name: figures.markdown() for name, figures in measured.items()}
    missing = [section.name for section in SECTIONS if section.name not in measured]
    for name in missing:
        contents[name] = f"There are no figures, because the section `{name}` could not run."
    names = ", ".join(f"`{name}`" for name in missing)
    contents["build"] = origin + (f" These sections could not run: {names}." if missing else "")
    return replace_parts(text, {name: f"\n\n{it}\n\n" for name, it in contents.items()})


def fill_readme(text: str, measured: dict[str, Figures]) -> str:
    contents = dict.fromkeys(HEADLINES, "(not measured)")
    for name, it in HEADLINES.items():
        if it.section in measured:
            contents[name] = f"{measured[it.section].cell(it.row, it.heading)} {it.unit}"
    return replace_parts(text, contents)
