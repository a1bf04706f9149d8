#!/usr/bin/env bash
# Runs the consumers of Java, librdkafka, franz-go, sarama and KafkaJS with their defaults through the ordinary events in which
# they skip records on Kafka. Kafka Streams, a sink of Connect and Flink start with a commit below the log start.
#
#   tools/support/interop/defaults.sh                          all clients and cases; takes about three minutes
#   CLIENTS='sarama flink' CASES='restart below-log-start' tools/support/interop/defaults.sh
#   THALWEG=PATH tools/support/interop/defaults.sh             this binary instead of a new build; it must be linked dynamically
#
# Needs Java, Maven, Go, Node, Python and libfaketime. defaults/cases.py describes the cases. The output of the broker and the
# clients is left in target/kafka-defaults/.
# shellcheck disable=SC2154 # the installers set `kafka_java`, `kafka_jars`, `program` and `missing`
set -euo pipefail
cd "$(dirname "$0")/../../.."
source benches/peers/thalweg-broker.sh
source tools/support/interop/kills.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source tools/support/interop/clients/install.sh

name=defaults
all_clients='java java-consumer librdkafka librdkafka-consumer franz-go franz-go-latest sarama kafkajs streams connect flink'
results=$PWD/target/kafka-defaults
thalweg=${THALWEG:-target/debug/thalweg}
applications=tools/support/interop/diagnoses
# shellcheck disable=SC2034 # install.sh reads it
sources=$PWD/tools/support/interop/clients
installed=$PWD/target/kafka-clients
flink_jars=$PWD/target/flink
commands=()
declare -A is_installed

end() {
    if [ -n "${trial:-}" ]; then
        kill "$trial" 2>/dev/null || true
        wait "$trial" || true
    fi
    stop_thalweg
    cp "$work/thalweg-1.txt" "$results/" 2>/dev/null || true
    rm -rf "$work"
}

# need <runtime>: installs its clients, and sets `program`.
need() {
    [ -n "${is_installed[$1]:-}" ] || install "$1" || refuse "$missing"
    is_installed[$1]=yes
    program_of "$1"
}

# add_client <client>: builds its program, and adds its command to `commands`. The trial fills in {topics}.
add_client() {
    local command listen=(listen "$thalweg_address" '{topics}')
    local jvm=("${kafka_java[@]}" -Xmx400m "-Djava.io.tmpdir=$work")
    case $1 in
        java | java-consumer) need java; command=("${program[@]}" java "${listen[@]}") ;;
        librdkafka | librdkafka-consumer) need python; command=("${program[@]}" confluent "${listen[@]}") ;;
        franz-go | franz-go-latest) need go; command=("${program[@]}" franz-go "${listen[@]}") ;;
        sarama) need go; command=("${program[@]}" sarama "${listen[@]}") ;;
        kafkajs) need node; command=("${program[@]}" kafkajs "${listen[@]}") ;;
        streams)
            need java
            javac -proc:none -cp "$kafka_jars/*" -d "$work/classes" "$applications/StreamsSum.java"
            command=("${jvm[@]}" -cp "$work/classes:$kafka_jars/*" StreamsSum "$thalweg_address" '{topics}' "$work/streams")
            ;;
        connect)
            need java
            configure_connect
            command=("${jvm[@]}" -cp "$kafka_jars/*" org.apache.kafka.connect.cli.ConnectStandalone "$work"/{worker,sink}.properties)
            ;;
        flink)
            need java
            fetch_jars tools/support/interop/exactly-once/pom.xml "$flink_jars" || refuse "$missing"
            javac -proc:none -cp "$flink_jars/*" -d "$work/classes" "$applications/FlinkPrint.java"
            command=("${jvm[@]}" --add-opens java.base/java.util=ALL-UNNAMED -cp "$work/classes:$flink_jars/*"
                FlinkPrint "$thalweg_address" '{topics}' committed)
            ;;
        *) refuse "CLIENTS names \"$1\"; allowed are: $all_clients" ;;
    esac
    [[ $1 != *-consumer && $1 != *-latest ]] || command+=("${1##*-}")
    commands+=("$1=${command[*]@Q}")
}

# The sink prints its records. Its name gives the group the name of the topic.
configure_connect() {
    cat >"$work/worker.properties" <<END
bootstrap.servers=$thalweg_address
listeners=http://127.0.0.1:$(free_port)
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
offset.storage.file.filename=$work/connect.offsets
plugin.discovery=service_load
END
    cat >"$work/sink.properties" <<END
name=below-log-start
connector.class=org.apache.kafka.connect.file.FileStreamSinkConnector
topics=connect-below-log-start
END
}

# The broker has its defaults, except that its periodic checks come every second. The file `clock` shifts its time.
start_broker_with_own_clock() {
    local library
    library=$(find /usr/lib /usr/local/lib -name libfaketimeMT.so.1 -print -quit 2>/dev/null) || true
    [ -n "$library" ] || refuse "no libfaketime; Debian has it in the package faketime"
    echo +0 >"$results/clock"
    cat >"$work/with-own-clock" <<END
#!/usr/bin/env bash
export FAKETIME_TIMESTAMP_FILE=${results@Q}/clock FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1
LD_PRELOAD=${library@Q} exec ${thalweg@Q} "\$@"
END
    chmod +x "$work/with-own-clock"
    thalweg_options=(--set storage.retention_check_interval_ms=1s --set groups.cleanup_interval_ms=1s)
    thalweg=$work/with-own-clock start_thalweg 1
}

[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg
rm -rf "$results"
mkdir -p "$results" "$installed"
work=$(mktemp -d "$results/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
start_broker_with_own_clock
for client in ${CLIENTS:-$all_clients}; do add_client "$client"; done
need python

PYTHONDONTWRITEBYTECODE=1 "$installed/python/bin/python" -u tools/support/interop/defaults/trial.py \
    "$thalweg" "$thalweg_address" "$results" "${commands[@]}" &
trial=$!
wait "$trial" || fail "the trial has found the faults above"
trial=
echo "defaults: passed ($SECONDS s)"
