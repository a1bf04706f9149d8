#!/usr/bin/env bash
# Measures tiered storage, each figure in turn with its control.
#
#   benches/tiering.sh                       all rows; takes about five minutes, 6 GB of disk and 3 GB of memory
#   ROWS='reads history' benches/tiering.sh  only these rows
#   THALWEG=PATH benches/tiering.sh          this binary instead of a new release build; S3_MOCK names a built mock
#   PREVIOUS=PATH benches/tiering.sh         an earlier build with the same options, for the row `previous`
#   STORES=PATH benches/tiering.sh           the store's folder below this path, such as on another disk than the broker's
#   MIB=100 LENGTH=1s ROUNDS=1 benches/tiering.sh    less of everything: to see whether it works
#
#   uploads    producing with uploads to a folder
#   previous   topics without tiering, an idle broker and the size of the binary
#   latency    live traffic beside a reader of the store, and beside a store that hangs
#   reads      one consumer of a store that adds 30 ms to each request
#   history    an attach and a move with 100 times the history
#
# The table has the median of the rounds for each figure, its control and their ratio. Needs Python and curl.
set -euo pipefail
shopt -s inherit_errexit
export LC_ALL=C.UTF-8
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null # lint/exempt.txt lists it
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh
source benches/peers/ratios.sh

mib=${MIB:-800} length=${LENGTH:-4s} rounds=${ROUNDS:-3}
read -r -a rows <<<"${ROWS:-uploads ${PREVIOUS:+previous} latency reads history}"
thalweg=${THALWEG:-target/release/thalweg}
mock=${S3_MOCK:-target/debug/examples/s3_mock}
# The records of a history are large, so that printing them costs a consumer little.
history_record_kib=16
tiered=(--config remote.storage.enable=true)
archived=("${tiered[@]}" --config local.retention.ms=1)
mock_pid='' reader_pid=''

fail() {
    echo "$1" >&2
    exit 1
}

quietly() { "$thalweg" "$@" >"$work/output.txt" 2>&1 || fail "$(cat "$work/output.txt")"; }

# await <what is expected> <command>...
await() {
    local deadline=$((SECONDS + 300))
    until "${@:2}"; do
        [ "$SECONDS" -lt "$deadline" ] || fail "expected within 300 s: $1"
        sleep 0.1
    done
}

# milliseconds <command>...
milliseconds() {
    local began=${EPOCHREALTIME/./}
    "$@"
    awk "BEGIN { print (${EPOCHREALTIME/./} - $began) / 1000 }"
}

# figure <field> <workload and options>...: the first value of this field in the result of `thalweg bench`.
figure() { "$thalweg" bench "${@:2}" --no-control --output json | grep -o "\"$1\": *[0-9.]*" | sed -n '1s/.*: *//p'; }

# rate <workload and options>...: in MB/s.
rate() {
    sync -f "$work"
    figure bytes_per_second "$@" --records $((mib * 1024)) --partitions 4 | awk '{ print $1 / 1e6 }'
}

# metric <name>: of the first broker.
metric() { curl --silent --fail --noproxy '*' "http://$thalweg_http/metrics" | awk -v name="$1" '$1 == name { print $2 }'; }

# start <brokers> <setting>...
start() {
    local setting
    thalweg_options=(--set initial_balance=off)
    for setting in "${@:2}"; do thalweg_options+=(--set "$setting"); done
    start_thalweg "$1"
    export THALWEG_BROKER=$thalweg_address
}

# start_with_folder <brokers> <folder> <setting>...
start_with_folder() {
    mkdir -p "$stores/$2"
    start "$1" "tiering.url=file://$stores/$2" tiering.interval_ms=100ms storage.retention_check_interval_ms=1s "${@:3}"
}

# Starts an empty mock of S3 and one broker. The mock would end with its input, so that is a pipe which stays open.
start_with_mock() {
    rm -f "$work/mock-input" "$work/endpoint"
    mkfifo "$work/mock-input"
    "$mock" <>"$work/mock-input" >"$work/endpoint" &
    mock_pid=$!
    await "the mock starts" test -s "$work/endpoint"
    printf 'AWS_ACCESS_KEY_ID=mock-id\nAWS_SECRET_ACCESS_KEY=mock-secret\n' >"$work/credentials"
    start 1 tiering.url=s3://tiered/bench "tiering.endpoint=$(cat "$work/endpoint")" "tiering.credentials_file=$work/credentials" \
        tiering.upload_delay_ms=1s tiering.interval_ms=1s storage.retention_check_interval_ms=1s
}

