#!/usr/bin/env bash
# Measures `thalweg export` from one broker into a folder, with Avro records of 20 fields.
#
#   benches/tables.sh                                     five million records; takes about seven minutes, and 4 GB of disk
#   ROWS='topics commits' benches/tables.sh               only these rows
#   THALWEG=PATH THALWEG_EXPORT=PATH benches/tables.sh    these programs instead of a new release build
#   RECORDS=50000 COMMITS=100 ROUNDS=1 benches/tables.sh  less of everything: to see whether it works
#
#   backlog   six partitions, in turn with Iceberg's sink for Kafka Connect: rate, CPU time, peak memory, and the files' size
#   topics    the peak memory if 100 topics share the records
#   commits   the current data files after COMMITS (10,000) commits of a few records each
#
# The exporter is measured from its start to its end. tables/OrderConverter.java times the sink without its start and its last
# commit. Needs Java, Maven, Python and curl.
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/.."
source benches/shared/run.sh
source tools/support/interop/dump-tool/kafka.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

require_numbers RECORDS COMMITS
select_rows 'backlog topics commits'
records=${RECORDS:-5000000} commits=${COMMITS:-10000}
exporter=${THALWEG_EXPORT:-target/release/thalweg-export}
schema=$PWD/benches/tables/order.avsc
running=()

stop() {
    local pid
    for pid in "${running[@]}"; do { kill -KILL "$pid" && wait "$pid"; } 2>/dev/null || true; done
    running=()
}

# await <description> <condition>...: fails if a running program ends first.
await() {
    local pid deadline=$((SECONDS + 900))
    until "${@:2}"; do
        [ "$SECONDS" -lt "$deadline" ] || fail "waited in vain until $1"
        for pid in "${running[@]}"; do
            kill -0 "$pid" 2>/dev/null || fail "a program has ended before $1: $(tail -n 20 "$work/program.txt")"
        done
        sleep 0.5
    done
}

# Sets `orders` to the command of Orders.java, up to its number of records.
prepare_orders() {
    quietly schema add orders-value "$schema" --output json
    orders=(java -Xmx1G -XX:+UseSerialGC "${java_options[@]}" Orders "$THALWEG_BROKER" "$schema"
        "$(sed -E 's/.*"id":([0-9]+).*/\1/' "$work/output.txt")")
}

# fill <partitions> <topics>...
fill() {
    quietly topic create "${@:2}" --partitions "$1"
    "${orders[@]}" "$records" 0 "${@:2}"
}

# sum <field>: over the JSON documents of the input.
sum() { python3 -c 'import json, sys; print(sum(json.loads(line)[sys.argv[1]] for line in sys.stdin))' "$1"; }

# megabytes_in <folder>
megabytes_in() { find "$1" -name '*.parquet' -printf '%s\n' | awk '{ sum += $1 } END { print sum / 1e6 }'; }

empty_lake() {
    rm -rf "$work/lake"
    mkdir "$work/lake"
    sync -f "$work"
}

# export_all <topics>...: sets `ours` to the rows a second, the CPU seconds for a million rows, the peak MiB and the table's MB.
export_all() {
    local seconds cpu_seconds mebibytes
    empty_lake
    python3 -c '
import resource, subprocess, sys, time
began = time.monotonic()
subprocess.run(sys.argv[2:], stdout=open(sys.argv[1], "w"), check=True)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(time.monotonic() - began, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)' \
        "$work/added.json" "$exporter" run "$@" --to "file://$work/lake" --output json >"$work/usage.txt"
    [ "$(sum rows <"$work/added.json") $(sum undecoded <"$work/added.json")" = "$records 0" ] ||
        fail "expected $records decoded rows: $(cat "$work/added.json")"
    read -r seconds cpu_seconds mebibytes <"$work/usage.txt"
    ours=("$(calculate "$records / $seconds")" "$(calculate "$cpu_seconds * 1e6 / $records")" "$mebibytes"
        "$(calculate "$(table_status "$@" | sum bytes) / 1e6")")
}

table_status() { "$exporter" status "$@" --to "file://$work/lake" --output json; }

# Connect's defaults, with larger polls. An idle task notices a commit only when it flushes its offsets.
worker_settings() {
    cat <<END
bootstrap.servers = $THALWEG_BROKER
listeners = http://127.0.0.1:$(free_port)
plugin.discovery = service_load
offset.storage.file.filename = $work/offsets
offset.flush.interval.ms = 2000
key.converter = org.apache.kafka.connect.converters.ByteArrayConverter
value.converter = OrderConverter
value.converter.schema.file = $schema
value.converter.records = $records
consumer.max.poll.records = 10000
END
}

