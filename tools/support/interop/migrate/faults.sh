# A Kafka of three brokers, its faults, and the way back to it. To be sourced by ../migrate.sh.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of migrate.sh share its variables

broker_pids=()

has_three_brokers() { [[ $release = *x3 ]]; }

# Node 9 is the controller, which the brokers reach through a relay.
start_three_brokers() {
    local node controller relay port listeners
    controller=$(free_port) relay=$(free_port)
    python3 tools/support/interop/migrate/relay.py "$relay" "$controller" "$work" 2>"$work/kafka-relay.txt" &
    kafka_pids+=($!)
    for node in 9 1 2 3; do
        if [ "$node" = 9 ]; then
            listeners=(process.roles=controller "listeners=CONTROLLER://127.0.0.1:$controller"
                "advertised.listeners=CONTROLLER://127.0.0.1:$relay" default.replication.factor=3)
        else
            port=$(free_port)
            listeners=(process.roles=broker "listeners=PLAINTEXT://127.0.0.1:$port")
            kafka_address+=${kafka_address:+,}127.0.0.1:$port
        fi
        printf '%s\n' "node.id=$node" "${listeners[@]}" "controller.quorum.voters=9@127.0.0.1:$relay" \
            controller.listener.names=CONTROLLER "log.dirs=$work/kafka-$node" min.insync.replicas=2 \
            group.initial.rebalance.delay.ms=0 initial.broker.registration.timeout.ms=240000 auto.leader.rebalance.enable=false \
            controlled.shutdown.enable=false "${kafka_settings[@]}" >"$work/kafka-$node.properties"
        kafka kafka.tools.StorageTool format --cluster-id dGhhbHdlZy1taWdyYXRlIQ --config "$work/kafka-$node.properties" \
            >"$work/format.txt" || fail "cannot format node $node"
        start_node "$node"
    done
    plain_address=$kafka_address
}

start_node() {
    start_java "kafka-$1" kafka.Kafka "$work/kafka-$1.properties"
    broker_pids[$1]=$!
}

kill_process() {
    kill -KILL "$1"
    wait "$1" 2>/dev/null || true
}

# `verify` begins while Kafka still takes the broker for a leader.
kill_a_broker() {
    kill_process "${broker_pids[1]}"
    (cd "$work" && "$thalweg" migrate verify) >>"$logs/steps-$release.txt" 2>&1 || fail "verify does not outlast a killed broker"
    echo "  verify passed while broker 1 was killed"
    kill_process "$copier"
    start_copier
    applications await-mirrors
    await_step 4 '^orders +following' '^accounts +following' '^counts +following'
}

cut_off_a_broker() {
    start_node 1
    applications await-replicas
    touch "$work/cut-off-2"
    applications await-cut-off
    refused 'disagree about its leader' migrate promote accounts --yes --wait 10s
    echo "  the promotion is refused while broker 2 is cut off"
    kill_process "${broker_pids[2]}"
    applications await-mirrors
}

take_way_back() {
    local page=docs/migrate/way-back.md
    echo "The way back"
    applications prepare-way-back
    with_addresses <config/way-back.properties >"$work/way-back.properties"
    run_step 2
    run_step 3
    refused lacks migrate back check
    (become_step 4) >"$logs/mirror-maker.txt" 2>&1 &
    copier=$!
    await_step 5 '^orders '
    kill "$copier"
    wait "$copier" || true
    copier=''
    run_step 6 orders
    applications check-way-back
}
