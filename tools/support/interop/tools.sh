#!/usr/bin/env bash
# Runs Kafka's own command-line tools against brokers that this script starts, and compares what they print.
#
#   tools/support/interop/tools.sh                     fails (exit 1) if there is no Java or Maven, or nothing can be fetched
#   NO_BUILD=1 tools/support/interop/tools.sh          takes the broker from the last build; THALWEG=path/to/thalweg names another one
#
# Kafka's jars are fetched once into target/dump-tool; KAFKA_VERSION chooses another release.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/dump-tool/kafka.sh
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

fetch_kafka || { echo "kafka tools: did not run: $missing"; exit 1; }
thalweg=${THALWEG:-target/debug/thalweg}
[ -n "${NO_BUILD:-}${THALWEG:-}" ] || cargo build --quiet --package thalweg

mkdir -p target/kafka-tools
work=$(mktemp -d "$PWD/target/kafka-tools/run-XXXXXX")
tool=''
# start_tool <class> <arguments>: runs a tool that does not end by itself. Its output goes to tool.txt.
start_tool() {
    "${kafka_java[@]}" -cp "$kafka_jars/*" "$@" >"$work/tool.txt" 2>&1 &
    tool=$!
}
stop_tool() {
    [ -z "$tool" ] || { kill "$tool" 2>/dev/null && wait "$tool"; } || true
    tool=''
}
trap 'stop_tool; stop_thalweg; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

start_thalweg 1
address=$thalweg_address

topics() { kafka org.apache.kafka.tools.TopicCommand --bootstrap-server "$address" "$@"; }
configs() { kafka org.apache.kafka.tools.ConfigCommand --bootstrap-server "$address" "$@"; }
groups() { kafka org.apache.kafka.tools.consumer.group.ConsumerGroupCommand --bootstrap-server "$address" "$@"; }
produce() { printf '%s\n' "${@:2}" | kafka org.apache.kafka.tools.ConsoleProducer --bootstrap-server "$address" --topic "$1"; }
# consume <topic> <records> <options>
consume() {
    kafka org.apache.kafka.tools.consumer.ConsoleConsumer --bootstrap-server "$address" --topic "$1" --max-messages "$2" \
        --timeout-ms 20000 "${@:3}"
}
last_line() { "$@" | tail -n 1; }

ran=0 failed=0
# expect <exit code> <pattern in what it prints, or nothing> <command>
expect() {
    local code=0 expected=$1 pattern=$2
    shift 2
    "$@" >"$work/output.txt" 2>&1 </dev/null || code=$?
    ran=$((ran + 1))
    if [ "$code" != "$expected" ] || { [ -n "$pattern" ] && ! grep -Eq -- "$pattern" "$work/output.txt"; }; then
        failed=$((failed + 1))
        echo "FAILED: $*"
        echo "  exit code $code, expected $expected and \"$pattern\" in:"
        sed 's/^/    /' "$work/output.txt"
    fi
}

# await <pattern in what it prints> <command>: repeats the command for up to a minute.
await() {
    local deadline=$((SECONDS + 60))
    until grep -Eq -- "$1" <<<"$("${@:2}" 2>&1)" || [ "$SECONDS" -ge "$deadline" ]; do sleep 0.2; done
    expect 0 "$@"
}

echo "Kafka's tools of version $kafka_version"

expect 0 'Created topic events' topics --create --topic events --partitions 3 --config retention.ms=86400000
expect 0 'Created topic placed' topics --create --topic placed --replica-assignment 1,1
expect 1 'already exists|exists already' topics --create --topic events
expect 1 'replication factor 3' topics --create --topic events-3 --replication-factor 3
expect 0 '^events$' topics --list
expect 0 'PartitionCount: 3.*retention.ms=86400000' topics --describe --topic events
expect 0 'Partition: 2.*Leader: 1.*Isr: 1' topics --describe --topic events
expect 0 '' topics --alter --topic events --partitions 5
expect 0 'PartitionCount: 5' topics --describe --topic events
expect 1 '5 partitions' topics --alter --topic events --partitions 5

