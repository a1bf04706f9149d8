# The row `production`: latency from producer to consumer at rising rates, on three brokers. To be sourced.
#
# 20 topics have 1,000 partitions in all, each with three replicas. 67 producers, each connected to every broker, send records
# of 1 KiB over 201 connections. Two groups of three members each read everything. Thalweg syncs before it answers; Kafka keeps
# its default, and does not. Each Kafka broker has a heap of 2 GB, and the default of one fetcher for each leader.
#
# Brokers with so many replicas are never quite idle, so only one side is up at a time. After the warm-up the rate doubles until
# it is not sustained, or two rates in a row have a p99 of ten times the limit. Two more rounds then narrow down the highest
# rate with a p99 below the limit, to within a fifth. A side whose client fails keeps the figures of its earlier rates.
#
# A second table has the cost of one record: the work of all three brokers in a whole round, background work included, divided
# by the records of that round. Metrics and counters are read only before and after a round.
#
#   requests          thalweg_requests_total: from clients and between brokers; only for Thalweg
#   syncs             thalweg_syncs_total: group commits; only for Thalweg
#   fsync calls       fsync and fdatasync, which also covers the write-back and the metadata
#   system calls      all calls of all threads
#   context switches  voluntary and involuntary
#   CPU               user and system time, from the CPU clocks of the processes
#
# The fsync calls, system calls and context switches come from the kernel's performance events, which need root. Counting them
# slows the brokers, so each rate has a second round for these three counts, of half the length; see counters.h.
#
#   RATES='500 1000'    exactly these records a second; the tables have the medians of a rate that is repeated
#   ROUND_MS=8000       the measured time at each rate
#   WARM_UPS_MAX=20     Kafka's rounds of warm-up, of five seconds each; Thalweg, which compiles nothing, gets five
#   SIDES=thalweg       only this side: thalweg, kafka or baseline
#   COUNTS=no           without the second round at each rate
#
# Without RATES, leaves production.svg in target/bench-peers, and its data in production-<side>.json.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

production_shape=(size=1024 partitions=1000 topics=20 producers=67 groups=2 members=3)
production_round_ms=${ROUND_MS:-8000}
p99_limit_ms=50 first_rate=125 last_rate=256000 warm_up_rate=2000
production_pid='' compilers=()

# start_production <side>: starts the brokers and the client.
start_production() {
    local kafka_settings=("${kafka_settings[@]}" offsets.topic.replication.factor=3)
    # The later options win. The compilers' threads have to stay the same, because their time is measured.
    local kafka_options=("${kafka_options[@]}" -Xmx2G -Xms2G -XX:-UseDynamicNumberOfCompilerThreads)
    sync -f "$work"
    provide_side "$1"
    if has_failed "$1"; then return 1; fi
    mkfifo "$work/$1/"{commands,figures}
    "$work/production" "${production_shape[@]}" "flushed=$(flushes "$1")" "address=${address_of[$1]}" \
        "pids=${pids_of[$1]}" <"$work/$1/commands" >"$work/$1/figures" 2>"$work/client.txt" &
    production_pid=$!
    # The pipe of commands is open for reading too, so that a command to a client that has ended raises no SIGPIPE.
    exec {to_client}<>"$work/$1/commands" {from_client}<"$work/$1/figures"
    read_figures "$1" start
}

stop_production_client() {
    [ -n "$production_pid" ] || return 0
    kill_children "$production_pid"
    production_pid=''
    exec {to_client}>&- {from_client}<&-
}

# read_figures <side> <round>: sets `figures` to the client's next line, or fails the side.
read_figures() {
    local status=0
    read -r -t "$deadline_seconds" -u "$from_client" figures || status=$?
    [ "$status" != 0 ] || return 0
    # `read` ends with a status above 128 at the deadline, and with 1 when the client has ended.
    if [ "$status" -gt 128 ]; then
        status=124
    else
        status=0
        wait "$production_pid" 2>/dev/null || status=$?
    fi
    stop_production_client
    fail_client "$1" "$2" "$status"
    return 1
}

