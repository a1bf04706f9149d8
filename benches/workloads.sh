#!/usr/bin/env bash
# Runs the workloads of `thalweg bench`, each with a new broker and beside its control.
#
#   benches/workloads.sh                    all rows; takes about five minutes, and 4 GB of disk
#   ROWS=latency benches/workloads.sh       only these rows: throughput, latency, instructions, queues or transactions
#   THALWEG=PATH benches/workloads.sh       this binary instead of a new release build
#   RECORDS=20000 ROUND_MS=200 ROUNDS=1 benches/workloads.sh    less of everything: to see whether it works
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh

require_numbers RECORDS ROUND_MS
select_rows 'throughput latency instructions queues transactions'
# The records of 1 KiB in a round of throughput.
records=${RECORDS:-1000000} round_ms=${ROUND_MS:-1500}
short=(--warm-up "$((round_ms / 3))ms" --duration "${round_ms}ms")

# embedded <workload and options>...
embedded() {
    sync -f "$work"
    run_bench "$@" --embedded --data-dir "$work" --timeout 1min
}

# throughput <name> <workload and options>...
throughput() {
    warm_memory $((records * 1280))
    embedded "${@:2}"
    note "$1" "$(megabytes)" "$(megabytes control)" "$(field share_of_machine)" "$(field broker_cpu_seconds_per_gb)" \
        "$(field client_cpu_seconds_per_gb)"
}

row_throughput() {
    local unsynced=(produce --acks leader --durability replicated --partitions 1 --send-many 256)
    table throughput MB/s "control, MB/s" ratio "broker's CPU, s/GB" "client's CPU, s/GB"
    throughput "produce 1 KiB with default settings: \`acks=all\`, \`synced\`" produce --records "$records"
    throughput "produce 1 KiB, \`acks=leader\`, \`replicated\`" "${unsynced[@]}" --records "$records"
    throughput "the same in batches of 16 KB" "${unsynced[@]}" --records $((records / 2)) --batch-bytes 16384
    throughput "produce 100 B, \`acks=leader\`, \`replicated\`" "${unsynced[@]}" --records $((records * 8)) --record-size 100
    throughput "consume 1 KiB" consume --partitions 1 --records "$records"
}

# latency <name> <workload and options>...
latency() {
    local control=–
    embedded "${@:2}" "${short[@]}"
    [[ $* = *--no-control* ]] || control=$(field control latency_us p50)
    note "$1" "$(field p50)" "$(field p99)" "$(field p999)" "$control"
}

row_latency() {
    table latency "p50, µs" "p99, µs" "p99.9, µs" "control's p50, µs"
    latency "one record at a time, \`synced\`" produce --one-at-a-time --durability synced
    latency "one record at a time, \`replicated\`" produce --one-at-a-time --durability replicated
    latency "from producer to consumer, \`replicated\`" end-to-end --durability replicated
    latency "20 MB/s of 1 KiB, \`replicated\`" produce --rate 19531 --linger 0ms --partitions 1 --durability replicated --no-control
}

row_instructions() {
    if [ "$(uname -m)" != x86_64 ]; then
        remark "The instructions were not counted, because that needs x86-64."
        return
    fi
    table figure result
    note "the broker's instructions for one write of 1 KiB, \`replicated\`" \
        "$(THALWEG=$thalweg TMPDIR=$work python3 -B benches/scale/instructions.py)"
}

row_queues() {
    local write paused="a synced write after a pause" ordered stuck
    stuck="a stuck key of $(grouped $((records * 10))) records"
    embedded queue --only latency,keys,stuck-key --duration "${round_ms}ms" --records $((records / 2)) \
        --stuck-records $((records * 10))
    write=$(field "control: a single synced write, p50" value)
    ordered=$(field "1,000 jobs, 100,000 keys in order" value)
    comparison_with_controls
    compare "a record of one ordered key: p50, µs" "$(field "a record of one key, p50" value)" "a synced write" "$write"
    compare "from the producer to an idle worker: p50, µs" "$(field "from the producer to an idle worker, p50" value)" \
        "$paused" "$(field "control: $paused, p50" value)"
    compare "1,000 jobs and 100,000 keys in order, records/s" "$ordered" "without order" "$(field "control: without order" value)"
    compare "the same beside $stuck" "$(field "keys in order beside $stuck" value)" "without that key" "$ordered"
    table figure result
    note "the scan over that key, s" "$(field "the scan over the stuck key" value)"
    note "the memory that the scan adds, MiB" "$(field "rise of the brokers' memory by that scan" value)"
}

# transactions <name> <brokers>
transactions() {
    embedded transactions --brokers "$2" --duration "$((round_ms * 2 / 3))ms"
    compare "$1: a transaction of ten records: p50, µs" "$(field "a transaction, p50" value)" \
        "a synced write" "$(field "control: a single synced write, p50" value)"
    compare "$1: a commit every 100 ms at full speed, MB/s" "$(field "throughput, a commit every 100 ms" value)" \
        "without transactions" "$(field "control: throughput, no commits" value)"
}

row_transactions() {
    comparison_with_controls
    transactions "one broker" 1
    transactions "three brokers" 3
}

begin_run workloads
trap 'rm -rf "$work"' EXIT
for _ in $(round_numbers); do
    for row in "${rows[@]}"; do "row_$row"; done
done
print_tables
