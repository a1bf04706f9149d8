#!/usr/bin/env bash
# Measures the CPU time of the command line, the HTTP API and the console, each beside a control. Needs kcat.
#
#   benches/interfaces.sh                       all rows; takes about two minutes
#   ROWS='decoding csv' benches/interfaces.sh   only these rows
#   THALWEG=PATH benches/interfaces.sh          this binary instead of a new release build
#   INPUTS=other benches/interfaces.sh          other schemas, sizes and numbers of callers; see interfaces/inputs.py
#   SHRINK=100 IDLE_SECONDS=3 ROUNDS=1 benches/interfaces.sh    a hundredth of each size: to see whether it works
#
#   callers     HTTP publishing by 48 callers, against /healthz
#   pages       HTTP reading in pages of 100 records, against one response
#   decoding    `consume` and `find --field` with Avro and Protobuf, against the same records as plain JSON
#   encoding    JSON lines with Avro and Protobuf, against `--key-field`, which also parses them
#   csv         CSV with a schema, against plain CSV
#   key-field   `--key-field`, against kcat with a key before each line
#   gzip        the broker's time for batches with gzip, against uncompressed batches
#   topics      the requests of `topic create` and `topic apply` for 300 topics
#   find        a search in 20 records among 3,000 topics and groups, against kcat
#   sampler     the console's share of a core in the IDLE_SECONDS (10) after a visit, among as many
#
# A time is that of client and broker together, unless the row names the broker. The broker's counters or the client's output
# must show that each run has done its work. If a row fails, a remark names it, the other rows still run, and the exit status is 1.
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh

require_numbers SHRINK IDLE_SECONDS
select_rows 'callers pages decoding encoding csv key-field gzip topics find sampler'
[[ ${INPUTS:=usual} =~ ^(usual|other)$ ]] || fail "INPUTS is \"$INPUTS\"; allowed are: usual other"

# Each line of measure.py has a function of shared/figures.sh, and its arguments.
# shellcheck disable=SC2317,SC2329 # called by report_lines
call() { "$@"; }

begin_run interfaces
trap 'rm -rf "$work"' EXIT
ulimit -n hard
status=0
# The brokers, the rounds and Kafka's requests are those of scale.sh.
THALWEG=$thalweg TMPDIR=$work PYTHONPATH=benches/scale IDLE_SECONDS=${IDLE_SECONDS:-10} \
    python3 -B benches/interfaces/measure.py "$INPUTS" "${rows[@]}" | report_lines call || status=1
print_tables
exit "$status"
