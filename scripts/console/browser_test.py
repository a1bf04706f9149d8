#!/usr/bin/env python3
"""Uses the console of three brokers in Chromium: without a login, and with TLS and a login.

Then sends every form repeatedly, and checks the layout and the accessibility of each page of the
demo.

Any script error, violation of the content security policy or unexpected status fails the test.
THALWEG names the program. A failure leaves a picture of the page in target/browser-test.
"""

import argparse
import sys
import time
from collections.abc import Callable
from pathlib import Path

import administration
import checks
from browser import Browser, Failure, chromium
from cluster import cluster
from every_form import AUDIT_FILE, every_form_acts_once
from forms import FORM_CHECKS
from layout import DEMO_CHECKS
from provider import log_in_at_a_provider
from proxy import work_below_the_path_of_a_proxy
from queues import operate_a_queue
from records import RECORD_TASKS
from scene import Scene, expect, fill
from schemas import register_a_schema_and_publish_with_it, set_a_level_and_delete_a_version
from tasks import FIVE_TASKS, find_the_group_that_missed_records

Step = Callable[[Scene], None]

SHORT: list[Step] = [
    checks.log_in,
    *RECORD_TASKS,
    *FIVE_TASKS,
    *FORM_CHECKS,
    checks.markup_stays_text,
    work_below_the_path_of_a_proxy,
]
WITH_LOGIN: list[Step] = [
    *SHORT,
    register_a_schema_and_publish_with_it,
    set_a_level_and_delete_a_version,
    operate_a_queue,
    *administration.ACCESS,
    checks.foreign_page_reads_and_changes_nothing,
    checks.local_console_needs_its_token,
    checks.another_user_sees_only_its_topics,
    log_in_at_a_provider,
]
WITHOUT_LOGIN: list[Step] = [
    *RECORD_TASKS,
    *FIVE_TASKS,
    find_the_group_that_missed_records,
    operate_a_queue,
    checks.live_tail_shows_new_records,
    checks.live_tail_continues_after_a_restart,
    checks.copy_keeps_its_partition_and_asks_about_a_schema,
    register_a_schema_and_publish_with_it,
    set_a_level_and_delete_a_version,
    checks.listed_origin_follows_a_topic,
    checks.create_and_delete_a_topic,
    *administration.TOPICS_AND_BROKERS,
    checks.pages_fit_three_widths,
    checks.long_names_fit_transactions_and_clients,
    checks.page_without_figures_updates_the_health,
    checks.foreign_page_reads_and_changes_nothing,
    checks.open_page_notices_a_killed_broker,
    checks.page_notices_the_end_of_its_broker,
]


def perform(scene: Scene, step: Step, name: str) -> bool:
    began, browser = time.monotonic(), scene.browser
    try:
        step(scene)
        browser.evaluate("() => null")
        expect("the browser's problems", browser.problems, [])
    except Failure as failure:
        picture = Path("target/browser-test") / f"{name.replace(' ', '-')}.png"
        browser.screenshot(picture, whole_page=True)
        print(f"FAILED  {name}: {failure}", f"at {browser.path()}, see {picture}", sep="\n  ")
        print("".join(f"  {problem}\n" for problem in browser.problems), end="", flush=True)
        browser.problems.clear()
        return False
    print(f"ok      {name} ({time.monotonic() - began:.1f} s)", flush=True)
    return True


def run(browser: Browser, steps: list[Step], secure: bool) -> bool:
    """Goes on after a failure, so that one run shows all failures."""
    with cluster() as running:
        running.start_brokers(3, secure)
        fill(running)
        # The second broker is not the controller, and leads only some partitions.
        scene = Scene(browser, running, running.console(2))
        mode = "with login" if secure else "without login"
        passed = [perform(scene, it, f"{it.__name__.replace('_', ' ')} {mode}") for it in steps]
        browser.open("about:blank")
        return all(passed)


def run_every_form(browser: Browser) -> bool:
    with cluster() as running:
        # With a certificate that it does not trust, Chromium would load all scripts for each page.
        running.start_broker_without_tls(f"audit.file={AUDIT_FILE}")
        scene = Scene(browser, running, running.console())
        passed = perform(scene, every_form_acts_once, "every form acts once")
        browser.open("about:blank")
        return passed


def run_demo(browser: Browser) -> bool:
    with cluster() as running:
        demo = running.start("demo", "demo", "--console")
        scene = Scene(browser, running, demo.ready["console"].rstrip("/"))
        passed = [
            perform(scene, it, f"{it.__name__.replace('_', ' ')} in the demo") for it in DEMO_CHECKS
        ]
        browser.open("about:blank")
        return all(passed)


def check_that_problems_are_noticed(browser: Browser) -> None:
    browser.open("data:text/html,<script>missing()</script>")
    policy = "<meta http-equiv=Content-Security-Policy content=\"default-src 'self'\">"
    browser.open(f"data:text/html,{policy}<p style='color:red'>")
    browser.evaluate("() => null")
    sources = [problem.split(":")[0] for problem in browser.problems]
    expect("the problems of two faulty pages", sources, ["script error", "security"])
    browser.problems.clear()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--short",
        action="store_true",
        help="only the five tasks with a login, a proxy, every form, and the demo",
    )
    short = parser.parse_args().short
    runs = [(SHORT, True)] if short else [(WITHOUT_LOGIN, False), (WITH_LOGIN, True)]
    with chromium() as browser:
        check_that_problems_are_noticed(browser)
        # The brokers' certificate is from the CA that they have just created.
        browser.call("Security.setIgnoreCertificateErrors", ignore=True)
        passed = [run(browser, steps, secure) for steps, secure in runs]
        passed.append(run_every_form(browser))
        passed.append(run_demo(browser))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"FAILED  {failure}")
