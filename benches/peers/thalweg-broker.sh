# Thalweg's brokers, each a process of its own. To be sourced.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

thalweg_pids=() thalweg_options=() thalweg_addresses=() thalweg_http_addresses=()

# start_thalweg <brokers>: sets thalweg_pids, thalweg_address and, for the first broker, thalweg_http.
start_thalweg() {
    local number
    thalweg_address=
    for number in $(seq "$1"); do
        thalweg_addresses[number]=${broker_host:-127.0.0.1}:$(free_port)
        thalweg_http_addresses[number]=127.0.0.1:$(free_port)
        thalweg_address+=${thalweg_address:+,}${thalweg_addresses[number]}
        rm -f "$work/thalweg-$number.txt"
        start_thalweg_broker "$number" || return
    done
    thalweg_http=${thalweg_http_addresses[1]}
}

# start_thalweg_broker <number>: also starts a killed broker again, with its data and its addresses.
start_thalweg_broker() {
    local join=()
    [ "$1" = 1 ] || join=(--join "${thalweg_addresses[1]}")
    "$thalweg" serve --listen "${thalweg_addresses[$1]}" --http "${thalweg_http_addresses[$1]}" \
        --data-dir "$work/thalweg-$1" "${join[@]}" "${thalweg_options[@]}" >>"$work/thalweg-$1.txt" 2>&1 &
    thalweg_pids[$1 - 1]=$!
    await_thalweg "$1" "${thalweg_http_addresses[$1]}"
}

# await_thalweg <number> <HTTP address>: until the broker is ready.
await_thalweg() {
    local deadline=$((SECONDS + 120))
    while [ "$SECONDS" -lt "$deadline" ]; do
        curl --silent --fail --max-time 5 --noproxy '*' "http://$2/readyz" >/dev/null && return
        kill -0 "${thalweg_pids[$1 - 1]}" 2>/dev/null || break
        sleep 0.1
    done
    echo "Thalweg's broker $1 does not become ready:" >&2
    tail -n 20 "$work/thalweg-$1.txt" >&2
    return 1
}

stop_thalweg() {
    local pid
    for pid in "${thalweg_pids[@]}"; do
        kill "$pid" 2>/dev/null || true
    done
    for pid in "${thalweg_pids[@]}"; do
        wait "$pid" 2>/dev/null || true
    done
    thalweg_pids=()
    rm -rf "$work"/thalweg-?
}
