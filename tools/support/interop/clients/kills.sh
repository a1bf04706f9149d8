# Kills the broker while all clients produce and read in groups. To be sourced by ../clients.sh.

# start_broker <address> <options...>: starts the broker, and waits until it listens.
start_broker() {
    : >"$work/broker.txt"
    # In a shell of its own, so that this one does not report that it was killed. kcat cannot say how many partitions it wants.
    (
        "$thalweg" serve --listen "$1" --http off --data-dir "$work/data" --set default_partitions=6 \
            --set "groups.consumer_session_timeout_ms=${session_timeout}s" "${@:2}" >"$work/broker.txt" 2>&1 &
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
    local round restarted_ms readers=() watchers
    local -A producers members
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
    for client in "${readers[@]}"; do
        wait_for 60 goes_on 0 0 || echo "(did not start)" >>"$work/$client/killed-late"
    done
    for round in $(seq "$1"); do
        stop_broker -KILL
        start_broker "$broker"
        restarted_ms=$(now_ms) watchers=()
        echo "$round" >"$work/round"
        for client in "${readers[@]}"; do
            time_recovery "$round" &
            watchers+=($!)
        done
        # Clients send a heartbeat every three seconds. If none ever arrived, their sessions would expire.
        sleep 4
        [ "${#watchers[@]}" = 0 ] || wait "${watchers[@]}"
    done
    rm "$work/round"
    echo "broker killed $1 times; the longest time from a restart until the group had read and committed again:"
    for client in "${readers[@]}"; do
        printf '    %-13s %5d ms\n' "$client" "$(sort -n "$work/$client/killed-times" | tail -1)"
    done
    for client in "${able[@]}"; do
        use_killed "$client"
        check "acknowledge everything while the broker is killed" wait "${producers[$client]}"
        stored >"$folder/killed-stored"
        check "lose nothing" nothing_lost
        # These two have no idempotent producer.
        [[ $client = kafka-go || $client = rskafka ]] || check "store all once and in order" stored_in_order
        [ "$client" = rskafka ] ||
            check "go on within $session_timeout s $(cat "$folder/killed-late" 2>/dev/null)" [ ! -e "$folder/killed-late" ]
    done
    kill "${members[@]}" 2>/dev/null
}

# time_recovery <round>: notes the time that the client's group needs after the restart, and whether that is too long.
time_recovery() {
    local folder=$work/$client sent elapsed_ms
    # No commit from before the kill covers more than these records.
    sent=$(wc -l <"$folder/killed-sent")
    wait_for 30 goes_on "$1" "$sent"
    elapsed_ms=$(($(now_ms) - restarted_ms))
    echo "$elapsed_ms" >>"$folder/killed-times"
    [ "$elapsed_ms" -le $((session_timeout * 1000)) ] || echo "($elapsed_ms ms after kill $1)" >>"$folder/killed-late"
}

# goes_on <round> <count>: the group has read records of this round from every partition, and committed more than so many.
goes_on() { read_everywhere "$1" "$work/$client/killed-member" && [ "$(committed "$client-killed")" -gt "$2" ]; }

now_ms() { date +%s%3N; }

nothing_lost() { is_subset <(cut -f1,2 "$folder/killed-sent") "$folder/killed-stored"; }
stored_in_order() { [ "$(hash_by_key <"$folder/killed-stored")" = "$(cut -f1,2 "$folder/killed-sent" | hash_by_key)" ]; }

use_killed() {
    use "$1"
    topic=$1-killed
}

stored() { "$thalweg" consume "$topic" --from beginning --broker "$broker" --format '%k\t%v'; }
