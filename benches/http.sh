#!/usr/bin/env bash
# Measures publishing JSON lines by HTTP against `thalweg produce`, and the pages of the console.
#
#   benches/http.sh                 256 MB of lines, and 10,000 partitions behind the pages; takes about a minute
#   THALWEG=PATH benches/http.sh    this binary instead of a new release build
#   MB=1 PARTITIONS=20 ROUNDS=1 benches/http.sh    less of everything: to see whether it works
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh

require_numbers MB PARTITIONS
begin_run http
trap 'rm -rf "$work"' EXIT

measure() { THALWEG=$thalweg TMPDIR=$work python3 -B scripts/console/bench.py "$@" "${ROUNDS:-3}"; }

comparison HTTP "\`thalweg produce\`"
measure publish "${MB:-256}" | report_lines compare
table "page, with $(grouped "${PARTITIONS:-10000}") partitions" "time, ms" "range of the time"
measure pages "${PARTITIONS:-10000}" | report_lines note
print_tables
