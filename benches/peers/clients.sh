# The clients, which run one round of the current row. To be sourced.
#
# Each creates the topic, warms itself up, measures, deletes the topic, and prints one line about the measured part:
#
#   <records a second> <records> <brokers' CPU seconds> <client's CPU seconds> [<p50> <p99> <p99.9 in microseconds>]
#
# The workload `transact` counts transactions instead of records. With several groups, each delivery counts as a record.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

build_java_client() { javac -nowarn -proc:none -cp "$kafka_jars/*" -d "$work/classes" benches/peers/Workload.java; }

build_c_clients() {
    local program library libraries=()
    if [ -n "${TLS:-}" ]; then
        librdkafka+=-tls
        build_librdkafka "$librdkafka" --enable-ssl --disable-zstd
    else
        build_librdkafka "$librdkafka"
    fi
    # The libraries depend on the options, and on the headers that were installed when librdkafka was built.
    for library in -lzstd -lssl -lcrypto; do
        if grep -q -e "$library" "$librdkafka/Makefile.config"; then libraries+=("$library"); fi
    done
    for program in workload production; do
        cc -std=gnu23 -O2 "-I$librdkafka/src" -o "$work/$program" "benches/peers/$program.c" "$librdkafka/src/librdkafka.a" \
            "${libraries[@]}" -lm -lz -ldl -lpthread -lrt
    done
}

# within_deadline <command>...: ends with 124 if the command takes too long. The command stays in the foreground, so that an
# interrupt from the terminal reaches it.
within_deadline() { timeout --foreground --kill-after 10 "$deadline_seconds" "${at_client[@]}" "$@"; }

# drive <side>
drive() {
    local settings=("$kind" "size=$size" "records=$count" "rate=$count" "batch=$batch" "flushed=$(flushes "$1")"
        "partitions=$partitions" "workers=$workers" "fetch=$fetch" "millis=$round_ms" "address=${address_of[$1]}"
        "pids=${pids_of[$1]}" "topic=${topic:-bench}" "groups=$groups")
    case $clients/${product_of[$1]}/$client in
        own/thalweg/*) if [ "$kind" = queue ]; then thalweg_workers "$1"; else thalweg_client "$1"; fi ;;
        own/nats/*) within_deadline "$nats_programs/workload" "${settings[@]}" ;;
        own/kafka/* | */java) java_client "${settings[@]}" ;;
        *) within_deadline "$work/workload" "${settings[@]}" ;;
    esac
}

# The JVM has its default compilers, so that the client is as fast as in a service.
java_client() {
    [ -z "${missing:-}" ] || { echo "Kafka's Java client is missing: $missing" >&2; return 1; }
    within_deadline java -Xmx1G -Xms1G -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$work/classes:$kafka_jars/*" \
        Workload "$@"
}

# thalweg_client <side>: the client comes from the same binary as the side's brokers.
thalweg_client() {
    local options pids durability=replicated first all share latencies=
    read -r -a pids <<<"${pids_of[$1]}"
    [ "$flushed" = no ] || durability=synced
    case $kind in
        produce) options=(produce --records "$count" --duration "${round_ms}ms" --batch-bytes "$batch") ;;
        consume) options=(consume --records "$count" --batch-bytes "$batch") ;;
        ack) options=(produce --one-at-a-time --duration "${round_ms}ms") ;;
        read) options=(end-to-end --duration "${round_ms}ms") ;;
        rate) options=(produce --rate "$count" --linger 0ms --spread record --duration "${round_ms}ms") ;;
    esac
    first=$(ticks "${pids[0]}") all=$(ticks "${pids[@]}")
    within_deadline "${binary_of[$1]}" bench "${options[@]}" --broker "${address_of[$1]}" --http "${http_of[$1]%% *}" \
        --partitions "$partitions" --record-size "$size" --durability "$durability" --no-control --data-dir "$work" \
        --output json >"$work/report.json" || return
    if [ "$(field errors)" != 0 ]; then
        cat "$work/report.json" >&2
        echo "the report has $(field errors) errors" >&2
        return 1
    fi
    # The report has the CPU time of the first broker. That broker's share of the whole run gives the time of all brokers.
    first=$(($(ticks "${pids[0]}") - first)) all=$(($(ticks "${pids[@]}") - all))
    share=$(calculate "($first > 0 ? $first / $all : 1)")
    [[ $kind =~ produce|consume ]] || latencies="$(field p50) $(field p99) $(field p999)"
    echo "$(field records_per_second) $(field records) $(calculate "$(cpu_seconds broker) / $share")" \
        "$(cpu_seconds client) $latencies"
}

# thalweg_workers <side>: the report has the four figures in the order of the line. Its CPU time is that of the first broker.
thalweg_workers() {
    within_deadline "${binary_of[$1]}" bench queue --only workers --workers "$workers" --jobs "$fetch" --records "$count" \
        --duration "${round_ms}ms" --broker "${address_of[$1]}" --http "${http_of[$1]%% *}" --partitions "$partitions" \
        --record-size "$size" --data-dir "$work" --output json >"$work/report.json" || return
    grep -o '"value":[0-9.e+-]*' "$work/report.json" | cut -d : -f 2 | paste -sd ' '
}

# cpu_seconds broker|client
cpu_seconds() {
    calculate "$(field "$1_cpu_seconds_per_gb") * $(field records) * $size / 1e9"
}