of_events=(--entity-type topics --entity-name events)
expect 0 'Completed updating config' configs --alter "${of_events[@]}" --add-config 'segment.ms=3600000,cleanup.policy=[compact,delete]'
expect 0 'cleanup.policy=compact,delete.*DYNAMIC_TOPIC_CONFIG' configs --describe "${of_events[@]}"
expect 0 'Completed updating config' configs --alter "${of_events[@]}" --delete-config cleanup.policy
expect 0 'cleanup.policy=delete.*DEFAULT_CONFIG' configs --describe --all "${of_events[@]}"
expect 1 'did you mean' configs --alter "${of_events[@]}" --add-config retension.ms=1
expect 0 'num.partitions=1' configs --describe --all --entity-type brokers --entity-name 1
expect 1 'configuration file' configs --alter --entity-type brokers --entity-name 1 --add-config num.partitions=2
of_loggers=(--entity-type broker-loggers --entity-name 1)
expect 0 'Completed updating' configs --alter "${of_loggers[@]}" --add-config thalweg_auth=DEBUG
expect 0 'thalweg_auth=DEBUG' configs --describe "${of_loggers[@]}"
expect 0 'Completed updating' configs --alter "${of_loggers[@]}" --delete-config thalweg_auth
expect 1 'Invalid broker logger' configs --alter "${of_loggers[@]}" --add-config kafka.server=DEBUG

expect 0 'Created topic console' topics --create --topic console --partitions 1
expect 0 '' produce console 'from the console' second third
expect 0 'from the console' consume console 1 --partition 0 --offset earliest

# A group of console consumers: its members, its offsets, and what `thalweg` says of it.
describe=("$thalweg" group describe readers --broker "$address")
expect 0 'total of 3 messages' consume console 3 --group readers --from-beginning
expect 0 '^readers$' groups --list
expect 0 'readers +Empty' groups --list --state
expect 0 'readers +console +0 +3 +3 +0 ' groups --describe --group readers
expect 0 'console +0 +3 +3 +0 ' "${describe[@]}"
expect 0 'console +0 +1' groups --reset-offsets --group readers --topic console --to-offset 1 --dry-run
expect 0 'console +0 +3 +3 +0 ' "${describe[@]}"
expect 0 'console +0 +1' groups --reset-offsets --group readers --topic console --to-offset 1 --execute
expect 0 'console +0 +1 +3 +2 ' "${describe[@]}"
expect 0 '^second' consume console 2 --group readers

start_tool org.apache.kafka.tools.consumer.ConsoleConsumer --bootstrap-server "$address" --topic console --group readers
await '^group readers   stable' "${describe[@]}"
expect 0 'readers +console-consumer-.* 1 *$' groups --describe --group readers --members
expect 0 'readers .* range +Stable +1' groups --describe --group readers --state
# This tool reports most errors with exit code 0.
expect 0 'is inactive, but the current state is Stable' groups --reset-offsets --group readers --topic console --to-earliest --execute
expect 0 'group is not empty' groups --delete --group readers
stop_tool
expect 0 'console +0 +Successful' groups --delete-offsets --group readers --topic console
expect 0 'total of 3 messages' consume console 3 --group readers --from-beginning
expect 0 'was successful' groups --delete --group readers
expect 0 'no group "readers"' groups --describe --group readers

# A share group: its settings, its members and its start offset.
shares() { kafka org.apache.kafka.tools.consumer.group.ShareGroupCommand --bootstrap-server "$address" "$@"; }
share_consumer=(org.apache.kafka.tools.consumer.ConsoleShareConsumer --bootstrap-server "$address" --topic console --group workers)
# share <records> <options>
share() { kafka "${share_consumer[@]}" --max-messages "$1" --timeout-ms 20000 "${@:2}"; }
of_workers=(--entity-type groups --entity-name workers)
expect 0 'Completed updating config' configs --alter "${of_workers[@]}" --add-config share.auto.offset.reset=earliest,share.ordering=key
expect 0 'share.ordering=key.*DYNAMIC_GROUP_CONFIG' configs --describe "${of_workers[@]}"
expect 0 'share.auto.offset.reset=earliest' configs --describe --entity-type groups
expect 0 'Completed updating config' configs --alter "${of_workers[@]}" --delete-config share.ordering
expect 0 'share.ordering=none.*DEFAULT_CONFIG' configs --describe --all "${of_workers[@]}"
expect 1 'InvalidConfigurationException.*share.record.lock.duration.ms' configs --alter "${of_workers[@]}" --add-config share.record.lock.duration.ms=5
expect 0 '^from the console' share 3 --release
expect 0 'Delivery:2\s+third' share 3 --formatter-property print.delivery=true
expect 0 '^workers$' shares --list
expect 0 'workers +Empty' shares --list --state
expect 0 'workers +Share +share' kafka org.apache.kafka.tools.GroupsCommand --bootstrap-server "$address" --list
expect 0 'workers +console +0 +3 +0' shares --describe --group workers
expect 0 'workers +console +0 +0' shares --reset-offsets --group workers --topic console --to-earliest --execute
expect 0 'workers +console +0 +0 +3' shares --describe --group workers

