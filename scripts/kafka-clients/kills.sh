# Kills the broker while all clients produce and read in groups. To be sourced by ../kafka-clients.sh.

# Starts the broker on this address, and waits until it listens.
start_broker() {
    : >"$work/broker.txt"
    # In a shell of its own, so that this one does not report that it was killed. kcat cannot say how many partitions it wants.
    (
        "$thalweg" serve --listen "$1" --http off --data-dir "$work/data" --set default_partitions=6 \
            --set "groups.consumer_session_timeout_ms=${session_timeout}s" >"$work/broker.txt" 2>&1 &
        echo $! >"$work/broker.id"
    )
    until broker=$(grep -om1 '127\.0\.0\.1:[0-9]*' "$work/broker.txt"); do
        kill -0 "$(cat "$work/broker.id")" || { cat "$work/broker.txt"; exit 1; }
        sleep 0.05
    done
}

# Ends the broker with this signal, and waits until it is gone.
stop_broker() {
    local id
    id=$(cat "$work/broker.id" 2>/dev/null) || return 0
    while kill "$1" "$id" 2>/dev/null; do sleep 0.05; done
}

# kill_broker <times>: each time, all groups have to read and commit again.
kill_broker() {
    local round readers=() slowest=0
    local -A producers members late
    echo 0 >"$work/round"
    for client in "${able[@]}"; do
        use_killed "$client"
        check "create another topic" step create
        feed "$work/round" "$folder/killed-sent" | time_limit=3600 step produce none &
        producers[$client]=$!
        [ "$client" != rskafka ] || continue
        start_member "$folder/killed-member"
        members[$client]=$member
        readers+=("$client")
    done
    for client in "${readers[@]}"; do wait_for 60 goes_on 0 || late[$client]="did not start"; done
    for round in $(seq "$1"); do
        stop_broker -KILL
        start_broker "$broker"
        SECONDS=0
        echo "$round" >"$work/round"
        for client in "${readers[@]}"; do
            # One session timeout is not enough. The restarted broker gives each stored member a whole session, and a client
            # that comes back with a new member id waits until that of the old one expires. Only then can it rebalance, read
            # and commit. The second timeout is for these steps, and for checking all clients in turn.
            wait_for $((2 * session_timeout - SECONDS)) goes_on "$round" || late[$client]+="$round "
        done
        [ "$SECONDS" -le "$slowest" ] || slowest=$SECONDS
        # Clients send a heartbeat every three seconds. If none ever arrived, their sessions would expire.
        [ "$SECONDS" -ge 4 ] || sleep $((4 - SECONDS))
    done
    rm "$work/round"
    echo "broker killed $1 times: all groups went on within $slowest s"
    for client in "${able[@]}"; do
        use_killed "$client"
        check "acknowledge everything while the broker is killed" wait "${producers[$client]}"
        stored >"$folder/killed-stored"
        check "lose nothing" nothing_lost
        # These two have no idempotent producer.
        [[ $client = kafka-go || $client = rskafka ]] || check "store all once and in order" stored_in_order
        [ "$client" = rskafka ] ||
            check "go on once sessions have expired (not after kill ${late[$client]:-})" [ -z "${late[$client]:-}" ]
    done
    kill "${members[@]}" 2>/dev/null
}

# goes_on <round>: the group has read records of this round from every partition, and committed offsets since the last one.
goes_on() {
    local before now
    read_everywhere "$1" "$work/$client/killed-member" || return
    before=$(cat "$work/$client/killed-committed" 2>/dev/null) || before=0
    now=$(committed "$client-killed")
    [ "$now" -gt "$before" ] && echo "$now" >"$work/$client/killed-committed"
}

nothing_lost() { is_subset <(cut -f1,2 "$folder/killed-sent") "$folder/killed-stored"; }
stored_in_order() { [ "$(hash_by_key <"$folder/killed-stored")" = "$(cut -f1,2 "$folder/killed-sent" | hash_by_key)" ]; }

use_killed() {
    use "$1"
    topic=$1-killed
}

stored() { "$thalweg" consume "$topic" --from beginning --broker "$broker" --format '%k\t%v'; }
