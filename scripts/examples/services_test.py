"""A service that loses or repeats work must not pass."""

import unittest
from collections import Counter

from services import Counts, faults


def check(billed: int, published: int, runs: int, sent: int, *under_way: str) -> list[str]:
    stages = (Counter({"a-1": count}) for count in (billed, published, runs, sent))
    return faults(Counts(*stages), ["a-1"], under_way)


class Faults(unittest.TestCase):
    def test_each_stage_once(self) -> None:
        self.assertEqual(check(1, 1, 1, 1), [])

    def test_losses(self) -> None:
        self.assertIn("a-1 was billed 0 times", check(0, 0, 0, 0))
        self.assertEqual(check(1, 0, 0, 0), ["a-1 was published 0 times"])
        self.assertEqual(check(1, 1, 1, 0, "sending a-1"), ["a-1 was not sent"])

    def test_repeats(self) -> None:
        self.assertEqual(check(2, 1, 1, 1), ["a-1 was billed 2 times"])
        self.assertEqual(check(1, 2, 2, 2), ["a-1 was published 2 times"])
        self.assertEqual(check(1, 1, 2, 2, "billed a-1"), ["a-1 ran 2 times"])

    def test_work_under_way_may_repeat_once(self) -> None:
        self.assertEqual(check(2, 2, 2, 2, "billed a-1"), [])
        self.assertEqual(check(1, 1, 2, 2, "sending a-1"), [])
        self.assertEqual(check(1, 1, 3, 3, "sending a-1"), ["a-1 ran 3 times"])

    def test_only_few_orders_are_under_way(self) -> None:
        keys = ["a-1", "a-2", "a-3"]
        counts = Counts(*(Counter(keys * 2) for _ in range(4)))
        under_way = [f"billed {key}" for key in keys]
        self.assertEqual(faults(counts, keys, under_way), ["3 orders were billed again"])


if __name__ == "__main__":
    unittest.main()
