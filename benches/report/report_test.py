"""Checks the tables, and holds the page and the README against the scripts."""

import re
import unittest
from collections.abc import Iterator

from pages import PAGE, README, ROOT, fill_page, fill_readme, parts
from sections import HEADLINES, SECTIONS, Section
from tables import Figures

# The files besides a section's script that name its rows and columns.
HELPERS = {
    "peers.sh": ["benches/peers/table.sh", "benches/peers/production.sh"],
    "registry.sh": ["benches/registry/measure.py"],
    "http.sh": ["scripts/console/bench.py"],
    "scale.sh": [f"benches/scale/{file.name}" for file in ROOT.glob("benches/scale/*.py")],
}
# The parts of a name that a script takes from its variables, and the places where it joins names.
VARIABLE = re.compile(
    r"\d[\d,.]*(?:[MG]iB)?|Kafka|NATS|Thalweg|`\w+`|: |, |'s | with | beside | against "
)


def figures(*lines: str) -> Figures:
    return Figures.parse("\n".join(lines).replace("|", "\t"))


def source(section: Section) -> str:
    files = [f"benches/{section.script}", "benches/shared/figures.sh"]
    files += HELPERS.get(section.script, [])
    return "".join((ROOT / it).read_text(encoding="utf-8") for it in files).replace("\\`", "`")


def tables(part: str) -> Iterator[list[dict[str, str]]]:
    """Yields each table as its rows, and each row as its cells by their headings."""
    for block in part.strip().split("\n\n"):
        if block.startswith("|"):
            headings, _, *rows = (line[2:-2].split(" | ") for line in block.splitlines())
            yield [dict(zip(headings, row, strict=True)) for row in rows]


class Tables(unittest.TestCase):
    def test_rounds_become_medians_and_ranges(self) -> None:
        table = "table|figure|result|control|range"
        parsed = figures(
            *(table, "row|a|123456|echo|0.5", "remark|Once.", "table|unused"),
            *(table, "row|a|7|echo|0.456", "row|a|2e+06|echo|9.996", "row|b|failed|echo|1"),
            "remark|Once.",
        )
        expected = [
            "| figure | result | control | range |",
            "|---|--:|---|--:|",
            "| a | 123,000 | echo | 0.46 to 10.0 |",
            "| b | failed | echo | 1.00 to 1.00 |",
            "",
            "- Once.",
        ]
        self.assertEqual(parsed.markdown().splitlines(), expected)

    def test_row_with_a_missing_cell_is_refused(self) -> None:
        with self.assertRaisesRegex(ValueError, "does not fit"):
            figures("table|figure|result|control", "row|a|1")


class Pages(unittest.TestCase):
    page, readme = PAGE.read_text(encoding="utf-8"), README.read_text(encoding="utf-8")

    def test_failed_section_is_named_and_loses_its_figures(self) -> None:
        measured = {"starts": figures("table|figure|result", "row|new|1")}
        written = parts(fill_page(self.page, "The origin.", measured))
        self.assertIn("| new | 1.00 |", written.pop("starts"))
        self.assertIn("The origin. These sections could not run: `broker`", written.pop("build"))
        for name, part in written.items():
            self.assertRegex(part, rf"^\s*There are no figures, [^|]*`{name}`[^|]*$")
        self.assertEqual(set(parts(fill_readme(self.readme, {})).values()), {"(not measured)"})

    def test_page_has_each_section_and_no_other_table(self) -> None:
        self.assertEqual(list(parts(self.page)), ["build", *(it.name for it in SECTIONS)])
        self.assertNotIn("\n|", fill_page(self.page, "", {}))

    def test_scripts_name_each_row_and_column_of_the_page(self) -> None:
        for section in SECTIONS:
            text = source(section)
            for table in tables(parts(self.page)[section.name]):
                first_heading = next(iter(table[0]))
                for name in [*table[0], *(row[first_heading] for row in table)]:
                    missing = [it for it in VARIABLE.split(name) if it.strip() not in text]
                    self.assertEqual(missing, [], f"{section.script} does not produce: {name}")
                if first_heading == "workload":
                    for row in table:
                        name = re.sub(": (Kafka|NATS|Thalweg)$", "", row["workload"])
                        self.assertRegex(name, section.settings["ROWS"])

    def test_sections_select_only_rows_of_their_scripts(self) -> None:
        for section in SECTIONS:
            rows = section.settings.get("ROWS", "")
            if section.script == "workloads.sh":
                for row in rows.split():
                    self.assertIn(f"\nrow_{row}() {{", source(section))
            elif rows.startswith("^("):
                for row in rows[2:-2].split("|"):
                    self.assertIn(f"|{row}|", source(section))

    def test_readme_repeats_cells_of_the_page(self) -> None:
        for name, shown in parts(self.readme).items():
            it = HEADLINES[name]
            rows = [row for table in tables(parts(self.page)[it.section]) for row in table]
            cells = [f"{row[it.heading]} {it.unit}" for row in rows if it.row in row.values()]
            self.assertEqual([shown], cells or ["(not measured)"], name)


if __name__ == "__main__":
    unittest.main()