# find_compilers <side>: sets `compilers` to the folders in /proc of the threads that compile Kafka's code.
find_compilers() {
    local pid
    mapfile -t compilers < <(for pid in ${pids_of[$1]}; do
        grep -ls '^C[12] Compiler' /proc/"$pid"/task/*/comm | sed 's|^/proc/||; s|/comm$||' || true
    done)
}

# read_metrics <side>: prints the requests and the syncs of all brokers until now, or `- -` unless every broker tells them.
read_metrics() {
    local http
    for http in ${http_of[$1]}; do
        curl --silent --fail --max-time 10 --noproxy '*' "http://$http/metrics" || printf '\nunreadable\n'
    done | awk '
        /^thalweg_requests_total[{ ]/ { requests += $NF }
        /^thalweg_syncs_total[{ ]/ { syncs += $NF }
        /^unreadable$/ { is_incomplete = 1 }
        END { if (is_incomplete || !requests) print "- -"; else printf "%.0f %.0f\n", requests, syncs }'
}

# metrics_since <side> <earlier line of read_metrics>
metrics_since() {
    echo "$2 $(read_metrics "$1")" | awk '{ if (/-/) print "- -"; else printf "%.0f %.0f\n", $3 - $1, $4 - $2 }'
}

compiler_ticks() { { ticks "${compilers[@]}" 2>/dev/null || true; } | awk '{ print $1 + 0 }'; }

# offer <side> <label> <records a second> <milliseconds>: one round. Sets `figures`, and `compiling` in cores.
offer() {
    local before began=$EPOCHREALTIME
    before=$(compiler_ticks)
    echo "time $3 $4" >&"$to_client"
    read_figures "$1" "$2 at $3 records/s" || return
    compiling=$(calculate "($(compiler_ticks) - $before) / $(getconf CLK_TCK) / ($EPOCHREALTIME - $began)")
    echo "production, $2 at $3 | $1 | $figures" >>"$results/rounds.txt"
    awk -v round="$1, $2 at $3" -v compiling="$compiling" '{
        printf "  %s: %.0f records/s, p50 %.1f ms, p99 %.1f ms", round, $1, $5 / 1000, $6 / 1000
        printf (compiling > 0 ? ", %.2f cores compiling\n" : "\n"), compiling }' <<<"$figures"
}

# warm_up_production <side>: among hundreds of busy threads on few cores, the compilers of a JVM hardly run. So they have
# priority during the warm-up, if this user may give it.
warm_up_production() {
    local count=${WARM_UPS_MAX:-20}
    [ "$1" = kafka ] || count=$((count < 5 ? count : 5))
    find_compilers "$1"
    if [ "$1" = kafka ] && ! renice --priority -15 --pid "${compilers[@]##*/}" >/dev/null 2>&1; then
        remark "The JVM's compilers got no priority for the warm-up; run as root, or raise WARM_UPS_MAX."
    fi
    for _ in $(seq "$count"); do
        offer "$1" warm-up "$warm_up_rate" 4500 || return
    done
    renice --priority "$(nice)" --pid "${compilers[@]##*/}" >/dev/null 2>&1 || true
    sync -f "$work"
}

# count_events <side> <records a second>: sets `events` to the three counts of the kernel for one record, or to `- - -`.
count_events() {
    local figures
    events='- - -'
    [ "${COUNTS:-yes}" = yes ] || return 0
    echo "count $2 $((production_round_ms / 2))" >&"$to_client"
    read_figures "$1" "counting at $2 records/s" || return
    echo "production, counting at $2 | $1 | $figures" >>"$results/rounds.txt"
    if [[ $figures = -* ]]; then
        remark "The kernel's counts need root and tracefs: ${figures#- }."
    else
        events=$figures
    fi
}

# for_each_record <count> <records>
for_each_record() { if [ "$1" = - ]; then echo –; else calculate "$1 / $2"; fi; }