# tell_mock <command>
tell_mock() { curl --silent --fail --noproxy '*' --output /dev/null --request POST "$(cat "$work/endpoint")/_$1"; }

stop() {
    stop_reader
    stop_thalweg
    [ -z "$mock_pid" ] || { kill "$mock_pid" && wait "$mock_pid"; } 2>/dev/null || true
    mock_pid=''
}

# append <topic> <MiB>
append() {
    quietly bench produce --topic "$1" --partitions 1 --record-size "${history_record_kib}KiB" \
        --records $(($2 * 1024 / history_record_kib)) --warm-up 0s --no-control
}

is_archived() {
    "$thalweg" topic describe history --output json |
        python3 -c 'import json, sys; [it] = json.load(sys.stdin)["partitions"]; sys.exit(it["local_start"] != it["high_watermark"])'
}

# create_history <MiB>: the topic `history`, whose records are only in the store.
create_history() {
    quietly topic create history --partitions 1 --replication-factor 1 "${archived[@]}"
    append history "$1"
    await "the records leave the disk" is_archived
}

read_topic() { "$thalweg" consume "$1" --format %o >/dev/null; }

# start_reader <topic>: reads the topic again and again. A client would have a machine of its own, so it has a low priority.
start_reader() {
    (
        trap 'kill $!; exit' TERM
        while :; do
            nice "$thalweg" consume "$1" --format %o >/dev/null &
            wait $!
        done
    ) &
    reader_pid=$!
}

# Fails if the reader has ended by itself.
stop_reader() {
    local pid=$reader_pid
    reader_pid=''
    [ -n "$pid" ] || return 0
    kill "$pid" || return
    wait "$pid" || true
}

# A long run and a short interval keep the time before the first upload small.
row_uploads() {
    local result control before share mib=$((3 * mib))
    for _ in $(seq "$rounds"); do
        start_with_folder 1 store
        quietly topic create plain --partitions 4
        control=$(rate produce --topic plain)
        quietly topic delete plain --yes
        quietly topic create tiered --partitions 4 "${tiered[@]}"
        await "the first catalog is written" test -d "$stores/store/catalog"
        # The broker begins to upload after its next check of the store.
        sleep 0.5
        before=$(metric thalweg_tiering_uploaded_bytes_total)
        result=$(rate produce --topic tiered)
        share=$(awk "BEGIN { print ($(metric thalweg_tiering_uploaded_bytes_total) - $before) / 1048576 }")
        note "producing with uploads to a folder, MB/s; control: without tiering" "$result" "$control"
        note "MiB uploaded by the end of that run; control: MiB produced" "$share" "$mib"
        stop
        rm -rf "$stores/store"
    done
}

