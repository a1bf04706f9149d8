# The clients, which run one round of the current row. To be sourced.
#
# Each creates the topic, warms itself up, measures, deletes the topic, and prints one line about the measured part:
#
#   <records a second> <records> <brokers' CPU seconds> <client's CPU seconds> [<p50> <p99> <p99.9 in microseconds>]
#
# The workload `transact` counts transactions instead of records.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

build_clients() {
    local program libraries=()
    javac -nowarn -proc:none -cp "$kafka_jars/*" -d "$work/classes" benches/peers/Workload.java
    [ "$clients" = same ] || return 0
    if [ -n "${TLS:-}" ]; then
        librdkafka+=-tls libraries=(-lssl -lcrypto)
        build_librdkafka "$librdkafka" --enable-ssl --disable-zstd
    else
        build_librdkafka "$librdkafka"
    fi
    for program in workload production; do
        cc -O2 "-I$librdkafka/src" -o "$work/$program" "benches/peers/$program.c" "$librdkafka/src/librdkafka.a" \
            "${libraries[@]}" -lm -lz -ldl -lpthread -lrt
    done
}

# drive kafka|thalweg
drive() {
    local address=$kafka_address pids=${kafka_pids[*]} flushes=${flushed/ours/no} settings
    [ "$1" = kafka ] || address=$thalweg_address pids=${thalweg_pids[*]} flushes=${flushed/ours/yes}
    settings=("$kind" "size=$size" "records=$count" "rate=$count" "batch=$batch" "flushed=$flushes"
        "partitions=$partitions" "millis=$round_ms" "address=$address" "pids=$pids")
    case $clients/$1/$client in
        own/thalweg/*) thalweg_client ;;
        own/* | */java) java_client "${settings[@]}" ;;
        *) "$work/workload" "${settings[@]}" ;;
    esac
}

# The JVM has its default compilers, so that the client is as fast as in a service.
java_client() {
    java -Xmx1G -Xms1G -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$work/classes:$kafka_jars/*" Workload "$@"
}

thalweg_client() {
    local options durability=replicated first all share latencies=
    [ "$flushed" = no ] || durability=synced
    case $kind in
        produce) options=(produce --records "$count" --duration "${round_ms}ms" --batch-bytes "$batch") ;;
        consume) options=(consume --records "$count" --batch-bytes "$batch") ;;
        ack) options=(produce --one-at-a-time --duration "${round_ms}ms") ;;
        read) options=(end-to-end --duration "${round_ms}ms") ;;
        rate) options=(produce --rate "$count" --linger 0ms --spread record --duration "${round_ms}ms") ;;
    esac
    first=$(ticks "${thalweg_pids[0]}") all=$(ticks "${thalweg_pids[@]}")
    "$thalweg" bench "${options[@]}" --broker "$thalweg_address" --http "$thalweg_http" --partitions "$partitions" \
        --record-size "$size" --durability "$durability" --no-control --data-dir "$work" --output json \
        >"$work/report.json" || return
    [ "$(field errors)" = 0 ] || { cat "$work/report.json" >&2; return 1; }
    # The report has the CPU time of the first broker. That broker's share of the whole run gives the time of all brokers.
    first=$(($(ticks "${thalweg_pids[0]}") - first)) all=$(($(ticks "${thalweg_pids[@]}") - all))
    share=$(calculate "($first > 0 ? $first / $all : 1)")
    [[ $kind =~ produce|consume ]] || latencies="$(field p50) $(field p99) $(field p999)"
    echo "$(field records_per_second) $(field records) $(calculate "$(cpu_seconds broker) / $share")" \
        "$(cpu_seconds client) $latencies"
}

# field <name>: the first number of this name in the report of `thalweg bench`.
field() {
    grep -o "\"$1\":[0-9.e+-]*" "$work/report.json" | sed -n '1s/.*://p'
}

# cpu_seconds broker|client
cpu_seconds() {
    calculate "$(field "$1_cpu_seconds_per_gb") * $(field records) * $size / 1e9"
}

# ticks <process ids>...: their CPU time, user and system.
ticks() {
    local pid
    for pid; do cat "/proc/$pid/stat"; done | awk '{ sub(/.*\) /, ""); sum += $12 + $13 } END { print sum }'
}
