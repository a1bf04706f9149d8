#!/usr/bin/env bash
# Measures synced writes to 1,000 partitions and to 8 in turn: latency at 20 MB/s, the same on a slow disk, and the peak rate.
#
#   benches/partitions.sh                 takes about three minutes, and 11 GB of disk; the slow disk needs root
#   THALWEG=PATH benches/partitions.sh    this binary instead of a new release build
#   ROWS=latency benches/partitions.sh    only these rows: latency, slow_disk or peak
#   IOPS=1000 benches/partitions.sh       the slow disk's operations a second, instead of 3,000
#   LATENCY_SECONDS=2 PEAK_SECONDS=1 ROUNDS=1 benches/partitions.sh    less of everything: to see whether it works
#
# Each run has a new broker. Records have 1 KiB, and each goes to another partition. Latency counts from the time at which a
# record was due until its acknowledgement.
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh
source benches/partitions/slow-disk.sh

require_numbers IOPS LATENCY_SECONDS PEAK_SECONDS
select_rows 'latency slow_disk peak'
iops=${IOPS:-3000} latency_seconds=${LATENCY_SECONDS:-5} peak_seconds=${PEAK_SECONDS:-3}
at_rate=(--rate 20000 --duration "${latency_seconds}s")
# The figures of the last runs, by the name of the figure and the number of partitions.
declare -A measured

# produce <folder> <partitions> <options>...
produce() {
    sync -f "$1"
    run_bench produce --embedded --data-dir "$1" --partitions "$2" --durability synced --record-size 1024 --spread record \
        --timeout 60s --no-control "${@:3}"
}

# keep_figures <partitions>: from the last report.
keep_figures() {
    measured[p50/$1]=$(calculate "$(field p50) / 1000") measured[p99/$1]=$(calculate "$(field p99) / 1000")
    measured[rate/$1]=$(megabytes) measured[cpu/$1]=$(field broker_cpu_seconds_per_gb)
}

# compare_figure <name of the row> <name of the figure>
compare_figure() { compare "$1" "${measured[$2/1000]}" "${measured[$2/8]}"; }

# measure_latency <name> <folder> <wrapper>...
measure_latency() {
    local partitions
    for partitions in 8 1000; do
        "${@:3}" produce "$2" "$partitions" "${at_rate[@]}"
        keep_figures "$partitions"
    done
    compare_figure "$1: p50, ms" p50
    compare_figure "$1: p99, ms" p99
    compare_figure "$1: achieved, MB/s" rate
}

row_latency() { measure_latency "20 MB/s" "$work"; }

row_slow_disk() {
    [ -z "$slow_disk" ] || measure_latency "the same with $(grouped "$iops") disk operations a second" "$slow_disk" throttled
}

row_peak() {
    local partitions
    for partitions in 8 1000; do
        warm_memory $((peak_seconds * 500 << 20))
        produce "$work" "$partitions" --duration "${peak_seconds}s"
        keep_figures "$partitions"
    done
    compare_figure "peak rate, MB/s" rate
    compare_figure "broker's CPU time at the peak, s/GB" cpu
}

begin_run partitions
trap 'remove_slow_disk; rm -rf "$work"' EXIT
# The broker keeps 1 GiB free, and preallocates its files. Its journal takes at most an eighth of the free space.
if [[ ${rows[*]} = *slow_disk* ]] && ! create_slow_disk "$iops" $((6000 + 50 * latency_seconds)); then
    remark "The rows of the slow disk are left out: $missing."
fi
comparison "1,000 partitions" "8 partitions"
for _ in $(round_numbers); do
    for row in "${rows[@]}"; do "row_$row"; done
done
print_tables