cpu_nanoseconds() { cat "/proc/${thalweg_pids[0]}"/task/*/schedstat | awk '{ sum += $1 } END { printf "%.0f\n", sum }'; }

# measure_build <binary of the broker>: adds its idle CPU time, its idle memory, the part of that memory that is not
# the program's file, and two rates to `figures`.
measure_build() {
    local before
    thalweg=$1 start 1
    quietly topic create idle --partitions 8
    sleep 1
    before=$(cpu_nanoseconds)
    sleep "${length%s}"
    figures+=("$(awk "BEGIN { print ($(cpu_nanoseconds) - $before) / 1000 / ${length%s} }")")
    figures+=("$(awk '/^VmRSS/ { print $2 / 1024 }' "/proc/${thalweg_pids[0]}/status")")
    figures+=("$(awk '/^RssAnon/ { print $2 / 1024 }' "/proc/${thalweg_pids[0]}/status")")
    figures+=("$(rate produce)")
    figures+=("$(rate consume)")
    stop
}

# The builds take turns at going first, because a run slows the next run down.
row_previous() {
    local round index figures builds=("$PREVIOUS" "$thalweg") first names=("an idle broker, µs of CPU a second"
        "an idle broker, MiB" "the same without mapped files, MiB" "producing without tiering, MB/s" "consuming without tiering, MB/s")
    for round in $(seq "$rounds"); do
        figures=() first=$((round % 2))
        measure_build "${builds[first]}"
        measure_build "${builds[1 - first]}"
        for index in "${!names[@]}"; do
            note "${names[index]}; control: the previous build" "${figures[index + (1 - first) * ${#names[@]}]}" \
                "${figures[index + first * ${#names[@]}]}"
        done
    done
    note "the binary, gzipped, kB; control: the previous build" $(($(gzip -c "$thalweg" | wc -c) / 1000)) \
        $(($(gzip -c "$PREVIOUS" | wc -c) / 1000))
}

live_p99() { figure p99 produce --topic live --partitions 4 --rate 5000 --linger 0ms --warm-up 500ms --duration "$length"; }

row_latency() {
    local alone result beside_disk
    start_with_mock
    create_history "$mib"
    quietly topic create local --partitions 1
    append local "$mib"
    quietly topic create live --partitions 4 "${tiered[@]}"
    tell_mock delay/30
    for _ in $(seq "$rounds"); do
        alone=$(live_p99)
        start_reader local
        beside_disk=$(live_p99)
        stop_reader
        start_reader history
        result=$(live_p99)
        stop_reader
        note "p99 of 5 MB/s beside a reader of the store, µs; control: alone" "$result" "$alone"
        note "the same; control: beside a reader of the disk" "$result" "$beside_disk"
        tell_mock fault/hang
        result=$(live_p99)
        tell_mock fault/none
        note "p99 of 5 MB/s while the store hangs, µs; control: a healthy store" "$result" "$alone"
        # The backlog must not disturb the next control.
        sleep 1
    done
    stop
}

row_reads() {
    local control took
    start_with_mock
    create_history "$mib"
    tell_mock delay/30
    for _ in $(seq "$rounds"); do
        control=$(python3 -B benches/tiering/ranges.py "$(cat "$work/endpoint")" bench)
        # A restart empties the cache.
        kill "${thalweg_pids[0]}"
        wait "${thalweg_pids[0]}"
        start_thalweg_broker 1
        took=$(milliseconds read_topic history)
        note "one consumer at 30 ms a request, MB/s; control: four bare streams" \
            "$(awk "BEGIN { print $mib * 1048.576 / $took }")" "$control"
    done
    stop
}

attach() {
    quietly remote attach --take-over --yes
    quietly consume history --count 1 --format %o --timeout 1m
}

# measure_history <MiB>: adds the times of an attach and of a move to `figures`. The local part always has 16 MiB, which is too
# little for an object.
measure_history() {
    local leader
    start_with_folder 2 "store-$1"
    figures+=("$(milliseconds attach)")
    append history 16
    leader=$("$thalweg" topic describe history --output json | grep -o '"leader": *[0-9]*' | tr -dc 0-9)
    figures+=("$(milliseconds quietly cluster move history --to $((3 - leader)) --wait)")
    stop
}

row_history() {
    local size figures small=$(((mib + 99) / 100))
    for size in "$small" $((100 * small)); do
        # With this memory an object has 1 MiB, so that the number of objects grows with the history, too.
        start_with_folder 1 "store-$size" tiering.upload_delay_ms=1s tiering.memory_bytes_max=4MiB
        create_history "$size"
        stop
    done
    sync -f "$work"
    for _ in $(seq "$rounds"); do
        figures=()
        measure_history "$small"
        measure_history $((100 * small))
        note "an attach and the first read, ms; control: a hundredth of the history" "${figures[2]}" "${figures[0]}"
        note "a move, ms; control: a hundredth of the history" "${figures[3]}" "${figures[1]}"
    done
    rm -rf "$stores"/store-*
}

[[ $length =~ ^[1-9][0-9]*s$ ]] || fail "LENGTH is \"$length\"; expected whole seconds, such as 4s"
for row in "${rows[@]}"; do
    declare -F "row_$row" >/dev/null || fail "ROWS names \"$row\"; allowed are uploads, previous, latency, reads and history"
    [ "$row" != previous ] || [ -x "${PREVIOUS:-}" ] || fail "the row previous needs the binary of an earlier build in PREVIOUS"
done
[ -n "${THALWEG:-}" ] || cargo build --quiet --release --package thalweg
if [[ -z ${S3_MOCK:-} && ${rows[*]} =~ latency|reads ]]; then
    # The mock only copies bytes, so it needs no optimisation.
    cargo build --quiet --workspace --all-features --example s3_mock
fi
mkdir -p target/bench-tiering
work=$(mktemp -d "$PWD/target/bench-tiering/run-XXXXXX")
stores=$(mktemp -d "$(realpath "${STORES:-$work}")/stores-XXXXXX")
trap 'stop || true; rm -rf "$work" "$stores"' EXIT
trap 'exit 130' INT TERM

for row in "${rows[@]}"; do "row_$row"; done
print_ratios result control 0
[ -n "${ROWS:-}${PREVIOUS:-}" ] || echo "The row \`previous\` is left out: name the binary of an earlier build in PREVIOUS."
