# The row `production`: latency from producer to consumer at rising rates, on three brokers. To be sourced.
#
# 20 topics have 1,000 partitions in all, each with three replicas. 67 producers, each connected to every broker, send records
# of 1 KiB over 201 connections. Two groups of three members each read everything. Thalweg syncs before it answers; Kafka keeps
# its default, and does not. Each Kafka broker has a heap of 2 GB, and the default of one fetcher for each leader.
#
# Brokers with so many replicas are never quite idle, so only one side is up at a time. After the warm-up the rate doubles until
# it is not sustained, or two rates in a row have a p99 of ten times the limit. Two more rounds then narrow down the highest
# rate with a p99 below the limit, to within a fifth.
#
#   RATES='500 1000'    exactly these records a second
#   ROUND_MS=8000       the measured time at each rate
#   WARM_UPS_MAX=20     Kafka's rounds of warm-up, of five seconds each; Thalweg, which compiles nothing, gets five
#   SIDES=thalweg       only this side
#
# Leaves production.svg beside the tables, and its data in production-kafka.json and production-thalweg.json.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

production_shape=(size=1024 partitions=1000 topics=20 producers=67 groups=2 members=3)
production_round_ms=${ROUND_MS:-8000}
p99_limit_ms=50 first_rate=125 last_rate=256000 warm_up_rate=2000
production_pid='' compilers=()

# start_production kafka|thalweg: starts the brokers and the client.
start_production() {
    local address pids flushes=no kafka_settings=("${kafka_settings[@]}" offsets.topic.replication.factor=3)
    # The later options win. The compilers' threads have to stay the same, because their time is measured.
    local kafka_options=("${kafka_options[@]}" -Xmx2G -Xms2G -XX:-UseDynamicNumberOfCompilerThreads)
    sync -f "$work"
    "start_$1" 3
    if [ "$1" = kafka ]; then
        address=$kafka_address pids=${kafka_pids[*]}
    else
        address=$thalweg_address pids=${thalweg_pids[*]} flushes=yes
    fi
    coproc production_client {
        exec "$work/production" "${production_shape[@]}" "flushed=$flushes" "address=$address" "pids=$pids" 2>"$work/client.txt"
    }
    production_pid=$!
    read_figures "$1"
}

# Kills the brokers: an orderly shutdown would move leaders and sync thousands of logs that are deleted next.
stop_production() {
    [ -n "$production_pid" ] || return 0
    local pids=("$production_pid" "${kafka_pids[@]}" "${thalweg_pids[@]}")
    { kill -KILL "${pids[@]}"; wait "${pids[@]}"; } 2>/dev/null || true
    production_pid='' kafka_pids=() thalweg_pids=()
    rm -rf "$work"/{kafka,thalweg}-?
}

# read_figures kafka|thalweg: sets `figures` to the client's next line.
read_figures() {
    read -r -u "${production_client[0]:-}" figures 2>/dev/null && return
    echo "the client of $1 failed in the row \"production\":" >&2
    tail -n 20 "$work/client.txt" >&2
    exit 1
}

# Sets `compilers` to the folders in /proc of the threads that compile Kafka's code.
find_compilers() {
    local pid
    mapfile -t compilers < <(for pid in "${kafka_pids[@]}"; do
        grep -ls '^C[12] Compiler' /proc/"$pid"/task/*/comm | sed 's|^/proc/||; s|/comm$||' || true
    done)
}

compiler_ticks() { { ticks "${compilers[@]}" 2>/dev/null || true; } | awk '{ print $1 + 0 }'; }

# offer kafka|thalweg <label> <records a second> <milliseconds>: one round. Sets `figures`, and `compiling` in cores.
offer() {
    local before began=$EPOCHREALTIME
    before=$(compiler_ticks)
    [ -z "${production_client[1]:-}" ] || echo "$3 $4" >&"${production_client[1]}"
    read_figures "$1"
    compiling=$(calculate "($(compiler_ticks) - $before) / $(getconf CLK_TCK) / ($EPOCHREALTIME - $began)")
    echo "production, $2 at $3 | $1 | $figures" >>"$results/rounds.txt"
    awk -v round="$1, $2 at $3" -v compiling="$compiling" '{
        printf "  %s: %.0f records/s, p50 %.1f ms, p99 %.1f ms", round, $1, $5 / 1000, $6 / 1000
        printf (compiling > 0 ? ", %.2f cores compiling\n" : "\n"), compiling }' <<<"$figures"
}

# warm_up_production kafka|thalweg: among hundreds of busy threads on few cores, the compilers of a JVM hardly run. So they have
# priority during the warm-up, if this user may give it.
warm_up_production() {
    local count=${WARM_UPS_MAX:-20}
    [ "$1" = kafka ] || count=$((count < 5 ? count : 5))
    find_compilers
    if [ "$1" = kafka ] && ! renice --priority -15 --pid "${compilers[@]##*/}" >/dev/null 2>&1; then
        remarks+="- production: the JVM's compilers got no priority for the warm-up; run as root, or raise WARM_UPS_MAX."$'\n'
    fi
    for _ in $(seq "$count"); do
        offer "$1" warm-up "$warm_up_rate" 4500
    done
    renice --priority "$(nice)" --pid "${compilers[@]##*/}" >/dev/null 2>&1 || true
    sync -f "$work"
}

