"""Executes one thread of a child process instruction by instruction. Needs ptrace on x86-64.

Stepping is thousands of times slower than running. Timers would fire that much more often for each
instruction, and more often still on a busy machine. So the other threads are stopped, and this
module answers the thread's calls of `clock_gettime` with a time that almost stands still.
"""

import ctypes
import os
import signal
import struct
import time
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from rounds import Failure

# From sys/ptrace.h, sys/wait.h and sys/user.h.
PEEK_USER = 3
POKE_USER = 6
SINGLE_STEP = 9
DETACH = 17
SEIZE = 0x4206
INTERRUPT = 0x4207
WAIT_FOR_THREADS = 0x40000000
RETURN_VALUE = 10 * 8
SECOND_ARGUMENT = 13 * 8
FIRST_ARGUMENT = 14 * 8
INSTRUCTION_POINTER = 16 * 8
STACK_POINTER = 19 * 8

TIMESPEC = struct.Struct("qq")
NANOS_PER_SECOND = 10**9
NANOS_PER_READING = 1000

ptrace = ctypes.CDLL(None, use_errno=True).ptrace
ptrace.argtypes = [ctypes.c_long] * 4
ptrace.restype = ctypes.c_long


def vdso_of(process: int) -> int:
    """The address of the code that the kernel maps into each process, for its clocks."""
    for line in Path(f"/proc/{process}/maps").read_text().splitlines():
        if line.endswith("[vdso]"):
            return int(line.split("-")[0], 16)
    raise Failure(f"the process {process} has no vDSO")


def clock_gettime_of(process: int) -> int:
    """The address of that function, whose position in the vDSO is the same in all processes."""
    function = ctypes.CDLL("linux-vdso.so.1")["__vdso_clock_gettime"]
    own_address = ctypes.cast(function, ctypes.c_void_p).value or 0
    return own_address - vdso_of(os.getpid()) + vdso_of(process)


class StoppedThread:
    """A thread that executes nothing by itself, until `close`."""

    def __init__(self, id: int) -> None:
        self._id = id
        self._pending_signal = 0
        self.trace(SEIZE)
        self._stop()

    def trace(self, request: int, address: int = 0, data: int = 0) -> int:
        result: int = ptrace(request, self._id, address, data)
        if result == -1:
            error = ctypes.get_errno()
            raise OSError(error, f"cannot trace the thread {self._id}: {os.strerror(error)}")
        return result

    def step(self) -> int:
        """Returns the address of the next instruction."""
        self.trace(SINGLE_STEP, data=self._pending_signal)
        self._await_stop()
        return self.trace(PEEK_USER, INSTRUCTION_POINTER)

    def close(self) -> None:
        # An exception may have ended the wait for a step. Only a stopped thread can be detached.
        if ptrace(DETACH, self._id, 0, 0) == -1:
            self._stop()
            self.trace(DETACH)

    def _stop(self) -> None:
        self.trace(INTERRUPT)
        self._await_stop()

    def _await_stop(self) -> None:
        _, status = os.waitpid(self._id, WAIT_FOR_THREADS)
        if not os.WIFSTOPPED(status):
            raise ProcessLookupError(f"the thread {self._id} has ended")
        number = os.WSTOPSIG(status)
        self._pending_signal = 0 if number == signal.SIGTRAP else number


class Stepper(ExitStack):
    """Stops all threads of a process until the end of its `with` block, and steps one of them."""

    def __init__(self, process: int, thread: int) -> None:
        super().__init__()
        self._clock_gettime = clock_gettime_of(process)
        # By the id of a clock: its last reading, in nanoseconds.
        self._readings: dict[int, int] = {}
        with ExitStack() as held:
            self._memory = held.enter_context(open(f"/proc/{process}/mem", "r+b")).fileno()
            for other in set(map(int, os.listdir(f"/proc/{process}/task"))) - {thread}:
                # A thread of a pool may have ended meanwhile.
                with suppress(ProcessLookupError):
                    held.callback(StoppedThread(other).close)
            self._thread = held.enter_context(closing(StoppedThread(thread)))
            self.push(held.pop_all())

    def step(self) -> int:
        """Returns the address of the next instruction. A reading of the clock takes no step."""
        address = self._thread.step()
        if address != self._clock_gettime:
            return address
        self._write_time()
        return self._return_zero()

    def _write_time(self) -> None:
        clock = self._thread.trace(PEEK_USER, FIRST_ARGUMENT)
        result = self._thread.trace(PEEK_USER, SECOND_ARGUMENT)
        if clock not in self._readings:
            self._readings[clock] = time.clock_gettime_ns(clock)
        self._readings[clock] += NANOS_PER_READING
        seconds, nanos = divmod(self._readings[clock], NANOS_PER_SECOND)
        os.pwrite(self._memory, TIMESPEC.pack(seconds, nanos), result)

    def _return_zero(self) -> int:
        """Leaves a function before its first instruction. Returns the address after the call."""
        stack = self._thread.trace(PEEK_USER, STACK_POINTER)
        address = int.from_bytes(os.pread(self._memory, 8, stack), "little")
        self._thread.trace(POKE_USER, RETURN_VALUE, 0)
        self._thread.trace(POKE_USER, STACK_POINTER, stack + 8)
        self._thread.trace(POKE_USER, INSTRUCTION_POINTER, address)
        return address
