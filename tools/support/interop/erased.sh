#!/usr/bin/env bash
# Kafka's clients, Kafka Streams and a sink of Connect read topics after `thalweg erase`. Each must get all other records, once
# and in order, and go on after the end of the log. `write_records` has the cases.
#
#   tools/support/interop/erased.sh                        all clients; takes about five minutes
#   CLIENTS='sarama streams' tools/support/interop/erased.sh
#   THALWEG=PATH tools/support/interop/erased.sh           this binary instead of a new build
#
# Needs what clients.sh needs. The output of the broker and the clients is left in target/kafka-erased/.
# shellcheck disable=SC2154 # the installers set `kafka_java`, `kafka_jars`, `program` and `missing`
set -euo pipefail
cd "$(dirname "$0")/../../.."
source benches/peers/thalweg-broker.sh
source tools/support/interop/kills.sh
source tools/support/interop/clients/table.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source tools/support/interop/clients/install.sh

name=erased
results=$PWD/target/kafka-erased
thalweg=${THALWEG:-target/debug/thalweg}
# shellcheck disable=SC2034 # install.sh reads it
sources=$PWD/tools/support/interop/clients
installed=$PWD/target/kafka-clients
read -ra clients <<<"${CLIENTS:-$(awk '{ print $1 }' <<<"$table" | xargs) streams connect}"
# The clients whose programs read with `read_committed`.
committed_readers=' confluent kafkajs rdkafka kcat streams connect '
reader='' failed=0
declare -A is_installed

end() {
    [ -z "$reader" ] || kill_now "$reader"
    stop_thalweg
    cp "$work/thalweg-1.txt" "$results/" 2>/dev/null || true
    rm -rf "$work"
}

# use <client>: installs it, and sets `topic`, `codecs` and `program`.
use() {
    case $1 in
        streams | connect) look_up java ;;
        *) look_up "$1" ;;
    esac
    [ -n "${is_installed[$runtime]:-}" ] || install "$runtime" || refuse "$missing"
    is_installed[$runtime]=yes
    program_of "$runtime"
    client=$1 topic=in-$1
}

# lines <partition> <kind>...: a record of each kind, which is `keep`, `erase` or `aborted`. Its name is its key, and begins its
# value.
lines() {
    local kind
    for kind in "${@:2}"; do
        number=$((number + 1))
        echo "$kind-$1-$number $kind-$1-$number${padding:-}"
        [ "$kind" != keep ] || echo "keep-$1-$number" >>"$results/$client.expected"
    done
}

# publish <partition> <option>...: the lines of the input, as one batch.
publish() {
    "$thalweg" produce "$topic" --partition "$1" --key-separator ' ' --header trace=1 "${@:2}" 2>>"$results/produce.txt" >&2
}

# batch <partition> <kind>...: uses `codec` and `transaction`.
batch() {
    lines "$@" >"$work/lines"
    publish "$1" --linger 1min --compression "${codec:-none}" ${transaction:+--transaction "$transaction"} <"$work/lines"
}

log_end() {
    "$thalweg" topic describe "$topic" --output json |
        python3 -c 'import json, sys; print(json.load(sys.stdin)["partitions"][int(sys.argv[1])]["high_watermark"])' "$1"
}

