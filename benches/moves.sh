#!/usr/bin/env bash
# Measures moves, backups, restores and the trash on three brokers, each beside its control in the same round.
#
#   benches/moves.sh                 takes about 20 minutes, and 25 GB of disk
#   ROWS=trash benches/moves.sh      only these rows: moves, trash, evening or disks
#   THALWEG=PATH benches/moves.sh    this binary instead of a new release build
#   RECORDS=20000 ROUND_MS=300 TRASH_MB=20 DISK_MB=20 TRASH_TOPICS=10 ROUNDS=1 benches/moves.sh    less of everything: to see whether it works
#
# Rates are MB/s of record values.
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/.."
source benches/shared/run.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

require_numbers DISK_MB RECORDS ROUND_MS TRASH_MB TRASH_TOPICS
select_rows 'moves trash evening disks'
records=${RECORDS:-500000} disk_mb=${DISK_MB:-10000} trash_mb=${TRASH_MB:-10000} trash_topics=${TRASH_TOPICS:-1000}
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
    quietly topic delete plain --purge --yes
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

row_moves() {
    create_topic stored 1
    create_topic live 3
    bench_rate produce --topic stored --warm-up 0s >/dev/null
    for _ in $(round_numbers); do measure_round; done
    quietly topic delete '*' --purge --yes
}

# restore_time <topic>: the milliseconds until the deleted topic is restored, and all its leaders describe their logs.
restore_time() {
    quietly topic delete "$1" --yes
    milliseconds restore_and_describe "$1"
}

restore_and_describe() {
    quietly trash restore "$1"
    quietly topic describe "$1"
}

measure_restores() {
    local result control
    quietly topic create small --partitions 1 --replication-factor 1
    quietly topic create large --partitions 100 --replication-factor 1 --config durability=replicated
    run_bench produce "${workload[@]}" --topic large --partitions 100 --records $((trash_mb * 1000000 / 1024)) --warm-up 0s
    sync -f "$work"
    for _ in $(round_numbers); do
        control=$(restore_time small)
        result=$(restore_time large)
        compare "restoring $(grouped "$trash_mb") MB in 100 partitions from the trash, ms" "$result" "an empty partition" "$control"
    done
    quietly topic delete '*' --purge --yes
}

measure_beside_trash() {
    local names produced consumed result beside
    beside="beside $(grouped "$trash_topics") deleted topics, MB/s"
    mapfile -t names < <(seq -f deleted-%g "$trash_topics")
    for _ in $(round_numbers); do
        produced=$(bench_rate produce)
        consumed=$(bench_rate consume)
        quietly topic create "${names[@]}" --partitions 1 --timeout 1min
        quietly topic delete 'deleted-*' --yes --timeout 1min
        result=$(bench_rate produce)
        compare "producing $beside" "$result" "with an empty trash" "$produced"
        result=$(bench_rate consume)
        compare "consuming $beside" "$result" "with an empty trash" "$consumed"
        quietly trash purge '*' --yes --timeout 1min
    done
}

row_trash() {
    measure_restores
    measure_beside_trash
}

# The balancer spreads a topic that is wholly on broker 1. At its own pace, that takes longer than the measurement.
measure_evening() {
    local result control
    quietly cluster move uneven --to 1 --wait
    quietly cluster move uneven --unpin
    sync -f "$work"
    control=$(live_p99)
    quietly cluster set balance=on
    result=$(live_p99)
    quietly cluster moves --wait
    quietly cluster set balance=off
    compare "p99 of 5 MB/s while the balancer evens out, ms" "$result" "without moves" "$control"
}

# metric_mb <name> <broker>...: the sum of all its series on these brokers, in MB.
metric_mb() {
    local name=$1 number
    shift
    for number; do curl --silent --fail --noproxy '*' "http://${thalweg_http_addresses[number]}/metrics"; done |
        awk -v name="$name" '$1 == name || index($1, name "{") == 1 { sum += $NF } END { print sum / 1e6 }'
}

measure_fourth_broker() {
    local number topic count copied gained
    for number in $(seq 16); do
        topic=part-$number count=$((number % 4 ? 10 : records / 10))
        quietly topic create "$topic" --partitions 1 --replication-factor 3 --config durability=replicated
        run_bench produce "${workload[@]}" --topic "$topic" --partitions 1 --records "$count" --warm-up 0s
    done
    copied=$(metric_mb thalweg_replicated_bytes_total 1 2 3)
    thalweg_addresses[4]=127.0.0.1:$(free_port)
    thalweg_http_addresses[4]=127.0.0.1:$(free_port)
    start_thalweg_broker 4
    quietly cluster set balance=on
    quietly cluster moves --wait
    gained=$(metric_mb thalweg_log_directory_log_bytes 4)
    compare "a fourth broker for 4 large and 12 small partitions, MB" "$gained" "the mean" \
        "$(calculate "$(metric_mb thalweg_log_directory_log_bytes 1 2 3 4) / 4")"
    compare "the balancer's copies for it, MB" \
        "$(calculate "$(metric_mb thalweg_replicated_bytes_total 1 2 3 4) - $copied")" "its bytes" "$gained"
    quietly topic delete '*' --purge --yes
    quietly cluster retire 4
    quietly cluster set balance=off
}

row_evening() {
    create_topic live 3
    quietly topic create uneven --partitions 6 --replication-factor 1 --config durability=replicated
    run_bench produce "${workload[@]}" --topic uneven --partitions 6 --records $((2 * records)) --warm-up 0s
    for _ in $(round_numbers); do measure_evening; done
    quietly topic delete '*' --purge --yes
    measure_fourth_broker
}

# longest_write <milliseconds>: the longest wait of a synced write to the topic `large`, in milliseconds.
longest_write() {
    run_bench produce --record-size 1024 --no-control --topic large --rate 1000 --linger 0ms --warm-up 0s --duration "$1ms"
    calculate "$(field max) / 1000"
}

move_large() { quietly cluster move-disk large:0 --on 5 --to "$work/thalweg-$1"; }

measure_disk_move() {
    local took duration result control mover
    took=$(milliseconds move_large 6)
    duration=$((2 * ${took%.*} + 3000))
    rm -f "$work/moved"
    (sleep 1 && move_large 5 && touch "$work/moved") >/dev/null &
    mover=$!
    result=$(longest_write "$duration")
    [ -e "$work/moved" ] || fail "the move has outlasted the writes"
    wait "$mover"
    control=$(longest_write "$duration")
    compare "the longest write while its $(grouped "$disk_mb") MB change the disk, ms" "$result" "without a move" "$control"
}

# A further broker has two folders, and the only replica.
row_disks() {
    thalweg_addresses[5]=127.0.0.1:$(free_port)
    thalweg_http_addresses[5]=127.0.0.1:$(free_port)
    thalweg_options=(--node-id 5 --data-dir "$work/thalweg-6")
    start_thalweg_broker 5
    quietly topic create large --partitions 1 --replication-factor 1
    quietly cluster move large --to 5 --wait
    move_large 5
    run_bench produce --record-size 1024 --no-control --topic large --records $((disk_mb * 1000000 / 1024)) --warm-up 0s
    for _ in $(round_numbers); do measure_disk_move; done
    quietly topic delete '*' --purge --yes
}

begin_run moves
trap 'touch "$work/enough"; stop_thalweg; rm -rf "$work"' EXIT
start_thalweg 3
export THALWEG_BROKER=$thalweg_address
quietly cluster set balance=off
comparison_with_controls
for row in "${rows[@]}"; do "row_$row"; done
print_tables
