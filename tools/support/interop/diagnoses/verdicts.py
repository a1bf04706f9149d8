"""Samples what the console, the HTTP API and Prometheus say of each group, and judges it.

A healthy program must never get a troubled status, and no alert may fire, or be pending at the end.
A killed or poisoned program must get the status of its fault, and an alert must fire for it.
All samples are appended to verdicts.txt.
"""

import argparse
import html
import json
import re
import time
import urllib.request
from collections import Counter
from typing import Any

PAUSE_SECONDS = 5
# The slowest alert of a fault fires after about 25 minutes.
FAULT_SECONDS_MAX = 40 * 60
KILLED = {"no-members"}
POISONED = {"stuck-partition", "restarting"}
TROUBLED = KILLED | POISONED | {"slow-consumers", "hot-partition", "idle-locks", "locks-expire"}
DIAGNOSIS = re.compile(r'data-cause="([^"]+)".*?<h2>(.*?)</h2>(.*?)</div></div>', re.DOTALL)


def get(url: str) -> str | None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(url, timeout=30) as response:
            return str(response.read(), "utf-8")
    except OSError:
        return None


def describe(http: str, group: str) -> Any:
    """Returns None for a group that does not exist yet."""
    return json.loads(get(f"http://{http}/v1/groups/{group}") or "null")


def verdicts_of(http: str, group: str) -> dict[str, tuple[str, str]]:
    """The status and the sentence, by their source. Only the console has a history."""
    verdicts = {}
    if description := describe(http, group):
        verdicts["api"] = (description["status"], description["diagnosis"])
    if page := DIAGNOSIS.search(get(f"http://{http}/groups/{group}") or ""):
        text = re.sub(r"<[^>]+>", " ", f"{page[2]}. {page[3]}")
        verdicts["console"] = (page[1], " ".join(html.unescape(text).split()))
    return verdicts


class Judge:
    def __init__(self, options: argparse.Namespace, groups: list[str]) -> None:
        self.options = options
        self.start = time.time()
        self.expected = dict.fromkeys(options.killed.split(), KILLED)
        self.expected |= dict.fromkeys(options.poisoned.split(), POISONED)
        self.counts: dict[str, Counter[str]] = {group: Counter() for group in groups}
        self.console: dict[str, str] = {}
        self.alerted: set[str] = set()
        self.pending: set[str] = set()
        self.announced: set[str] = set()
        self.faults: set[str] = set()

    def sample(self) -> None:
        with (self.options.results / "verdicts.txt").open("a") as log:
            for group, counts in self.counts.items():
                for source, (status, sentence) in verdicts_of(self.options.http, group).items():
                    print(time.strftime("%T"), group, source, status, sentence, file=log)
                    counts[f"{source} {status}"] += 1
                    self.judge_status(group, source, status, sentence)
        self.judge_alerts()
        time.sleep(PAUSE_SECONDS)

    def judge_status(self, group: str, source: str, status: str, sentence: str) -> None:
        if source == "console":
            self.console[group] = status
        if group in self.expected:
            self.announce(f"{group}: the {source} says {status}", sentence)
        elif status in TROUBLED:
            self.add_fault(f"{group} is healthy, but the {source} says {status}", sentence)

    def judge_alerts(self) -> None:
        response = get(f"http://{self.options.prometheus}/api/v1/alerts")
        if response is None:
            self.add_fault("Prometheus does not respond")
            return
        self.pending = set()
        for alert in json.loads(response)["data"]["alerts"]:
            group = alert["labels"].get("group", "the cluster")
            text = f"{alert['labels']['alertname']} is {alert['state']} for {group}"
            description = alert["annotations"].get("description", "")
            self.announce(text, description)
            if group in self.expected:
                if alert["state"] == "firing":
                    self.alerted.add(group)
            elif alert["state"] == "firing":
                self.add_fault(f"false alert: {text}", description)
            else:
                self.pending.add(text)

    def announce(self, event: str, detail: str) -> None:
        if event not in self.announced:
            self.announced.add(event)
            print(f"  {time.time() - self.start:4.0f} s  {event}: {detail}")

    def add_fault(self, fault: str, detail: str = "") -> None:
        self.faults.add(fault)
        self.announce(fault, detail)

    def awaits_faults(self) -> bool:
        is_late = time.time() > self.start + FAULT_SECONDS_MAX
        return self.alerted != self.expected.keys() and not is_late

    def report(self) -> bool:
        self.faults |= {f"at the end, {alert}" for alert in self.pending}
        for group, counts in self.counts.items():
            print(f"{group}: {', '.join(f'{n} {verdict}' for verdict, n in counts.most_common())}")
            if group not in self.console:
                self.faults.add(f"the console has shown no diagnosis of {group}")
        for group, statuses in self.expected.items():
            if (status := self.console.get(group)) not in statuses:
                self.faults.add(f"{group} ends as {status}; expected one of {sorted(statuses)}")
            if group not in self.alerted:
                self.faults.add(f"no alert has fired for {group}")
        for fault in sorted(self.faults):
            print(f"fault: {fault}")
        return not self.faults
