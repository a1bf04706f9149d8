#!/usr/bin/env bash
# Measures moves, backups and restores on three brokers, each beside its control in the same round.
#
#   benches/moves.sh                 takes about two minutes, and 5 GB of disk
#   THALWEG=PATH benches/moves.sh    this binary instead of a new release build
#   RECORDS=20000 ROUND_MS=300 ROUNDS=1 benches/moves.sh    less of everything: to see whether it works
#
# Rates are MB/s of record values.
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/.."
source benches/shared/run.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

require_numbers RECORDS ROUND_MS
records=${RECORDS:-500000}
workload=(--record-size 1024 --durability replicated --no-control)

# bench_rate <workload and options>...
bench_rate() {
    run_bench "$@" "${workload[@]}" --records "$records" --partitions 4
    megabytes
}

# command_rate <arguments>...: the rate at which this command handles the topic `stored`.
command_rate() {
    local took
    sync -f "$work"
    took=$(milliseconds quietly "$@")
    calculate "$records * 1.024 / $took"
}

create_topic() { quietly topic create "$1" --partitions 4 --replication-factor "$2" --config durability=replicated; }

# In milliseconds.
live_p99() {
    run_bench produce "${workload[@]}" --topic live --rate 5000 --linger 0ms --duration "${ROUND_MS:-3000}ms"
    calculate "$(field p99) / 1000"
}

# The p99 of live traffic while the topic `stored` moves from broker to broker.
live_p99_during_moves() {
    local broker=1 mover
    rm -f "$work/enough"
    until [ -e "$work/enough" ]; do
        broker=$((3 - broker))
        quietly cluster move stored --to "$broker" --wait
    done >/dev/null &
    mover=$!
    live_p99
    touch "$work/enough"
    wait "$mover"
}

measure_round() {
    local result control
    create_topic plain 2
    control=$(bench_rate produce --topic plain)
    quietly topic delete plain --yes
    quietly cluster move stored --to 1 --wait
    result=$(command_rate cluster move stored --to 2 --wait)
    compare "a move, MB/s" "$result" "producing to two replicas" "$control"

    quietly cluster move stored --to 1 --wait
    control=$(live_p99)
    result=$(live_p99_during_moves)
    compare "p99 of 5 MB/s during moves, ms" "$result" "without moves" "$control"
    quietly cluster move stored --to 1 --wait
    quietly cluster set replica_catch_up_bytes_per_second_max=50MiB
    result=$(live_p99_during_moves)
    compare "the same with a throttle of 50 MiB/s" "$result" "without moves" "$control"
    quietly cluster set --reset replica_catch_up_bytes_per_second_max

    control=$(bench_rate consume)
    result=$(command_rate backup create "$work/backup" --topic stored)
    compare "a backup, MB/s" "$result" consuming "$control"
    result=$(command_rate backup restore "$work/backup" --data-dir "$work/restored")
    compare "a restore, MB/s" "$result" consuming "$control"
    rm -rf "$work/backup" "$work/restored"
}

begin_run moves
trap 'touch "$work/enough"; stop_thalweg; rm -rf "$work"' EXIT
start_thalweg 3
export THALWEG_BROKER=$thalweg_address
quietly cluster set balance=off
create_topic stored 1
create_topic live 3
bench_rate produce --topic stored --warm-up 0s >/dev/null
comparison_with_controls
for _ in $(round_numbers); do measure_round; done
print_tables
