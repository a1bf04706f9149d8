"""Writes figures into docs/reference/benchmarks.md, the chart, and the pages that repeat some.

    pages.py                        writes the other files again, from the tables that the page has
    pages.py SECTION FILE BINARY    first replaces one section by the figures of a run with BINARY

A generated part stands between `<!-- figures: NAME -->` and `<!-- /figures -->`. In the page, NAME
is a section, or `build` for the origin of all figures. It is `chart` in docs/performance.md, a
headline in the README, and a ceiling on the page on sizing. The other files are made from the
page's tables, so all of them agree.
"""

import re
import sys
from datetime import UTC, datetime
from pathlib import Path

from chart import alternative_text, draw
from machine import describe
from ratios import read_ratios
from sections import CEILINGS, HEADLINES, SECTIONS, Headline
from tables import Figures, read_rows

ROOT = Path(__file__).resolve().parents[2]
PAGE, README = ROOT / "docs/reference/benchmarks.md", ROOT / "README.md"
OVERVIEW = ROOT / "docs/performance.md"
SIZING = ROOT / "docs/operating/sizing.md"
CHART = OVERVIEW.with_suffix(".svg")
PART = re.compile(r"<!-- figures: (\S+) -->(.*?)<!-- /figures -->", re.DOTALL)


def parts(text: str) -> dict[str, str]:
    return dict(PART.findall(text))


def replace_parts(text: str, contents: dict[str, str]) -> str:
    """Keeps the parts that `contents` does not name."""
    contents = parts(text) | contents
    return PART.sub(lambda it: f"<!-- figures: {it[1]} -->{contents[it[1]]}<!-- /figures -->", text)


def fill_page(text: str, origin: str, measured: dict[str, Figures]) -> str:
    """Replaces every section, so that no figure of another build remains."""
    contents = {name: figures.markdown() for name, figures in measured.items()}
    missing = [section.name for section in SECTIONS if section.name not in measured]
    for name in missing:
        contents[name] = f"There are no figures, because the section `{name}` could not run."
    names = ", ".join(f"`{name}`" for name in missing)
    contents["build"] = origin + (f" These sections could not run: {names}." if missing else "")
    return replace_parts(text, {name: f"\n\n{it}\n\n" for name, it in contents.items()})


def replace_section(text: str, name: str, figures: Figures, origin: str) -> str:
    """The other sections keep their build, so this section names its own."""
    markdown = Figures(figures.tables, [*figures.remarks, origin]).markdown()
    return replace_parts(text, {name: f"\n\n{markdown}\n\n"})


def headline_text(headline: Headline, section: str) -> str:
    rows = list(read_rows(section))
    for row in rows:
        if headline.row in row.values() and headline.heading in row:
            return f"{row[headline.heading]} {headline.unit}"
    if rows:
        raise ValueError(f"no table has the cell of {headline}")
    return "(not measured)"


def derived_files(page: str) -> dict[Path, str]:
    """The page itself, the chart and its overview, the README, and the page on sizing."""
    sections = parts(page)
    ratios = read_ratios(sections)
    picture = f"\n\n![{alternative_text(ratios)}]({CHART.name})\n\n"
    headlines = {name: headline_text(it, sections[it.section]) for name, it in HEADLINES.items()}
    ceilings = {name: headline_text(it, sections[it.section]) for name, it in CEILINGS.items()}
    return {
        PAGE: page,
        OVERVIEW: replace_parts(OVERVIEW.read_text(encoding="utf-8"), {"chart": picture}),
        CHART: draw(ratios),
        README: replace_parts(README.read_text(encoding="utf-8"), headlines),
        SIZING: replace_parts(SIZING.read_text(encoding="utf-8"), ceilings),
    }


def origin_of(file: Path, binary: Path) -> str:
    setup = describe(binary.resolve(), file.parent)
    day = datetime.fromtimestamp(file.stat().st_mtime, UTC).date().isoformat()
    return f"This section was measured on {day} with {setup.binary}, on {setup.machine}."


def main() -> None:
    page = PAGE.read_text(encoding="utf-8")
    names = [section.name for section in SECTIONS]
    match sys.argv[1:]:
        case []:
            pass
        case [name, file, binary] if name in names:
            figures = Figures.parse(Path(file).read_text(encoding="utf-8"))
            page = replace_section(page, name, figures, origin_of(Path(file), Path(binary)))
        case _:
            sys.exit(f"usage: pages.py [SECTION FILE BINARY]; the sections are: {' '.join(names)}")
    for path, content in derived_files(page).items():
        path.write_text(content, encoding="utf-8")


if __name__ == "__main__":
    main()
