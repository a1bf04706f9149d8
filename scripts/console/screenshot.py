#!/usr/bin/env python3
"""Makes the README's picture: the group that falls behind in `thalweg demo --console`."""

import argparse
import sys
import time
from pathlib import Path

from browser import chromium
from cluster import cluster

PICTURE = Path("docs/console.webp")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=180, help="the time for the charts to fill")
    seconds = parser.parse_args().seconds
    with cluster() as running:
        demo = running.start("demo", "demo", "--console")
        print(f"The charts fill for {seconds} s.", flush=True)
        time.sleep(seconds)
        with chromium() as browser:
            browser.prefer("light")
            browser.resize(1280, 760, scale=1.5)
            browser.open(demo.ready["console"] + "groups/archive")
            browser.see("#diagnosis[data-cause=slow-consumers]")
            browser.screenshot(PICTURE)
            if browser.problems:
                sys.exit("\n".join(browser.problems))
    print(f"{PICTURE} has {PICTURE.stat().st_size:,} bytes.")


if __name__ == "__main__":
    main()
