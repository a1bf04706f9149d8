# Thalweg's brokers, each a process of its own. To be sourced.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of bench-peers.sh share its variables

thalweg_pids=() thalweg_options=()

# start_thalweg <brokers>: sets thalweg_pids, thalweg_address and, for the first broker, thalweg_http.
start_thalweg() {
    local number address http join=()
    thalweg_address=
    for number in $(seq "$1"); do
        address=127.0.0.1:$(free_port) http=127.0.0.1:$(free_port)
        "$thalweg" serve --listen "$address" --http "$http" --data-dir "$work/thalweg-$number" "${join[@]}" \
            "${thalweg_options[@]}" >"$work/thalweg-$number.txt" 2>&1 &
        thalweg_pids+=($!)
        thalweg_address+=${thalweg_address:+,}$address
        [ "$number" != 1 ] || thalweg_http=$http join=(--join "$address")
        await_thalweg "$number" "$http"
    done
}

# await_thalweg <number> <HTTP address>: until the broker is ready.
await_thalweg() {
    for _ in $(seq 600); do
        curl --silent --fail --max-time 5 --noproxy '*' "http://$2/readyz" >/dev/null && return
        kill -0 "${thalweg_pids[-1]}" 2>/dev/null || break
        sleep 0.1
    done
    echo "Thalweg's broker $1 does not become ready:" >&2
    tail -n 20 "$work/thalweg-$1.txt" >&2
    exit 1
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
