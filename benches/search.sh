#!/usr/bin/env bash
# Measures a search by key against a full scan, both with a cold cache, and producing with the key index on and off in turn.
#
#   benches/search.sh                 a topic of 10 GiB; takes about three minutes, and 11 GiB of disk
#   THALWEG=PATH benches/search.sh    this binary instead of a new release build
#   SIZE=64MiB ROUNDS=1 benches/search.sh    less of everything: to see whether it works
#
# Records have 1 KiB and distinct keys, in PARTITIONS partitions (4). A round of producing writes a tenth of SIZE.
# A search by key has one hit, and reads its whole batch of up to 1 MiB.
# Times include the start of the client.
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh

require_numbers PARTITIONS
size=${SIZE:-10GiB} rounds=${ROUNDS:-3} partitions=${PARTITIONS:-4}
records=$(($(numfmt --from=auto "${size%B}") / 1024))
pid=

# start_broker <rate of the indexer> <its interval>: sets pid, metrics and THALWEG_BROKER.
start_broker() {
    : >"$work/broker.txt"
    "$thalweg" serve --data-dir "$work/data" --listen 127.0.0.1:0 --http 127.0.0.1:0 \
        --set "storage.key_index_bytes_per_second=$1" --set "storage.key_index_interval_ms=$2" >>"$work/broker.txt" 2>&1 &
    pid=$!
    for _ in $(seq 1200); do
        metrics=$(grep -o -m 1 'http://[0-9.:]*/metrics' "$work/broker.txt") && break
        kill -0 "$pid" 2>/dev/null || break
        sleep 0.1
    done
    [ -n "$metrics" ] || fail "the broker does not start: $(tail -n 20 "$work/broker.txt")"
    THALWEG_BROKER=$(sed -n 's/.* listens on \([0-9.:]*\).*/\1/p' "$work/broker.txt")
    export THALWEG_BROKER
}

stop_broker() {
    [ -n "$pid" ] || return 0
    kill "$pid" 2>/dev/null || true
    wait "$pid" || true
    pid=
}

# lines <count>: records as `key:value`.
lines() { awk -v count="$1" 'BEGIN { value = sprintf("%01011d", 0); for (n = 0; n < count; n++) printf "key-%09d:%s\n", n, value }'; }

indexed_bytes() {
    curl --silent --fail --noproxy '*' "$metrics" | awk '/^thalweg_key_index_read_bytes_total/ { printf "%.0f", $NF }'
}

# Waits until the indexer has read nothing for three seconds.
await_indexes() {
    local before=-1 now
    until now=$(indexed_bytes) && [ "$now" = "$before" ]; do
        kill -0 "$pid" 2>/dev/null || fail "the broker has ended: $(tail -n 20 "$work/broker.txt")"
        before=$now
        sleep 3
    done
}

# The bytes that the broker has read from the disk, including those that the kernel has read ahead.
disk_bytes() { awk '/^read_bytes/ { print $2 }' "/proc/$pid/io"; }

# cold_search <expected hits> <options>...: sets took in milliseconds, and counted and read_from_disk in MB.
cold_search() {
    local before end
    # The kernel keeps the pages that a process has mapped, so each search gets a new broker.
    start_broker 0 10s
    quietly find stored --key none --until 0
    sync -f "$work"
    find "$work/data" -type f -exec dd if={} iflag=nocache count=0 status=none \;
    before=$(disk_bytes)
    took=$(milliseconds quietly find stored "${@:2}" --bytes-max 1024GiB --no-groups --output json)
    read_from_disk=$(calculate "($(disk_bytes) - $before) / 1e6")
    end=$(tail -n 1 "$work/output.txt")
    [[ $end == *'"complete":true'* && $end == *"\"hits\":$1,"* ]] || fail "expected a complete search with $1 hits: $end"
    counted=$(calculate "$(grep -o '"read_bytes":[0-9]*' <<<"$end" | cut -d : -f 2) / 1e6")
    [ "$read_from_disk" != 0 ] || fail "the search has read nothing from a disk; $work must not be in memory"
    stop_broker
}

# produce_rate <rate of the indexer>: sets rate, in MB/s. With a short interval, the indexer works during the whole run.
produce_rate() {
    rm -rf "$work/data"
    start_broker "$1" 100ms
    quietly topic create live --partitions "$partitions"
    sync -f "$work"
    took=$(milliseconds quietly produce live --key-separator : --file "$work/lines.txt")
    rate=$(calculate "$((records / 10)) * 1.024 / $took")
    [ "$1" = 0 ] || await_first_run
    stop_broker
}

await_first_run() {
    for _ in $(seq 50); do
        [ "$(indexed_bytes)" = 0 ] || return 0
        sleep 0.1
    done
    fail "the indexer has read nothing; use a larger SIZE"
}

measure_searches() {
    local round scan
    start_broker 16GiB 200ms
    quietly topic create stored --partitions "$partitions"
    lines "$records" | quietly produce stored --key-separator :
    await_indexes
    stop_broker
    comparison "full scan of $size" "by key"
    for round in $(seq "$rounds"); do
        # A header that no record has is the cheapest condition that needs a scan.
        cold_search 0 --header absent=1
        scan=("$took" "$counted" "$read_from_disk")
        cold_search 1 --key "$(printf 'key-%09d' $((records * round / (rounds + 1))))"
        compare "time with the start of the client, ms" "${scan[0]}" "$took"
        compare "read by the broker, MB" "${scan[1]}" "$counted"
        compare "read from the disk, with the kernel's readahead, MB" "${scan[2]}" "$read_from_disk"
    done
}

measure_producing() {
    local round setting
    local -A rates
    rm -rf "$work/data"
    lines $((records / 10)) >"$work/lines.txt"
    comparison result "without the index"
    for round in $(seq "$rounds"); do
        # The order alternates, so that a machine that gets slower favours neither side.
        for setting in $( ((round % 2)) && echo 0 64MiB || echo 64MiB 0); do
            produce_rate "$setting"
            rates[$setting]=$rate
        done
        compare "producing with the key index, MB/s" "${rates[64MiB]}" "${rates[0]}"
    done
}

begin_run search
trap 'stop_broker; rm -rf "$work"' EXIT
measure_searches
measure_producing
print_tables
