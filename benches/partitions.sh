#!/usr/bin/env bash
# Measures synced writes to 1,000 partitions and to 8 in turn: latency at 20 MB/s, the same on a slow disk, and the peak rate.
#
#   benches/partitions.sh                 takes about five minutes, and 11 GB of disk; the slow disk needs root
#   THALWEG=PATH benches/partitions.sh    this binary instead of a new release build
#   ROWS=latency benches/partitions.sh    the rows whose names match: latency, slow-disk, peak
#   IOPS=1000 benches/partitions.sh       the slow disk's operations a second, instead of 3,000
#   LATENCY_SECONDS=2 PEAK_SECONDS=1 ROUNDS=1 benches/partitions.sh    less of everything: to see whether it works
#
# Each run has a new broker. Records have 1 KiB, and each goes to another partition. Latency counts from the time at which a
# record was due until its acknowledgement. The table has the median of the rounds for both figures and for their ratio.
set -euo pipefail
export LC_ALL=C.UTF-8
cd "$(dirname "$0")/.."
source benches/peers/ratios.sh
source benches/partitions/slow-disk.sh

for setting in ROUNDS IOPS LATENCY_SECONDS PEAK_SECONDS; do
    [[ ${!setting:-1} =~ ^[1-9][0-9]*$ ]] ||
        { echo "bench-partitions: $setting is \"${!setting}\"; expected a whole number above 0" >&2; exit 2; }
done
iops=${IOPS:-3000} latency_seconds=${LATENCY_SECONDS:-15} peak_seconds=${PEAK_SECONDS:-4}
at_rate=(--rate 20000 --duration "${latency_seconds}s")
missing=''

is_selected() { [[ $1 =~ ${ROWS:-.} ]]; }
is_selected latency || is_selected slow-disk || is_selected peak ||
    { echo "bench-partitions: no row has a name like $ROWS; there are latency, slow-disk and peak" >&2; exit 2; }

[ -n "${THALWEG:-}" ] || cargo build --quiet --release --package thalweg
thalweg=${THALWEG:-target/release/thalweg}
mkdir -p target/bench-partitions
work=$(mktemp -d "$PWD/target/bench-partitions/run-XXXXXX")
trap 'remove_slow_disk; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

# field <partitions> <name> <divisor>: the first value of this field in the last result with so many partitions.
field() { grep -o "\"$2\": *[0-9.]*" "$work/$1.json" | awk -F : -v divisor="$3" 'NR == 1 { print $2 / divisor }'; }

# compare <name> <field> <divisor>
compare() { note "$1" "$(field 1000 "$2" "$3")" "$(field 8 "$2" "$3")"; }

# produce command|throttled <folder> <partitions> <options>...
produce() {
    sync -f "$2"
    "$1" "$thalweg" bench produce --embedded --data-dir "$2" --partitions "$3" --durability synced --record-size 1024 \
        --spread record --timeout 60s --no-control --output json "${@:4}" >"$work/$3.json"
    [ "$(field "$3" errors 1)" = 0 ] || { cat "$work/$3.json" >&2; exit 1; }
}

# compare_latency <name>
compare_latency() {
    compare "$1: p50, ms" p50 1000
    compare "$1: p99, ms" p99 1000
    compare "$1: achieved, MB/s" bytes_per_second 1000000
}

measure_latency() {
    produce command "$work" 8 "${at_rate[@]}"
    produce command "$work" 1000 "${at_rate[@]}"
    compare_latency "20 MB/s"
}

measure_slow_disk() {
    local partitions before began writes=() name="20 MB/s, disk with $iops operations/s"
    for partitions in 8 1000; do
        before=$(slow_disk_writes) began=$EPOCHREALTIME
        produce throttled "$slow_disk" "$partitions" "${at_rate[@]}"
        writes[partitions]=$(awk "BEGIN { print ($(slow_disk_writes) - $before) / ($EPOCHREALTIME - $began) }")
    done
    compare_latency "$name"
    note "$name: writes/s, with the broker's start" "${writes[1000]}" "${writes[8]}"
}

measure_peak() {
    local partitions
    for partitions in 8 1000; do
        # A virtual machine gets memory that was just in use faster than new memory, which would favour the second run.
        dd if=/dev/zero of="$work/warm" bs=1M count=2000 status=none
        rm "$work/warm"
        produce command "$work" "$partitions" --duration "${peak_seconds}s"
    done
    compare "peak: rate, MB/s" bytes_per_second 1000000
    compare "peak: broker's CPU time, s/GB" broker_cpu_seconds_per_gb 1
}

# The broker keeps 1 GiB free, and preallocates its files. Its journal takes at most an eighth of the free space.
if is_selected slow-disk; then create_slow_disk "$iops" $((6000 + 50 * latency_seconds)) || true; fi
for _ in $(seq "${ROUNDS:-3}"); do
    if is_selected latency; then measure_latency; fi
    if [ -n "$slow_disk" ]; then measure_slow_disk; fi
    if is_selected peak; then measure_peak; fi
done

[ ! -e "$work/rounds.txt" ] || print_ratios "1,000 partitions" "8 partitions" 1
[ -z "$missing" ] || printf '\nThe rows of the disk with %s operations a second are left out: %s.\n' "$iops" "$missing"