# measure_rate kafka|thalweg <records a second>: sets `verdict` to within, above, far-above or overloaded.
measure_rate() {
    local achieved p50 p99
    offer "$1" round "$2" "$production_round_ms"
    read -r achieved _ _ _ p50 p99 _ <<<"$figures"
    echo "${1^} $2 $figures $compiling" >>"$work/production.txt"
    printf '{"settings":{"rate":%s},"records_per_second":%s,"latency_us":{"p50":%s,"p99":%s},"latency_of":"%s"}\n' \
        "$2" "$achieved" "$p50" "$p99" "from the time at which a record is due until a consumer has it" \
        >>"$results/production-$1.json"
    if [ "$(calculate "$achieved < 0.95 * $2")" = 1 ]; then
        verdict=overloaded
    elif [ "${p99%.*}" -lt $((p99_limit_ms * 1000)) ]; then
        verdict=within
    elif [ "${p99%.*}" -lt $((p99_limit_ms * 10000)) ]; then
        verdict=above
    else
        verdict=far-above
    fi
}

# search_rates kafka|thalweg
search_rates() {
    local rate percent highest=0 previous=''
    for ((rate = first_rate; rate <= last_rate; rate *= 2)); do
        measure_rate "$1" "$rate"
        case $previous/$verdict in
            */within) highest=$rate ;;
            */overloaded | far-above/far-above) break ;;
        esac
        previous=$verdict
    done
    [ "$highest" != 0 ] || return 0
    # Keep the after-effects of the highest rate out of the next round.
    sync -f "$work"
    offer "$1" recovery "$highest" "$production_round_ms"
    for percent in 140 120; do
        rate=$((highest * percent / 100))
        measure_rate "$1" "$rate"
        [ "$verdict" != within ] || highest=$rate
    done
}

# report_production <series of the plot>...
report_production() {
    echo "| production | offered, records/s | achieved, records/s | p50, ms | p99, ms | p99.9, ms | brokers' cores | of these, compiling | client's cores |"
    echo "|---|--:|--:|--:|--:|--:|--:|--:|--:|"
    sort -k 1,1 -k 2,2n "$work/production.txt" | awk '{
        seconds = $4 / $2
        printf "| %s | %d | %.0f | %.1f | %.1f | %.1f | %.2f | %.2f | %.2f |\n",
            $1, $2, $3, $7 / 1000, $8 / 1000, $9 / 1000, $5 / seconds, $10, $6 / seconds }'
    printf '\nThe highest rates, from one round of %s ms at each rate; the plot is production.svg:\n\n' "$production_round_ms"
    "$thalweg" bench plot "$@" --p99-below "${p99_limit_ms}ms" --to "$results/production.svg" \
        --title "Three brokers, 1,000 partitions, 201 producer connections, records of 1 KiB" | sed '1,/^$/d; s/^/- /'
}

compare_production() {
    local side rate figures compiling verdict series=()
    local -A names=([kafka]="Kafka $kafka_version (not synced)" [thalweg]="Thalweg (synced)")
    "$thalweg" bench plot --help >/dev/null 2>&1 || { echo "bench-peers: $thalweg lacks \`bench plot\`" >&2; exit 2; }
    [[ ${SIDES:-} =~ ^(kafka|thalweg)?$ ]] || { echo "bench-peers: SIDES is \"$SIDES\"; allowed is kafka or thalweg" >&2; exit 2; }
    [[ ${RATES:-} =~ ^([1-9][0-9]*\ *)*$ ]] || { echo "bench-peers: RATES is \"$RATES\"; write it as '500 1000'" >&2; exit 2; }
    # The client has a socket and a pipe for each connection.
    ulimit -Sn "$(ulimit -Hn)"
    echo production
    for side in ${SIDES:-kafka thalweg}; do
        : >"$results/production-$side.json"
        start_production "$side"
        warm_up_production "$side"
        for rate in ${RATES:-}; do measure_rate "$side" "$rate"; done
        [ -n "${RATES:-}" ] || search_rates "$side"
        stop_production
        series+=("${names[$side]}=${results#"$PWD"/}/production-$side.json")
    done
    production_table=$(report_production "${series[@]}")
    write_tables >"$results/table.md"
}
