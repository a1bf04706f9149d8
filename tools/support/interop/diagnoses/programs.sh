# The programs of ../diagnoses.sh. To be sourced.
#
# A program's name is also the name of its topic and of its group. `become_NAME` replaces the shell with the program, so that a
# kill reaches the program itself. No program changes a setting that concerns commits, unless its comment says so.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of diagnoses.sh share its variables

applications=tools/support/interop/diagnoses
workers=tools/support/interop/queue
readers=(kcat confluent-kafka kafkajs java connect-sink streams flink copier)
queue_workers=(share-consumer http-worker thalweg-work)
# Neither of the killed programs is a member of its group, so only the end of their commits shows the fault.
killed=(flink http-worker)
poisoned=(streams confluent-kafka)

# become_jvm <class path> <options, class and arguments>...
become_jvm() { exec "${kafka_java[@]}" -Xmx400m "-Djava.io.tmpdir=$work" -cp "$work/classes:$1" "${@:2}"; }

become_kcat() { exec kcat -b "$thalweg_address" -G kcat kcat; }

become_confluent_kafka() { exec "$python" -Bu "$applications/consumer.py" "$thalweg_address" confluent-kafka; }

become_kafkajs() { NODE_PATH=$installed/node/node_modules exec node "$applications/kafkajs.cjs" "$thalweg_address" kafkajs; }

become_java() {
    become_jvm "$kafka_jars/*" org.apache.kafka.tools.consumer.ConsoleConsumer --bootstrap-server "$thalweg_address" \
        --topic java --group java
}

become_streams() { become_jvm "$kafka_jars/*" StreamsSum "$thalweg_address" streams "$work/streams"; }

become_flink() {
    become_jvm "$flink_jars/*" --add-opens java.base/java.util=ALL-UNNAMED FlinkPrint "$thalweg_address" flink
}

become_copier() { exec "$python" -Bu "$applications/copier.py" "$thalweg_address" copier copies; }

# The worker has a group of its own, which only coordinates.
become_connect_sink() {
    cat >"$work/connect.properties" <<END
bootstrap.servers=$thalweg_address
group.id=connect-workers
listeners=http://$connect_address
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
offset.storage.partitions=3
status.storage.topic=connect-status
plugin.discovery=service_load
END
    become_jvm "$kafka_jars/*" org.apache.kafka.connect.cli.ConnectDistributed "$work/connect.properties"
}

# Connect names the group of this connector `connect-sink`.
create_sink() {
    exec curl --silent --show-error --fail --noproxy '*' --max-time 60 --retry 150 --retry-delay 2 --retry-all-errors \
        --request PUT --header 'Content-Type: application/json' "http://$connect_address/connectors/sink/config" --data '{
            "connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector",
            "topics": "connect-sink"
        }' >"$results/connector.txt" 2>&1
}

become_share_consumer() { become_jvm "$kafka_jars/*" ShareWorker "$thalweg_address" share-consumer; }

become_http_worker() { exec "$python" -Bu "$applications/http_worker.py" "$thalweg_http" http-worker; }

become_thalweg_work() { exec "$thalweg" work thalweg-work -- "$workers/job.sh" thalweg; }
