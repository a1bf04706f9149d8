#!/usr/bin/env bash
# Measures `thalweg erase` on one broker, with a folder as its store.
#
#   benches/erasure.sh                 a topic of 10 GiB; takes about ten minutes, and 16 GiB of disk
#   ROWS=latency benches/erasure.sh    only these rows
#   THALWEG=PATH benches/erasure.sh    this binary instead of a new release build
#   SIZE=256MiB ROUNDS=1 LOAD_SECONDS=1 benches/erasure.sh    less of everything: to see whether it works
#
#   keys      one key, and KEYS keys (1,000) in the same files. Half of the topic is only in the store, and the keys are at ten
#             places, two of them also on the disk. Counts the rewritten files, too
#   latency   the p99 of a producer during LOAD_SECONDS (10) of an erasure and of a compaction, which each rewrite a fifth of SIZE
#
# Records have 1 KiB. Times include the search, and the start of the client.
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh

require_numbers KEYS LOAD_SECONDS
select_rows 'keys latency'
size=${SIZE:-10GiB} rounds=${ROUNDS:-3} keys=${KEYS:-1000} load_seconds=${LOAD_SECONDS:-10}
bytes=$(numfmt --from=auto "${size%B}")
records=$((bytes / 1024)) segment_bytes=$((bytes / 40))
pid=

# Sets pid and THALWEG_BROKER.
start_broker() {
    rm -rf "$work/data" "$work/store"
    mkdir "$work/store"
    : >"$work/broker.txt"
    # Uploads, the local retention and the key index need not wait for their usual times.
    "$thalweg" serve --data-dir "$work/data" --listen 127.0.0.1:0 --http 127.0.0.1:0 --set "tiering.url=file://$work/store" \
        --set tiering.upload_delay_ms=5s --set storage.retention_check_interval_ms=1s \
        --set storage.key_index_bytes_per_second=16GiB --set storage.key_index_interval_ms=1s >>"$work/broker.txt" 2>&1 &
    pid=$!
    until THALWEG_BROKER=$(sed -n 's/.* listens on \([0-9.:]*\).*/\1/p' "$work/broker.txt") && [ -n "$THALWEG_BROKER" ]; do
        kill -0 "$pid" 2>/dev/null || fail "the broker does not start: $(tail -n 20 "$work/broker.txt")"
        sleep 0.1
    done
    export THALWEG_BROKER
}

stop_broker() {
    [ -n "$pid" ] || return 0
    kill "$pid" 2>/dev/null || true
    wait "$pid" || true
    pid=
}

# lines <count> <distance> <places>: records as `key:value`. The keys `one-ROUND` and `many-ROUND-NUMBER` stand at the places,
# which are percents of the topic. The key `often` stands after each distance.
lines() {
    awk -v count="$1" -v distance="$2" -v percents="$3" -v rounds="$rounds" -v keys="$keys" 'BEGIN {
        value = sprintf("%01011d", 0)
        places = split(percents, percent, " ")
        for (place = 1; place <= places; place++) place_at[int(count * percent[place] / 100)] = place
        for (n = 0; n < count; n++) {
            printf "%s:%s\n", n % distance == distance - 1 ? "often" : sprintf("key-%09d", n), value
            if (!(n in place_at)) continue
            for (round = 1; round <= rounds; round++) {
                printf "one-%d:x\n", round
                for (key = place_at[n]; key <= keys; key += places) printf "many-%d-%d:x\n", round, key
            }
        }
    }'
}

# files <folder> <condition of find>...: a rewritten file has another inode.
files() { find "$1" -type f "${@:2}" -printf '%i %p\n' | sort; }
segments() { files "$work/data" -name '*.log' -size +100k; }
objects() { files "$work/store" -size +100k; }

await_store() {
    local deadline=$((SECONDS + 1800))
    until [ "$(du --bytes --summarize "$work/store" | cut -f 1)" -ge "$bytes" ] &&
        [ "$(segments | wc -l)" -le 22 ]; do
        [ "$SECONDS" -lt "$deadline" ] || fail "the older half of the topic has not left the disk"
        sleep 1
    done
    # The last upload, and the last run of the key index.
    sleep 15
}

# erase <expected records> <options>...: sets took in seconds, and the numbers of the rewritten files.
erase() {
    local former_segments former_objects
    former_segments=$(segments) former_objects=$(objects)
    took=$(milliseconds quietly erase stored "${@:2}" --yes --wait 30min --output json)
    took=$(calculate "$took / 1000")
    grep -q "\"records\":$1," "$work/output.txt" || fail "expected $1 records: $(cat "$work/output.txt")"
    new_segments=$(comm -13 <(echo "$former_segments") <(segments) | wc -l)
    new_objects=$(comm -13 <(echo "$former_objects") <(objects) | wc -l)
}

row_keys() {
    local round one
    start_broker
    quietly topic create stored --partitions 1 --config remote.storage.enable=true --config "segment.bytes=$segment_bytes" \
        --config "local.retention.bytes=$((bytes / 2))" --config retention.ms=-1
    lines "$records" "$records" '3 8 13 18 23 28 33 38 71 86' | quietly produce stored --key-separator :
    await_store
    comparison "$(grouped "$keys") keys" "one key in $size"
    for round in $(round_numbers); do
        erase 10 --key "one-$round"
        one=("$took" "$new_objects" "$new_segments")
        seq -f "many-$round-%.0f" "$keys" >"$work/keys.txt"
        erase "$keys" --keys-file "$work/keys.txt"
        compare "time until the erasure is complete, s" "$took" "${one[0]}"
        compare "rewritten objects" "$new_objects" "${one[1]}"
        compare "rewritten segments" "$new_segments" "${one[2]}"
    done
    stop_broker
}

# p99_beside <arguments of thalweg>...: sets p99 in ms, for 200 synced records a second while that command runs.
p99_beside() {
    local command
    "$thalweg" "$@" >"$work/beside.txt" 2>&1 &
    command=$!
    run_bench produce --topic live --rate 200 --duration "${load_seconds}s" --warm-up 0s --no-control
    p99=$(calculate "$(field latency_us p99) / 1000")
    kill -0 "$command" 2>/dev/null || remark "\`thalweg $1 $2\` has ended before the producer; use a larger SIZE."
    wait "$command" || fail "thalweg $* has failed: $(cat "$work/beside.txt")"
}

row_latency() {
    local topic during_erasure
    comparison "during an erasure" "during a compaction"
    for _ in $(round_numbers); do
        start_broker
        quietly topic create live --partitions 1
        for topic in erased compacted; do
            quietly topic create "$topic" --partitions 1 --config "segment.bytes=$segment_bytes"
            lines $((records / 5)) 1000 '' | quietly produce "$topic" --key-separator :
        done
        sync -f "$work"
        sleep 5
        p99_beside erase erased --key often --yes --wait 30min
        during_erasure=$p99
        quietly topic alter compacted --config cleanup.policy=compact --yes
        p99_beside topic compact compacted
        compare "p99 of another producer, ms" "$during_erasure" "$p99"
        stop_broker
    done
}

begin_run erasure
trap 'stop_broker; rm -rf "$work"' EXIT
for row in "${rows[@]}"; do "row_$row"; done
print_tables
