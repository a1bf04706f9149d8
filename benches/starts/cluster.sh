# The part of ../starts.sh with three brokers.

members=()

# start_member <number>: the first one forms the cluster. Its id is its number, if it starts after the others are ready.
start_member() {
    local join=()
    [ "$1" = 1 ] || join=(--join "127.0.0.1:$((port + 1))")
    "$thalweg" serve --data-dir "$work/data-$1" --listen "127.0.0.1:$((port + $1))" --http "127.0.0.1:$((http + $1))" \
        "${join[@]}" >>"$work/log-$1.txt" 2>&1 &
    members[$1]=$!
    until http=$((http + $1)) is_ready; do
        kill -0 "${members[$1]}" 2>/dev/null || { echo "broker $1 ended:"; tail -5 "$work/log-$1.txt"; exit 1; }
        sleep 0.05
    done
}

end_cluster() {
    for pid in "${members[@]}"; do end_broker KILL; done
    members=()
}

# idle_cluster <seconds>: the CPU time and the memory of each broker.
idle_cluster() {
    local pid before=() number
    for number in 1 2 3; do before[number]=$(pid=${members[number]} ticks); done
    sleep "$1"
    for number in 1 2 3; do
        pid=${members[number]}
        awk -v ticks=$(($(ticks) - before[number])) -v seconds="$1" -v broker="$number" '/^VmRSS/ {
            printf "  broker %d, idle for %d s: %.2f %% of a core, %d MiB\n", broker, seconds, ticks / seconds, $2 / 1024
        }' "/proc/$pid/status"
    done
}

# create_replicated <first> <last>: topics with three replicas.
create_replicated() {
    local began topic
    began=$(date +%s%N)
    for topic in $(seq "$1" "$2"); do
        "$thalweg" topic create "t$topic" -p "$topic_partitions" --replication-factor 3 --timeout 1min >/dev/null
    done
    echo "$(($2 * topic_partitions)) partitions: the last $((($2 - $1 + 1) * topic_partitions)) made in $(seconds "$began") s"
    # Followers create their logs after the leaders.
    sleep 5
}

# Kills the first broker, which is the controller. Only the next one can add a topic.
replace_controller() {
    local began
    began=$(date +%s%N)
    kill -KILL "${members[1]}"
    "$thalweg" topic create after -p 1 --replication-factor 2 --timeout 1min >/dev/null 2>&1
    echo "  controller killed: a new topic has a leader after $(seconds "$began") s"
}

cluster() {
    local number addresses=127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
    local -x THALWEG_BROKER=$addresses
    echo "three brokers, no topics"
    end_broker KILL
    for number in 1 2 3; do start_member "$number"; done
    idle_cluster 60
    create_replicated 1 1
    idle_cluster 30
    create_replicated 2 $((partitions / topic_partitions))
    idle_cluster 10
    replace_controller
    end_cluster
}
