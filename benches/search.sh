#!/usr/bin/env bash
# Measures a search by key against a full scan, both with a cold cache, and producing with the key index on and off in turn.
#
#   benches/search.sh                 a topic of 10 GiB; takes about ten minutes, and 11 GiB of disk
#   THALWEG=PATH benches/search.sh    this binary instead of a new release build
#   SIZE=64MiB ROUNDS=1 benches/search.sh    less of everything: to see whether it works
#
# Records have 1 KiB and distinct keys, in PARTITIONS partitions (4). A round of producing writes a fifth of SIZE.
# A search by key has one hit, and reads its whole batch of up to 1 MiB.
# Times include the start of the client. The table has the median of the rounds for each figure, its control and their ratio.
set -euo pipefail
export LC_ALL=C.UTF-8
cd "$(dirname "$0")/.."

size=${SIZE:-10GiB} rounds=${ROUNDS:-5} partitions=${PARTITIONS:-4}
records=$(($(numfmt --from=auto "${size%B}") / 1024))
[ -n "${THALWEG:-}" ] || cargo build --quiet --release --package thalweg
thalweg=${THALWEG:-target/release/thalweg}
mkdir -p target/bench-search
work=$(mktemp -d "$PWD/target/bench-search/run-XXXXXX")
pid=
trap 'stop_broker; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

fail() {
    echo "$1" >&2
    exit 1
}

quietly() { "$thalweg" "$@" >"$work/output.txt" 2>"$work/errors.txt" || fail "$(cat "$work/errors.txt")"; }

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

# cold_search <expected hits> <options>...: sets milliseconds, counted_bytes and read_from_disk.
cold_search() {
    local began before end
    # The kernel keeps the pages that a process has mapped, so each search gets a new broker.
    start_broker 0 10s
    quietly find stored --key none --until 0
    sync -f "$work"
    find "$work/data" -type f -exec dd if={} iflag=nocache count=0 status=none \;
    before=$(disk_bytes) began=$(date +%s%N)
    quietly find stored "${@:2}" --bytes-max 1024GiB --no-groups --output json
    milliseconds=$(awk "BEGIN { print ($(date +%s%N) - $began) / 1e6 }") read_from_disk=$(($(disk_bytes) - before))
    end=$(tail -n 1 "$work/output.txt")
    [[ $end == *'"complete":true'* && $end == *"\"hits\":$1,"* ]] || fail "expected a complete search with $1 hits: $end"
    counted_bytes=$(grep -o '"read_bytes":[0-9]*' <<<"$end" | cut -d : -f 2)
    [ "$read_from_disk" -gt 0 ] || fail "the search has read nothing from a disk; $work must not be in memory"
    stop_broker
}

# produce_rate <rate of the indexer>: sets rate, in MB/s. With a short interval, the indexer works during the whole run.
produce_rate() {
    local began
    rm -rf "$work/data"
    start_broker "$1" 100ms
    quietly topic create live --partitions "$partitions"
    sync -f "$work"
    began=$(date +%s%N)
    quietly produce live --key-separator : --file "$work/lines.txt"
    rate=$(awk "BEGIN { print $((records / 5)) * 1024 * 1000 / ($(date +%s%N) - $began) }")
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

# note <name> <figure> <control>
note() { printf '%s\t%s\t%s\t%s\n' "$1" "$2" "$3" "$(awk "BEGIN { print $2 / $3 }")" | tee -a "$work/rounds.txt" >&2; }

# median <name> <column>
median() {
    awk -F '\t' -v name="$1" -v column="$2" '$1 == name { print $column }' "$work/rounds.txt" |
        sort -g | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'
}

measure_searches() {
    local round scan
    start_broker 16GiB 200ms
    quietly topic create stored --partitions "$partitions"
    lines "$records" | quietly produce stored --key-separator :
    await_indexes
    stop_broker
    for round in $(seq "$rounds"); do
        # A header that no record has is the cheapest condition that needs a scan.
        cold_search 0 --header absent=1
        scan=("$milliseconds" "$counted_bytes" "$read_from_disk")
        cold_search 1 --key "$(printf 'key-%09d' $((records * round / (rounds + 1))))"
        note "scan, ms; control: a key (goal: 100)" "${scan[0]}" "$milliseconds"
        note "scan, bytes that the broker counts; control: a key (goal: 5,000)" "${scan[1]}" "$counted_bytes"
        note "scan, bytes from the disk; control: a key" "${scan[2]}" "$read_from_disk"
    done
}

measure_producing() {
    local round setting
    local -A rates
    rm -rf "$work/data"
    lines $((records / 5)) >"$work/lines.txt"
    for round in $(seq "$rounds"); do
        # The order alternates, so that a machine that gets slower favours neither side.
        for setting in $( ((round % 2)) && echo 0 64MiB || echo 64MiB 0); do
            produce_rate "$setting"
            rates[$setting]=$rate
        done
        note "producing with the index, MB/s; control: without (goal: 0.97)" "${rates[64MiB]}" "${rates[0]}"
    done
}

measure_searches
measure_producing
printf '\n| figure | result | control | ratio |\n|---|--:|--:|--:|\n'
cut -f 1 "$work/rounds.txt" | awk '!seen[$0]++' | while read -r name; do
    printf '| %s | %.0f | %.0f | %.2f |\n' "$name" "$(median "$name" 2)" "$(median "$name" 3)" "$(median "$name" 4)"
done
echo "$size in $partitions partitions, $(nproc) cores, kernel $(uname -r), load $(cut -d ' ' -f 1 /proc/loadavg)"
