#!/usr/bin/env bash
# Measures moves, backups and restores on three brokers, each beside its control in the same round.
#
#   benches/moves.sh                 takes about three minutes, and 5 GB of disk
#   THALWEG=PATH benches/moves.sh    this binary instead of a new release build
#   RECORDS=20000 ROUNDS=1 benches/moves.sh    less of everything: to see whether it works
#
# Rates are MB/s of record values. The table has the median of the rounds for each figure, its control and their ratio.
set -euo pipefail
export LC_ALL=C.UTF-8
cd "$(dirname "$0")/.."
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh
source benches/peers/ratios.sh

records=${RECORDS:-500000}
[ -n "${THALWEG:-}" ] || cargo build --quiet --release --package thalweg
thalweg=${THALWEG:-target/release/thalweg}
mkdir -p target/bench-moves
work=$(mktemp -d "$PWD/target/bench-moves/run-XXXXXX")
trap 'touch "$work/enough"; stop_thalweg; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

quietly() { "$thalweg" "$@" >"$work/output.txt" 2>&1 || { cat "$work/output.txt" >&2; exit 1; }; }

# figure <field> <workload and options>...: the first value of this field in the result of `thalweg bench`.
figure() {
    "$thalweg" bench "${@:2}" --record-size 1024 --durability replicated --no-control --output json |
        grep -o "\"$1\": *[0-9.]*" | sed -n '1s/.*: *//p'
}

# bench_rate <workload and options>...
bench_rate() { figure bytes_per_second "$@" --records "$records" --partitions 4 | awk '{ print $1 / 1e6 }'; }

# command_rate <arguments>...: the rate at which this command handles the topic `stored`.
command_rate() {
    local began
    sync -f "$work"
    began=$(date +%s%N)
    quietly "$@"
    awk "BEGIN { print $records * 1024 * 1000 / ($(date +%s%N) - $began) }"
}

create_topic() { quietly topic create "$1" --partitions 4 --replication-factor "$2" --config durability=replicated; }

live_p99() { figure p99 produce --topic live --rate 5000 --linger 0ms --duration 5s; }

# The p99 of live traffic while the topic `stored` moves from broker to broker.
live_p99_during_moves() {
    local broker=1 mover
    rm -f "$work/enough"
    until [ -e "$work/enough" ]; do
        broker=$((3 - broker))
        quietly cluster move stored --to "$broker" --wait
    done &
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
    note "move, MB/s; control: producing to two replicas" "$result" "$control"

    quietly cluster move stored --to 1 --wait
    control=$(live_p99)
    result=$(live_p99_during_moves)
    note "p99 of 5 MB/s during moves, µs; control: without moves" "$result" "$control"
    quietly cluster move stored --to 1 --wait
    quietly cluster set replica_catch_up_bytes_per_second_max=50MiB
    result=$(live_p99_during_moves)
    note "the same with a throttle of 50 MiB/s" "$result" "$control"
    quietly cluster set --reset replica_catch_up_bytes_per_second_max

    control=$(bench_rate consume)
    result=$(command_rate backup create "$work/backup" --topic stored)
    note "backup, MB/s; control: \`bench consume\`" "$result" "$control"
    result=$(command_rate backup restore "$work/backup" --data-dir "$work/restored")
    note "restore, MB/s; the same control" "$result" "$control"
    rm -rf "$work/backup" "$work/restored"
}

start_thalweg 3
export THALWEG_BROKER=$thalweg_address
quietly cluster set balance=off
create_topic stored 1
create_topic live 3
bench_rate produce --topic stored --warm-up 0s >/dev/null
for _ in $(seq "${ROUNDS:-3}"); do
    measure_round
done

print_ratios result control 0
