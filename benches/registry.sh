#!/usr/bin/env bash
# Measures the schema registry of one broker: reads by id, registrations, and the load of many versions after a start.
#
#   benches/registry.sh                 50,000 versions; takes less than a minute
#   THALWEG=PATH benches/registry.sh    this binary instead of a new release build
#   VERSIONS=2000 ROUNDS=1 benches/registry.sh    less of everything: to see whether it works
#
# Needs Python. The table has the median of the rounds for each figure, its control and their ratio.
set -euo pipefail
cd "$(dirname "$0")/.."

[ -n "${THALWEG:-}" ] || cargo build --quiet --release --package thalweg
mkdir -p target/bench-registry
work=$(mktemp -d "$PWD/target/bench-registry/run-XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
python3 -B benches/registry/measure.py "${THALWEG:-target/release/thalweg}" "$work" "${VERSIONS:-50000}" "${ROUNDS:-3}"
echo "$(nproc) cores, which the client shares; kernel $(uname -r), load $(cut -d ' ' -f 1 /proc/loadavg)"
