# Writes the medians of the warm rounds as tables in Markdown. To be sourced.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

throughput_rows='' latency_rows='' transaction_rows='' queue_rows='' production_table='' remarks=''

# figure <decimals> <side> <expression of awk over a round's line>
figure() {
    if has_failed "$2"; then printf failed; else printf "%.$1f" "$(median "$2" "$3")"; fi
}

# ratio <expression of awk over a round's line>: of Thalweg to the peer.
ratio() {
    if has_failed "$peer" || has_failed thalweg; then
        printf –
    else
        printf %.2f "$(calculate "$(median thalweg "$1") / $(median "$peer" "$1")")"
    fi
}

add_throughput_row() {
    local speed="\$1 * $size / 1e6" cpu="\$3 / (\$2 * $size / 1e9)"
    throughput_rows+="| $name | $(figure 0 "$peer" "$speed") | $(figure 0 thalweg "$speed") | $(ratio "$speed")"
    throughput_rows+=" | $(figure 2 "$peer" "$cpu") | $(figure 2 thalweg "$cpu") | $warm_ups |"$'\n'
}

# add_latency_row <side>
add_latency_row() {
    local offered=– latencies
    latencies="$(figure 0 "$1" "\$5") | $(figure 0 "$1" "\$6") | $(figure 0 "$1" "\$7")"
    if [ "$kind" = rate ]; then
        offered=$count
        all_sustain || latencies='– | – | –'
        has_failed "$1" || sustains "$1" ||
            remarks+="- $name: ${name_of[$1]} did not sustain $count records/s, so there are no latencies."$'\n'
    fi
    latency_rows+="| $name | ${name_of[$1]} | $offered | $(figure 0 "$1" "\$1") | $latencies"
    latency_rows+=" | $(figure 0 "$1" "\$3 / \$2 * 1e6") | $warm_ups |"$'\n'
}

add_transaction_row() {
    transaction_rows+="| $name | $(figure 0 "$peer" "\$1") | $(figure 0 thalweg "\$1") | $(ratio "\$1")"
    transaction_rows+=" | $(figure 0 "$peer" "\$5") | $(figure 0 thalweg "\$5") | $warm_ups |"$'\n'
}

add_queue_row() {
    local cpu="\$3 / \$2 * 1e6"
    queue_rows+="| $name | $(figure 0 "$peer" "\$1") | $(figure 0 thalweg "\$1") | $(ratio "\$1")"
    queue_rows+=" | $(figure 1 "$peer" "$cpu") | $(figure 1 thalweg "$cpu") | $warm_ups |"$'\n'
}

# Rewrites the file after each row, so that a run that is interrupted later leaves its results.
add_row() {
    local side
    if has_failed "$peer" && has_failed thalweg; then warm_ups=–; fi
    case $kind in
        produce | consume) add_throughput_row ;;
        transact) add_transaction_row ;;
        queue) add_queue_row ;;
        *) for side in "${sides[@]}"; do add_latency_row "$side"; done ;;
    esac
    for side in "${sides[@]}"; do
        has_failed "$side" || [ "${is_warm[$side]}" = yes ] ||
            remarks+="- $name: the rounds of ${name_of[$side]} never agreed."$'\n'
    done
    write_tables >"$results/table.md"
}

write_tables() {
    local other=${name_of[$peer]} driven="librdkafka $librdkafka_version drove both, unless a row names another client"
    [ "$clients" = same ] || driven="each had its own client"
    [ -z "${TLS:-}" ] || driven="librdkafka $librdkafka_version drove both over TLS"
    if [ -n "$throughput_rows" ]; then
        echo "| workload | $other, MB/s | Thalweg, MB/s | Thalweg / $other | $other's CPU, s/GB | Thalweg's CPU, s/GB | warm-up rounds |"
        echo "|---|--:|--:|--:|--:|--:|--:|"
        echo "$throughput_rows"
    fi
    if [ -n "$latency_rows" ]; then
        echo "| workload | broker | offered, records/s | achieved, records/s | p50, µs | p99, µs | p99.9, µs | CPU, µs a record | warm-up rounds |"
        echo "|---|---|--:|--:|--:|--:|--:|--:|--:|"
        echo "$latency_rows"
    fi
    if [ -n "$transaction_rows" ]; then
        echo "| workload | $other, a second | Thalweg, a second | Thalweg / $other | $other's p50, µs | Thalweg's p50, µs | warm-up rounds |"
        echo "|---|--:|--:|--:|--:|--:|--:|"
        echo "$transaction_rows"
    fi
    if [ -n "$queue_rows" ]; then
        echo "| workload | $other, records/s | Thalweg, records/s | Thalweg / $other | $other's CPU, µs a record | Thalweg's CPU, µs a record | warm-up rounds |"
        echo "|---|--:|--:|--:|--:|--:|--:|"
        echo "$queue_rows"
    fi
    [ -z "$production_table" ] || printf '%s\n\n' "$production_table"
    if [ -n "$failure_rows" ]; then
        echo "| failed workload | broker | reason |"
        echo "|---|---|---|"
        echo "$failure_rows"
    fi
    [ -z "$remarks" ] || echo "$remarks"
    echo "${version_of[$peer]} and ${version_of[thalweg]} on $(nproc) cores, kernel $(uname -r); $driven."
    [ -n "$throughput_rows$latency_rows$transaction_rows$queue_rows" ] || return 0
    echo "Medians of the three rounds after the warm-up. CPU is the time of all brokers; flushed is synced before the answer."
}