# aborted_batch <partition> <kind>...
aborted_batch() {
    local wanted=$(($(log_end "$1") + $# - 1)) producer
    lines "$@" >"$work/lines"
    {
        cat "$work/lines"
        until [ "$(log_end "$1")" = "$wanted" ]; do sleep 0.1; done
        "$thalweg" transaction abort "$transaction" --yes >>"$results/produce.txt" 2>&1
    } | publish "$1" --linger 100ms --transaction "$transaction" &
    producer=$!
    if wait "$producer"; then fail "a transaction in $topic was not aborted"; fi
}

write_records() {
    local codec transaction
    "$thalweg" topic create "$topic" --partitions 6 --config segment.bytes=64KiB >>"$results/produce.txt" 2>&1
    # Batches that lose their first, middle and last records.
    for codec in ${codecs//,/ }; do batch 0 erase keep erase keep erase; done
    codec=none
    # Emptied batches at the start, and in a row.
    batch 1 erase erase
    batch 1 keep
    codec=gzip batch 1 erase
    batch 1 erase erase
    batch 1 keep
    # An emptied and a thinned batch at the end of the log.
    batch 2 keep
    batch 2 erase erase
    batch 3 keep erase
    # Segments that have only an emptied batch.
    batch 4 keep
    padding=$(printf ' %065380d' 0) batch 4 erase
    padding=$(printf ' %065380d' 0) batch 4 erase
    batch 4 keep
    # rskafka fails at any marker.
    [ "$client" != rskafka ] || return 0
    transaction=$topic
    batch 5 keep erase keep
    aborted_batch 5 erase erase
    batch 5 keep
    aborted_batch 5 erase aborted
    batch 5 keep
    batch 5 erase
}

# Sets `reader` to a process that prints the records of the topic, also those that arrive later.
start_reader() {
    local jvm=("${kafka_java[@]}" -Xmx400m "-Djava.io.tmpdir=$work") output=$results/$client.txt
    case $client in
        streams)
            javac -proc:none -cp "$kafka_jars/*" -d "$work/classes" tools/support/interop/exactly-once/StreamsCopy.java
            "$thalweg" topic create copies --partitions 1 >>"$results/produce.txt" 2>&1
            program=("${jvm[@]}" -cp "$work/classes:$kafka_jars/*" StreamsCopy "$thalweg_address" "$topic" copies "$work/streams")
            ;;
        connect)
            printf '%s\n' "bootstrap.servers=$thalweg_address" "listeners=http://127.0.0.1:$(free_port)" \
                {key,value}.converter=org.apache.kafka.connect.storage.StringConverter consumer.isolation.level=read_committed \
                "offset.storage.file.filename=$work/connect.offsets" plugin.discovery=service_load >"$work/worker.properties"
            printf '%s\n' name=sink connector.class=org.apache.kafka.connect.file.FileStreamSinkConnector "topics=$topic" \
                >"$work/sink.properties"
            program=("${jvm[@]}" -cp "$kafka_jars/*" org.apache.kafka.connect.cli.ConnectStandalone "$work"/{worker,sink}.properties)
            ;;
        *) program+=("$client" member "$thalweg_address" "$topic") ;;
    esac
    "${program[@]}" >"$output" 2>"$results/$client.errors.txt" &
    reader=$!
}

# The names of the records that the client has got, by partition.
got() {
    [ "$client" != streams ] || "$thalweg" consume copies --format '%k' >"$results/$client.txt" 2>/dev/null || true
    grep -aoE '(keep|erase|aborted)-[0-9]-[0-9]+.*' "$results/$client.txt" | sed 's/[[:space:]].*//' |
        { if [[ $committed_readers = *" $client "* ]]; then cat; else grep -v aborted; fi; } | by_partition
}

by_partition() { sort --stable --field-separator=- --key=2,2; }

is_as_expected() { diff <(by_partition <"$results/$client.expected") <(got) >"$results/$client.differences.txt"; }

await_records() {
    local deadline=$((SECONDS + 120))
    until is_as_expected; do
        [ "$SECONDS" -lt "$deadline" ] && kill -0 "$reader" 2>/dev/null || return 1
        sleep 0.5
    done
}

append_to_each_partition() {
    local partition number=1000
    for partition in 0 1 2 3 4 5; do batch "$partition" keep; done
}

# A member waits at the end of the log before further records arrive. rskafka has no groups, and reads up to the end.
check_client() {
    if [ "$client" = rskafka ]; then
        append_to_each_partition
        timeout 60 "${program[@]}" "$client" read "$thalweg_address" "$topic" "$(wc -l <"$results/$client.expected")" \
            >"$results/$client.txt" 2>"$results/$client.errors.txt"
        is_as_expected
    else
        start_reader
        await_records && append_to_each_partition && await_records
    fi
}

[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg
rm -rf "$results"
mkdir -p "$results" "$installed"
work=$(mktemp -d "$results/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
start_thalweg 1
export THALWEG_BROKER=$thalweg_address
for client in "${clients[@]}"; do
    use "$client"
    number=0
    write_records
done
"$thalweg" erase --pattern 'in-.*' --key-contains erase- --accept large-share --yes >"$results/erase.txt" 2>&1 ||
    fail "the erasure is not complete"

for client in "${clients[@]}"; do
    use "$client"
    if check_client; then
        echo "ok      $client"
    else
        failed=$((failed + 1))
        echo "FAILED  $client lacks the records with <, and should not have those with >:"
        grep '^[<>]' "$results/$client.differences.txt" | head -20 || true
    fi
    [ -z "$reader" ] || kill_now "$reader"
    reader=
done
[ "$failed" = 0 ] || fail "$failed of ${#clients[@]} clients cannot read erased topics"
echo "erased: all ${#clients[@]} clients passed ($SECONDS s)"
