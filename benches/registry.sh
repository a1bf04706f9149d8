#!/usr/bin/env bash
# Measures the schema registry of one broker: reads by id, registrations, and the load of many versions after a start.
#
#   benches/registry.sh                 50,000 versions; takes less than a minute
#   THALWEG=PATH benches/registry.sh    this binary instead of a new release build
#   VERSIONS=2000 ROUNDS=1 benches/registry.sh    less of everything: to see whether it works
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh

require_numbers VERSIONS
begin_run registry
trap 'rm -rf "$work"' EXIT
comparison_with_controls
python3 -B benches/registry/measure.py "$thalweg" "$work" "${VERSIONS:-50000}" "${ROUNDS:-3}" | report_lines compare
print_tables
