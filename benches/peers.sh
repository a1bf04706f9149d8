#!/usr/bin/env bash
# Runs a peer and Thalweg in turn on the same workloads, with one broker and with three, and prints both side by side.
#
#   benches/peers.sh                   against Kafka, with the same client for both: librdkafka, in some rows Java
#   CLIENTS=own benches/peers.sh       Kafka's Java client drives Kafka, `thalweg bench` drives Thalweg
#   PEER=nats benches/peers.sh         against NATS JetStream, each side with its own client; needs Go instead of Java
#   PEER=PATH benches/peers.sh         against this other Thalweg binary, the baseline; only the Java rows need Java
#   TLS=1 benches/peers.sh             librdkafka's rows with TLS, also between brokers; needs OpenSSL's headers
#   CONGESTION=bbr benches/peers.sh    this congestion control instead of reno; `system` needs no network namespace
#   LINK=veth ROWS=consume benches/peers.sh    the client behind a veth pair; see peers/network.sh
#   ROWS='flushed' benches/peers.sh    the rows whose names match
#   ROWS=production benches/peers.sh   latency and cost of a record with 1,000 partitions; see peers/production.sh
#   ROWS=queues benches/peers.sh       workers that share the backlog of a queue
#   ROWS='older' benches/peers.sh      first passes over records that are older than a minute; see peers/old-records.sh
#   ROWS='full batches' benches/peers.sh    1,000 against 8 partitions, with the same batches
#   THALWEG=PATH benches/peers.sh      this binary instead of a new release build
#   RECORDS=20000 ROUND_MS=300 AGE_SECONDS=1 WARM_UPS_MAX=1 benches/peers.sh    less of everything: to see whether it works
#
# All rows take about 40 minutes, in which nothing else should run on the machine, and 12 GB of disk.
#
# The same on both sides: record and batch bytes, partitions, acks=all, durability, and one client on the brokers' cores.
# With three brokers a partition has a replica on each, and needs two of them for an answer. The brokers of both sides stay
# up for all rows but `production`, and are idle while the other side runs. Kafka runs in KRaft mode, with a heap of 1 GB for
# each broker. For flushed transactions it has brokers of its own, which also sync the log of the coordinator.
#
# The same for NATS: record bytes, a stream in files for each partition, the replicas, an acknowledgement that covers every
# record, and one client process that is connected to the leaders. Flushed rows have `sync_interval: always`, for which the
# servers are restarted. These things differ:
#
#   - Three NATS servers answer when two have a record. Thalweg waits for all in-sync replicas, which are three here.
#   - NATS sends and stores each record as a message of its own. Flushed rows use atomic batches of the row's bytes, one at a
#     time for each stream, because such a batch shares its syncs. The other rows of throughput use fast batch publishing,
#     which streams messages and acknowledges 500 at once. Rows at a fixed rate publish asynchronously.
#   - NATS is read by pull consumers that send no acknowledgements, as Thalweg's consumer commits no offsets.
#   - In a queue, each NATS worker pulls from one stream, and does not wait for the confirmation of its acknowledgements.
#   - Rows without a fair equivalent are left out: batches of 16 KB, 1,000 partitions, transactions and `production`.
#
# If a side does not start, or its client fails or misses the deadline of a round, a remark gives the reason. The other side
# and the other rows still run, and the exit status is 1. DEADLINE_SECONDS replaces the deadline of a little over four minutes.
#
# peers/rounds.sh says when brokers count as warm, and when a rate counts as sustained.
# The figures of every round, also of the warm-up, are left in target/bench-peers/rounds.txt.
# For a profile of only the measured parts of librdkafka's rounds, see MEASURED_PARTS in peers/client.h.
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh
source tools/support/interop/dump-tool/kafka.sh
source tools/support/interop/librdkafka/build.sh
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh
source benches/peers/nats-broker.sh
source benches/peers/sides.sh
source benches/peers/network.sh
source benches/peers/clients.sh
source benches/peers/rounds.sh
source benches/peers/old-records.sh
source benches/peers/table.sh
source benches/peers/production.sh

require_numbers ROUND_MS RECORDS DEADLINE_SECONDS AGE_SECONDS
case ${PEER:-kafka} in
    kafka) peer=kafka clients=${CLIENTS:-same} ;;
    nats) peer=nats clients=${CLIENTS:-own} ;;
    *) peer=baseline clients=${CLIENTS:-same} ;;
esac
sides=("$peer" thalweg)
# A producer's round ends after this time or these records of 1 KiB, whichever comes first.
round_ms=${ROUND_MS:-2500}
records=${RECORDS:-1500000}
# Longer than the waits of the clients, whose own messages say more about a failure.
deadline_seconds=${DEADLINE_SECONDS:-$((240 + round_ms / 100))}

