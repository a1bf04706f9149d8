# The brokers for librdkafka's tests. To be sourced.

broker_pids=()
broker_options=()

# start_brokers default|noautocreate|rights: three, because some tests create topics with three replicas.
start_brokers() {
    local number address output bootstrap= create=true join=() access=()
    [ "$1" = noautocreate ] && create=false
    data=$(mktemp -d "$results/data-XXXXXX")
    if [ "$1" = rights ]; then
        export THALWEG_PASSWORD=$RANDOM$RANDOM$RANDOM$RANDOM-password
        (umask 077 && echo "$THALWEG_PASSWORD" >"$data/password" && head -c 32 /dev/urandom | base64 >"$data/secret")
        access=(--set access.mode=enforce --set access.anonymous=true --set "access.admin_password_file=$data/password"
            --set "cluster_secret_file=$data/secret")
    fi
    for number in 1 2 3; do
        output=$results/broker-$1-${data##*-}-$number.txt
        "$thalweg" serve --listen 127.0.0.1:0 --http off --data-dir "$data/$number" "${join[@]}" "${access[@]}" \
            --set default_partitions=4 --set "auto_create_topics=$create" "${broker_options[@]}" >"$output" 2>&1 &
        broker_pids+=($!)
        await_address "$output" $!
        bootstrap+=${bootstrap:+,}$address
        join=(--join "${bootstrap%%,*}")
    done
    # The tests do not log in, and expect that all is allowed unless an ACL denies it.
    [ "$1" != rights ] ||
        "$thalweg" acl add '*' all --topic '*' --group '*' --cluster --broker "$bootstrap" --user admin >/dev/null
    # Kafka's scripts get the address from BROKERS.
    export BROKERS=$bootstrap
    printf '%s\n' "bootstrap.servers=$bootstrap" test.timeout.multiplier=2 >"$results/$1.conf"
}

# await_address <output of a broker> <its process>: sets $address.
await_address() {
    until address=$(grep -som1 '127\.0\.0\.1:[0-9]*' "$1"); do
        kill -0 "$2" 2>/dev/null || { echo "the broker ended:"; cat "$1"; exit 1; }
        sleep 0.05
    done
}

# Ends them by their own ids.
stop_brokers() {
    local pid
    for pid in "${broker_pids[@]}"; do kill "$pid" 2>/dev/null || true; done
    for pid in "${broker_pids[@]}"; do wait "$pid" 2>/dev/null || true; done
    broker_pids=()
    rm -rf "${data:-}"
}
