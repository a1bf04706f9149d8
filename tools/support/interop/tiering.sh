#!/usr/bin/env bash
# Has three brokers take ten times what their disks may hold, in transactions, while they are killed in turn and a partition
# moves. The store is SeaweedFS. Then Java's client, librdkafka, franz-go and `thalweg consume` must each read exactly the
# committed records, from the beginning.
#
#   tools/support/interop/tiering.sh                              10 kills, and disks of 40 MiB
#   KILLS=3 DISK_MIB=200 READERS='java thalweg' tools/support/interop/tiering.sh
#   THALWEG=PATH tools/support/interop/tiering.sh                 this binary instead of a new build
#
# The disks are folders, which are measured all the time. Needs Java, Maven, Go, Python, curl and a C compiler. The lists of
# records, the measurements and the output of brokers and clients are left in target/tiering-kills/.
# shellcheck disable=SC2154 # the sourced files set the variables of Java
set -euo pipefail
cd "$(dirname "$0")/../../.."
[ -n "${THALWEG_TEST_S3_URL:-}" ] || exec scripts/seaweedfs.sh tools/support/interop/tiering.sh
source benches/peers/thalweg-broker.sh
source tools/support/interop/kills.sh

name=tiering sources=tools/support/interop/tiering
kills=${KILLS:-10} disk_mib=${DISK_MIB:-40}
read -r -a readers <<<"${READERS:-java librdkafka franz-go thalweg}"
results=$PWD/target/tiering-kills
thalweg=${THALWEG:-target/debug/thalweg}
partitions=3 record_kib=8 deadline_seconds=180
writer_pid='' meter_pid=''

end() {
    local pid
    for pid in $writer_pid $meter_pid; do kill_now "$pid"; done
    stop_thalweg
    cp "$work"/thalweg-?.txt "$results/" 2>/dev/null || true
    rm -rf "$work"
}

# await <what is expected> <command>...: until the command succeeds. The writer may not end meanwhile.
await() {
    local deadline=$((SECONDS + deadline_seconds))
    until "${@:2}"; do
        kill -0 "$writer_pid" 2>/dev/null || fail "the writer ended by itself"
        [ "$SECONDS" -lt "$deadline" ] || fail "expected within $deadline_seconds s: $1"
        sleep 0.2
    done
}

# Prints the KiB on each disk, again and again. Gives the writer a permit for one more round while each running broker uses
# less than 3/8 of its disk: a broker that returns holds its old segments and the new segments at once.
measure_disks() {
    local broker used has_room
    while sleep 0.1; do
        has_room=true
        for broker in 1 2 3; do
            # Files may vanish while du counts them.
            read -r used _ < <(du -sk "$work/thalweg-$broker" 2>/dev/null)
            echo "$SECONDS $broker $used"
            [ -e "$work/down-$broker" ] || [ "$used" -lt $((disk_mib * 1024 * 3 / 8)) ] || has_room=false
        done
        if $has_room; then : >"$work/permit"; fi
    done
}

committed() { wc -l <"$results/committed.txt"; }

has_committed() { [ "$(committed)" -ge "$1" ]; }

is_healthy() { "$thalweg" cluster check >"$results/check.txt" 2>&1; }

controller() { "$thalweg" cluster status --output json | python3 -c 'import json, sys; print(json.load(sys.stdin)["controller"])'; }

# Every third round kills the controller, which writes the catalogs, and the other rounds kill the leader of a partition.
kill_round() {
    local broker role
    await "the cluster is healthy" is_healthy
    if [ $(($1 % 3)) = 0 ]; then
        broker=$(controller) role="the controller"
    else
        broker=$(leader_of history $((($1 - $1 / 3) % partitions))) role="a leader"
    fi
    touch "$work/down-$broker"
    kill_now "${thalweg_pids[broker - 1]}"
    # More records than one round commits.
    await "transactions commit without broker $broker" has_committed $(($(committed) + 300))
    start_thalweg_broker "$broker"
    rm "$work/down-$broker"
    echo "  broker $broker ($role) was killed ($1 of $kills); $(($(committed) * record_kib / 1024)) MiB are committed, $SECONDS s"
}

# The partition leaves its leader, and returns to that broker as a new replica, which then leads.
move_partition() {
    local leader others brokers
    await "the cluster is healthy" is_healthy
    leader=$(leader_of history 0)
    others=$(seq 3 | grep -vx "$leader" | paste -sd ,)
    for brokers in "$others" "$leader,$others"; do
        "$thalweg" cluster move history:0 --to "$brokers" --yes --wait --wait-max "${deadline_seconds}s" \
            >>"$results/move.txt" 2>&1 || fail "the move has not ended"
    done
    echo "  partition 0 has left broker $leader and returned"
}

# Each of these functions prints the partition, the offset and the value of each committed record.

