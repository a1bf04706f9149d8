#!/usr/bin/env bash
# Runs Kafka and Thalweg in turn on the same workloads, with one broker and with three, and prints both side by side.
#
#   benches/peers.sh                   the same client drives both: librdkafka, in some rows Kafka's Java client
#   CLIENTS=own benches/peers.sh       Kafka's Java client drives Kafka, `thalweg bench` drives Thalweg
#   TLS=1 benches/peers.sh             librdkafka's rows with TLS, also between brokers; needs OpenSSL's headers
#   ROWS='flushed' benches/peers.sh    the rows whose names match
#   ROWS=production benches/peers.sh   latency at rising rates with 1,000 partitions; see peers/production.sh
#   THALWEG=PATH benches/peers.sh      this binary instead of a new release build
#   RECORDS=20000 ROUND_MS=300 WARM_UPS_MAX=1 benches/peers.sh    less of everything: to see whether it works
#
# All rows take about 40 minutes, in which nothing else should run on the machine, and 10 GB of disk.
#
# The same on both sides: record and batch bytes, partitions, acks=all, durability, and one client on the brokers' cores.
# With three brokers a partition has a replica on each, and needs two of them for an answer. The brokers of both sides stay
# up for all rows but `production`, and are idle while the other side runs. Kafka runs in KRaft mode, with a heap of 1 GB for
# each broker.
#
# peers/rounds.sh says when brokers count as warm, and when a rate counts as sustained.
# The tables are left in target/bench-peers/table.md, and the figures of every round in rounds.txt beside it.
set -euo pipefail
export LC_ALL=C.UTF-8
cd "$(dirname "$0")/.."
source scripts/kafka/dump-tool/kafka.sh
source scripts/kafka/librdkafka/build.sh
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh
source benches/peers/clients.sh
source benches/peers/rounds.sh
source benches/peers/table.sh
source benches/peers/production.sh

clients=${CLIENTS:-same}
# A producer's round ends after this time or these records of 1 KiB, whichever comes first.
round_ms=${ROUND_MS:-2500}
records=${RECORDS:-1500000}

# client | kind | name | record bytes | records, or records a second | batch bytes | flushed? | partitions
# Rows with the client `own` run only with CLIENTS=own. In rows that are flushed by `ours`, Kafka keeps its default.
one_broker=(
    "c|produce|produce 1 KiB, batches of 256 KB|1024|$records|262144|no|4"
    "c|produce|produce 1 KiB, batches of 16 KB|1024|$((records / 2))|16384|no|4"
    "c|produce|produce 100 B, batches of 1 MB|100|$((records * 5))|1000000|no|4"
    "c|produce|produce 1 KiB, batches of 1 MB, flushed|1024|$records|1000000|yes|4"
    "c|produce|produce 1 KiB, batches of 256 KB, flushed|1024|$records|262144|yes|4"
    "java|produce|Java producer with its defaults, 1 KiB|1024|$((records / 2))|default|no|4"
    "c|consume|consume 1 KiB|1024|$((records * 2 / 3))|1000000|no|4"
    "c|consume|consume 100 B|100|$((records * 4 / 3))|1000000|no|4"
    "c|ack|one record at a time, until its answer|1024|0|0|no|1"
    "own|ack|one record at a time, until its answer, flushed|1024|0|0|yes|1"
    "c|read|one record at a time, until its consumer has it|1024|0|0|no|1"
    "own|rate|1 KiB at a fixed rate|1024|20000|0|no|1"
    "c|rate|1 KiB at a fixed rate over 1,000 partitions|1024|2500|0|no|1000"
    "c|transact|transactions of ten records|100|10|0|ours|2"
    "java|transact|transactions of ten records, Java|100|10|0|ours|2"
)
three_brokers=(
    "c|produce|three brokers: produce 1 KiB, batches of 1 MB|1024|$((records / 3))|1000000|no|4"
    "c|produce|three brokers: produce 100 B, batches of 1 MB|100|$((records * 2))|1000000|no|4"
    "c|produce|three brokers: produce 1 KiB, batches of 1 MB, flushed|1024|$((records / 3))|1000000|yes|4"
    "c|rate|three brokers: 1 KiB at a fixed rate|1024|5000|0|no|1"
    "c|rate|three brokers: 1 KiB at a fixed rate, flushed|1024|5000|0|yes|1"
    "c|transact|three brokers: transactions of ten records|100|10|0|ours|2"
    "java|transact|three brokers: transactions of ten records, Java|100|10|0|ours|2"
)

# compare <brokers> <rows>...: measures the rows that are asked for.
compare() {
    local row client kind name size count batch flushed partitions
    brokers=$1
    shift
    for row; do
        IFS='|' read -r client kind name size count batch flushed partitions <<<"$row"
        [[ $name =~ ${ROWS:-.} ]] || continue
        case $clients/$client in same/own | own/java) continue ;; esac
        [[ $clients = same || $kind != transact ]] || continue
        [[ -z ${TLS:-} || $client = c ]] || continue
        if [ ${#kafka_pids[@]} = 0 ]; then
            start_kafka "$brokers"
            start_thalweg "$brokers"
            warm_ups_min=$warm_ups_of_new_brokers
        fi
        echo "$name"
        measure_row
        add_row
        warm_ups_min=1
    done
    stop_thalweg
    stop_kafka
}

# Both sides get the same certificate, and AES-128-GCM, which is Thalweg's choice and faster than Java's.
use_tls() {
    local keys=$work/keys
    XDG_CONFIG_HOME=$work "$thalweg" security init "$keys" --hosts 127.0.0.1 >/dev/null
    export CA_FILE=$keys/ca.pem
    local trust=(ssl.truststore.type=PEM "ssl.truststore.location=$CA_FILE")
    kafka_protocol=SSL kafka_client_settings=(security.protocol=SSL "${trust[@]}")
    kafka_settings+=("${trust[@]}" ssl.keystore.type=PEM "ssl.keystore.location=$keys/127.0.0.1/broker.pem"
        inter.broker.listener.name=SSL ssl.cipher.suites=TLS_AES_128_GCM_SHA256
        "listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT")
    thalweg_options=(--set "tls.cert_file=$keys/127.0.0.1/broker.pem" --set "tls.ca_file=$CA_FILE")
}

[[ $clients =~ ^(same|own)$ ]] || { echo "bench-peers: CLIENTS is \"$clients\"; allowed is same or own" >&2; exit 2; }
[[ -z ${TLS:-} || $clients = same ]] || { echo "bench-peers: TLS needs CLIENTS=same" >&2; exit 2; }
fetch_kafka || { echo "bench-peers: did not run: $missing" >&2; exit 1; }
[ -n "${NO_BUILD:-}${THALWEG:-}" ] || cargo build --quiet --release --package thalweg
thalweg=${THALWEG:-target/release/thalweg}

results=$PWD/target/bench-peers
mkdir -p "$results"
: >"$results/rounds.txt"
work=$(mktemp -d "$results/run-XXXXXX")
trap 'stop_production; stop_thalweg; stop_kafka; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

[ -z "${TLS:-}" ] || use_tls
build_clients
compare 1 "${one_broker[@]}"
compare 3 "${three_brokers[@]}"
if [[ $clients = same && production =~ ${ROWS:-.} ]]; then compare_production; fi
[ -s "$results/rounds.txt" ] || { echo "bench-peers: no row has a name like ${ROWS:-}" >&2; exit 1; }
echo
cat "$results/table.md"
