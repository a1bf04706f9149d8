"""Runs one step of ../steps.sh with one of Python's clients: main.py CLIENT STEP BROKER TOPIC [CODEC or COUNT]"""

import importlib
import itertools
import signal
import sys


def parse(line):
    """A line as key, value and headers; ../steps.sh describes the lines."""
    key, value, headers = line.rstrip("\n").split("\t")
    pairs = [pair.split("=") for pair in headers.split(",")]
    return data(key), data(value), [(name, data(it)) for name, it in pairs]


def data(text):
    return None if text == "NULL" else text.encode()


def text(data):
    return "NULL" if data is None else data.decode()


def show(partition, key, value, headers):
    headers = ",".join(f"{name}={text(it)}" for name, it in headers)
    print(partition, text(key), text(value), headers, sep="\t", flush=True)


# Ends a member as a user would, so that it leaves its group.
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
name, step, *arguments = sys.argv[1:]
client = importlib.import_module(name)
if step == "create":
    client.create(*arguments)
elif step == "produce":
    client.produce(*arguments, map(parse, iter(sys.stdin.readline, "")))
elif step == "read":
    *arguments, count = arguments
    for record in itertools.islice(client.read(*arguments), int(count)):
        show(*record)
elif step == "member":
    for record in client.member(*arguments):
        show(*record)
elif step == "listen":
    broker, topics, *words = arguments
    for record in client.listen(broker, topics.split(","), words):
        show(*record)
elif step == "transact":
    # Each transaction: its value, the group's offset, and whether it commits.
    transactions = [(b"first", 1, True), (b"aborted", 2, False), (b"last", None, True)]
    for _, _, value, _ in itertools.islice(client.transact(*arguments, transactions), 4):
        print(text(value))
elif step == "admin":
    for line in client.admin(*arguments):
        print(line)
