#!/usr/bin/env bash
# Measures tiered storage, each figure in turn with its control.
#
#   benches/tiering.sh                       all rows; takes about six minutes, 6 GB of disk and 3 GB of memory
#   ROWS='reads history' benches/tiering.sh  only these rows
#   THALWEG=PATH benches/tiering.sh          this binary instead of a new release build; S3_MOCK names a built mock
#   STORES=PATH benches/tiering.sh           the store's folder below this path, such as on another disk than the broker's
#   MIB=100 ROUND_MS=500 ROUNDS=1 benches/tiering.sh    less of everything: to see whether it works
#
#   uploads    producing with uploads to a folder
#   latency    live traffic beside a reader of the store, and beside a store that hangs
#   reads      one consumer of a store that adds 30 ms to each request
#   history    an attach and a move with 100 times the history
#   small      one consumer of 1,000 small objects, at 30 ms a request
#   link       the bytes that a backlog of 32 partitions sends over a link of 2 MB/s
#   costs      the requests of slow partitions, projected to 1,000 partitions with a year of retention
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/.."
source benches/shared/run.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

require_numbers MIB ROUND_MS
select_rows 'uploads latency reads history small link costs'
mib=${MIB:-800}
mock=${S3_MOCK:-target/debug/examples/s3_mock}
# The records of a history are large, so that printing them costs a consumer little.
history_record_kib=16
tiered=(--config remote.storage.enable=true)
archived=("${tiered[@]}" --config local.retention.ms=1)
mock_pid='' reader_pid=''

# await <what is expected> <command>...
await() {
    local deadline=$((SECONDS + 300))
    until "${@:2}"; do
        [ "$SECONDS" -lt "$deadline" ] || fail "expected within 300 s: $1"
        sleep 0.1
    done
}

