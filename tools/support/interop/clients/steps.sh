# The steps that each client takes, and the checks between them. To be sourced by ../clients.sh.
#
# The program of each language runs one step at a time: PROGRAM CLIENT STEP BROKER TOPIC [CODEC or COUNT]
#   create    create a topic with 6 partitions
#   produce   send the lines of the input, with a codec
#   read      show so many records from the beginning
#   member    show records as a member of the group with the topic's name, until SIGTERM
#   listen    for ../defaults.sh: the same with the client's defaults, except that it looks for new topics and partitions every
#             10 s. TOPIC may be several names with commas, of which the first names the group. Words may follow:
#             `uncommitted` switches commits off, `consumer` chooses that group protocol, and `latest` lets franz-go begin at the end
#   transact  write "first", "aborted" and "last" to a topic that has two records, each in a transaction. The first two
#             transactions also have the offsets 1 and 2 for the group with the topic's name, and the second one is aborted.
#             Then show the first four values that read_committed returns
#   admin     add partitions, change a setting, sum up the group's offsets, delete group and topic; say each
#
# A record is a line of key, value and headers, separated by tabs; NULL stands for a missing one. A shown record begins with
# its partition.

session_timeout=10

# check <what> <command...>: counts a check of the current client.
check() {
    local what=$1; shift
    if "$@"; then
        echo "$what" >>"$folder/passed"
    else
        echo "$what" >>"$folder/failed"
        return 1
    fi
}

# wait_for <seconds> <command...>: until the command succeeds.
wait_for() {
    local end=$((SECONDS + $1)); shift
    until "$@"; do
        [ "$SECONDS" -lt "$end" ] || return 1
        sleep 0.2
    done
}

step() {
    # In the background, so that its process id is known; without <&0 it would get no input there.
    timeout --kill-after=5 "${time_limit:-120}" "${program[@]}" "$client" "$1" "$broker" "$topic" "${@:2}" \
        <&0 2>>"$folder/errors.txt" &
    echo $! >>"$work/steps"
    wait $!
}

all_steps() {
    local codec style
    topic=$client
    check "create" step create || return
    for codec in ${codecs//,/ }; do
        records "$codec" >"$folder/$codec"
        cat "$folder/$codec" >>"$folder/sent"
        check "produce with $codec" step produce "$codec" <"$folder/$codec" || return
    done
    check "read the same" read_the_same || return
    # rskafka has neither a partitioner nor groups.
    if [ "$client" != rskafka ]; then
        check "choose Java's partitions" cmp -s "$work/partitions" <(partitions_of_keys <"$folder/read")
        group || return
    fi
    # These two also speak the newer protocol of groups.
    case $client in
        java)
            check "group.protocol=consumer" new_consumer "${kafka_java[@]}" -cp "$kafka_jars/*" "$sources/NewConsumer.java"
            check "commit after error 113" stale_commit "${kafka_java[@]}" -cp "$kafka_jars/*" "$sources/StaleCommit.java"
            ;;
        confluent)
            check "group.protocol=consumer" new_consumer "$installed/python/bin/python" "$sources/new_consumer.py"
            check "commit after error 113" stale_commit "$installed/python/bin/python" "$sources/stale_commit.py"
            for style in eager cooperative static; do
                check "$style members change group.protocol" protocol_change "$style"
            done
            ;;
    esac
    [ "$client" != confluent ] || check "close a gap after an election" sequence_gap
    # kafka-go and rskafka have no transactional producer, and kcat cannot commit offsets in a transaction.
    [[ $client = kafka-go || $client = rskafka || $client = kcat ]] || transactions
    check_admin
}

transactions() {
    local topic=$client-transactions
    check "read only committed transactions" read_committed &&
        check "commit offsets in transactions" wait_for 10 has_first_offset
}

read_committed() {
    {
        "$thalweg" topic create "$topic" --partitions 1 --broker "$broker" &&
            seq 2 | "$thalweg" produce "$topic" --broker "$broker"
    } >>"$folder/errors.txt" 2>&1 &&
        step transact >"$folder/transact" &&
        [ "$(paste -sd ' ' "$folder/transact")" = "1 2 first last" ]
}

has_first_offset() { [ "$(committed "$topic")" = 1 ]; }

new_consumer() { timeout 300 "$@" "$broker" >>"$folder/errors.txt" 2>&1; }

protocol_change() {
    timeout 600 "$installed/python/bin/python" -B "$sources/protocol_change.py" "$broker" "$1"
} >>"$folder/errors.txt" 2>&1

# stale_commit <command of a consumer...>: stale_proxy.py describes the check.
stale_commit() {
    local topic=$client-stale
    "$thalweg" topic create "$topic" --partitions 1 --broker "$broker" &&
        "$thalweg" topic create "$topic-empty" --partitions 1 --broker "$broker" &&
        seq 3 | "$thalweg" produce "$topic" --broker "$broker" &&
        timeout 300 python3 "$sources/stale_proxy.py" "$broker" "$topic" "$@"
} >>"$folder/errors.txt" 2>&1

