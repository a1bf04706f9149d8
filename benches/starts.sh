#!/usr/bin/env bash
# Measures the starts of brokers, and their memory and CPU time while they are idle.
#
#   benches/starts.sh                    all rows; takes about three minutes, and 3 GB of disk
#   ROWS='idle many' benches/starts.sh   only these rows
#   THALWEG=PATH benches/starts.sh       this binary instead of a new release build
#   PARTITIONS=100 MB=20 IDLE_SECONDS=1 ROUNDS=1 benches/starts.sh    less of everything: to see whether it works
#
#   idle      a broker without topics
#   many      a broker with 10,000 partitions
#   restart   a kill right after 2,000 MB were written to 100 partitions
#   cluster   three brokers, without topics and with 10,000 partitions
#
# A start lasts from the start of the process until /readyz says yes. A kill is SIGKILL; the page cache survives it, so the next
# start reads from memory.
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

require_numbers PARTITIONS MB IDLE_SECONDS
select_rows 'idle many restart cluster'
partitions=${PARTITIONS:-10000} idle_seconds=${IDLE_SECONDS:-4} written_mb=${MB:-2000}
topic_partitions=$((partitions < 1000 ? partitions : 1000))
topics=$((partitions / topic_partitions))
many=$(grouped $((topics * topic_partitions)))
port=$(free_port) http=$(free_port) pid=''

# Starts no process, so that it can be asked every few milliseconds.
is_ready() {
    local line
    {
        exec 3<>"/dev/tcp/127.0.0.1/$http" && printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && read -r -t 60 line <&3 && exec 3>&-
    } 2>/dev/null && [[ $line == *" 200 "* ]]
}

# Sets `pid`, and `took` to the seconds until the broker was ready.
start_broker() {
    local began=$EPOCHREALTIME deadline=$((SECONDS + 300))
    export THALWEG_BROKER=127.0.0.1:$port
    "$thalweg" serve --data-dir "$work/data" --listen "$THALWEG_BROKER" --http "127.0.0.1:$http" >>"$work/log.txt" 2>&1 &
    pid=$!
    until is_ready; do
        if ! kill -0 "$pid" 2>/dev/null || [ "$SECONDS" -ge "$deadline" ]; then
            fail "the broker does not become ready: $(tail -n 5 "$work/log.txt")"
        fi
        sleep 0.003
    done
    took=$(calculate "$EPOCHREALTIME - $began")
}

# end_broker TERM|KILL
end_broker() {
    [ -z "$pid" ] || { kill "-$1" "$pid" && wait "$pid"; } 2>/dev/null || true
    pid=''
}

# note_restart TERM|KILL <name>
note_restart() {
    end_broker "$1"
    start_broker
    note "$2" "$took"
}

discard_broker() {
    end_broker KILL
    rm -rf "$work/data"
    sync -f "$work"
}

# memory <field of /proc/PID/status>: in MiB.
memory() { awk -v name="$1:" '$1 == name { print $2 / 1024 }' "/proc/$pid/status"; }

# create_topics <options>...
create_topics() {
    local topic
    for topic in $(seq "$topics"); do quietly topic create "t$topic" --partitions "$topic_partitions" --timeout 1min "$@"; done
}

# produce <topic> <partitions> <options>...
produce() { run_bench produce --topic "$1" --partitions "$2" --warm-up 0s --timeout 1min --no-control "${@:3}"; }

row_idle() {
    for _ in $(round_numbers); do
        start_broker
        note "an idle broker: first start, s" "$took"
        sleep 1
        note "an idle broker: resident memory, MiB" "$(memory VmRSS)"
        note "an idle broker: the same without the mapped binary, MiB" "$(memory RssAnon)"
        note "an idle broker: CPU time, % of a core" "$(idle_percents "$idle_seconds" "$pid")"
        discard_broker
    done
}

row_many() {
    local topic
    for _ in $(round_numbers); do
        start_broker
        note "$many partitions: creating them, s" "$(calculate "$(milliseconds create_topics --config durability=replicated) / 1000")"
        for topic in $(seq "$topics"); do
            produce "t$topic" "$topic_partitions" --records $((10 * topic_partitions)) --record-size 256 --spread record
        done
        note "$many partitions: resident memory once all were written to, MiB" "$(memory VmRSS)"
        note_restart KILL "$many partitions: start after a kill, s"
        note_restart TERM "$many partitions: start after a clean stop, s"
        discard_broker
    done
}

row_restart() {
    local durability
    for _ in $(round_numbers); do
        for durability in synced replicated; do
            start_broker
            quietly topic create written --partitions 100 --config "durability=$durability"
            produce written 100 --records $((written_mb * 1000000 / 1024))
            note_restart KILL "\`$durability\`: start after a kill, $(grouped "$written_mb") MB just written to 100 partitions, s"
            discard_broker
        done
    done
}

# note_idle_cluster <name>: the busiest broker is the controller.
note_idle_cluster() {
    for _ in $(round_numbers); do
        note "$1" "$(idle_percents "$idle_seconds" "${thalweg_pids[@]}" | sort -g | tail -n 1)"
    done
}

row_cluster() {
    start_thalweg 3
    export THALWEG_BROKER=$thalweg_address
    sleep "$idle_seconds"
    note_idle_cluster "the busiest of three idle brokers: CPU time, % of a core"
    create_topics --replication-factor 3
    # Followers create their logs after the leaders.
    sleep $((2 * idle_seconds))
    note_idle_cluster "the same with $many partitions of three replicas"
    # An orderly shutdown would move all leaders.
    kill -KILL "${thalweg_pids[@]}"
    stop_thalweg 2>/dev/null
}

begin_run starts
trap 'end_broker KILL; stop_thalweg; rm -rf "$work"' EXIT
table figure result
for row in "${rows[@]}"; do "row_$row"; done
print_tables