start_tool "${share_consumer[@]}"
await '^third' cat "$work/tool.txt"
expect 0 'workers .* console-share-consumer .*console:0' shares --describe --group workers --members
expect 0 'workers .* Stable +1' shares --describe --group workers --state
expect 1 'is not empty' shares --reset-offsets --group workers --topic console --to-earliest --execute
expect 0 'not EMPTY' shares --delete --group workers
stop_tool
expect 0 'console +Successful' shares --delete-offsets --group workers --topic console
expect 0 'was successful' shares --delete --group workers
expect 0 'no group "workers"' shares --describe --group workers

# Transactions: one that is committed, and one that stays open until an operator ends it.
transactions() { kafka org.apache.kafka.tools.TransactionsCommand --bootstrap-server "$address" "$@"; }
of_ledger=(--topic ledger --partition 0)
# transact <transactional id> <records> <records a second>: the arguments of a producer that writes them in one transaction.
transact() {
    producer=(org.apache.kafka.tools.ProducerPerformance --bootstrap-server "$address" --topic ledger --record-size 10
        --transactional-id "$1" --transaction-duration-ms 3600000 --num-records "$2" --throughput "$3"
        --command-property transaction.timeout.ms=900000)
}
expect 0 'Created topic ledger' topics --create --topic ledger --partitions 1
transact finished 3 -1
expect 0 '^3 records sent' kafka "${producer[@]}"
await '^finished\s+1\s+[0-9]+\s+CompleteCommit' transactions list
transact running 1000 1
start_tool "${producer[@]}"
# Its first record follows three records and their marker.
await '^[0-9]+\s+0\s+-1\s+[0-9]+\s+[0-9]+\s+4\s*$' transactions describe-producers "${of_ledger[@]}"
stop_tool
expect 0 '^running\s+1\s+[0-9]+\s+Ongoing' transactions list --duration-filter 1
expect 0 '^1\s+running\s+[0-9]+\s+0\s+Ongoing\s+900000\s.*ledger-0' transactions describe --transactional-id running
expect 1 'TransactionalIdNotFoundException|Failed to describe' transactions describe --transactional-id absent
# The coordinator knows this transaction, so it does not hang, and a marker must not end it in one partition alone.
expect 0 '^Topic\s+Partition\s+ProducerId' last_line transactions find-hanging --broker-id 1 --max-transaction-timeout 0
expect 1 'Failed to abort transaction' transactions abort "${of_ledger[@]}" --start-offset 4
expect 0 '' transactions forceTerminateTransaction --transactionalId running
await '^running\s+1\s+[0-9]+\s+Empty' transactions list
expect 0 '' produce ledger 'after the abort'
expect 0 '^after the abort' consume ledger 4 --partition 0 --offset earliest --isolation-level read_committed

expect 0 '' topics --delete --topic placed
expect 1 "does not exist" topics --describe --topic placed
expect 0 '' kafka org.apache.kafka.tools.ClientMetricsCommand --bootstrap-server "$address" --list

# Tools that ask followers, and tools for operators. The cluster begins with the metadata version of the earlier release.
stop_thalweg
thalweg_options=(--set initial_metadata_version=8)
start_thalweg 3
address=${thalweg_address%%,*}
expect 0 'Created topic copies' topics --create --topic copies --replica-assignment 1:2:3
expect 0 '' produce copies first second third
expect 0 '^[0-9]+\s+0\s+-?[0-9]+\s+2\s' kafka org.apache.kafka.tools.TransactionsCommand --bootstrap-server "$address" \
    describe-producers --topic copies --partition 0 --broker-id 2
start_tool org.apache.kafka.tools.ReplicaVerificationTool --broker-list "$address" --topics-include copies --report-interval-ms 500
await 'max lag is 0 for partition copies-0 at offset 3' cat "$work/tool.txt"
stop_tool

