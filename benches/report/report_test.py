"""Checks the tables and the chart, and holds the page and the README against the scripts."""

import re
import subprocess
import unittest
from xml.etree.ElementTree import Element, fromstring

from chart import LEFT, RIGHT, alternative_text, draw
from pages import (
    CHART,
    OVERVIEW,
    PAGE,
    README,
    ROOT,
    SIZING,
    derived_files,
    fill_page,
    parts,
    replace_section,
)
from ratios import EFFICIENCY, PREFIXES, RATE, Ratio, lowest, read_ratios
from sections import CEILINGS, HEADLINES, SECTIONS, Section
from tables import Figures, read_rows, rounded

# The files besides a section's script that name its rows and columns.
HELPERS = {
    "peers.sh": ["benches/peers/table.sh", "benches/peers/production.sh"],
    "registry.sh": ["benches/registry/measure.py"],
    "http.sh": ["scripts/console/bench.py"],
    "background.sh": ["benches/scale/background.py"],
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


def round_of_peers(rates: tuple[float, float], costs: tuple[float, float]) -> str:
    """The lines that benches/peers/table.sh notes for a round. Kafka's figures come first."""
    script = f"""
        source benches/shared/figures.sh
        source benches/peers/table.sh
        calculate() {{ awk "BEGIN {{ print ($1) }}"; }}
        has_failed() {{ false; }}
        declare -A name_of=([kafka]=Kafka)
        declare -A rounds=([kafka]="{rates[0]} {costs[0]}" [thalweg]="{rates[1]} {costs[1]}")
        peer=kafka name="a & b" round=1 warm_ups=3 figures_file=/dev/stdout
        note_sides MB/s '$1' "CPU, s/GB" '$2'
    """
    command = ["bash", "-euc", script]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout


def ratios_of(*rounds: str) -> list[Ratio]:
    markdown = Figures.parse("".join(rounds)).markdown()
    return read_ratios(dict.fromkeys(PREFIXES, "") | {"kafka": markdown})


def elements(svg: str, css_class: str) -> list[Element]:
    return fromstring(svg).findall(f".//*[@class='{css_class}']")


def coordinates(path: Element) -> list[int]:
    return [int(it) for it in re.findall(r"\d+", path.attrib["d"])]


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

    def test_figure_has_the_digits_of_its_rounded_value(self) -> None:
        shown = [rounded(it) for it in (0.0996, 0.994, 0.996, 1.004, 99.96)]
        self.assertEqual(shown, ["0.10", "0.99", "1.00", "1.00", "100"])

    def test_row_with_a_missing_cell_is_refused(self) -> None:
        with self.assertRaisesRegex(ValueError, "does not fit"):
            figures("table|figure|result|control", "row|a|1")


class Ratios(unittest.TestCase):
    def test_rounds_of_the_script_become_ratios_with_ranges(self) -> None:
        ratios = ratios_of(
            round_of_peers((100, 150), (1, 4)),
            round_of_peers((100, 2000), (1, 2)),
            round_of_peers((100, 200), (1, 1)),
        )
        expected = [Ratio("a & b", RATE, 2, (1.5, 20)), Ratio("a & b", EFFICIENCY, 0.5, (0.25, 1))]
        self.assertEqual(ratios, expected)

    def test_zero_gives_no_ratio(self) -> None:
        self.assertEqual(ratios_of(round_of_peers((0, 100), (1, 1))), [])
        without_cpu = ratios_of(round_of_peers((100, 200), (1, 0)))
        self.assertEqual([ratio.measure for ratio in without_cpu], [RATE])

    def test_lowest_ratio_is_called_a_loss_only_below_1(self) -> None:
        ahead = [Ratio("a", RATE, 3), Ratio("b", RATE, 1.2)]
        self.assertEqual(lowest(ahead), 'It leads least in "b", with 1.20 times Kafka\'s rate.')
        self.assertRegex(lowest([*ahead, Ratio("c", EFFICIENCY, 0.8)]), 'loses most in "c".* 0.80')


class Chart(unittest.TestCase):
    ratios = [Ratio("a & b", RATE, 4, (2, 8)), Ratio("a & b", EFFICIENCY, 0.25)]

    def test_marks_and_ranges_lie_on_a_logarithmic_axis(self) -> None:
        svg = draw(self.ratios)
        # The axis runs from 0.25 to 8.
        doubling = (RIGHT - LEFT) / 5
        [level], [span] = elements(svg, "level"), elements(svg, "range")
        start, _, end = coordinates(span)
        marks = [elements(svg, series)[-1][0].attrib for series in ("cpu", "rate")]
        loss, win = (int(mark["x"]) + int(mark["width"]) / 2 for mark in marks)
        positions = [loss, coordinates(level)[0], start, win, end]
        self.assertEqual([round((x - LEFT) / doubling, 1) for x in positions], [0, 2, 3, 4, 5])

    def test_ratio_without_a_range_gets_no_line(self) -> None:
        svg = draw(self.ratios[1:])
        self.assertEqual(elements(svg, "range"), [])
        self.assertNotIn(
            "round", "".join(it.text or "" for it in fromstring(svg).findall("{*}text"))
        )

    def test_alternative_text_counts_the_ratios_and_names_the_loss(self) -> None:
        description = alternative_text(self.ratios)
        self.assertRegex(description, 'in 1 of 2 ratios. It loses most in "a & b", with 0.25 times')
        self.assertEqual(fromstring(draw(self.ratios)).findtext("{*}desc"), description)


class Pages(unittest.TestCase):
    page, readme = PAGE.read_text(encoding="utf-8"), README.read_text(encoding="utf-8")

    def test_failed_section_is_named_and_loses_its_figures(self) -> None:
        measured = {"starts": figures("table|figure|result", "row|new|1")}
        written = parts(fill_page(self.page, "The origin.", measured))
        self.assertIn("| new | 1.00 |", written.pop("starts"))
        self.assertIn("The origin. These sections could not run: `broker`", written.pop("build"))
        for name, part in written.items():
            self.assertRegex(part, rf"^\s*There are no figures, [^|]*`{name}`[^|]*$")

    def test_chart_and_readme_lose_the_figures_of_failed_sections(self) -> None:
        files = derived_files(fill_page(self.page, "", {}))
        headlines = set(parts(files[README]).values())
        self.assertEqual(headlines, {"(not measured)"})
        self.assertIn("No ratio was measured.", parts(files[OVERVIEW])["chart"])
        self.assertNotIn("1 KiB", files[CHART])

    def test_single_section_names_its_build_and_changes_no_other(self) -> None:
        measured = figures("table|figure|result", "row|new|1")
        written = parts(replace_section(self.page, "background", measured, "The origin."))
        self.assertIn("| new | 1.00 |\n\n- The origin.", written["background"])
        self.assertEqual(written | {"background": ""}, parts(self.page) | {"background": ""})

    def test_page_on_sizing_has_each_ceiling_that_is_measured(self) -> None:
        self.assertEqual(set(parts(SIZING.read_text(encoding="utf-8"))), set(CEILINGS))
        script = (ROOT / "benches/scale/thread_rows.py").read_text(encoding="utf-8")
        for ceiling in CEILINGS.values():
            self.assertIn(f'"{ceiling.row}"', script)
            self.assertIn(f'"{ceiling.heading}"', script)

    def test_sections_have_all_default_rows_of_the_scale_script(self) -> None:
        script = (ROOT / "benches/scale.sh").read_text(encoding="utf-8")
        rows = " ".join(it.settings["ROWS"] for it in SECTIONS if it.script == "scale.sh")
        self.assertIn(f"select_rows '{rows}'", script)

    def test_headline_without_its_cell_is_refused(self) -> None:
        page = fill_page(self.page, "", {"starts": figures("table|figure|result", "row|new|1")})
        with self.assertRaisesRegex(ValueError, "resident memory"):
            derived_files(page)

    def test_page_has_each_section_and_no_other_table(self) -> None:
        names = ["build", *(it.name for it in SECTIONS)]
        self.assertEqual(list(parts(self.page)), names)
        self.assertNotIn("\n|", fill_page(self.page, "", {}))

    def test_scripts_name_each_row_and_column_of_the_page(self) -> None:
        for section in SECTIONS:
            text = source(section)
            for row in read_rows(parts(self.page)[section.name]):
                for name in [*row, next(iter(row.values()))]:
                    missing = [it for it in VARIABLE.split(name) if it.strip() not in text]
                    self.assertEqual(missing, [], f"{section.script} does not produce: {name}")
                if "workload" in row:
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

    def test_chart_and_readme_repeat_the_tables_of_the_page(self) -> None:
        self.assertEqual(set(parts(self.readme)), set(HEADLINES))
        for path, text in derived_files(self.page).items():
            written = path.read_text(encoding="utf-8")
            self.assertEqual(written, text, f"{path.name} is outdated; run benches/report/pages.py")


if __name__ == "__main__":
    unittest.main()