# note_rate <side> <records a second>: reports `figures`, `metrics`, `events` and `compiling`.
note_rate() {
    local row achieved records broker_seconds client_seconds p50 p99 all_records all_seconds requests syncs calls switches fsyncs
    row="${name_of[$1]} at $(grouped "$2") records/s"
    read -r achieved records broker_seconds client_seconds p50 p99 _ all_records all_seconds <<<"$figures"
    read -r requests syncs <<<"$metrics"
    read -r calls switches fsyncs <<<"${events//-/–}"
    table "from producer to consumer" "achieved, records/s" "p50, ms" "p99, ms" "brokers' cores" "of these, compiling" \
        "client's cores"
    note "$row" "$achieved" "$(calculate "$p50 / 1000")" "$(calculate "$p99 / 1000")" \
        "$(calculate "$broker_seconds * $2 / $records")" "$compiling" "$(calculate "$client_seconds * $2 / $records")"
    table "cost of one record" requests syncs "fsync calls" "system calls" "context switches" "brokers' CPU, µs"
    note "$row" "$(for_each_record "$requests" "$all_records")" "$(for_each_record "$syncs" "$all_records")" "$fsyncs" "$calls" \
        "$switches" "$(calculate "$all_seconds * 1e6 / $all_records")"
}

# measure_rate <side> <records a second>: sets `verdict` to within, above, far-above or overloaded.
measure_rate() {
    local achieved p50 p99 metrics events
    metrics=$(read_metrics "$1")
    offer "$1" round "$2" "$production_round_ms" || return
    metrics=$(metrics_since "$1" "$metrics")
    # The figures of the timed round stay valid if the client fails while it counts.
    count_events "$1" "$2" || true
    read -r achieved _ _ _ p50 p99 _ <<<"$figures"
    note_rate "$1" "$2"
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
    ! has_failed "$1"
}

# search_rates <side>
search_rates() {
    local rate percent highest=0 previous=''
    for ((rate = first_rate; rate <= last_rate; rate *= 2)); do
        measure_rate "$1" "$rate" || return
        case $previous/$verdict in
            */within) highest=$rate ;;
            */overloaded | far-above/far-above) break ;;
        esac
        previous=$verdict
    done
    [ "$highest" != 0 ] || return 0
    # Keep the after-effects of the highest rate out of the next round.
    sync -f "$work"
    offer "$1" recovery "$highest" "$production_round_ms" || return
    for percent in 140 120; do
        rate=$((highest * percent / 100))
        measure_rate "$1" "$rate" || return
        [ "$verdict" != within ] || highest=$rate
    done
}

# measure_production <side>: stops at the first failure.
measure_production() {
    local rate
    start_production "$1" && warm_up_production "$1" || return
    for rate in ${RATES:-}; do measure_rate "$1" "$rate" || return; done
    [ -n "${RATES:-}" ] || search_rates "$1"
}

# plot_production <series of the plot>...
plot_production() {
    remark "The highest rates come from one round of $production_round_ms ms at each rate; the plot is production.svg."
    "$thalweg" bench plot "$@" --p99-below "${p99_limit_ms}ms" --to "$results/production.svg" \
        --title "Three brokers, 1,000 partitions, 201 producer connections, records of 1 KiB" 2>"$work/plot.txt" |
        sed '1,/^$/d' | report_lines remark || remark "The plot failed: $(last_message "$work/plot.txt")"
}

check_production_settings() {
    [[ ${SIDES:-} =~ ^($peer|thalweg)?$ ]] || fail "SIDES is \"$SIDES\"; allowed is $peer or thalweg"
    [[ ${RATES:-} =~ ^([1-9][0-9]*\ *)*$ ]] || fail "RATES is \"$RATES\"; write it as '500 1000'"
    [[ ${COUNTS:-yes} =~ ^(yes|no)$ ]] || fail "COUNTS is \"$COUNTS\"; allowed is yes or no"
}

compare_production() {
    local name=production brokers=3 flushed=ours side label figures compiling verdict series=()
    # The client has a socket and a pipe for each connection, and counters for each thread of the brokers.
    ulimit -Sn "$(ulimit -Hn)"
    echo production
    failed=()
    rm -f "$results/production.svg"
    for side in ${SIDES:-${sides[*]}}; do
        : >"$results/production-$side.json"
        measure_production "$side" || has_failed "$side"
        stop_production_client
        discard_side "$side"
        label="${name_of[$side]} (synced)"
        is_thalweg "$side" || label="${version_of[$side]} (not synced)"
        [ ! -s "$results/production-$side.json" ] || series+=("$label=${results#"$PWD"/}/production-$side.json")
    done
    [[ -n ${RATES:-} || ${#series[@]} = 0 ]] || plot_production "${series[@]}"
}