# rate <workload and options>...: in MB/s.
rate() {
    sync -f "$work"
    run_bench "$@" --records $((mib * 1024)) --partitions 4 --no-control
    megabytes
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

# start_with_mock <setting>...: starts an empty mock of S3 and one broker. The mock would end with its input, so that is a pipe which stays open.
start_with_mock() {
    rm -f "$work/mock-input" "$work/endpoint"
    mkfifo "$work/mock-input"
    "$mock" <>"$work/mock-input" >"$work/endpoint" &
    mock_pid=$!
    await "the mock starts" test -s "$work/endpoint"
    printf 'AWS_ACCESS_KEY_ID=mock-id\nAWS_SECRET_ACCESS_KEY=mock-secret\n' >"$work/credentials"
    start 1 tiering.url=s3://tiered/bench "tiering.endpoint=$(cat "$work/endpoint")" "tiering.credentials_file=$work/credentials" \
        tiering.upload_delay_ms=1s tiering.interval_ms=1s storage.retention_check_interval_ms=1s "$@"
}

# tell_mock <command>
tell_mock() { curl --silent --fail --noproxy '*' --output /dev/null --request POST "$(cat "$work/endpoint")/_$1"; }

# counted <method>: the requests that the mock has got.
counted() {
    curl --silent --fail --noproxy '*' "$(cat "$work/endpoint")/_requests" |
        python3 -c 'import json, sys; print(json.load(sys.stdin).get(sys.argv[1], 0))' "$1"
}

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

# A long run and a short interval keep the time before the first upload small. A warm-up would count among the uploads.
row_uploads() {
    local result control before share mib=$((2 * mib))
    for _ in $(round_numbers); do
        start_with_folder 1 store
        quietly topic create plain --partitions 4
        control=$(rate produce --topic plain --warm-up 0s)
        quietly topic delete plain --purge --yes
        quietly topic create tiered --partitions 4 "${tiered[@]}"
        await "the first catalog is written" test -d "$stores/store/catalog"
        # The broker begins to upload after its next check of the store.
        sleep 0.5
        before=$(metric thalweg_tiering_uploaded_bytes_total)
        result=$(rate produce --topic tiered --warm-up 0s)
        share=$(calculate "($(metric thalweg_tiering_uploaded_bytes_total) - $before) / 1048576")
        compare "producing with uploads to a folder, MB/s" "$result" "without tiering" "$control"
        compare "uploaded by the end of that run, MiB" "$share" produced "$mib"
        stop
        rm -rf "$stores/store"
    done
}

# In milliseconds.
live_p99() {
    run_bench produce --topic live --partitions 4 --rate 5000 --linger 0ms --warm-up 500ms --no-control \
        --duration "${ROUND_MS:-2500}ms"
    calculate "$(field p99) / 1000"
}

row_latency() {
    local alone result beside_disk
    start_with_mock
    create_history "$mib"
    quietly topic create local --partitions 1
    append local "$mib"
    quietly topic create live --partitions 4 "${tiered[@]}"
    tell_mock delay/30
    for _ in $(round_numbers); do
        alone=$(live_p99)
        start_reader local
        beside_disk=$(live_p99)
        stop_reader
        start_reader history
        result=$(live_p99)
        stop_reader
        compare "p99 of 5 MB/s beside a reader of the store, ms" "$result" alone "$alone"
        compare "the same, against another control" "$result" "beside a reader of the disk" "$beside_disk"
        tell_mock fault/hang
        result=$(live_p99)
        tell_mock fault/none
        compare "p99 of 5 MB/s while the store hangs, ms" "$result" "a healthy store" "$alone"
        # The backlog must not disturb the next control.
        sleep 1
    done
    stop
}

empty_cache() {
    kill "${thalweg_pids[0]}"
    wait "${thalweg_pids[0]}"
    start_thalweg_broker 1
}

row_reads() {
    local control took
    start_with_mock
    create_history "$mib"
    tell_mock delay/30
    for _ in $(round_numbers); do
        control=$(python3 -B benches/tiering/ranges.py "$(cat "$work/endpoint")" bench)
        empty_cache
        took=$(milliseconds read_topic history)
        compare "one consumer of the store, MB/s" "$(calculate "$mib * 1048.576 / $took")" \
            "four bare streams of range requests" "$control"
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
    for _ in $(round_numbers); do
        figures=()
        measure_history "$small"
        measure_history $((100 * small))
        compare "an attach and the first read with $((100 * small)) MiB of history, ms" "${figures[2]}" \
            "with $small MiB" "${figures[0]}"
        compare "a move with $((100 * small)) MiB of history, ms" "${figures[3]}" "with $small MiB" "${figures[1]}"
    done
    rm -rf "$stores"/store-*
}

# trickle <topic> <partitions> <records a second>: for one second.
trickle() {
    quietly bench produce --topic "$1" --partitions "$2" --record-size 100 --rate "$3" --linger 0ms --duration 1s --warm-up 0s \
        --no-control
}

read_bare() { python3 -B benches/tiering/ranges.py "$(cat "$work/endpoint")" bench >/dev/null; }

row_small() {
    local objects control
    start_with_mock tiering.upload_delay_ms=0 tiering.interval_ms=10ms
    quietly topic create history --partitions 1 --replication-factor 1 "${tiered[@]}" --config flush.ms=1
    while [ "$(metric thalweg_tiering_uploaded_objects_total)" -lt $((mib * 5 / 4)) ]; do trickle history 1 200; done
    quietly topic alter history --config local.retention.ms=1 --yes
    await "the records leave the disk" is_archived
    objects=$(metric thalweg_tiering_uploaded_objects_total)
    thalweg_options+=(--set tiering.interval_ms=1s)
    tell_mock delay/30
    control=$(milliseconds read_bare)
    for _ in $(round_numbers); do
        empty_cache
        compare "one consumer of small objects, ms for 1,000" "$(calculate "$(milliseconds read_topic history) * 1000 / $objects")" \
            "four bare streams of requests" "$(calculate "$control * 1000 / $objects")"
    done
    stop
}

has_no_backlog() {
    "$thalweg" topic describe wide --output json |
        python3 -c 'import json, sys; sys.exit(any(it["remote_end"] != it["high_watermark"] for it in json.load(sys.stdin)["partitions"]))'
}

row_link() {
    start_with_mock
    quietly topic create wide --partitions 32
    quietly bench produce --topic wide --partitions 32 --record-size 16KiB --records $((mib * 10)) --warm-up 0s --no-control
    tell_mock uplink/2000000
    quietly topic alter wide "${tiered[@]}"
    await "the backlog is uploaded" has_no_backlog
    compare "sent over a link of 2 MB/s, MB" "$(calculate "$(counted BYTES) / 1e6")" \
        stored "$(calculate "$(metric thalweg_tiering_uploaded_bytes_total) / 1e6")"
    stop
}

# The timers are shortened, and retention deletes objects all the time. benches/tiering/costs.py has the prices.
row_costs() {
    local partitions=20 before after requests with_lists writes
    counts() {
        echo "$(metric thalweg_tiering_uploaded_objects_total) $(metric thalweg_tiering_catalogs_total)" \
            "$(metric thalweg_tiering_sweeps_total) $(counted PUT) $(counted GET) $(counted LIST_PARTITION)"
    }
    start_with_mock tiering.upload_delay_ms=50ms tiering.interval_ms=20ms tiering.sweep_delay_ms=200ms \
        storage.retention_check_interval_ms=100ms
    quietly topic create slow --partitions "$partitions" "${tiered[@]}" --config retention.ms=4s --config flush.ms=10
    for _ in 1 2 3 4 5; do trickle slow "$partitions" 1000; done
    before=$(counts)
    for _ in $(seq $((mib / 40 + 1))); do trickle slow "$partitions" 1000; done
    after=$(counts)
    python3 -B benches/tiering/costs.py "$partitions" "$before" "$after" >"$work/costs"
    read -r requests with_lists writes <"$work/costs"
    compare "the requests of 1,000 slow partitions, dollars a month" "$requests" "one write for each object" "$writes"
    compare "the same with a year of their lists in the store" "$with_lists" "one write for each object" "$writes"
    stop
}

if [[ -z ${S3_MOCK:-} && ${rows[*]} =~ latency|reads|small|link|costs ]]; then
    # The mock only copies bytes, so it needs no optimisation.
    cargo build --quiet --workspace --exclude thalweg-export --all-features --example s3_mock
fi
begin_run tiering
stores=$(mktemp -d "$(realpath "${STORES:-$work}")/stores-XXXXXX")
trap 'stop || true; rm -rf "$work" "$stores"' EXIT
comparison_with_controls
for row in "${rows[@]}"; do "row_$row"; done
print_tables
