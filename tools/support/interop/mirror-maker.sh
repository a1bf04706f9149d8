#!/usr/bin/env bash
# Has MirrorMaker 2 move topics and groups from Kafka 3.9 and 4.4 to a broker of ours: first by the commands of
# docs/migrate/mirror-maker.md, then with unusual settings of topics.
#
#   tools/support/interop/mirror-maker.sh                 each release of Kafka with its own MirrorMaker
#   THALWEG=PATH tools/support/interop/mirror-maker.sh    this binary instead of a new build
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/oracle/releases.sh
source tools/support/interop/mirror-maker/page.sh

page=docs/migrate/mirror-maker.md
mirror_maker=''
# start_mirror_maker <further settings>...: runs step 2 of the page. Later lines replace those of the sample.
start_mirror_maker() {
    log=target/mirror-maker-$kafka_version.txt
    { with_addresses <config/mirror-maker.properties && printf '%s\n' "$@"; } >"$work/mirror-maker.properties"
    (become_step 2) >"$log" 2>&1 &
    mirror_maker=$!
}
stop_mirror_maker() {
    [ -z "$mirror_maker" ] || { kill "$mirror_maker" 2>/dev/null && wait "$mirror_maker"; } || true
    mirror_maker=''
}
trap 'stop_mirror_maker; end' EXIT

fail() {
    echo "MirrorMaker 2: FAILED: $1${log:+; its warnings are in $log}" >&2
    exit 1
}

# produce <address> <prefix> <count>: the values are PREFIX.0, PREFIX.1 and so on.
produce() {
    kafka org.apache.kafka.tools.VerifiableProducer --bootstrap-server "$1" --topic orders --value-prefix "$2" \
        --max-messages "$3" >/dev/null
}

# consume <address> <group> <count>: a group without an offset would begin at the first record.
consume() {
    kafka org.apache.kafka.tools.consumer.ConsoleConsumer --bootstrap-server "$1" --topic orders --group "$2" \
        --max-messages "$3" --from-beginning --timeout-ms 60000 2>>"$work/consumers.txt"
}

# Kafka's log begins at offset 40, so each copy has another offset. The group "billing" keeps reading; "audit" stays behind.
follow_page() {
    local first
    echo "The page's steps with Kafka $kafka_version"
    kafka org.apache.kafka.tools.TopicCommand --bootstrap-server "$kafka_address" --create --topic orders \
        --config retention.ms=2592000000 --config message.timestamp.type=LogAppendTime >/dev/null
    produce "$kafka_address" 1 100
    echo '{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 40}]}' >"$work/deleted.json"
    kafka org.apache.kafka.tools.DeleteRecordsCommand --bootstrap-server "$kafka_address" \
        --offset-json-file "$work/deleted.json" >/dev/null
    consume "$kafka_address" billing 60 >/dev/null
    consume "$kafka_address" audit 30 >/dev/null

    start_mirror_maker
    # Only the copy lacks the type of timestamps.
    await_step 3 'orders.*LogAppendTime' 'orders.*Configs: (min.insync.replicas=1,)?retention.ms=2592000000$'
    produce "$kafka_address" 2 50
    consume "$kafka_address" billing 50 >/dev/null
    await_step 4 '^billing +orders +0 +150 +150 +0 ' '^audit +orders +0 +70 +150 +80 '
    await_step 5 '^orders:0:150$' '"partition":0,"topic":"orders"}] \{"offset":149}$'
    await_step 6 '^billing +orders +0 +110 +110 +0 ' '^audit +orders +0 +[0-9]+ +110 '
    stop_mirror_maker
    await_step 7 '^altered topic orders$'

    produce "$thalweg_address" 3 10
    diff <(seq -f 3.%g 0 9) <(consume "$thalweg_address" billing 10) ||
        fail "the group billing does not continue after its last record"
    diff <(seq -f 1.%g 40 99; seq -f 2.%g 0 49; seq -f 3.%g 0 9) <(consume "$thalweg_address" new 120) ||
        fail "the copies differ from the records"
    first=$(consume "$thalweg_address" audit 1)
    [[ $first = 1.* && ${first#1.} -le 70 ]] || fail "the group audit continues with \"$first\", and not with 1.70 or earlier"
    echo "  step 8: billing continues exactly; audit, which was behind, reads $((70 - ${first#1.})) of its 30 records again"
}

migration() { KAFKA_LOG_LEVEL=error kafka tools/support/interop/mirror-maker/Migration.java "$1" "$kafka_address" "$thalweg_address"; }

copy_every_setting() {
    echo "Unusual settings with Kafka $kafka_version"
    migration fill
    # MirrorMaker would leave out six settings, but all must arrive here.
    start_mirror_maker 'config.properties.exclude = none'
    migration check || fail "the clusters differ"
    stop_mirror_maker
}

prepare_steps
# Step 1 of the page.
thalweg_options=(--set auto_create_topics=false)
with_each_release follow_page
# A topic that Thalweg refuses would now appear without its settings.
thalweg_options=()
with_each_release copy_every_setting
echo "MirrorMaker 2: passed"
