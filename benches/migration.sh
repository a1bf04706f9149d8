#!/usr/bin/env bash
# Measures `thalweg migrate` from one broker of Kafka to one broker of ours.
#
#   benches/migration.sh                          the first three rows; takes about three minutes, 3 GB of disk and 4 GB of memory
#   ROWS='delay idle' benches/migration.sh        only these rows
#   THALWEG=PATH benches/migration.sh             this binary instead of a new release build
#   MIB=100 LENGTH=2 ROUNDS=1 benches/migration.sh    less of everything: to see whether it works
#
#   backlog      12 partitions with lz4, in turn with MirrorMaker 2: rate, the copier's CPU time, and its peak memory
#   delay        the time from a send to a consumer of the mirror while 10 MB/s arrive, against a consumer of the source
#   promotion    100 partitions that have caught up
#   idle         the copier's CPU time for 10,000 idle partitions
#
# A backlog is measured from its first copied record on, which leaves out the start of MirrorMaker's JVM. Needs Java, Maven and curl.
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/.."
source benches/shared/run.sh
source tools/support/interop/dump-tool/kafka.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

require_numbers MIB LENGTH
select_rows 'backlog delay promotion' idle
mib=${MIB:-1500} length=${LENGTH:-5}
copier='' kafka_address=''
kafka_settings+=(offsets.topic.num.partitions=1)
unset THALWEG_FROM_CONFIG THALWEG_FROM_TOKEN_FILE

# workload <step of Workload.java> <arguments>...
workload() {
    java -Xmx1G -XX:+UseSerialGC -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$work/classes:$kafka_jars/*" Workload \
        "$kafka_address" "${thalweg_address:-}" "$@"
}

# Sets `migrate` to the command for one topic, and starts an empty broker.
start_target() {
    start_thalweg 1
    migrate=("$thalweg" migrate --from "$kafka_address" --broker "$thalweg_address" --topic "$1")
}

start_copier() {
    "${migrate[@]}" >"$work/copier.txt" 2>&1 &
    copier=$!
}

stop() {
    [ -z "$copier" ] || { kill "$copier" && wait "$copier"; } 2>/dev/null || true
    copier=''
    stop_thalweg
}

# The sample's settings, with those that a user would add for speed.
write_mirror_maker_settings() {
    sed "s/kafka-1:9092/$kafka_address/; s/thalweg-1:9092/$thalweg_address/" config/mirror-maker.properties
    printf '%s\n' 'topics = backlog' "tasks.max = $(nproc)" 'thalweg.producer.compression.type = lz4' \
        'thalweg.producer.batch.size = 262144' 'thalweg.producer.linger.ms = 20' 'offset.lag.max = 100000' \
        'offset.storage.partitions = 1' 'status.storage.partitions = 1' 'plugin.discovery = service_load'
}

row_backlog() {
    local ours theirs
    workload fill backlog 12 "$mib"
    comparison "\`thalweg migrate\`" "MirrorMaker 2"
    for _ in $(round_numbers); do
        start_target backlog
        sync -f "$work"
        read -r -a ours < <(workload copy "$work/copier.txt" "${migrate[@]}") || fail "$(cat "$work/copier.txt")"
        stop
        start_target backlog
        write_mirror_maker_settings >"$work/mirror-maker.properties"
        sync -f "$work"
        read -r -a theirs < <(workload copy "$work/copier.txt" java -Xmx1G -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
            -cp "$kafka_jars/*" org.apache.kafka.connect.mirror.MirrorMaker "$work/mirror-maker.properties") ||
            fail "$(tail -n 20 "$work/copier.txt")"
        stop
        compare "copying a backlog, MB/s" "${ours[0]}" "${theirs[0]}"
        compare "the copier's CPU time for a GB, ms" "${ours[1]}" "${theirs[1]}"
        compare "the copier's peak memory, MiB" "${ours[2]}" "${theirs[2]}"
    done
}

row_delay() {
    local delays
    start_target live
    start_copier
    workload follow "$length" "${ROUNDS:-3}" >"$work/delays.txt" || fail "$(cat "$work/copier.txt")"
    stop
    comparison "at the mirror" "at the source"
    while read -r -a delays; do
        compare "from a send to a consumer at 10 MB/s: p50, ms" "${delays[0]}" "${delays[2]}"
        compare "from a send to a consumer at 10 MB/s: p99, ms" "${delays[1]}" "${delays[3]}"
    done <"$work/delays.txt"
}

row_promotion() {
    workload fill wide 100 10
    table figure result
    for _ in $(round_numbers); do
        start_target wide
        quietly "${migrate[@]:1}" --once
        start_copier
        note "promoting 100 partitions, ms" \
            "$(milliseconds quietly migrate promote wide --yes --from "$kafka_address" --broker "$thalweg_address")"
        stop
    done
}

row_idle() {
    local topic
    for topic in $(seq 10); do workload fill "idle-$topic" 1000 1; done
    start_target 'idle-.*'
    quietly "${migrate[@]:1}" --once
    start_copier
    # The copier first compares the last batch of each partition.
    sleep $((4 * length))
    table figure result
    for _ in $(round_numbers); do
        note "the copier's CPU time for 10,000 idle partitions, % of a core" "$(idle_percents "$length" "$copier")"
    done
    stop
}

fetch_kafka || fail "did not run: $missing"
begin_run migration
trap 'stop || true; stop_kafka; rm -rf "$work"' EXIT

# The workload waits until Kafka answers.
start_kafka_broker 1 "$(free_port)" 1
javac -d "$work/classes" -cp "$kafka_jars/*" benches/migration/Workload.java
for row in "${rows[@]}"; do "row_$row"; done
remark "The source and MirrorMaker are those of Kafka $kafka_version."
print_tables
