"""Prints the number of instructions that a broker executes for one small write.

THALWEG names the binary. The broker keeps its data below TMPDIR.

The broker gets one core, so one thread does all work for a write to a `replicated` topic. That
thread is stepped from one response to the next, which includes the runtime's poll of the sockets.
The instructions of the kernel and its clock do not count. Some writes have further work, such as an
entry in the index. The shortest write gives the result.
"""

import os
import select
import signal
import sys
from pathlib import Path

from calls import produce, produce_error, produce_request
from client_rows import prepare_topic
from processes import Broker, single_broker
from rounds import WAIT_SECONDS_MAX, Failure
from stepping import Stepper
from wire import Connection, batch, require_success

WARM_UP_WRITES = 200
STEPPED_WRITES = 6


def busiest_data_thread(broker: Broker) -> int:
    threads = Path(f"/proc/{broker.process.pid}/task").iterdir()
    data_threads = [thread for thread in threads if (thread / "comm").read_text() == "data\n"]
    if not data_threads:
        raise Failure("the broker has no thread with the name `data`")
    busiest = max(data_threads, key=lambda it: int((it / "schedstat").read_text().split()[0]))
    return int(busiest.name)


def step_until_response(stepper: Stepper, connection: Connection) -> list[int]:
    """Returns the address of each instruction. An instruction with the prefix `rep` counts once."""
    signal.alarm(WAIT_SECONDS_MAX)
    addresses = [stepper.step()]
    while not select.select([connection.socket], [], [], 0)[0]:
        if (address := stepper.step()) != addresses[-1]:
            addresses.append(address)
    signal.alarm(0)
    return addresses


def miss_deadline(*_: object) -> None:
    raise Failure(f"no response within {WAIT_SECONDS_MAX} s; does a write need a second thread?")


def shortest_write(broker: Broker) -> list[int]:
    """Returns the addresses of its instructions."""
    connection = prepare_topic(broker)
    frame = produce_request("t", batch(size=1024))
    produce(connection, frame, WARM_UP_WRITES)
    writes = []
    signal.signal(signal.SIGALRM, miss_deadline)
    with Stepper(broker.process.pid, busiest_data_thread(broker)) as stepper:
        for _ in range(1 + STEPPED_WRITES):
            connection.send(frame)
            writes.append(step_until_response(stepper, connection))
            require_success("a write", produce_error(connection.receive()))
    # The first write lacks the instructions that followed the previous response.
    return min(writes[1:], key=len)


def use_one_core() -> None:
    """A broker that starts afterwards inherits the core."""
    os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])


if __name__ == "__main__":
    # The exception of an interrupt ends the broker on its way out.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    use_one_core()
    try:
        with single_broker() as broker:
            print(len(shortest_write(broker)))
    except (Failure, OSError) as error:
        sys.exit(f"instructions: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