# sink_settings <round>: the exporter's codec, a task for each core, and no files with checksums.
sink_settings() {
    cat <<END
name = sink-$1
connector.class = org.apache.iceberg.connect.IcebergSinkConnector
tasks.max = $(nproc)
topics = orders
iceberg.tables = topics.orders
iceberg.tables.auto-create-enabled = true
iceberg.tables.auto-create-props.write.parquet.compression-codec = zstd
iceberg.tables.auto-create-props.write.parquet.compression-level = 1
iceberg.catalog.type = hadoop
iceberg.catalog.warehouse = file://$work/lake
iceberg.hadoop.fs.file.impl = org.apache.hadoop.fs.RawLocalFileSystem
iceberg.control.topic = control-$1
iceberg.control.commit.interval-ms = 15000
END
}

sink_has_all_rows() {
    ! grep -qs 'Task is being killed' "$work/program.txt" || fail "the sink has failed: $(head -n 30 "$work/program.txt")"
    grep -qsE "\"total-records\" ?: ?\"$records\"" "$work"/lake/topics/orders/metadata/v*.metadata.json
}

# run_sink <round>: sets `theirs` like `ours`.
run_sink() {
    local measured seconds cpu_seconds
    quietly topic create "control-$1" --partitions 1
    worker_settings >"$work/worker.properties"
    sink_settings "$1" >"$work/sink.properties"
    empty_lake
    # The heap of Kafka's script.
    java -Xms256M -Xmx2G "${java_options[@]}" org.apache.kafka.connect.cli.ConnectStandalone \
        "$work/worker.properties" "$work/sink.properties" >"$work/program.txt" 2>&1 &
    running=($!)
    await "the sink has committed all rows" sink_has_all_rows
    read -r _ measured seconds cpu_seconds < <(grep '^measured ' "$work/program.txt")
    theirs=("$(calculate "$measured / $seconds")" "$(calculate "$cpu_seconds * 1e6 / $measured")"
        "$(awk '/^VmHWM/ { print $2 / 1024 }' "/proc/${running[0]}/status")" "$(megabytes_in "$work/lake")")
    stop
}

row_backlog() {
    local round
    fill 6 orders
    comparison "\`thalweg export\`" "Iceberg's sink"
    for round in $(round_numbers); do
        run_sink "$round"
        export_all orders
        compare "rows a second" "${ours[0]}" "${theirs[0]}"
        compare "CPU time for a million rows, s" "${ours[1]}" "${theirs[1]}"
        compare "peak memory, MiB" "${ours[2]}" "${theirs[2]}"
        compare "data files, MB" "${ours[3]}" "${theirs[3]}"
    done
    remark "The sink is that of Iceberg $iceberg_version, in Connect $kafka_version."
}

row_topics() {
    local topics=(orders-{1..100})
    fill 1 "${topics[@]}"
    table figure result
    for _ in $(round_numbers); do
        export_all "${topics[@]}"
        note "peak memory with 100 topics, MiB" "${ours[2]}"
    done
}

has_all_commits() { [ "$(wc -l <"$work/added.json")" -ge "$commits" ]; }

row_commits() {
    quietly topic create trickle --partitions 1
    empty_lake
    : >"$work/added.json"
    "$exporter" run trickle --to "file://$work/lake" --follow --interval 1ms --output json >"$work/added.json" 2>"$work/program.txt" &
    running=($!)
    "${orders[@]}" $((commits * 1000000)) 3 trickle &
    running+=($!)
    await "the table has $commits commits" has_all_commits
    stop
    table figure result
    note "current data files after $(grouped "$commits") small commits" "$(table_status trickle | sum files)"
}

# The sink needs a class that Kafka 4.4 no longer has.
KAFKA_VERSION=4.3.2 fetch_kafka || fail "did not run: $missing"
sink_jars=$PWD/target/bench-tables/jars
fetch_jars benches/tables/pom.xml "$sink_jars" || fail "did not run: $missing"
iceberg_version=$(sed -n 's|.*<iceberg.version>\(.*\)</iceberg.version>.*|\1|p' benches/tables/pom.xml)
[ -n "${THALWEG_EXPORT:-}" ] || cargo build --quiet --release --package thalweg-export
# A broker would take it for a setting.
unset THALWEG_EXPORT
begin_run tables
trap 'stop; stop_thalweg; cp "$work/program.txt" "$results/" 2>/dev/null || true; rm -rf "$work"' EXIT

class_path="$work/classes:$sink_jars/*:$kafka_jars/*"
java_options=(--enable-native-access=ALL-UNNAMED -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$class_path")
javac -proc:none -d "$work/classes" -cp "$class_path" benches/tables/*.java
mkdir -p "$work/classes/META-INF/services"
echo OrderConverter >"$work/classes/META-INF/services/org.apache.kafka.connect.storage.Converter"
start_thalweg 1
export THALWEG_BROKER=$thalweg_address
prepare_orders
for row in "${rows[@]}"; do "row_$row"; done
print_tables
