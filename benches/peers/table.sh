# Reports the last three rounds of the current row, which follow its warm-up. To be sourced.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

# figure <side> <expression of awk over a round's line>: of the round that `round` counts from the end.
figure() {
    if has_failed "$1"; then
        echo failed
    else
        printf %s "${rounds[$1]}" | tail -n "$round" | awk "NR == 1 { print $2 }"
    fi
}

# quotient <figure> <figure>
quotient() {
    if has_failed "$peer" || has_failed thalweg || [ "$2" = 0 ]; then
        echo –
    else
        calculate "$1 / $2"
    fi
}

# note_sides <unit> <expression of the rate> <heading of a cost> <its expression>
# In both quotients, Thalweg is ahead above 1. benches/report/ratios.py reads these headings.
note_sides() {
    local other=${name_of[$peer]} theirs ours ratio their_cost our_cost
    theirs=$(figure "$peer" "$2") ours=$(figure thalweg "$2")
    their_cost=$(figure "$peer" "$4") our_cost=$(figure thalweg "$4")
    ratio=$(quotient "$ours" "$theirs")
    table workload "$other, $1" "Thalweg, $1" "Thalweg / $other" range \
        "$other's $3" "Thalweg's $3" "range of $other / Thalweg" "warm-up rounds"
    note "$name" "$theirs" "$ours" "$ratio" "$ratio" \
        "$their_cost" "$our_cost" "$(quotient "$their_cost" "$our_cost")" "$warm_ups"
}

note_tails() {
    local other=${name_of[$peer]} theirs ours
    theirs=$(figure "$peer" "\$6") ours=$(figure thalweg "\$6")
    table workload "$other's p99, µs" "Thalweg's p99, µs" "range of $other / Thalweg"
    note "$name" "$theirs" "$ours" "$(quotient "$theirs" "$ours")"
}

# note_latencies <side>
note_latencies() {
    local offered=– latencies=("$(figure "$1" "\$5")" "$(figure "$1" "\$6")" "$(figure "$1" "\$7")")
    if [ "$kind" = rate ]; then
        offered=$count
        all_sustain || latencies=(– – –)
        has_failed "$1" || sustains "$1" ||
            remark "$name: ${name_of[$1]} did not sustain $count records/s, so there are no latencies."
    fi
    table workload "offered, records/s" "achieved, records/s" "p50, µs" "p99, µs" "p99.9, µs" "CPU, µs a record" "warm-up rounds"
    note "$name: ${name_of[$1]}" "$offered" "$(figure "$1" "\$1")" "${latencies[@]}" "$(figure "$1" "\$3 / \$2 * 1e6")" "$warm_ups"
}

add_row() {
    local side round
    if has_failed "$peer" && has_failed thalweg; then warm_ups=–; fi
    for round in 3 2 1; do
        case $kind in
            produce* | consume | fresh | old) note_sides MB/s "\$1 * $size / 1e6" "CPU, s/GB" "\$3 / (\$2 * $size / 1e9)" ;;
            transact)
                note_sides "a second" "\$1" "p50, µs" "\$5"
                note_tails
                ;;
            queue) note_sides records/s "\$1" "CPU, µs a record" "\$3 / \$2 * 1e6" ;;
            *) for side in "${sides[@]}"; do note_latencies "$side"; done ;;
        esac
    done
    for side in "${sides[@]}"; do
        has_failed "$side" || [ "${is_warm[$side]}" = yes ] || remark "$name: the rounds of ${name_of[$side]} never agreed."
    done
}

remark_on_programs() {
    local driven="librdkafka $librdkafka_version drove both sides${TLS:+ over TLS}"
    [[ $selected != *java* ]] || driven+=", unless a row names another client"
    [ "$clients" = same ] || driven="each side had its own client"
    remark "The peer is ${version_of[$peer]}, and $driven."
    remark_on_network
}
