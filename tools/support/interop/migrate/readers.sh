# Other clients read the promoted topic `accounts`, which has gaps and a seal in each partition. To be sourced by ../migrate.sh.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of migrate.sh share its variables

sources=$PWD/tools/support/interop/clients installed=$PWD/target/kafka-clients
source tools/support/interop/clients/table.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source tools/support/interop/clients/install.sh

check_readers() {
    local clients client
    local -A is_installed
    read -r -a clients <<<"${CLIENTS:-$(awk '{ print $1 }' <<<"$table" | xargs)}"
    [ "${clients[*]}" != none ] || { echo "  other clients: left out"; return; }
    stop_kafka
    applications export
    mkdir -p "$installed"
    kafka_jars=$client_jars
    for client in "${clients[@]}"; do
        look_up "$client"
        [ -n "${is_installed[$runtime]:-}" ] || install "$runtime" || fail "$package did not run: $missing"
        is_installed[$runtime]=yes
        program_of "$runtime"
        if [ "$client" = rskafka ]; then fail_at_seals; else read_across_seals; fi
        case $client in
            confluent) seek_with_epoch "$installed/python/bin/python" tools/support/interop/migrate/seek.py ;;
            franz-go)
                go -C "$sources/go" build -o "$work/seek" "$PWD/tools/support/interop/migrate/seek.go"
                seek_with_epoch "$work/seek"
                ;;
        esac
    done
}

# rskafka expects the key of a control record without the record around that key. So it fails at Kafka's own markers, too.
fail_at_seals() {
    ! timeout 120 "${program[@]}" "$client" read "$thalweg_address" accounts "$(wc -l <"$work/accounts.txt")" \
        >"$logs/$client.txt" 2>"$logs/$client-errors.txt" || fail "$package reads across seals now; correct $page"
    grep -q 'Unknown control batch record version' "$logs/$client-errors.txt" || fail "$package fails for another reason than a seal"
    echo "  $package cannot read across seals, as $page says"
}

read_across_seals() {
    local seals=0 count deadline=$((SECONDS + 300))
    # Its reader returns control records as messages.
    [ "$client" != kafka-go ] || seals=6
    count=$(($(wc -l <"$work/accounts.txt") + seals))
    timeout 120 "${program[@]}" "$client" read "$thalweg_address" accounts "$count" >"$logs/$client.txt" \
        2>"$logs/$client-errors.txt" || fail "$package does not read $count records"
    # A seal has no headers.
    diff <(grep -a 'trace=' "$logs/$client.txt" | sort --stable --key 1,1) "$work/accounts.txt" ||
        fail "$package reads other records than Java's consumer"
    # Some clients read only as members of this group, and the next client would continue at its offsets.
    while "$thalweg" group list | grep '^accounts-read ' >/dev/null; do
        [ "$SECONDS" -lt "$deadline" ] || fail "$package does not leave its group"
        "$thalweg" group delete accounts-read --yes >/dev/null 2>&1 || sleep 1
    done
    echo "  $package reads across gaps and seals"
}

# seek_with_epoch <command>...: it gets the broker, the topic, an offset, an epoch and a count, and prints that many offsets.
seek_with_epoch() {
    local offset epoch
    read -r offset epoch <"$work/position.txt"
    timeout 120 "$@" "$thalweg_address" accounts "$offset" "$epoch" "$(wc -l <"$work/offsets.txt")" 2>>"$logs/$client-errors.txt" |
        diff - "$work/offsets.txt" || fail "$package does not continue at offset $offset with the source's epoch $epoch"
    echo "  $package seeks with an epoch of the source"
}
