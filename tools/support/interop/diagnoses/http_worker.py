"""A worker that uses HTTP: http_worker.py HTTP_ADDRESS QUEUE.

It prints the same lines as the workers of ../queue. Their loop of curl starts several processes for
each job, and so really falls behind on a busy machine.
"""

import json
import sys
import time
from http.client import HTTPConnection
from typing import Any
from urllib.parse import urlencode

address, queue = sys.argv[1:]
connection = HTTPConnection(address, timeout=60)


def post(route: str, **query: str) -> Any:
    connection.request("POST", f"/v1/queues/{queue}/{route}?{urlencode(query)}")
    response = connection.getresponse()
    body = response.read()
    if response.status >= 300:
        print(f"cannot {route}: {body!r}", file=sys.stderr)
        time.sleep(1)
        return None
    return json.loads(body or "null")


while True:
    if job := post("receive", wait="2s"):
        print(round(time.time() * 1000), "http", job["attempt"], job["value"])
        time.sleep(0.02)
        post("accept", receipt=job["receipt"])
