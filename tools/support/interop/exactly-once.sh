#!/usr/bin/env bash
# Has four applications copy numbered records on three brokers, while the brokers and the application are killed in turn.
# Every record must arrive exactly once and in order. The applications are the client crate's example, Kafka Streams,
# a source of Kafka Connect, and Flink.
#
#   tools/support/interop/exactly-once.sh                                  10 kills of a broker and 10 of the application, for each
#   KILLS=3 APPLICATIONS='streams flink' tools/support/interop/exactly-once.sh
#   THALWEG=PATH EXAMPLE=PATH tools/support/interop/exactly-once.sh        these binaries instead of a new build
#
# Needs Java and Maven. The output of the brokers and the applications is left in target/exactly-once/.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/dump-tool/kafka.sh
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh
source tools/support/interop/exactly-once/applications.sh

kills=${KILLS:-10}
results=$PWD/target/exactly-once
flink_jars=$PWD/target/flink
thalweg=${THALWEG:-target/debug/thalweg}
example=${EXAMPLE:-target/debug/examples/copy_exactly_once}
application_pid='' referee_pid=''

fail() {
    echo "exactly once: FAILED: $1; see $results" >&2
    exit 1
}

# kill_now <process id>
kill_now() {
    kill -KILL "$1" 2>/dev/null || true
    wait "$1" 2>/dev/null || true
}

end() {
    local pid
    for pid in $application_pid $referee_pid; do kill_now "$pid"; done
    stop_thalweg
    cp "$work"/thalweg-?.txt "$results/" 2>/dev/null || true
    rm -rf "$work"
}

start_application() {
    ("become_$application") >>"$results/$application.txt" 2>&1 </dev/null &
    application_pid=$!
}

# ask progress|finish: sets $answer to the referee's answer; see Referee.java. The application must run meanwhile.
ask() {
    local status
    echo "$1" >&"$to_referee"
    while :; do
        status=0
        read -r -t 1 -u "$from_referee" answer || status=$?
        [ "$status" != 0 ] || return 0
        # A status above 128 is a timeout.
        [ "$status" -gt 128 ] || fail "$application: $(tail -n 1 "$results/$application-referee.txt")"
        kill -0 "$application_pid" 2>/dev/null || fail "$application ended by itself"
    done
}

start_referee() {
    coproc referee {
        exec "${kafka_java[@]}" -cp "$work/classes:$kafka_jars/*" Referee "$thalweg_address" "$input" "$output" \
            2>"$results/$application-referee.txt"
    }
    referee_pid=$!
    # Bash closes its own descriptors when the referee ends, perhaps before the last answer is read.
    exec {from_referee}<&"${referee[0]}" {to_referee}>&"${referee[1]}"
}

# Progress is seen just after a commit. The pause moves a kill to any moment of the following transactions.
pause() { sleep "0.$((RANDOM % 9 + 1))$((RANDOM % 10))"; }

# The application must make progress without the killed broker, and then again after its own kill.
copy_through_kills() {
    local round broker records aborted started=$SECONDS
    input=$application-records output=copied.$application-records
    "$thalweg" topic create "$input" --partitions 3 --broker "$thalweg_address" >/dev/null
    "$thalweg" topic create "$output" --partitions 3 --broker "$thalweg_address" >/dev/null
    start_referee
    start_application
    [ "$application" != connect ] || create_connector || fail "Connect did not accept the connector"
    ask progress
    for round in $(seq "$kills"); do
        broker=$((round % 3 + 1))
        pause
        kill_now "${thalweg_pids[broker - 1]}"
        ask progress
        start_thalweg_broker "$broker"
        pause
        kill_now "$application_pid"
        start_application
        ask progress
        echo "  $application: broker $broker and the application were killed ($round of $kills), $answer records so far"
    done
    ask finish
    read -r records aborted <<<"$answer"
    kill_now "$application_pid"
    wait "$referee_pid"
    application_pid='' referee_pid=''
    exec {from_referee}<&- {to_referee}>&-
    [ "$aborted" -gt 0 ] || fail "$application: no kill interrupted a transaction; raise KILLS"
    echo "$application: $records records arrived exactly once; $aborted aborted records stayed hidden ($((SECONDS - started)) s)"
}

applications=${APPLICATIONS:-example streams connect flink}
for application in $applications; do
    declare -F "become_$application" >/dev/null ||
        { echo "exactly once: APPLICATIONS names \"$application\"; allowed are example, streams, connect and flink" >&2; exit 2; }
done
{ fetch_kafka && fetch_jars tools/support/interop/exactly-once/pom.xml "$flink_jars"; } || { echo "exactly once: did not run: $missing" >&2; exit 1; }
[[ -n ${THALWEG:-} && -n ${EXAMPLE:-} ]] || cargo build --quiet --workspace --exclude thalweg-export --all-features --bin thalweg --example copy_exactly_once

rm -rf "$results"
mkdir -p "$results"
work=$(mktemp -d "$results/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
javac -proc:none -cp "$kafka_jars/*" -d "$work/classes" tools/support/interop/exactly-once/{Referee,StreamsCopy}.java
javac -proc:none -cp "$flink_jars/*" -d "$work/classes" tools/support/interop/exactly-once/FlinkCopy.java
connect_address=127.0.0.1:$(free_port)
start_thalweg 3
for application in $applications; do copy_through_kills; done
echo "exactly once: passed"