# client | kind | name | record bytes | records, or records a second | batch bytes | flushed? | partitions
# Rows of a queue go on with: workers | records in a fetch
# Rows of a first pass, which are of the kinds `fresh` and `old`, go on with: groups
# Rows with the client `own` run only with CLIENTS=own. In rows that are flushed by `ours`, the peer keeps its default.
one_broker=(
    # Kafka has other settings in this row, and a restart between later rows would cost its warm-up.
    "c|transact|transactions of ten records, flushed|100|10|0|yes|2"
    "c|produce|produce 1 KiB, batches of 256 KB|1024|$records|262144|no|4"
    "c|produce|produce 1 KiB, batches of 16 KB|1024|$((records / 2))|16384|no|4"
    "c|produce|produce 100 B, batches of 1 MB|100|$((records * 5))|1000000|no|4"
    "c|produce|produce 1 KiB, batches of 1 MB, flushed|1024|$records|1000000|yes|4"
    "c|produce|produce 1 KiB, batches of 256 KB, flushed|1024|$records|262144|yes|4"
    "c|produce-full|full batches of 16 KB to 8 partitions, flushed|1024|$((records / 2))|16384|yes|8"
    "c|produce-full|full batches of 16 KB to 1,000 partitions, flushed|1024|$((records / 2))|16384|yes|1000"
    "java|produce|Java producer with its defaults, 1 KiB|1024|$((records / 2))|default|no|4"
    "c|consume|consume 1 KiB|1024|$((records * 2 / 3))|1000000|no|4"
    "c|consume|consume 100 B|100|$((records * 4 / 3))|1000000|no|4"
    "c|fresh|consume 1 KiB, four groups|1024|$((records / 3))|1000000|no|4|4"
    "c|ack|one record at a time, until its answer|1024|0|0|no|1"
    "own|ack|one record at a time, until its answer, flushed|1024|0|0|yes|1"
    "c|read|one record at a time, until its consumer has it|1024|0|0|no|1"
    "own|rate|1 KiB at a fixed rate|1024|20000|0|no|1"
    "c|rate|1 KiB at a fixed rate over 1,000 partitions|1024|2500|0|no|1000"
    "c|transact|transactions of ten records|100|10|0|ours|2"
    "java|transact|transactions of ten records, Java|100|10|0|ours|2"
    "c|queue|queues: 8 workers, 500 records in a fetch|1024|$((records / 3))|0|ours|3|8|500"
    "c|queue|queues: 100 workers, one record in a fetch and in a batch|1024|$((records / 15))|0|ours|3|100|1"
    # These rows keep their topics and share their warm-up, so they must be the last.
    "c|old|consume 1 KiB, older than a minute, first pass|1024|$((records * 2 / 3))|1000000|no|4|1"
    "c|old|consume 1 KiB, older than a minute, four groups|1024|$((records / 3))|1000000|no|4|4"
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

# select_row <row>: sets the variables of the row, and tells whether the row is asked for and suits the peer and the clients.
select_row() {
    IFS='|' read -r client kind name size count batch flushed partitions workers fetch <<<"$1"
    groups=$workers
    [[ $name =~ ${ROWS:-.} ]] || return
    case $clients/$client/$kind in same/own/* | own/java/* | own/*/transact | own/*/produce-full | own/*/fresh | own/*/old) return 1 ;; esac
    case $peer/$batch/$partitions in nats/16384/* | nats/*/1000) return 1 ;; esac
    [ "$peer/$clients/$kind" != kafka/own/queue ] || return
    [[ -z ${TLS:-} || $client = c ]]
}

selects_production() { [[ $clients = same && production =~ ${ROWS:-.} ]]; }

# Prints the client of each row that is selected.
selected_clients() {
    local row
    for row in "${one_broker[@]}" "${three_brokers[@]}"; do
        if select_row "$row"; then echo "$client"; fi
    done
    if selects_production; then echo c; fi
}

# compare_sides <brokers> <rows>...: measures the rows that are selected.
compare_sides() {
    local brokers=$1 row side
    for row in "${@:2}"; do
        select_row "$row" || continue
        echo "$name"
        failed=() warm_ups_min=1
        for side in "${sides[@]}"; do provide_side "$side"; done
        measure_row
        add_row
    done
    discard_sides
}

# Fetches and builds only the programs that the peer and the selected rows need.
prepare_programs() {
    if [[ $peer = kafka || $selected = *java* ]]; then
        if fetch_kafka; then
            build_java_client
        elif [ "$peer" = kafka ]; then
            fail "did not run: $missing"
        fi
    fi
    [[ $clients = own || $selected != *c* ]] || build_c_clients
    case $peer in
        kafka) version_of[kafka]="Kafka $kafka_version" ;;
        nats)
            command -v go >/dev/null || fail "did not run: no go"
            build_nats
            version_of[nats]="NATS $("$nats_programs/nats-server" --version | sed 's/.* v//')"
            ;;
        baseline) binary_of[baseline]=$PEER version_of[baseline]="$PEER ($("$PEER" --version))" ;;
    esac
    binary_of[thalweg]=$thalweg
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

[[ $clients =~ ^(same|own)$ ]] || fail "CLIENTS is \"$clients\"; allowed is same or own"
[[ $peer != nats || $clients = own ]] || fail "NATS does not speak Kafka's protocol, so PEER=nats needs CLIENTS=own"
[[ -z ${TLS:-} || $clients = same ]] || fail "TLS needs CLIENTS=same, and a peer other than NATS"
[[ $peer != baseline || ($PEER = */* && -f $PEER && -x $PEER) ]] ||
    fail "PEER is \"$PEER\"; allowed is kafka, nats, or the path of a Thalweg binary, such as ./thalweg"
selected=$(selected_clients)
[ -n "$selected" ] || fail "no row for this peer and these clients has a name like ${ROWS:-}"
if selects_production; then check_production_settings; fi
check_network_settings

begin_run peers
: >"$results/rounds.txt"
# The trap has its own name for the folder, because `work` is a side's folder while that side starts.
run_folder=$work
trap 'work=$run_folder; stop_production_client; discard_sides; remove_network; rm -rf "$work"' EXIT

[ -z "${TLS:-}" ] || use_tls
prepare_programs
if needs_namespace; then repeat_in_namespace; fi
set_up_network
compare_sides 1 "${one_broker[@]}"
compare_sides 3 "${three_brokers[@]}"
if selects_production; then compare_production; fi
remark_on_programs
print_tables
[ "$failure_count" = 0 ]
