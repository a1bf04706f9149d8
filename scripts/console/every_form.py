"""Finds every form of the console, and checks that it acts once, however often it is sent.

The test crawls a secured cluster, and compares the forms with the routes in the source and with
form_cases.py. It double-clicks each form over a slow network, reloads the result, goes back, and
sends the form again. The command line and the audit log judge the effect.
"""

import json
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from browser import Failure, wait_for
from form_cases import PREVIEW_SAMPLES, Button, Case, Commands, prepare
from layout import kind_of
from scene import Scene, expect

LATENCY_MS = 200
DOUBLE_CLICK_MS = 100

AUDIT_FILE = "audit.jsonl"

PAGES = Path(__file__).parents[2] / "tools/web/src/pages"
SCRIPT = re.sub(r"(?m)^export ", "", Path(__file__).with_suffix(".js").read_text())

LOG_IN = Button("/login", "primary")
LOG_OUT = Button("/logout", "logout")

# The buttons with which a question is answered.
ANSWERS = ["confirm", "delete-submit"]


def call(scene: Scene, function: str, *arguments: object) -> Any:
    """Calls a function of the script in the open page."""
    wrapped = f"(...all) => {{ {SCRIPT}; return {function}(...all); }}"
    try:
        return scene.browser.evaluate(wrapped, *arguments)
    except Failure as failure:
        raise Failure(f"{function}{arguments}: {str(failure).removeprefix(wrapped)}") from None


def post_routes() -> list[str]:
    """The paths of the pages' POST routes, with their parameters in braces."""
    sources = (file.read_text() for file in PAGES.rglob("*.rs"))
    found = [it for text in sources for it in re.findall(r'Route::post\(\s*("[^"]*"|\w+)', text)]
    expect("the routes without a literal path", [it for it in found if it[0] != '"'], [])
    return [it.strip('"') for it in found]


