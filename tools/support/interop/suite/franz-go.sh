#!/usr/bin/env bash
# Runs franz-go's tests of transactions and share groups, from its package kgo, against three brokers of ours. Needs Go.
#
#   tools/support/interop/suite/franz-go.sh                            chains of read-transform-write loops, and shorter tests
#   KGO_TEST_RECORDS=50000 tools/support/interop/suite/franz-go.sh     with fewer records than the tests' 500,000
#   TESTS='TestTxnEtl/range$' tools/support/interop/suite/franz-go.sh  other tests, as a pattern for `go test -run`
#
# The release is the one in tools/support/interop/clients/go/go.mod. THALWEG=FILE takes a broker that is built.
set -euo pipefail
cd "$(dirname "$0")/../../../.."
# shellcheck source=/dev/null # lint/exempt.txt lists it
source tools/support/interop/suite/brokers.sh

command -v go >/dev/null || { echo "franz-go: did not run: no go"; exit 1; }
[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg
thalweg=$(realpath "${THALWEG:-target/debug/thalweg}")

results=$PWD/target/franz-go
rm -rf "$results"
mkdir -p "$results"
module=github.com/twmb/franz-go
version=$(go -C tools/support/interop/clients/go list -m -f '{{.Version}}' "$module")
nice go -C tools/support/interop/clients/go test -c -vet=off -o "$results/tests" "$module/pkg/kgo"

trap stop_brokers EXIT
trap 'exit 130' INT TERM
# The tests create their topics, and delete them at the end.
start_brokers noautocreate
status=0
KGO_SEEDS=${BROKERS:?} KGO_TEST_RF=3 "$results/tests" -test.v -test.timeout 30m -test.run "${TESTS:-^Test(Txn|ShareGroup|ConsumeRegexShare)}" \
    >"$results/output.txt" 2>&1 || status=$?

grep -E '^ *--- (PASS|FAIL|SKIP)|^panic: ' "$results/output.txt" || true
count() { grep -cE "^ *--- $1" "$results/output.txt" || true; }
echo "franz-go $version, $("$thalweg" --version), $SECONDS s; the output of the tests is in $results"
echo "franz-go: $(count PASS) passed, $(count FAIL) failed, $(count SKIP) skipped"
# A test skips itself if a broker lacks an API.
[ "$status" = 0 ] && [ "$(count PASS)" -gt 0 ] && [ "$(count SKIP)" = 0 ]
