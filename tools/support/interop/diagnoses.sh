#!/usr/bin/env bash
# Runs real programs with their defaults side by side on three brokers, and checks what the diagnoses and the alerts say of them.
# No healthy program may be called troubled. Then two programs are killed and two get a poison record: each must be named, and alert.
#
#   tools/support/interop/diagnoses.sh                     20 healthy minutes, then the faults until they alert
#   MINUTES=5 tools/support/interop/diagnoses.sh           fewer healthy minutes
#   tools/support/interop/diagnoses.sh --record            only record how the programs commit, for seven minutes
#   THALWEG=PATH RULES=FILE tools/support/interop/diagnoses.sh     this binary instead of a new build, and these alerts
#
# Needs Java, Maven, Node, Python, and a quiet machine: with starved brokers, workers really are too slow.
# diagnoses/programs.sh has the programs, and diagnoses/recording.py the format of a recording.
# The recordings, the verdicts and the output of brokers and programs are left in target/diagnoses/.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source benches/peers/thalweg-broker.sh
source tools/support/interop/kills.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source tools/support/interop/clients/install.sh
source tools/support/interop/diagnoses/programs.sh

name=diagnoses
minutes=${MINUTES:-20}
results=$PWD/target/diagnoses
thalweg=${THALWEG:-target/debug/thalweg}
rules=$(realpath "${RULES:-config/prometheus/alerts.yml}")
# shellcheck disable=SC2034 # install.sh reads it
sources=$PWD/tools/support/interop/clients
installed=$PWD/target/kafka-clients
flink_jars=$PWD/target/flink
python=$installed/python/bin/python
PATH=$PATH:$PWD/target/programs
declare -A pid_of

end() {
    local pid
    for pid in "${pid_of[@]}"; do kill_now "$pid"; done
    stop_thalweg
    cp "$work"/thalweg-?.txt "$results/" 2>/dev/null || true
    rm -rf "$work"
}

# shellcheck disable=SC2154 # the installers set `kafka_jars` and `missing`
build_programs() {
    local runtime
    for runtime in python node kcat; do install "$runtime" || refuse "$missing"; done
    { fetch_kafka && fetch_jars tools/support/interop/exactly-once/pom.xml "$flink_jars"; } || refuse "$missing"
    javac -proc:none -cp "$kafka_jars/*" -d "$work/classes" "$applications/StreamsSum.java" "$workers/ShareWorker.java"
    javac -proc:none -cp "$flink_jars/*" -d "$work/classes" "$applications/FlinkPrint.java"
}

start_prometheus() {
    local targets
    scripts/debian-package.sh prometheus prometheus >/dev/null || refuse "no prometheus"
    prometheus_address=127.0.0.1:$(free_port)
    targets=$(printf '"%s", ' "${thalweg_http_addresses[@]}")
    sed -e "s|- alerts.yml|- $rules|" -e "s|\"127.0.0.1:9644\"|${targets%, }|" config/prometheus/prometheus.yml >"$work/prometheus.yml"
    prometheus --config.file "$work/prometheus.yml" --storage.tsdb.path "$work/prometheus" \
        --web.listen-address "$prometheus_address" >"$results/prometheus.txt" 2>&1 &
    pid_of[prometheus]=$!
}

create_topics() {
    local program
    "$thalweg" topic create copies --partitions 3
    for program in "${readers[@]}" "${queue_workers[@]}"; do
        "$thalweg" topic create "$program" --partitions 3
    done
    for program in "${queue_workers[@]}"; do "$thalweg" queue create "$program" --topic "$program"; done
}

# observe <mode and arguments of trial.py>...
observe() {
    "$python" -Bu "$applications/trial.py" --brokers "$thalweg_address" --http "$thalweg_http" --results "$results" "$@"
}

start_programs() {
    local program
    for program in "${readers[@]}" "${queue_workers[@]}"; do
        ("become_${program//-/_}") >"$results/$program.out" 2>"$results/$program.txt" </dev/null &
        pid_of[$program]=$!
    done
    create_sink &
    pid_of[curl]=$!
}

case ${1:-} in
    '' | --record) ;;
    *) refuse "the argument is \"$1\"; expected --record, or none" ;;
esac
[[ $minutes =~ ^[1-9][0-9]*$ ]] || refuse "MINUTES is \"$minutes\"; expected a whole number above 0"
[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg

rm -rf "$results"
mkdir -p "$results" "$installed"
work=$(mktemp -d "$results/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
build_programs
connect_address=127.0.0.1:$(free_port)
start_thalweg 3
export THALWEG_BROKER=$thalweg_address
echo "diagnoses: the console is at http://$thalweg_http/groups"
create_topics >/dev/null
observe fill "${readers[@]}" "${queue_workers[@]}"

if [ $# = 1 ]; then
    start_programs
    observe record "${readers[@]}" "${queue_workers[@]}" || fail "the recording is incomplete"
    echo "diagnoses: the recordings are in $results/recordings"
    exit
fi

start_prometheus
start_programs
observe start "${readers[@]}" "${queue_workers[@]}" || fail "not all programs have started"
status=0
observe --prometheus "$prometheus_address" --minutes "$minutes" healthy "${readers[@]}" "${queue_workers[@]}" || status=1
for program in "${killed[@]}"; do kill_now "${pid_of[$program]}"; done
observe --prometheus "$prometheus_address" --killed "${killed[*]}" --poisoned "${poisoned[*]}" \
    faults "${readers[@]}" "${queue_workers[@]}" || status=1
[ "$status" = 0 ] || fail "the trial has found the faults above"
echo "diagnoses: passed ($SECONDS s)"
