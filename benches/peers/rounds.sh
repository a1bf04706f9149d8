# Repeats the current row on Kafka and Thalweg in turn, until both are warm. To be sourced.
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

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

warm_ups_max=${WARM_UPS_MAX:-9}
# New brokers improve too slowly for three short rounds to show it.
warm_ups_of_new_brokers=$((warm_ups_max < 5 ? warm_ups_max : 5))
halvings_max=4

# By side: a line of the client's figures for each round; whether the side is warm.
declare -A rounds is_warm

calculate() { awk "BEGIN { print ($1) }"; }

# median kafka|thalweg <expression of awk over a round's line>: of the last three rounds.
median() {
    printf %s "${rounds[$1]}" | tail -n 3 | awk "{ printf \"%f\\n\", $2 }" | sort -g | sed -n 2p
}

# Starts each round alike: without the logs of the round before, without pending writes to the disk, and with memory that
# was just in use, which a virtual machine gets faster than new memory.
settle() {
    local bytes=$((256 << 20)) deadline=$((SECONDS + 120))
    while [ -n "$(find "$work"/{kafka,thalweg}-? -type d \( -name 'bench-*' -o -name '*.deleted' \) -print -quit 2>/dev/null)" ]; do
        [ "$SECONDS" -lt "$deadline" ] || { echo "the logs of a deleted topic are still in $work" >&2; exit 1; }
        sleep 0.1
    done
    [[ ! $kind =~ produce|consume ]] || bytes=$((size * count * brokers * 5 / 4))
    sync -f "$work"
    dd if=/dev/zero of="$work/warm" bs=256K count=$((bytes / 262144)) status=none
    rm "$work/warm"
}

# run_round kafka|thalweg
run_round() {
    local figures
    settle
    figures=$(drive "$1" 2>"$work/client.txt") || {
        echo "the client of $1 failed in the row \"$name\":" >&2
        tail -n 20 "$work/client.txt" >&2
        exit 1
    }
    rounds[$1]+=$figures$'\n'
    echo "$name | $1 | $figures" >>"$results/rounds.txt"
    awk -v side="$1" -v size="$size" '
        NF == 4 { printf "  %s: %.0f MB/s\n", side, $1 * size / 1e6 }
        NF > 4 { printf "  %s: %.0f records/s, p50 %.0f µs, p99 %.0f µs\n", side, $1, $5, $6 }' <<<"$figures"
}

# has_settled kafka|thalweg: whether the last three rounds agree, or no longer improve.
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
    local round side
    rounds=([kafka]="" [thalweg]="") is_warm=([kafka]=no [thalweg]=no)
    for round in $(seq $((warm_ups_max + 3))); do
        warm_ups=$((round - 3))
        for side in kafka thalweg; do
            run_round "$side"
            if [ "$warm_ups" -ge "$warm_ups_min" ] && has_settled "$side"; then is_warm[$side]=yes; fi
        done
        [ "${is_warm[kafka]}/${is_warm[thalweg]}" != yes/yes ] || return 0
    done
}

# sustains kafka|thalweg
sustains() {
    [ "$(calculate "$(median "$1" "\$1") >= 0.95 * $count && $(median "$1" "\$5") <= 500000")" = 1 ]
}

# Lowers `count` to the rate of the last rounds.
measure_row() {
    run_until_warm
    [ "$kind" = rate ] || return 0
    for _ in $(seq "$halvings_max"); do
        if sustains kafka && sustains thalweg; then return; fi
        echo "  $count records/s are not sustained by both; again at half the rate"
        count=$((count / 2)) warm_ups_min=1
        run_until_warm
    done
}