features() { kafka org.apache.kafka.tools.FeatureCommand --bootstrap-server "$address" "$@"; }
quorum() { kafka org.apache.kafka.tools.MetadataQuorumCommand --bootstrap-server "$address" describe "$@"; }
elect() { kafka org.apache.kafka.tools.LeaderElectionCommand --bootstrap-server "$address" --election-type "$@"; }
cluster() { kafka org.apache.kafka.tools.ClusterTool "$@" --bootstrap-server "$address"; }
reassign() { kafka org.apache.kafka.tools.reassign.ReassignPartitionsCommand --bootstrap-server "$address" "$@"; }
# move <brokers> <options>: the plan gives these brokers to the partition of the topic "moved".
move() {
    echo '{"version": 1, "partitions": [{"topic": "moved", "partition": 0, "replicas": ['"$1"']}]}' >"$work/plan.json"
    reassign --reassignment-json-file "$work/plan.json" "${@:2}"
}

expect 0 'Created topic moved' topics --create --topic moved --replica-assignment 1
expect 0 '' produce moved first second third
expect 0 'thalweg.version.*SupportedMaxVersion: 9.*FinalizedVersionLevel: 8' features describe
expect 0 'thalweg.version can be upgraded to 9' features upgrade --feature thalweg.version=9 --dry-run
expect 0 'thalweg.version was upgraded to 9' features upgrade --feature thalweg.version=9
await 'FinalizedVersionLevel: 9' features describe
await 'transaction.version.*FinalizedVersionLevel: 2' features describe
expect 1 'never falls' features downgrade --feature thalweg.version=8
expect 1 'can change only' features upgrade --release-version 4.0
expect 0 '' "$thalweg" cluster set balance=off --broker "$address"

await 'CurrentVoters: .*"id": 1.*"id": 2.*"id": 3.*LISTENER-0://127.0.0.1' quorum --status
await '^3\s+\S+\s+[0-9]+\s+0\s+[0-9]+ ms ago\s+[0-9]+ ms ago\s+(Follower|Leader)' quorum --replication --human-readable

echo '{"version": 1, "topics": [{"topic": "moved"}]}' >"$work/topics.json"
of_second=(--entity-type brokers --entity-name 2)
expect 0 '"replicas":\[3\]' reassign --generate --topics-to-move-json-file "$work/topics.json" --broker-list 3
expect 1 'twice|more than once|duplicate' move 2,2 --execute
expect 0 'Successfully started' move 2,3 --execute --throttle 1000000
expect 0 'follower.replication.throttled.rate=1000000' configs --describe "${of_second[@]}"
await 'moved-0 is completed' move 2,3 --verify --preserve-throttles
expect 0 'Clearing broker-level throttles' move 2,3 --verify
expect 0 'broker 2 are:$' last_line configs --describe "${of_second[@]}"
expect 0 'total of 3 messages' consume moved 3 --partition 0 --offset earliest

# Another order of the replicas changes the preferred leader.
expect 0 'Valid replica already elected' elect preferred --topic moved --partition 0
expect 0 'Successfully started' move 3,2 --execute
expect 0 'Successfully completed leader election \(PREFERRED\) for partitions moved-0' elect preferred --all-topic-partitions
await 'Leader: 3.*Replicas: 3,2.*Elr:\s+LastKnownElr:' topics --describe --topic moved
expect 0 'Valid replica already elected' elect unclean --topic moved --partition 0

# A broker that is down.
expect 0 '^Cluster ID: [A-Za-z0-9_-]{22}$' cluster cluster-id
expect 1 'is live' cluster unregister --id 3
kill "${thalweg_pids[2]}"
await '^3 .* fenced' cluster list-endpoints --include-fenced-brokers
expect 0 '^3\s+\S+\s+-1\s' quorum --replication
expect 1 'PreferredLeaderNotAvailableException' elect preferred --topic moved --partition 0
expect 0 'no longer registered' cluster unregister --id 3
expect 1 'BrokerIdNotRegisteredException|not registered' cluster unregister --id 9

# A move that cannot end, because its target is stopped.
stop_thalweg
thalweg_options=(--set initial_balance=off)
start_thalweg 2
address=${thalweg_address%%,*}
expect 0 'Created topic moved' topics --create --topic moved --replica-assignment 1
kill "${thalweg_pids[1]}"
await '^2 .* fenced' cluster list-endpoints --include-fenced-brokers
# Kafka's tool starts no move to a broker that is down.
expect 0 '' "$thalweg" cluster move moved:0 --to 2 --broker "$address"
expect 0 'moved-0: replicas: 1,2. adding: 2. removing: 1' reassign --list
expect 0 'Adding Replicas: 2.*Removing Replicas: 1' topics --describe --topic moved
expect 0 'moved-0 is still in progress' move 2 --verify
expect 1 'Use --additional' move 1 --execute
expect 0 'Successfully cancelled' move 2 --cancel --preserve-throttles
await 'No partition reassignments found' reassign --list

