#!/usr/bin/env python3
"""Saves pictures of pages of a running console, or of saved HTML, to judge their appearance.

scripts/console/shoot.py --views light,phone http://127.0.0.1:9644 / /topics/orders
"""

import argparse
import re
import time
from pathlib import Path

from browser import chromium

# Theme, width and height.
VIEWS = {
    "light": ("light", 1280, 800),
    "dark": ("dark", 1280, 800),
    "phone": ("light", 390, 844),
    "phone-dark": ("dark", 390, 844),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("base", help="the beginning of each URL")
    parser.add_argument("paths", nargs="+")
    parser.add_argument("--views", default="light,dark,phone", help=f"some of {','.join(VIEWS)}")
    parser.add_argument("--folder", type=Path, default=Path("target/screenshots"))
    parser.add_argument("--whole", action="store_true", help="the whole page, not its first screen")
    parser.add_argument("--wait", type=float, default=0, help="seconds before the first picture")
    parser.add_argument("--press", action="append", default=[], help="a key, such as p or ctrl+k")
    options = parser.parse_args()
    with chromium() as browser:
        for path in options.paths:
            browser.open(options.base + path)
            for key in options.press:
                browser.press(key.removeprefix("ctrl+"), control=key.startswith("ctrl+"))
            time.sleep(options.wait)
            name = re.sub(r"\W+", "-", path).strip("-") or "overview"
            for view in options.views.split(","):
                theme, width, height = VIEWS[view]
                browser.prefer(theme)
                browser.resize(width, height)
                file = options.folder / f"{name}-{view}.png"
                browser.screenshot(file, whole_page=options.whole)
                print(file)
        for problem in browser.problems:
            print(problem)


if __name__ == "__main__":
    main()
