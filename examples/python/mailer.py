"""Works on the queue `mailers` by HTTP, one job at a time."""

import logging
import time
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

import requests
from service import CA_FILE, LOGIN, URL, InvalidRecord, pretend_to_work, start, stopping

session = requests.Session()


def send(key: str, value: str) -> None:
    """Stands for your work, which must be safe to repeat."""
    logging.info("sending %s", key)
    pretend_to_work(value)
    logging.info("sent %s", key)


def call(route: str, **query: str) -> Any:
    """Outlasts an outage until the worker stops. Returns None without a job or its lock."""
    url = f"{URL}/v1/queues/mailers/{route}"
    while True:
        try:
            reply = session.post(url, params=query, auth=LOGIN, verify=CA_FILE or True, timeout=30)
        except requests.RequestException as error:
            logging.warning("cannot %s: %s", route, error)
        else:
            if reply.ok:
                return reply.json() if reply.content else None
            logging.warning("cannot %s: %s", route, reply.text)
            if reply.status_code == 409 and reply.json()["error"] == "lock_lost":
                return None
            if reply.status_code < 500:
                reply.raise_for_status()
        if stopping.is_set():
            return None
        time.sleep(1)


def work(job: dict[str, Any], executor: ThreadPoolExecutor) -> None:
    receipt = job["receipt"]
    sending = executor.submit(send, job["key"], job["value"] or "")
    while wait([sending], timeout=job["lock_ms"] / 1000 / 3).not_done:
        if not call("renew", receipt=receipt):
            break
    match sending.exception():
        case None:
            call("accept", receipt=receipt)
        case InvalidRecord() as error:
            logging.error("rejecting %s: %r", job["key"], error)
            call("reject", receipt=receipt, reason=repr(error)[:500])
        case error:
            logging.warning("releasing %s: %r", job["key"], error)
            call("release", receipt=receipt, reason=repr(error)[:500])


def main() -> None:
    start()
    with ThreadPoolExecutor(max_workers=1) as executor:
        while not stopping.is_set():
            if job := call("receive", wait="2s"):
                work(job, executor)


if __name__ == "__main__":
    main()