sequence_gap() { timeout 300 "$installed/python/bin/python" "$sources/sequence_gap.py" "$thalweg" >>"$folder/errors.txt" 2>&1; }

# Forty keys, so that equal partitions are no coincidence. Some records have no value, one has no key, one is large.
records() {
    local number value
    for number in {1..300}; do
        value="$1 $number"
        case $number in
            *50) value=NULL ;;
            77) value=$(printf "$1 %0100000d" 77) ;;
        esac
        printf 'clé-%d\t%s\t%s\n' $((number % 40)) "$value" "$headers"
    done
    [ "$1" != none ] || printf 'NULL\twithout a key\t%s\n' "$headers"
}

# The hash keeps the order of each key's records.
hash_by_key() { LC_ALL=C sort --stable --field-separator=$'\t' --key=1,1 | sha256sum; }
partitions_of_keys() { cut -f1,2 | grep -v NULL | LC_ALL=C sort -u; }

read_the_same() {
    step read "$(wc -l <"$folder/sent")" >"$folder/read" &&
        [ "$(cut -f2- "$folder/read" | hash_by_key)" = "$(hash_by_key <"$folder/sent")" ]
}

# Three members, of which one is killed, while records arrive.
group() {
    local producer members=() id
    echo 1 >"$folder/round"
    feed "$folder/round" "$folder/sent" | step produce none &
    producer=$!
    for id in 1 2 3; do
        start_member "$folder/member-$id"
        members+=("$member")
    done
    check "three members share the partitions" wait_for 60 all_read 1 "$folder"/member-{1,2,3}
    kill -KILL "${members[0]}"
    wait "${members[0]}" 2>/dev/null || :
    echo 2 >"$folder/round"
    check "the others take over from a killed member" wait_for 30 read_everywhere 2 "$folder"/member-{2,3}
    # Until half a second after a rebalance, kafka-go may commit older offsets of partitions that it lost; newer ones follow.
    sleep 1
    echo 3 >"$folder/round"
    wait_for 10 read_everywhere 3 "$folder"/member-{2,3}
    rm "$folder/round"
    check "produce meanwhile" wait "$producer"
    check "the group reads every record" wait_for 20 nothing_missing "$folder"/member-{1,2,3}
    check "thalweg shows the committed offsets" wait_for 10 all_committed
    kill "${members[@]:1}"
    # Before their sessions expire.
    check "members leave" wait_for $((session_timeout - 2)) group_is_empty
}

start_member() {
    "${program[@]}" "$client" member "$broker" "$topic" >"$1" 2>>"$folder/errors.txt" &
    member=$!
    echo "$member" >>"$work/members"
}

# feed <file with a round> <file>: a hundred records a second, until the first file is gone. The second one gets them too.
feed() {
    local round number=0 last
    while round=$(cat "$1" 2>/dev/null); do
        for ((last = number + 10; number < last; number++)); do
            printf 'clé-%d\tround %s record %d\t%s\n' $((number % 40)) "$round" "$number" "$headers"
        done
        sleep 0.1
    done | tee -a "$2"
}

# all_read <round> <file of a member...>: each of them has records of this round.
all_read() {
    local file
    for file in "${@:2}"; do grep -q "round $1 " "$file" || return 1; done
}

# read_everywhere <round> <file of a member...>: together they have records of this round from every partition.
read_everywhere() { [ "$(grep -h "round $1 " "${@:2}" | cut -f1 | sort -u | wc -l)" = 6 ]; }

nothing_missing() { is_subset "$folder/sent" <(cut -f2- "$@"); }

# is_subset <file> <file>: the second one has all lines of the first.
is_subset() { [ -z "$(LC_ALL=C comm -23 <(LC_ALL=C sort -u "$1") <(LC_ALL=C sort -u "$2"))" ]; }

all_committed() { [ "$(committed "$topic")" = "$(wc -l <"$folder/sent")" ]; }

# committed <group>: the sum of its offsets.
committed() {
    "$thalweg" group describe "$1" --broker "$broker" --export - 2>/dev/null | awk -F, '{ sum += $3 } END { print sum + 0 }'
}

group_is_empty() { "$thalweg" group describe "$topic" --broker "$broker" | grep -q "^group $topic   empty"; }

# The program says what it could do; docs/reference/tested.md has the number of checks, so none can be left out unnoticed.
check_admin() {
    local line committed
    committed="committed $(wc -l <"$folder/sent")"
    step admin >"$folder/admin" || check "admin" false
    while read -r line; do
        case $line in
            "partitions 8" | "lists 6 partitions" | "retention.ms 3600000" | "$committed") check "$line" true ;;
            "group deleted") check "$line" deleted group ;;
            "topic deleted") check "$line" deleted topic ;;
            *) check "admin: $line" false ;;
        esac
    done <"$folder/admin"
}

# deleted <topic or group>
deleted() {
    local names
    names=$("$thalweg" "$1" list --broker "$broker" | awk '{ print $1 }') && ! grep -qx "$topic" <<<"$names"
}