@dataclass
class Forms:
    """The forms that were found so far."""

    routes: list[str] = field(default_factory=post_routes)
    # Each button with the first page that has it.
    pages: dict[Button, str] = field(default_factory=dict)
    # The paths to which a page's script posts, for a search or for the command below a form.
    scripted: set[str] = field(default_factory=set)

    def add(self, page: str, found: Any) -> None:
        for form in found["forms"]:
            self.pages.setdefault(Button(**form), page)
        self.scripted.update(found["scripted"])

    def route_of(self, path: str) -> str:
        matches = (it for it in self.routes if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", it), path))
        return next(matches, f"no route for {path}")

    def page_of(self, wanted: Button) -> str:
        for button, page in self.pages.items():
            if wanted.matches(button):
                return page
        raise Failure("no page has this form")

    def gaps(self, sent: list[Button]) -> list[str]:
        """The forms that were found but never sent, and the routes that were never reached."""
        kinds = {(self.route_of(it.action), it.button) for it in sent}
        unknown = {(self.route_of(it.action), it.button) for it in self.pages} - kinds
        reached = {route for route, _ in kinds} | set(map(self.route_of, self.scripted))
        return [
            *(f"no case sends the button {name!r} to {route}" for route, name in sorted(unknown)),
            *(f"no form has reached {route}" for route in self.routes if route not in reached),
        ]


def allow_missing_pages(scene: Scene) -> None:
    """An empty topic has no preview of a deletion, and Back may lead to a deleted subject."""
    scene.browser.problems[:] = [it for it in scene.browser.problems if "status of 404" not in it]


def crawl(scene: Scene, forms: Forms) -> None:
    """Follows all links and previews from the overview."""
    inspect_all = "((paths, samples) => Promise.all(paths.map((it) => inspect(it, samples))))"
    unseen = ["/"]
    kinds = {kind_of("/")}
    while unseen:
        paths, unseen = unseen[:20], unseen[20:]
        for path, page in zip(paths, call(scene, inspect_all, paths, PREVIEW_SAMPLES), strict=True):
            forms.add(path, page)
            links = {kind_of(it): it for it in reversed(page["links"]) if it[:4] != "/v1/"}
            links |= {it: it for it in page["previews"]}
            unseen += [link for kind, link in links.items() if kind not in kinds]
            kinds.update(links)
    allow_missing_pages(scene)


@contextmanager
def slow_network(scene: Scene) -> Iterator[None]:
    def delay(latency_ms: int) -> None:
        unlimited = {"offline": False, "downloadThroughput": -1, "uploadThroughput": -1}
        scene.browser.call("Network.emulateNetworkConditions", latency=latency_ms, **unlimited)

    delay(LATENCY_MS)
    try:
        yield
    finally:
        delay(0)


def changes(scene: Scene) -> list[str]:
    """The changes that the console has asked for, according to the audit log."""
    lines = (scene.cluster.folder / AUDIT_FILE).read_text().split("\n")[:-1]
    events = [it for it in map(json.loads, lines) if it.get("client_id") == "thalweg-http"]
    # The repetition of a change that had no further effect is logged as allowed.
    asked = [it for it in events if it["outcome"] in ("changed", "allowed") and "detail" in it]
    # One request may have many filters, and each ACL that they remove has a line of its own.
    return [f"{it['resource']}: {it['detail']}" for it in asked if "a filter" not in it["detail"]]


@dataclass
class Sender:
    """Sends the forms, and keeps count."""

    scene: Scene
    forms: Forms = field(default_factory=Forms)
    sent: list[Button] = field(default_factory=list)
    # The double clicks that have caused two requests. On a busy machine, the first may be done.
    doubled: int = 0

    def double_click(self, button: Button) -> Any:
        """Returns the request."""
        scene, browser = self.scene, self.scene.browser
        self.sent.append(button)
        posts = browser.posted_forms
        with slow_network(scene), browser.loading():
            request = call(scene, "click", asdict(button), DOUBLE_CLICK_MS)
        self.doubled += browser.posted_forms - posts == 2
        return request

    def send_repeatedly(self, button: Button, values: dict[str, str]) -> list[Button]:
        """Sends a form of the open page in every way. Returns the buttons of its result."""
        scene, browser = self.scene, self.scene.browser
        call(scene, "fill", asdict(button), values)
        fields = call(scene, "visibleFields", asdict(button))
        request = self.double_click(button)
        result = call(scene, "result")
        expect(f"the status of {result}", result[0], 200)

        with browser.loading():
            browser.call("Page.reload")
        expect("the result after a reload", call(scene, "result"), result)

        browser.back()
        restored = call(scene, "visibleFields", asdict(button))
        if restored is not None:
            expect("the fields after Back", restored, fields)
        with slow_network(scene), browser.loading():
            if call(scene, "canSend", asdict(button)):
                call(scene, "click", asdict(button), None)
            else:
                # The action has removed its form or its whole page, or has outdated the values.
                call(scene, "replay", *request)
        expect("the result of sending it again", call(scene, "result"), result)

        scene.open(result[1])
        expect("the result at its address", call(scene, "result"), result)
        allow_missing_pages(scene)
        found = call(scene, "(() => formsOf(document))")
        self.forms.add(result[1], found)
        return [Button(**form) for form in found["forms"]]

    def perform(self, case: Case) -> None:
        scene = self.scene
        if not case.follows:
            scene.open(self.forms.page_of(case.button))
        expect("the effect before the form", case.is_done(), False)
        offered = self.send_repeatedly(case.button, case.values)
        if case.asks:
            expect("the effect before the answer", case.is_done(), False)
            answers = [it for it in offered if it.action == case.button.action]
            answers = [Button(it.action, it.button) for it in answers if it.button in ANSWERS]
            expect("the number of questions", len(answers), 1)
            self.send_repeatedly(answers[0], {})
        wait_for("the effect of exactly one action", case.is_done)


def second_click_sends_no_form_of_the_next_page(scene: Scene) -> None:
    """Without latency, the second click of a double click arrives on the result of the first."""
    browser, run = scene.browser, Commands(scene)
    for user in ("twice1", "twice2", "twice3"):
        run.text(f"quota set {user} --consume 3MiB")
    scene.open("/quotas")
    posts = browser.posted_forms
    with browser.loading():
        browser.click("form:has([value=twice1]) .remove")
    # The pointer is now above another row, and the browser counts the second click.
    browser.click_at(*browser.see("form:has([value=twice2]) .remove"), count=2)
    # A click of its own still sends a form, so the one before has had its time, too.
    with browser.loading():
        browser.click("form:has([value=twice3]) .remove")
    expect("the number of sent forms", browser.posted_forms - posts, 2)
    expect("the remaining quotas", set(re.findall(r"twice\d", run.text("quota list"))), {"twice2"})


def form_acts_again_only_after_a_reload(scene: Scene) -> None:
    browser, run = scene.browser, Commands(scene)
    run.text("topic create again --partitions 1")
    publish = asdict(Button("/topics/again/publish", "publish-submit"))

    def send() -> bool:
        """Sends the form, and goes back to it. Returns whether it was called a repetition."""
        call(scene, "fill", publish, {"value": "same"})
        with browser.loading():
            call(scene, "click", publish, None)
        has_notice = call(scene, "(() => document.getElementById('repeated').checkVisibility())")
        browser.back()
        return bool(has_notice)

    scene.open("/topics/again/publish")
    expect("the notice about a repetition at first", send(), False)
    wait_for("the notice about a repetition", send)
    expect("the records after Back", run.text("consume again"), "same\n")
    with browser.loading():
        browser.call("Page.reload")
    expect("the notice about a repetition after a reload", send(), False)
    expect("the records after a reload", run.text("consume again"), "same\nsame\n")


def every_form_acts_once(scene: Scene) -> None:
    browser = scene.browser
    cases = prepare(scene)
    sender = Sender(scene)
    browser.call("Network.enable")
    scene.open("/login")
    sender.forms.add("/login", call(scene, "(() => formsOf(document))"))
    call(
        scene, "fill", asdict(LOG_IN), {"user": "admin", "password": scene.cluster.admin_password()}
    )
    sender.double_click(LOG_IN)
    browser.see("#groups a")
    crawl(scene, sender.forms)

    failures = []
    for case in cases:
        try:
            sender.perform(case)
        except Failure as failure:
            failures.append(f"{case.button.action} ({case.button.button}): {failure}")
    for check in (second_click_sends_no_form_of_the_next_page, form_acts_again_only_after_a_reload):
        try:
            check(scene)
        except Failure as failure:
            failures.append(f"{check.__name__}: {failure}")
    scene.open("/")
    sender.double_click(LOG_OUT)
    scene.open("/")
    browser.see("#login")
    browser.call("Network.disable")

    failures += sender.forms.gaps(sender.sent)
    logged = Counter(changes(scene))
    repeated = [it for it, count in logged.items() if count > 1 or ": unchanged: " in it]
    failures += [f"the audit log has a repetition: {change}" for change in repeated]
    if failures:
        raise Failure("\n  ".join(["forms have faults", *failures]))
    expect("most double clicks have sent two requests", 2 * sender.doubled > len(cases), True)
    expect("the audit log has the changes", 2 * len(logged) > len(cases), True)