read_java() { timeout "$deadline_seconds" "${kafka_java[@]}" -cp "$work/classes:$kafka_jars/*" Reader "$thalweg_address" history; }

read_librdkafka() { timeout "$deadline_seconds" "$work/librdkafka" "$thalweg_address" history "$partitions"; }

read_franz_go() { timeout "$deadline_seconds" "$work/franz-go" "$thalweg_address" history "$partitions"; }

read_thalweg() { timeout "$deadline_seconds" "$thalweg" consume history --format '%p %o %v'; }

# Replaces each value with its checksum.
digest() {
    python3 -u -c '
import sys, zlib
for line in sys.stdin.buffer:
    partition, offset, value = line.split(b" ", 2)
    sys.stdout.write(f"{int(partition)} {int(offset)} {zlib.crc32(value):08x}\n")'
}

# Groups the lines by partition, and keeps the order in which they were read.
by_partition() { sort -s -n -k 1,1; }

check_reader() {
    local began=$SECONDS
    "read_${1/-/_}" 2>"$results/$1.log" | digest | by_partition >"$results/$1.txt" || fail "the reader $1 has failed"
    cmp -s "$results/expected.txt" "$results/$1.txt" || fail "$1.txt differs from expected.txt"
    echo "  $1 has read exactly the committed records, in $((SECONDS - began)) s"
}

[[ $kills =~ ^[1-9][0-9]*$ ]] || refuse "KILLS is \"$kills\"; expected a whole number above 0"
[[ $disk_mib =~ ^[1-9][0-9]*$ && $disk_mib -ge 32 ]] || refuse "DISK_MIB is \"$disk_mib\"; expected a whole number from 32 on"
for reader in "${readers[@]}"; do
    declare -F "read_${reader/-/_}" >/dev/null ||
        refuse "READERS names \"$reader\"; allowed are java, librdkafka, franz-go and thalweg"
done
[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg

rm -rf "$results"
mkdir -p "$results"
work=$(mktemp -d "$results/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
# The writer is a Java program, too.
for client in $(printf '%s\n' java "${readers[@]}" | sort -u); do build_client "$client" "$sources"; done

for setting in "tiering.url=$THALWEG_TEST_S3_URL" "tiering.endpoint=$THALWEG_TEST_S3_ENDPOINT" \
    "tiering.credentials_file=$THALWEG_TEST_S3_CREDENTIALS_FILE" tiering.upload_delay_ms=400ms tiering.interval_ms=400ms \
    tiering.sweep_delay_ms=10s storage.retention_check_interval_ms=200ms storage.journal_bytes_max=2MiB \
    topic_defaults.preallocate=false groups.offsets_partitions=1 initial_balance=off quarantine_ms=0; do
    thalweg_options+=(--set "$setting")
done
# A broker would take these variables for settings.
unset "${!THALWEG_TEST_S3_@}"
start_thalweg 3
export THALWEG_BROKER=$thalweg_address
"$thalweg" topic create history --partitions "$partitions" --replication-factor 3 --config remote.storage.enable=true \
    --config segment.bytes=1MiB --config local.retention.bytes=1 >/dev/null

measure_disks >"$results/disks.txt" &
meter_pid=$!
: >"$results/committed.txt"
mkfifo "$work/committed"
digest <"$work/committed" >"$results/committed.txt" &
digest_pid=$!
"${kafka_java[@]}" -cp "$work/classes:$kafka_jars/*" Writer "$thalweg_address" history "$record_kib" "$work" \
    >"$work/committed" 2>"$results/writer.log" &
writer_pid=$!

records=$((10 * disk_mib * 1024 / record_kib))
for round in $(seq "$kills"); do
    await "the writer goes on" has_committed $((records * round / (kills + 1)))
    kill_round "$round"
    [ "$round" != $(((kills + 1) / 2)) ] || move_partition
done
await "the writer goes on" has_committed "$records"
touch "$work/enough"
wait "$writer_pid" || fail "the writer has failed"
writer_pid=''
wait "$digest_pid"
sort -n -k 1,1 -k 2,2 "$results/committed.txt" >"$results/expected.txt"
grep '^aborted' "$results/writer.log" | sed 's/^/  the writer has /' || fail "the writer has aborted no transaction"

for reader in "${readers[@]}"; do check_reader "$reader"; done
"$thalweg" remote verify history --records >"$results/verify.txt" 2>&1 || fail "the store has damaged objects"

peak_kib=$(awk '$3 > peak { peak = $3 } END { print peak }' "$results/disks.txt")
kill -0 "$meter_pid" || fail "the disks were not measured until the end"
echo "  $(($(committed) * record_kib / 1024)) MiB are committed; the fullest disk had $((peak_kib / 1024)) of $disk_mib MiB"
[ "$peak_kib" -le $((disk_mib * 1024)) ] || fail "a disk has held too much"
echo "tiering: passed ($SECONDS s)"
