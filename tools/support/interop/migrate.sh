#!/usr/bin/env bash
# Moves topics, groups and Kafka Streams from Kafka 2.8, 3.9 and 4.4 to a broker of ours, by the commands of docs/migrate/from-kafka.md.
#
#   tools/support/interop/migrate.sh                          each release; other clients read after the last release
#   RELEASES=3.9.2 tools/support/interop/migrate.sh           only these releases; SECURED names the release with SASL and TLS
#   RELEASES=4.4.0x3 tools/support/interop/migrate.sh         three brokers with faults, and the way back of docs/migrate/way-back.md
#   CLIENTS='kcat sarama' tools/support/interop/migrate.sh    only these other clients, or `none`
#   THALWEG=PATH tools/support/interop/migrate.sh             this binary instead of a new build
#
# The logs stay in target/migrate.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/oracle/releases.sh
source tools/support/interop/mirror-maker/page.sh
source tools/support/interop/migrate/clusters.sh
source tools/support/interop/migrate/faults.sh
source tools/support/interop/migrate/readers.sh

page=docs/migrate/from-kafka.md logs=$PWD/target/migrate thalweg=$(realpath "$thalweg")
read -r -a releases <<<"${RELEASES:-2.8.2 3.9.2 4.4.0 4.4.0x3}"
copier='' applications=''
# Commands find our broker through a context, and through nothing of the user's.
export XDG_CONFIG_HOME=$work/config
unset THALWEG_BROKER THALWEG_CONTEXT THALWEG_OUTPUT THALWEG_FROM_TOKEN_FILE

fail() {
    echo "migrate: FAILED with Kafka $release: $1; the logs are in target/migrate" >&2
    exit 1
}

stop_processes() {
    local pid
    for pid in $copier $applications; do
        { kill "$pid" && wait "$pid"; } 2>/dev/null || true
    done
    copier='' applications=''
    cp "$work"/{kafka,thalweg}-*.txt "$logs" 2>/dev/null || true
}
trap 'stop_processes; end' EXIT

start_applications() {
    rm -f "$work"/{orders,replies}.pipe
    mkfifo "$work"/{orders,replies}.pipe
    "${kafka_java[@]}" -Xmx512M -cp "$work/classes:$client_jars/*" Applications "$plain_address" "$thalweg_address" "$work" \
        "$(has_three_brokers && echo 3 || echo 1)" <"$work/orders.pipe" >"$work/replies.pipe" 2>"$logs/applications-$release.txt" &
    applications=$!
    exec {orders}>"$work/orders.pipe" {replies}<"$work/replies.pipe"
}

# applications <order>: Applications.java lists the orders.
applications() {
    local reply=
    echo "$1" >&"$orders"
    read -r -t 600 reply <&"$replies" || true
    [[ $reply = ok* ]] || fail "$1: ${reply:-no reply}"
    [ "$reply" = ok ] || echo "  ${reply#ok }"
}

# run_step <number> <pattern>...: the step must succeed at its first attempt, and print every pattern.
run_step() {
    local output
    if ! output=$(become_step "$1" 2>&1) || ! has_patterns "$output" "${@:2}"; then
        echo "$output"
        fail "step $1 fails, or does not print all of: ${*:2}"
    fi
    echo "$output" >>"$logs/steps-$release.txt"
    echo "  step $1 passed"
}

# refused <pattern> <arguments of thalweg>...
refused() {
    local output
    if output=$(cd "$work" && "$thalweg" "${@:2}" 2>&1) || ! has_patterns "$output" "$1" || [[ $output = *"$password"* ]]; then
        echo "$output"
        fail "thalweg ${*:2} is not refused with \"$1\""
    fi
    echo "$output" >>"$logs/steps-$release.txt"
}

check_access() {
    sed "s/$password/not-$password/" "$work/client.properties" >"$work/wrong.properties"
    refused 'check the user, the password' migrate --dry-run --from-config wrong.properties
    refused 'expects TLS' migrate --dry-run --from-config /dev/null
    has_patterns "$("$thalweg" acl list)" 'migrate.*describe-configs' 'billing.*read' || fail "the ACLs are not copied"
    has_patterns "$("$thalweg" quota list)" migrate || fail "the quota is not copied"
    echo "  a wrong password is refused; the ACLs and the quota are copied"
}

# The secured target only reports denials, so its copiers must accept that.
with_addresses() {
    local consent=
    if is_secured; then consent=' --accept target-open'; fi
    sed -E "s/kafka-1:9092/$kafka_address/g; s/thalweg-1:9092/$thalweg_address/g; s/thalweg migrate( --once)?$/&$consent/"
}

start_copier() {
    (become_step 3) >>"$logs/copier-$release.txt" 2>&1 &
    copier=$!
}

follow_page() {
    : >"$logs/steps-$release.txt"
    if is_secured; then applications secure; fi
    applications fill
    [[ $release != 4.* ]] || applications fill-share-group
    applications start-at-kafka

    eval "$(commands_of_step 1)"
    run_step 2 '^orders .*create' '^accounts .*create'
    start_copier
    applications await-mirrors
    applications pause
    applications compare
    refused 'transaction' migrate promote orders --yes --wait 8s --exclude-group billing
    applications resume
    applications end-transaction
    applications await-groups
    run_step 4 '^orders +following' '^accounts +following' '^counts +following'
    if is_secured; then check_access; fi
    if has_three_brokers; then kill_a_broker; fi

    applications stop-billing
    run_step 5 '^orders '
    applications start-billing
    applications stop-orders
    run_step 6 orders
    applications start-orders

    if has_three_brokers; then cut_off_a_broker; fi

    applications stop-streams
    applications compare-the-rest
    run_step 7 'promoted counts, streams-'
    applications start-streams
    applications stop-clicks
    run_step 8 accounts
    applications start-clicks
    applications check
    [[ $release != 4.* ]] || applications check-share-group

    kill "$copier"
    wait "$copier" || fail "the copier has ended with $?"
    copier=''
    if has_three_brokers; then take_way_back; fi
}

release=${releases[0]}
rm -rf "$logs"
mkdir -p "$logs"
prepare_steps
# The applications always have the newest client.
KAFKA_VERSION='' fetch_kafka || { echo "$0: did not run: $missing"; exit 1; }
client_jars=$kafka_jars
javac -d "$work/classes" -cp "$client_jars/*" tools/support/interop/migrate/*.java

for release in "${releases[@]}"; do
    echo "The page's steps with Kafka $release"
    start_source
    start_target
    start_applications
    follow_page
    [ "$release" != "${releases[-1]}" ] || check_readers
    exec {orders}>&- {replies}<&-
    stop_processes
    stop_thalweg
    stop_kafka
    rm -rf "$work"/{streams,zookeeper,config,cut-off-2}
done
echo "migrate: passed"
