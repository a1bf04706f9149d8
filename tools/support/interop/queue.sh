#!/usr/bin/env bash
# Has five kinds of workers share one ordered queue, while brokers and workers are killed in turn and a partition moves.
# Each key must be finished in order, and each record must be accepted or a dead letter. The workers are the share consumers of
# Java, librdkafka and franz-go, `thalweg work`, and a loop of curl.
#
#   tools/support/interop/queue.sh                                10 kills of a broker and 10 of a worker
#   KILLS=3 WORKERS='java curl' tools/support/interop/queue.sh
#   THALWEG=PATH tools/support/interop/queue.sh                   this binary instead of a new build
#
# Needs Java, Maven, Go, Python and a C compiler. queue/judge.py describes the records and the checks. The deliveries and the
# output of the brokers and the workers are left in target/queue-kills/.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source benches/peers/thalweg-broker.sh
source tools/support/interop/kills.sh
source tools/support/interop/queue/workers.sh

name=queue
kills=${KILLS:-10}
read -r -a workers <<<"${WORKERS:-java librdkafka franz-go thalweg curl}"
results=$PWD/target/queue-kills
thalweg=${THALWEG:-target/debug/thalweg}
partitions=3 keys=60 backlog_max=600 attempts_max=5 deadline_seconds=120
producer_pid=''
declare -A pid_of

end() {
    local pid
    for pid in "${pid_of[@]}" $producer_pid; do kill_now "$pid"; done
    stop_thalweg
    cp "$work"/thalweg-?.txt "$results/" 2>/dev/null || true
    rm -rf "$work"
}

# await <what is expected> <command>...: until the command succeeds. No client may end meanwhile.
await() {
    local worker deadline=$((SECONDS + deadline_seconds))
    until "${@:2}"; do
        for worker in "${workers[@]}"; do
            kill -0 "${pid_of[$worker]}" 2>/dev/null || fail "the worker $worker ended by itself"
        done
        [ -z "$producer_pid" ] || kill -0 "$producer_pid" 2>/dev/null || fail "the producer ended by itself"
        [ "$SECONDS" -lt "$deadline" ] || fail "expected within $deadline_seconds s: $1"
        sleep 0.2
    done
}

# feed: prints two records of each key every second, so that the second record always has to wait for the first. Pauses while
# the workers are far behind.
feed() {
    local number=0 key plan delivered
    while [ -e "$work/feeding" ] && sleep 1; do
        delivered=$(cut -d ' ' -f 4 "$results/deliveries.txt" | sort -u | wc -l)
        [ $((number * keys - delivered)) -lt "$backlog_max" ] || continue
        for _ in 1 2; do
            for ((key = 0; key < keys; key++)); do
                case $((RANDOM % 100)) in
                    0) plan=r ;;
                    1 | 2) plan=x ;;
                    [3-9]) plan=ra ;;
                    *) plan=a ;;
                esac
                printf '{"partition":%d,"key":"%d","value":"%d:%d:%d:%s"}\n' $((key % partitions)) "$key" \
                    $((key % partitions)) "$key" "$number" "$plan"
            done
            number=$((number + 1))
        done
    done
}

start_producer() {
    touch "$work/feeding"
    "$thalweg" produce jobs --format json --keep-partitions --timeout "${deadline_seconds}s" < <(feed) \
        >"$results/producer.txt" 2>&1 &
    producer_pid=$!
}

stop_producer() {
    rm "$work/feeding"
    wait "$producer_pid" || fail "the producer has not stored all records"
    producer_pid=''
}

# All workers append to one file, each line with one write.
start_worker() {
    ("become_${1/-/_}") >>"$results/deliveries.txt" 2>>"$results/$1.txt" </dev/null &
    pid_of[$1]=$!
}

# has_partitions <count> <pattern of workers> <line>: whether these workers have got records of so many partitions from this line on.
has_partitions() {
    local found
    found=$(tail -n "+$3" "$results/deliveries.txt" | awk -F '[ :]' -v workers="^($2)$" '$2 ~ workers && !seen[$4]++' | wc -l)
    [ "$found" -ge "$1" ]
}

