# The applications that copy the topic $input to the topic $output. To be sourced.
#
# `become_NAME` replaces the shell with the application, so that a kill of that process id hits the application itself.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of exactly-once.sh share its variables

become_example() { exec "$example" "$thalweg_address" "$input" "$output" example; }

become_streams() {
    exec "${kafka_java[@]}" -cp "$work/classes:$kafka_jars/*" StreamsCopy "$thalweg_address" "$input" "$output" "$work/streams"
}

become_flink() {
    exec "${kafka_java[@]}" --add-opens java.base/java.util=ALL-UNNAMED "-Djava.io.tmpdir=$work" \
        -cp "$work/classes:$flink_jars/*" FlinkCopy "$thalweg_address" "$input" "$output" "$work/flink"
}

# Only a distributed worker has exactly-once sources. It keeps its connectors in a topic, and so finds them after a kill.
become_connect() {
    cat >"$work/connect.properties" <<END
bootstrap.servers=$thalweg_address
group.id=connect
listeners=http://$connect_address
exactly.once.source.support=enabled
key.converter=org.apache.kafka.connect.converters.ByteArrayConverter
value.converter=org.apache.kafka.connect.converters.ByteArrayConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
offset.storage.partitions=3
status.storage.topic=connect-status
plugin.discovery=service_load
session.timeout.ms=6000
heartbeat.interval.ms=1000
scheduled.rebalance.max.delay.ms=0
END
    exec "${kafka_java[@]}" -cp "$kafka_jars/*" org.apache.kafka.connect.cli.ConnectDistributed "$work/connect.properties"
}

# The source of MirrorMaker 2 comes with Kafka. It puts the alias of its source cluster before the name of a topic.
create_connector() {
    curl --silent --show-error --fail --noproxy '*' --max-time 60 --retry 90 --retry-delay 2 --retry-all-errors \
        --request PUT --header 'Content-Type: application/json' "http://$connect_address/connectors/copy/config" --data '{
            "connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector",
            "exactly.once.support": "required",
            "transaction.boundary": "interval",
            "transaction.boundary.interval.ms": "500",
            "tasks.max": "2",
            "topics": "'"$input"'",
            "source.cluster.alias": "copied",
            "source.cluster.bootstrap.servers": "'"$thalweg_address"'",
            "target.cluster.bootstrap.servers": "'"$thalweg_address"'",
            "consumer.isolation.level": "read_committed",
            "emit.offset-syncs.enabled": "false",
            "sync.topic.acls.enabled": "false"
        }' >"$results/connector.txt" 2>&1
}
