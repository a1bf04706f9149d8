# Repeats the current row on the peer and Thalweg in turn, until both are warm. To be sourced.
#
# A JVM needs many seconds of a workload to compile it, and is several times slower until then. So rounds are judged by
# their throughput, or by their median latency. A side is warm as soon as its last three rounds
#
#   - agree: they lie within 10 %, and the third is at most 5 % better than the first; or
#   - no longer improve: their median is no better than the best of three or more earlier rounds.
#
# Both sides run until both are warm, because the machine's speed drifts. The last three rounds give the figures, and all
# rounds before them are the warm-up.
#
# Latencies at a fixed rate only mean something while no backlog grows. A side sustains the rate if, in the median of its
# warm rounds, 95 % of the offered records are acknowledged within the round, and half of them within 0.5 s. Otherwise the
# row is repeated on both sides at half the rate.
#
# If a side fails in a round, the other side finishes the row alone.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

warm_ups_max=${WARM_UPS_MAX:-9}
# New brokers improve too slowly for three short rounds to show it.
warm_ups_of_new_brokers=$((warm_ups_max < 5 ? warm_ups_max : 5))
halvings_max=4

# By side: a line of the client's figures for each round; whether the side is warm.
declare -A rounds is_warm

# median <side> <expression of awk over a round's line>: of the last three rounds.
median() {
    printf %s "${rounds[$1]}" | tail -n 3 | awk "{ printf \"%f\\n\", $2 }" | sort -g | sed -n 2p
}

# await_deletion <side>: until the logs of the round's topic are gone, so that their deletion does not slow the next round.
await_deletion() {
    local deadline=$((SECONDS + 120)) logs=(-name 'bench-*' -o -name '.bench-*' -o -name '*.deleted')
    while [ -n "$(find "$work/$1" -type d \( "${logs[@]}" \) -print -quit 2>/dev/null)" ]; do
        [ "$SECONDS" -lt "$deadline" ] || return 1
        sleep 0.1
    done
}

# Starts each round alike.
settle() {
    local bytes=$((256 << 20))
    [[ ! $kind =~ produce|consume|fresh|queue ]] || bytes=$((size * count * brokers * 5 / 4))
    warm_memory "$bytes"
}

# run_round <side> <number>
run_round() {
    local figures status=0
    settle
    figures=$(drive "$1" 2>"$work/client.txt") || status=$?
    if [[ $status != 0 || ! $figures =~ ^[0-9.e+-]+(\ +[0-9.e+-]+){3,}\ *$ ]]; then
        fail_client "$1" "round $2" "$status"
        return
    fi
    rounds[$1]+=$figures$'\n'
    echo "$name | $1 | $figures" >>"$results/rounds.txt"
    awk -v side="$1" -v size="$size" '
        NF == 4 { printf "  %s: %.0f MB/s, %.0f records/s\n", side, $1 * size / 1e6, $1 }
        NF > 4 { printf "  %s: %.0f records/s, p50 %.0f µs, p99 %.0f µs\n", side, $1, $5, $6 }' <<<"$figures"
    await_deletion "$1" || fail_side "$1" "round $2: the logs of the deleted topic were still there after two minutes"
}

# has_settled <side>: whether the last three rounds agree, or no longer improve.
has_settled() {
    printf %s "${rounds[$1]}" | awk '
        function min(a, b) { return a < b ? a : b }
        function max(a, b) { return a > b ? a : b }
        { speed[NR] = NF > 4 ? 1 / $5 : $1 }
        END {
            first = speed[NR - 2]; second = speed[NR - 1]; third = speed[NR]
            low = min(first, min(second, third)); high = max(first, max(second, third))
            if (high <= 1.1 * low && third <= 1.05 * first) exit 0
            for (round = 1; round <= NR - 3; round++) best = max(best, speed[round])
            exit !(NR >= 6 && first + second + third - low - high <= best)
        }'
}

# Sets `rounds`, `is_warm` and `warm_ups`.
run_until_warm() {
    local round side is_done
    rounds=([$peer]="" [thalweg]="") is_warm=([$peer]=no [thalweg]=no)
    for round in $(seq $((warm_ups_max + 3))); do
        warm_ups=$((round - 3)) is_done=yes
        for side in "${sides[@]}"; do
            has_failed "$side" || run_round "$side" "$round"
            if has_failed "$side"; then continue; fi
            if [ "$warm_ups" -ge "$warm_ups_min" ] && has_settled "$side"; then is_warm[$side]=yes; fi
            [ "${is_warm[$side]}" = yes ] || is_done=no
        done
        [ "$is_done" = no ] || return 0
    done
}

# sustains <side>
sustains() {
    [ "$(calculate "$(median "$1" "\$1") >= 0.95 * $count && $(median "$1" "\$5") <= 500000")" = 1 ]
}

# A side that has failed does not count.
all_sustain() {
    local side
    for side in "${sides[@]}"; do
        has_failed "$side" || sustains "$side" || return
    done
}

# Lowers `count` to the rate of the last rounds.
measure_row() {
    if [ "$kind" = old ]; then
        read_old_records
        return
    fi
    run_until_warm
    [ "$kind" = rate ] || return 0
    for _ in $(seq "$halvings_max"); do
        if all_sustain; then return; fi
        echo "  $count records/s are not sustained by both; again at half the rate"
        count=$((count / 2)) warm_ups_min=1
        run_until_warm
    done
}
