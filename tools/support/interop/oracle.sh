#!/usr/bin/env bash
# Compares our codecs of Kafka's protocol with Kafka's own schemas and classes.
#
#   tools/support/interop/oracle.sh            each field, and N=1000 random messages of each API, direction and version both ways
#   tools/support/interop/oracle.sh --write    writes protocol/tests/golden/kafka anew: for another release of Kafka, or more APIs
#
# SEED chooses other messages. Kafka's jars are fetched once into target/dump-tool.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/dump-tool/kafka.sh
KAFKA_VERSION=${KAFKA_VERSION:-$kafka_reference}

case "${1:-}" in
    "" | --write) ;;
    *) echo "usage: $0 [--write]" >&2; exit 2 ;;
esac
fetch_kafka || { echo "Kafka oracle: did not run: $missing"; exit 1; }

oracle() { KAFKA_LOG_LEVEL=error kafka tools/support/interop/oracle/KafkaOracle.java protocol/src/kafka/api_key.rs "$@"; }

# write_golden <folder>: Kafka 3 writes the versions that Kafka 4 has removed.
write_golden() (
    oracle golden "$1"
    KAFKA_VERSION=3.9.2 fetch_kafka || { echo "Kafka oracle: did not run: $missing"; exit 1; }
    oracle removed "$1"
)

golden=protocol/tests/golden/kafka
if [ "${1:-}" = --write ]; then
    write_golden "$golden"
    wc -l "$golden"/*.txt
    exit
fi

work=$PWD/target/kafka-oracle
rm -rf "$work"
mkdir -p "$work"
echo "Kafka oracle: Kafka $kafka_version"
write_golden "$work/golden"
diff -r "$work/golden" "$golden" || { echo "FAILED: $golden is not what Kafka says; see --write"; exit 1; }
oracle write "$work/kafka.bin" "${N:-1000}" "${SEED:-1}"
# Compares the fields, decodes Kafka's messages, and writes as many of ours.
export KAFKA_ORACLE=$work KAFKA_MESSAGES=${N:-1000} SEED=${SEED:-1} CARGO_TERM_QUIET=true
"${CARGO:-cargo}" test --package thalweg-protocol --test codecs -- --nocapture kafka::
oracle read "$work/thalweg.bin"
rm -rf "$work"
echo "Kafka oracle: passed"
