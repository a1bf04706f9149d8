#!/usr/bin/env bash
# Runs librdkafka's own tests against three brokers of ours.
#
#   tools/support/interop/suite.sh                     all tests that need a broker
#   TESTS='0030 0081' tools/support/interop/suite.sh   these alone; 0172/reject chooses the subtests of 0172 with that word
#   tools/support/interop/suite.sh --quick             eleven short ones, as in CI; needs a C compiler only
#   tools/support/interop/suite.sh --build-quick       only builds these eleven
#   TEST_CONSUMER_GROUP_PROTOCOL=consumer tools/support/interop/suite.sh    with the consumer groups of KIP-848
#
# tools/support/interop/suite/expected.txt lists the tests that fail, each with its reason. Any other failure fails the run (exit 1),
# and so does a listed test that passes. JOBS is the number of tests at a time; THALWEG=FILE takes a broker that is built.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/librdkafka/build.sh
source tools/support/interop/suite/build.sh
source tools/support/interop/suite/brokers.sh
source tools/support/interop/suite/tests.sh

if [[ ${1:-} = --quick || ${1:-} = --build-quick ]]; then
    TESTS='0001 0003 0005 0008 0012 0013 0022 0031 0034 0130 0172/release_redelivery'
    build_tests $TESTS
    [ "$1" = --quick ] || exit 0
else
    build_all_tests
    # Most tests of share consumers expect a full first poll. The quick run keeps the default window.
    broker_options=(--set groups.share_window_min=1000000)
fi
export LD_LIBRARY_PATH=$librdkafka/src:$librdkafka/src-cpp
# 0174 writes 10,000 records one after the other within two minutes, which takes an optimised broker.
profile=dev
[[ $(tests_of default) != *0174* ]] || profile=release
[ -n "${THALWEG:-}" ] || cargo build --quiet --profile $profile --package thalweg
# Some tests call Kafka's scripts; ours stand in for them.
thalweg=$(realpath "${THALWEG:-target/${profile/dev/debug}/thalweg}")
export THALWEG=$thalweg KAFKA_PATH=$PWD/tools/support/interop/suite

results=$PWD/target/kafka-suite
rm -rf "$results"
mkdir -p "$results"
trap stop_brokers EXIT
trap 'exit 130' INT TERM
for scenario in default noautocreate rights; do
    chosen=$(tests_of "$scenario")
    [ -n "$chosen" ] || continue
    start_brokers "$scenario"
    run_tests "$scenario" $chosen
    stop_brokers
done
report
