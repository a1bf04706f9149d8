"""The cluster's content for the browser test, and the assertions that all checks share."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from browser import Browser, Failure
from cluster import Cluster

ORDERS = 300

# The offset of the group `shipping` in each partition. The group `billing` has read all orders.
SHIPPED = 40


@dataclass
class Scene:
    browser: Browser
    cluster: Cluster
    # The console's address, without the final slash.
    base: str

    def open(self, path: str) -> None:
        self.browser.open(self.base + path)

    def committed(self, group: str) -> dict[int, int]:
        """The group's offset in each partition, according to the command line."""
        partitions = self.cluster.json("group", "describe", group)[0]["partitions"]
        return {it["partition"]: it["committed"] for it in partitions}

    @contextmanager
    def refused(self, status: int) -> Iterator[None]:
        """Expects that a request of the enclosed steps gets this status."""
        yield
        self.browser.evaluate("() => null")
        problems = self.browser.problems
        expected = [it for it in problems if it.startswith("network") and f"of {status}" in it]
        expect(f"a response with the status {status}", bool(expected), True)
        problems[:] = [it for it in problems if it not in expected]


def expect(description: str, found: object, expected: object) -> None:
    if found != expected:
        raise Failure(f"{description}: expected {expected!r}, found {found!r}")


def fill(cluster: Cluster) -> None:
    """Creates the topic `orders` and its two groups."""
    cluster.run("topic", "create", "orders", "--partitions", "3")
    orders = (json.dumps({"id": f"order-{it}", "total": it}) for it in range(ORDERS))
    cluster.run("produce", "orders", "--key-field", "id", stdin="\n".join(orders).encode())
    cluster.run("consume", "orders", "--group", "billing")
    offset = ("--to-offset", str(SHIPPED))
    cluster.run("group", "reset", "shipping", "--topic", "orders", *offset, "--execute")
