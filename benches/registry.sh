#!/usr/bin/env bash
# Measures the schema registry of one broker: reads by id, registrations, the load of many versions after a start, and the
# broker's CPU time for validating records.
#
#   benches/registry.sh                 50,000 versions; takes three minutes
#   THALWEG=PATH benches/registry.sh    this binary instead of a new release build
#   BEFORE=PATH benches/registry.sh     also compares a topic without validation with the same topic in this earlier binary
#   VERSIONS=2000 MEGABYTES=1 ROUNDS=1 benches/registry.sh    less of everything: to see whether it works
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh

require_numbers VERSIONS MEGABYTES
begin_run registry
trap 'rm -rf "$work"' EXIT
comparison_with_controls
python3 -B benches/registry/measure.py "$thalweg" "$work" "${VERSIONS:-50000}" "${ROUNDS:-3}" "${MEGABYTES:-32}" "${BEFORE:-}" |
    report_lines compare
print_tables
