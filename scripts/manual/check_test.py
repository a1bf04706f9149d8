"""Shows that each check of the manual finds its fault, and that generated words do not count."""

import unittest

from check import complaints
from markdown_pages import SUMMARY
from words import handwritten

SOUND = {
    SUMMARY: "- [A](a.md)",
    "docs/a.md": "# A\n## The `x.y` key\n## A\n```sh\n# comment\n[b](b.md)\n```\n[up](../config)",
    "README.md": "[a](docs/a.md#the-xy-key) [a](docs/a.md#a-1) `[b](b)` [c](https://c/docs/c.md)",
    "config/alerts.yml": "# See docs/a.md#a.",
}


class Manual(unittest.TestCase):
    def test_sound_manual_passes(self) -> None:
        self.assertEqual(complaints(SOUND), [])

    def test_each_fault_is_found(self) -> None:
        for path, text, expected in [
            ("README.md", "\n[b](b.md)", "README.md:2: b.md does not exist"),
            ("README.md", "[![b](b.svg)](docs/a.md)", "b.svg does not exist"),
            ("README.md", "[b]: b.md", "b.md does not exist"),
            ("README.md", "[a](docs/a.md#comment)", "no heading for #comment"),
            ("README.md", "[a](#a)", "no heading for #a"),
            ("README.md", "<!-- tour: new -->", "no test names"),
            ("README.md", "word " * 901, "901 words"),
            ("docs/b.md", "# B", "exactly once"),
            (SUMMARY, "[A](a.md) [A](a.md)", "exactly once"),
            ("config/alerts.yml", "docs/a.md#gone", "no heading for #gone"),
            ("src/a.rs", '"../docs/b.md"', "docs/b.md does not exist"),
        ]:
            with self.subTest(expected):
                [complaint] = complaints({**SOUND, path: text})
                self.assertIn(expected, complaint)

    def test_generated_words_do_not_count(self) -> None:
        region = "<!-- generated: a -->\nb c\n<!-- /generated -->"
        self.assertEqual(handwritten(f"one\n{region}\ntwo\n{region}"), 2)


if __name__ == "__main__":
    unittest.main()