# Users, ACLs and quotas on a secured broker. The tools get the settings that `serve --secure` has written.
stop_thalweg
address=localhost:$(free_port) http=127.0.0.1:$(free_port)
XDG_CONFIG_HOME=$work "$thalweg" serve --secure "$work/security" --listen "$address" --http "$http" \
    --data-dir "$work/thalweg-1" >"$work/thalweg-1.txt" 2>&1 &
thalweg_pids+=($!)
await_thalweg 1 "$http"

admin=$work/security/admin.java.properties billing=$work/billing.properties
sed -E 's/username="admin"/username="billing"/; s/password="[^"]*"/password="pencil"/' "$admin" >"$billing"
acls() { kafka org.apache.kafka.tools.AclCommand --bootstrap-server "$address" --command-config "$admin" "$@"; }
settings() { configs --command-config "$admin" "$@"; }
produce_as_billing() {
    echo "$2" | kafka org.apache.kafka.tools.ConsoleProducer --bootstrap-server "$address" --command-config "$billing" \
        --topic "$1" --sync
}

expect 0 'Created topic orders' topics --command-config "$admin" --create --topic orders
expect 1 'SaslAuthenticationException' topics --command-config "$billing" --list
expect 0 'Completed updating config' settings --alter --user billing \
    --add-config 'SCRAM-SHA-256=[iterations=8192,password=pencil],SCRAM-SHA-512=[password=pencil]'
expect 0 "'billing' are SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096" settings --describe --entity-type users
expect 1 'UnacceptableCredentialException.*reserved' settings --alter --user admin --add-config 'SCRAM-SHA-256=[password=pencil]'
expect 1 'AuthorizationException' produce_as_billing orders refused

expect 0 '' acls --add --allow-principal User:billing --producer --topic orders
expect 0 '' acls --add --allow-principal User:billing --consumer --topic ord --group billing --resource-pattern-type prefixed
expect 0 'principal=User:billing, host=\*, operation=WRITE, permissionType=ALLOW' acls --list --topic orders
expect 0 'name=ord, patternType=PREFIXED' acls --list --topic orders --resource-pattern-type match
expect 0 'resourceType=GROUP, name=billing' acls --list --principal User:billing
expect 1 'InvalidRequestException.*IP address' acls --add --deny-principal User:billing --deny-host example.org --topic orders
expect 0 '' produce_as_billing orders allowed
expect 0 '^allowed' consume orders 1 --command-config "$billing" --group billing-1 --from-beginning
expect 1 'ClusterAuthorizationException' configs --command-config "$billing" --alter --user billing --add-config producer_byte_rate=1
expect 0 '' acls --add --deny-principal 'User:*' --operation Write --topic '*'
expect 1 'AuthorizationException' produce_as_billing orders refused
expect 0 '' acls --remove --force --deny-principal 'User:*' --operation Write --topic '*'
expect 0 '' produce_as_billing orders again
expect 0 '' acls --remove --force --topic orders
expect 1 'AuthorizationException' produce_as_billing orders refused

expect 0 'Completed updating config' settings --alter --user billing --add-config producer_byte_rate=1048576,request_percentage=12.5
expect 0 'Completed updating config' settings --alter --user-defaults --client shop --add-config consumer_byte_rate=2048
expect 0 "user-principal 'billing' are .*producer_byte_rate=1048576" settings --describe --user billing
expect 0 "default user-principal, client-id 'shop' are consumer_byte_rate=2048" settings --describe --entity-type users --entity-type clients
expect 0 'Completed updating config' settings --alter --user billing --delete-config producer_byte_rate
expect 0 "'billing' are request_percentage=12.5$" settings --describe --user billing
expect 1 'no quota "controller_mutation_rate"' settings --alter --user billing --add-config controller_mutation_rate=1
expect 0 'Completed updating config' settings --alter --user billing --delete-config SCRAM-SHA-512
expect 1 'SaslAuthenticationException' topics --command-config "$billing" --list

if [ "$failed" = 0 ]; then
    echo "kafka tools: $ran calls passed"
else
    echo "kafka tools: $failed of $ran calls FAILED"
    exit 1
fi
