#!/usr/bin/env bash
# Sends random scripts of ordinary requests to a real Kafka, and replays them to brokers of ours. Fails on a difference that
# docs/reference/kafka-compatibility.md does not allow.
#
#   tools/support/interop/diff.sh             N=500 scripts, from SEED=1 on; their transcripts stay in target/kafka-diff
#   tools/support/interop/diff.sh --replay    replays those transcripts again, without Kafka
#   tools/support/interop/diff.sh --write     records the sample anew, which `make test-integration` replays
#
# BROKER_TESTS names a built test program of broker/tests, instead of a new build. Needs Java, Maven and Python 3.15.
set -euo pipefail
cd "$(dirname "$0")/../../.."
NO_BUILD=1 source tools/support/interop/oracle/releases.sh
KAFKA_VERSION=${KAFKA_VERSION:-$kafka_reference}

# Together with the recorded clients, these seeds must show each allowed difference.
sample=(10 92 138 205 469 489)
transcripts=$PWD/target/kafka-diff

# record <folder> <seed>...
record() {
    fetch_kafka || { echo "Kafka diff: did not run: $missing"; exit 1; }
    echo "Kafka diff: recording $(($# - 1)) scripts with Kafka $kafka_version"
    # Kafka would remove groups without offsets in the middle of some script.
    kafka_settings+=(offsets.retention.check.interval.ms=86400000)
    start_kafka 1
    mkdir "$work/transcripts"
    python3 -B tools/support/interop/diff/generate.py "$kafka_address" "$work/transcripts" "${@:2}"
    stop_kafka
    rm -rf "$1"
    mv "$work/transcripts" "$1"
}

replay() {
    local tests=("${CARGO:-cargo}" test --quiet --workspace --exclude thalweg-export --all-features --test broker --)
    [ -z "${BROKER_TESTS:-}" ] || tests=("$BROKER_TESTS")
    KAFKA_SCRIPTS=$transcripts "${tests[@]}" kafka::replay
    echo "Kafka diff: passed"
}

case "${1:-}" in
    "")
        mapfile -t seeds < <(seq "${SEED:-1}" $((${SEED:-1} + ${N:-500} - 1)))
        record "$transcripts" "${seeds[@]}"
        replay
        ;;
    --replay) replay ;;
    --write) record broker/tests/golden/kafka/scripts "${sample[@]}" ;;
    *) echo "usage: $0 [--replay | --write]" >&2; exit 2 ;;
esac
