"""Checks the open page with axe-core, which npm installs into the project's cache folder."""

import functools
import shutil
import subprocess
from pathlib import Path

from browser import Browser, Failure

FOLDER = Path(__file__).parent

# Theme and width. Narrow windows hide labels, and each theme has its own contrasts.
VIEWS = [("light", 1360), ("dark", 360)]

# Runs all rules that are on by default: WCAG 2.1 A and AA, and axe's best practices.
RUN = """async () => {
    const { violations } = await axe.run({ preload: false, resultTypes: ["violations"] });
    return violations.flatMap(({ id, nodes }) =>
        nodes.slice(0, 3).map((node) => `${id} at ${node.target}: ${node.failureSummary}`));
}"""


@functools.cache
def axe_script() -> str:
    """Installs the version of package-lock.json, unless the cache has it."""
    cache = subprocess.check_output([FOLDER.parent / "cache-folder.sh"], text=True).strip()
    folder = Path(cache) / "console-checks"
    lock = (FOLDER / "package-lock.json").read_text()
    installed = folder / "installed"
    if not installed.exists() or installed.read_text() != lock:
        if shutil.which("npm") is None:
            raise Failure("found no npm, which installs axe-core; install Node 26 or later")
        folder.mkdir(exist_ok=True)
        for name in ("package.json", "package-lock.json"):
            shutil.copy(FOLDER / name, folder)
        install = ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"]
        ran = subprocess.run(install, cwd=folder, capture_output=True, text=True)
        if ran.returncode != 0:
            raise Failure(f"cannot install axe-core:\n{ran.stderr}")
        installed.write_text(lock)
    return (folder / "node_modules/axe-core/axe.min.js").read_text()


def barriers(browser: Browser) -> list[str]:
    """The findings on the open page, in each view."""
    # The DevTools protocol is exempt from the content security policy.
    browser.call("Runtime.evaluate", expression=axe_script())
    found = []
    for theme, width in VIEWS:
        browser.prefer(theme)
        browser.resize(width, 800)
        texts = (" ".join(text.split()) for text in browser.evaluate(RUN))
        found += [f"{browser.path()}, {theme} at {width} px: {text}" for text in texts]
    browser.prefer("light")
    browser.resize(1280, 800)
    return found
