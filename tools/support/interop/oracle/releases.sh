# Runs a check with a real Kafka of each major release beside a broker of ours. To be sourced in the project's folder.

# shellcheck shell=bash
source tools/support/interop/dump-tool/kafka.sh
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

# A small JVM that starts fast, and Kafka's own defaults for topics.
kafka_options=(-Xmx512M -XX:+UseSerialGC -XX:TieredStopAtLevel=1)
kafka_settings=(log.cleaner.dedupe.buffer.size=4194304 offsets.topic.num.partitions=1)

thalweg=${THALWEG:-target/debug/thalweg}
[ -n "${NO_BUILD:-}${THALWEG:-}" ] || cargo build --quiet --package thalweg

mkdir -p target
work=$(mktemp -d "$PWD/target/kafka-releases-XXXXXX")
end() {
    stop_thalweg
    stop_kafka
    rm -rf "$work"
}
trap end EXIT
trap 'exit 130' INT TERM

# with_each_release <function>: the function finds kafka_version, kafka_address and thalweg_address set.
with_each_release() {
    local release
    # The empty one stands for the release that fetch_kafka chooses.
    for release in 3.9.2 "${KAFKA_VERSION:-}"; do
        KAFKA_VERSION=$release fetch_kafka || { echo "$0: did not run: $missing"; exit 1; }
        start_kafka 1
        start_thalweg 1
        "$1"
        stop_thalweg
        stop_kafka
    done
}
