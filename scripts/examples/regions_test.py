"""Stale or incomplete pages must not pass as current."""

import unittest

from regions import Error, marked, stable, with_files, with_outputs


class Regions(unittest.TestCase):
    def test_copy_follows_its_file(self) -> None:
        files = {"a.py": 'print("\\n")\n'}
        page = with_files(marked("a.py", "old"), files)
        self.assertEqual(page, marked("a.py", '**`a.py`**\n\n```python\nprint("\\n")\n```'))
        self.assertEqual(with_files(page, files), page)

    def test_page_and_project_have_the_same_files(self) -> None:
        with self.assertRaisesRegex(Error, "add a link.*a.py"):
            with_files("", {"a.py": ""})
        with self.assertRaisesRegex(Error, "no file a.py"):
            with_files(marked("a.py", ""), {})

    def test_link_replaces_a_copy(self) -> None:
        page = "[a test](../../examples/python/a.py)"
        self.assertEqual(with_files(page, {"a.py": ""}), page)

    def test_output_follows_its_command(self) -> None:
        page = with_outputs(marked("output", "$ new\nold"), str.upper)
        self.assertEqual(page, marked("output", "```console\n$ new\nNEW\n```"))

    def test_output_needs_a_command(self) -> None:
        with self.assertRaisesRegex(Error, "exactly one"):
            with_outputs(marked("output", "old"), str.upper)

    def test_slow_run_has_the_same_output(self) -> None:
        for duration in ["0.31s", "61.02s (0:01:01)", "875ms"]:
            self.assertEqual(stable(f"1 passed in {duration}\n"), "1 passed in …")


if __name__ == "__main__":
    unittest.main()
