"""Measures the rows of benches/interfaces.sh.

measure.py INPUTS ROW...

THALWEG names the binary. The brokers and the input files are below TMPDIR. The modules of
benches/scale must be on the path.
"""

import signal
import sys
import time
from collections.abc import Callable
from http.client import HTTPException

import crowd_rows
import http_rows
import record_rows
from inputs import INPUTS, Inputs
from rounds import Failure, report, show_progress

ROWS: dict[str, Callable[[Inputs], None]] = {
    "callers": http_rows.callers,
    "pages": http_rows.pages,
    "decoding": record_rows.decoding,
    "encoding": record_rows.encoding,
    "csv": record_rows.csv_with_schema,
    "key-field": record_rows.key_field,
    "gzip": record_rows.gzip,
    "topics": crowd_rows.topics,
    "find": crowd_rows.find,
    "sampler": crowd_rows.sampler,
}


def measure(inputs: Inputs, rows: list[str]) -> bool:
    """Returns whether all rows have succeeded."""
    has_succeeded = True
    began = time.monotonic()
    for number, row in enumerate(rows, 1):
        show_progress(f"{row}: {number} of {len(rows)}, after {time.monotonic() - began:.0f} s")
        try:
            ROWS[row](inputs)
        except (Failure, OSError, HTTPException) as error:
            show_progress(f"{row}: {error}")
            report("remark", f"The row `{row}` has failed.")
            has_succeeded = False
    return has_succeeded


if __name__ == "__main__":
    # The exception of an interrupt ends the brokers on its way out.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(0 if measure(INPUTS[sys.argv[1]], sys.argv[2:]) else 1)
    except KeyboardInterrupt:
        sys.exit(130)
