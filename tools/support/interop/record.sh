#!/usr/bin/env bash
# Records what real clients and a real Kafka send to each other, for the test in broker/tests/kafka/replay.rs.
#
#   tools/support/interop/record.sh                 all clients
#   tools/support/interop/record.sh kcat java       only these
#
# Each client gets a Kafka broker of its own. Needs Java and Maven, and what `make kafka-clients` has installed.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/dump-tool/kafka.sh
source benches/peers/kafka-broker.sh
sources=$PWD/tools/support/interop/clients installed=$PWD/target/kafka-clients
source tools/support/interop/clients/install.sh
source tools/support/interop/record/steps.sh

[ $# -gt 0 ] || set -- kcat java confluent-kafka kafka-python aiokafka kafkajs platformatic-kafka \
    kafka-go franz-go sarama rdkafka rskafka
fetch_kafka || { echo "kafka-record: did not run: $missing"; exit 1; }
scripts/debian-package.sh kcat kcat
python=$installed/python node=$installed/node
for file in "$python/.complete" "$node/.complete" "$installed"/{go,rust/debug}/kafka-clients; do
    [ -e "$file" ] || { echo "run \`make kafka-clients\` first"; exit 1; }
done
# Node looks for packages beside the program.
cp tools/support/interop/record/session.mjs "$node/"
golden=broker/tests/golden/kafka
mkdir -p "$golden"

work=$(mktemp -d "$PWD/target/kafka-record-XXXXXX")
proxy=
end() {
    [ -z "$proxy" ] || kill "$proxy" 2>/dev/null || true
    proxy=
    stop_kafka
}
trap 'end; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

# Starts a new Kafka with two ports. Clients of the second one learn only the address of the proxy.
start() {
    local port recorded_port controller settings=$work/kafka.properties
    port=$(free_port) recorded_port=$(free_port) proxy_port=$(free_port) controller=$(free_port)
    cat >"$settings" <<END
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:$controller
listeners=PLAINTEXT://127.0.0.1:$port,RECORDED://127.0.0.1:$recorded_port,CONTROLLER://127.0.0.1:$controller
advertised.listeners=PLAINTEXT://127.0.0.1:$port,RECORDED://127.0.0.1:$proxy_port
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,RECORDED:PLAINTEXT,CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
log.dirs=$work/kafka-1
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
END
    kafka kafka.tools.StorageTool format --cluster-id "$(kafka kafka.tools.StorageTool random-uuid)" \
        --config "$settings" >"$work/format.txt"
    # Without the function `kafka`, whose process would not pass the signal to end on.
    java -Xmx512M -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$kafka_jars/*" kafka.Kafka "$settings" \
        >"$work/kafka.txt" 2>&1 &
    kafka_pids=($!)
    # Asking for a group creates the topic with the offsets of groups.
    until kafka org.apache.kafka.tools.consumer.group.ConsumerGroupCommand --bootstrap-server "127.0.0.1:$port" \
        --describe --group none >"$work/ready.txt" 2>&1 &&
        kafka org.apache.kafka.tools.TopicCommand --bootstrap-server "127.0.0.1:$port" \
            --describe --topic __consumer_offsets >"$work/ready.txt" 2>&1; do
        kill -0 "${kafka_pids[0]}" || { tail -20 "$work/kafka.txt"; exit 1; }
    done
    python3 tools/support/interop/record/proxy.py "$proxy_port" "$recorded_port" "$work/frames.txt" &
    proxy=$!
    until (exec 3<>"/dev/tcp/127.0.0.1/$proxy_port") 2>/dev/null; do sleep 0.1; done
}

# session <client> <broker>: the last line is the client with its version.
session() {
    case $1 in
        kcat) tools/support/interop/record/kcat.sh "$2" ;;
        java) kafka tools/support/interop/record/Session.java "$2" ;;
        kafkajs) node "$node/session.mjs" kafkajs "$2" ;;
        platformatic-kafka) node "$node/session.mjs" @platformatic/kafka "$2" ;;
        kafka-go | franz-go | sarama) steps "$1" go "$2" ;;
        rdkafka | rskafka) steps "$1" rust "$2" ;;
        *) "$python/bin/python" tools/support/interop/record/session.py "$1" "$2" ;;
    esac
}

for client; do
    start
    started_ms=$(date +%s%3N)
    session "$client" "127.0.0.1:$proxy_port" >"$work/client.txt" 2>&1 || { cat "$work/client.txt"; exit 1; }
    end
    # The first connection was that of this script.
    { echo "$(tail -1 "$work/client.txt") $started_ms"; grep -v '^1 ' "$work/frames.txt"; } >"$golden/$client.txt"
    echo "$golden/$client.txt: $(wc -l <"$golden/$client.txt") lines, $(stat -c %s "$golden/$client.txt") bytes"
done
