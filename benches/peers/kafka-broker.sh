# Kafka brokers in KRaft mode, each a process of its own. To be sourced.

kafka_pids=()
# The options of the JVM and further settings, as the benchmarks need them. Other scripts may replace them.
kafka_options=(-Xmx1G -Xms1G -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35)
kafka_settings=(message.max.bytes=8388608 log.segment.delete.delay.ms=100 log.initial.task.delay.ms=100)
kafka_protocol=PLAINTEXT kafka_client_settings=()

# A port on which nobody listens. Linux gives higher ports to outgoing connections, which could take it during a restart.
free_port() {
    local port
    while :; do
        port=$((20000 + RANDOM % 12000))
        (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null || { echo "$port"; return; }
    done
}

# start_kafka <brokers>: sets kafka_pids and kafka_address. The first broker is the controller, too.
start_kafka() {
    local brokers=$1 number controller
    controller=$(free_port) kafka_address=
    for number in $(seq "$brokers"); do
        start_kafka_broker "$number" "$controller" "$brokers" || return
    done
    await_kafka "$brokers"
}

# start_kafka_broker <number> <port of the controller> <brokers>
start_kafka_broker() {
    local address settings=$work/kafka-$1.properties
    address=${broker_host:-127.0.0.1}:$(free_port)
    cat >"$settings" <<END
process.roles=broker$([ "$1" = 1 ] && echo ,controller)
node.id=$1
controller.quorum.voters=1@127.0.0.1:$2
listeners=$kafka_protocol://$address$([ "$1" = 1 ] && echo ",CONTROLLER://127.0.0.1:$2")
advertised.listeners=$kafka_protocol://$address
controller.listener.names=CONTROLLER
log.dirs=$work/kafka-$1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=$3
transaction.state.log.min.isr=$(($3 < 2 ? 1 : 2))
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
group.initial.rebalance.delay.ms=0
$(printf '%s\n' "${kafka_settings[@]}")
END
    kafka kafka.tools.StorageTool format --cluster-id dGhhbHdlZy1iZW5jaC1wZQ --config "$settings" >"$work/format.txt" || return
    java "${kafka_options[@]}" -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$kafka_jars/*" kafka.Kafka "$settings" \
        >"$work/kafka-$1.txt" 2>&1 &
    kafka_pids+=($!)
    kafka_address+=${kafka_address:+,}$address
}

# await_kafka <brokers>: until a topic with a replica on each can be made.
await_kafka() {
    local pid deadline=$((SECONDS + 300))
    printf '%s\n' "${kafka_client_settings[@]}" >"$work/client.properties"
    while [ "$SECONDS" -lt "$deadline" ]; do
        for pid in "${kafka_pids[@]}"; do
            kill -0 "$pid" 2>/dev/null || { echo "Kafka ended:"; tail -n 20 "$work"/kafka-*.txt; return 1; }
        done
        if kafka org.apache.kafka.tools.TopicCommand --bootstrap-server "$kafka_address" \
            --command-config "$work/client.properties" --create --topic ready --replication-factor "$1" >/dev/null 2>&1; then
            return
        fi
        sleep 0.5
    done
    echo "Kafka does not answer:"
    tail -n 20 "$work"/kafka-*.txt
    return 1
}

# Ends them by their own ids.
stop_kafka() {
    local pid
    for pid in "${kafka_pids[@]}"; do
        kill "$pid" 2>/dev/null || true
    done
    for pid in "${kafka_pids[@]}"; do
        wait "$pid" 2>/dev/null || true
    done
    kafka_pids=()
    rm -rf "$work"/kafka-?
}
