# NATS servers with JetStream, each a process of its own. To be sourced.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

nats_pids=()

# Builds the server and our client at the versions in nats/go.mod. Sets nats_programs to their folder.
build_nats() {
    nats_programs=$results/nats
    go -C benches/peers/nats build -o "$nats_programs/" . github.com/nats-io/nats-server/v2
}

# start_nats <servers>: sets nats_pids and nats_address. With flushed=yes, the servers sync before each acknowledgement.
start_nats() {
    local number port ports=() routes=''
    # Each server has a port for clients, for HTTP and for routes. All ports are chosen before the first server listens.
    while [ ${#ports[@]} -lt $(($1 * 3)) ]; do
        port=$(free_port)
        [[ " ${ports[*]} " = *" $port "* ]] || ports+=("$port")
    done
    for number in $(seq "$1"); do
        [ "$1" = 1 ] || routes+="${routes:+, }\"nats://127.0.0.1:${ports[number * 3 - 1]}\""
    done
    nats_address=
    for number in $(seq "$1"); do
        start_nats_server "$number" "${ports[@]:number*3-3:3}" "$routes"
    done
    for number in $(seq "$1"); do
        await_nats "$number" "${ports[number * 3 - 2]}" || return
    done
}

# start_nats_server <number> <port for clients> <port for HTTP> <port for routes> <routes, if there is a cluster>
start_nats_server() {
    local settings=$work/nats-$1.conf
    cat >"$settings" <<END
server_name: nats-$1
listen: "127.0.0.1:$2"
http: "127.0.0.1:$3"
jetstream {
    store_dir: "$work/nats-$1"
    $([ "$flushed" != yes ] || echo 'sync_interval: always')
}
END
    [ -z "$5" ] || echo "cluster { name: bench, listen: \"127.0.0.1:$4\", routes: [$5] }" >>"$settings"
    "$nats_programs/nats-server" --config "$settings" >"$work/nats-$1.txt" 2>&1 &
    nats_pids+=($!)
    nats_address+=${nats_address:+,}127.0.0.1:$2
}

# await_nats <number> <port for HTTP>: until the server is healthy, which in a cluster needs a leader of the metadata.
await_nats() {
    local deadline=$((SECONDS + 60))
    while [ "$SECONDS" -lt "$deadline" ] && kill -0 "${nats_pids[$1 - 1]}" 2>/dev/null; do
        curl --silent --fail --max-time 5 --noproxy '*' "http://127.0.0.1:$2/healthz" >/dev/null && return
        sleep 0.1
    done
    echo "NATS server $1 does not become ready:" >&2
    tail -n 20 "$work/nats-$1.txt" >&2
    return 1
}
