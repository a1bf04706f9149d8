#!/usr/bin/env bash
# Runs the producers, groups and share consumers of Java, librdkafka and franz-go while their topics are deleted, restored
# and created again. Kafka never brings the id of a topic back, so no client is written for that.
#
#   tools/support/interop/trash.sh                                 all clients and cases; takes about ten minutes
#   CLIENTS='java franz-go' CASES=at-once tools/support/interop/trash.sh
#   THALWEG=PATH tools/support/interop/trash.sh                    this binary instead of a new build
#
# Needs Java, Maven, Go and Python. trash/trial.py describes the cases and the checks. The output of the brokers and the clients
# is left in target/trash-clients/.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source benches/peers/thalweg-broker.sh
source tools/support/interop/kills.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source tools/support/interop/clients/install.sh

name=trash
read -r -a clients <<<"${CLIENTS:-java librdkafka franz-go}"
results=$PWD/target/trash-clients
thalweg=${THALWEG:-target/debug/thalweg}
applications=tools/support/interop/trash
# shellcheck disable=SC2034 # install.sh reads it
sources=$PWD/tools/support/interop/clients
installed=$PWD/target/kafka-clients
commands=()

end() {
    local pid
    for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
    wait
    rm -rf "$work"
}

# run_cluster <value of auto_create_topics>: runs the cases for that setting on three brokers of their own. To be run in a subshell.
run_cluster() {
    work=$results/auto-create-$1
    mkdir "$work"
    trap 'kill "${trial:-}" 2>/dev/null || true; stop_thalweg' EXIT
    trap 'exit 130' TERM
    thalweg_options=(--set groups.offsets_partitions=1 --set "auto_create_topics=$1")
    start_thalweg 3
    THALWEG_BROKER=$thalweg_address python3 -Bu "$applications/trial.py" "$thalweg" "$results" "$1" "${commands[@]}" &
    trial=$!
    wait "$trial"
}

# add_client <client>: builds its application, and adds its command to `commands`.
# shellcheck disable=SC2154 # the installers set `kafka_java`, `kafka_jars` and `missing`
add_client() {
    local command
    case $1 in
        java)
            build_client java "$applications"
            command=("${kafka_java[@]}" -cp "$work/classes:$kafka_jars/*" Application)
            ;;
        librdkafka)
            install python || refuse "$missing"
            command=("$installed/python/bin/python" -B "$applications/confluent.py")
            ;;
        franz-go)
            build_client franz-go "$applications"
            command=("$work/franz-go")
            ;;
        *) refuse "CLIENTS names \"$1\"; allowed are java, librdkafka and franz-go" ;;
    esac
    commands+=("$1=${command[*]@Q}")
}

[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg
rm -rf "$results"
mkdir -p "$results" "$installed"
work=$(mktemp -d "$results/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
for client in "${clients[@]}"; do add_client "$client"; done

(run_cluster true) &
automatic=$!
(run_cluster false) &
explicit=$!
status=0
wait "$automatic" || status=1
wait "$explicit" || status=1
[ "$status" = 0 ] || fail "the trial has found the faults above"
echo "trash: passed ($SECONDS s)"