# await_progress <occasion>. The coordinator spreads the share consumers over the leaders, so only together they get all partitions.
await_progress() {
    local worker consumers='' line=$(($(wc -l <"$results/deliveries.txt") + 1))
    for worker in "${workers[@]}"; do
        if [[ $worker = thalweg || $worker = curl ]]; then
            await "$worker gets records of all partitions $1" has_partitions "$partitions" "$worker" "$line"
        else
            await "$worker gets records $1" has_partitions 1 "$worker" "$line"
            consumers+=${consumers:+|}$worker
        fi
    done
    [ -z "$consumers" ] ||
        await "the share consumers get records of all partitions $1" has_partitions "$partitions" "$consumers" "$line"
}

# Every third round kills the queue's coordinator, and the other rounds kill the leader of a partition.
kill_round() {
    local broker role worker=${workers[($1 - 1) % ${#workers[@]}]}
    if [ $(($1 % 3)) = 0 ]; then
        broker=$(leader_of __consumer_offsets 0) role="the coordinator"
    else
        broker=$(leader_of jobs $((($1 - $1 / 3) % partitions))) role="a leader"
    fi
    kill_now "${thalweg_pids[broker - 1]}"
    await_progress "without broker $broker"
    start_thalweg_broker "$broker"
    kill_now "${pid_of[$worker]}"
    start_worker "$worker"
    await_progress "after the kill of $worker"
    echo "  broker $broker ($role) and the worker $worker were killed ($1 of $kills), $SECONDS s"
}

# The partition leaves its leader, and so gets at least one new replica.
move_partition() {
    local others
    others=$(seq 4 | grep -vx "$(leader_of jobs 0)" | paste -sd ,)
    "$thalweg" cluster move jobs:0 --to "$others" --wait --wait-max "${deadline_seconds}s" >"$results/move.txt" 2>&1 ||
        fail "the move has not ended"
    await_progress "after the move"
    echo "  partition 0 has moved to the brokers $others"
}

is_finished() {
    "$thalweg" group describe jobs --output json | python3 -c 'import json, sys; sys.exit(json.load(sys.stdin)["lag_records"] != 0)'
}

[[ $kills =~ ^[1-9][0-9]*$ ]] || refuse "KILLS is \"$kills\"; expected a whole number above 0"
for worker in "${workers[@]}"; do
    declare -F "become_${worker/-/_}" >/dev/null ||
        refuse "WORKERS names \"$worker\"; allowed are java, librdkafka, franz-go, thalweg and curl"
done
[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg

rm -rf "$results"
mkdir -p "$results"
work=$(mktemp -d "$results/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
for worker in "${workers[@]}"; do build_client "$worker" "$sources"; done

# With a single shard, its leader is the queue's coordinator. A quarantine would delay each broker that is killed again.
thalweg_options=(--set groups.offsets_partitions=1 --set initial_balance=off --set quarantine_ms=100)
# The fourth broker makes room for the move.
start_thalweg 4
export THALWEG_BROKER=$thalweg_address
{
    "$thalweg" topic create jobs --partitions "$partitions" --replication-factor 3
    "$thalweg" queue create jobs --topic jobs --ordered --lock 4s --backoff 20ms --attempts "$attempts_max"
} >/dev/null
: >"$results/deliveries.txt"
for worker in "${workers[@]}"; do start_worker "$worker"; done
start_producer
await_progress "at the start"
for round in $(seq "$kills"); do
    kill_round "$round"
    [ "$round" != $(((kills + 1) / 2)) ] || move_partition
done
stop_producer
await "the queue finishes all records" is_finished

"$thalweg" consume jobs >"$results/records.txt"
"$thalweg" consume dlq.jobs --format '%T %v %h' >"$results/letters.txt"
python3 -B tools/support/interop/queue/judge.py "$results" "$attempts_max" || fail "the judge has found the faults above"
echo "queue: passed ($SECONDS s)"
