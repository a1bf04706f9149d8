# Writes the medians of the warm rounds as tables in Markdown. To be sourced.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

throughput_rows='' latency_rows='' transaction_rows='' production_table='' remarks=''

# figure <decimals> kafka|thalweg <expression of awk over a round's line>
figure() { printf "%.$1f" "$(median "$2" "$3")"; }

# ratio <expression of awk over a round's line>: of Thalweg to Kafka.
ratio() { printf %.2f "$(calculate "$(median thalweg "$1") / $(median kafka "$1")")"; }

add_throughput_row() {
    local speed="\$1 * $size / 1e6" cpu="\$3 / (\$2 * $size / 1e9)"
    throughput_rows+="| $name | $(figure 0 kafka "$speed") | $(figure 0 thalweg "$speed") | $(ratio "$speed")"
    throughput_rows+=" | $(figure 2 kafka "$cpu") | $(figure 2 thalweg "$cpu") | $warm_ups |"$'\n'
}

# add_latency_row kafka|thalweg
add_latency_row() {
    local offered=– latencies
    latencies="$(figure 0 "$1" "\$5") | $(figure 0 "$1" "\$6") | $(figure 0 "$1" "\$7")"
    if [ "$kind" = rate ]; then
        offered=$count
        if ! sustains kafka || ! sustains thalweg; then latencies='– | – | –'; fi
        sustains "$1" || remarks+="- $name: ${1^} did not sustain $count records/s, so there are no latencies."$'\n'
    fi
    latency_rows+="| $name | ${1^} | $offered | $(figure 0 "$1" "\$1") | $latencies"
    latency_rows+=" | $(figure 0 "$1" "\$3 / \$2 * 1e6") | $warm_ups |"$'\n'
}

add_transaction_row() {
    transaction_rows+="| $name | $(figure 0 kafka "\$1") | $(figure 0 thalweg "\$1") | $(ratio "\$1")"
    transaction_rows+=" | $(figure 0 kafka "\$5") | $(figure 0 thalweg "\$5") | $warm_ups |"$'\n'
}

# Rewrites the file after each row, so that a run that fails later leaves its results.
add_row() {
    local side
    case $kind in
        produce | consume) add_throughput_row ;;
        transact) add_transaction_row ;;
        *) for side in kafka thalweg; do add_latency_row "$side"; done ;;
    esac
    for side in kafka thalweg; do
        [ "${is_warm[$side]}" = yes ] || remarks+="- $name: the rounds of ${side^} never agreed."$'\n'
    done
    write_tables >"$results/table.md"
}

write_tables() {
    local driven="librdkafka $librdkafka_version drove both, unless a row names another client"
    [ "$clients" = same ] || driven="each had its own client"
    [ -z "${TLS:-}" ] || driven="librdkafka $librdkafka_version drove both over TLS"
    if [ -n "$throughput_rows" ]; then
        echo "| workload | Kafka, MB/s | Thalweg, MB/s | Thalweg / Kafka | Kafka's CPU, s/GB | Thalweg's CPU, s/GB | warm-up rounds |"
        echo "|---|--:|--:|--:|--:|--:|--:|"
        echo "$throughput_rows"
    fi
    if [ -n "$latency_rows" ]; then
        echo "| workload | broker | offered, records/s | achieved, records/s | p50, µs | p99, µs | p99.9, µs | CPU, µs a record | warm-up rounds |"
        echo "|---|---|--:|--:|--:|--:|--:|--:|--:|"
        echo "$latency_rows"
    fi
    if [ -n "$transaction_rows" ]; then
        echo "| workload | Kafka, a second | Thalweg, a second | Thalweg / Kafka | Kafka's p50, µs | Thalweg's p50, µs | warm-up rounds |"
        echo "|---|--:|--:|--:|--:|--:|--:|"
        echo "$transaction_rows"
    fi
    [ -z "$production_table" ] || printf '%s\n\n' "$production_table"
    [ -z "$remarks" ] || echo "$remarks"
    echo "Kafka $kafka_version and $("$thalweg" --version) on $(nproc) cores, kernel $(uname -r); $driven."
    [ -n "$throughput_rows$latency_rows$transaction_rows" ] || return 0
    echo "Medians of the three rounds after the warm-up. CPU is the time of all brokers; flushed is synced before the answer."
}
