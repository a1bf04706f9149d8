#!/usr/bin/env bash
# Runs unmodified Kafka clients against a broker that this script starts, and kills that broker while they run. Then
# they log in to a secured broker.
#
#   tools/support/interop/clients.sh                  fails (exit 1) when a client of docs/reference/tested.md fails or did not run
#   tools/support/interop/clients.sh kcat sarama      only these clients
#   KILLS=20 tools/support/interop/clients.sh         kills the broker that often instead of three times
#   ONLY_LOGINS=1 tools/support/interop/clients.sh    leaves out the broker without security
#   NO_BUILD=1 tools/support/interop/clients.sh       takes the broker from the last build; THALWEG=path/to/thalweg names another one
#
# Clients are installed into target/kafka-clients. clients/steps.sh describes what each of them does.
set -euo pipefail
cd "$(dirname "$0")/../../.."
sources=$PWD/tools/support/interop/clients installed=$PWD/target/kafka-clients
source tools/support/interop/dump-tool/kafka.sh
source tools/support/interop/clients/table.sh
source tools/support/interop/clients/install.sh
source tools/support/interop/clients/steps.sh
source tools/support/interop/clients/kills.sh
source tools/support/interop/clients/logins.sh

clients=("$@")
[ $# -gt 0 ] || mapfile -t clients < <(awk 'NF { print $1 }' <<<"$table")

# use <client>: also sets its program and folder.
use() {
    look_up "$1"
    program_of "$runtime"
    folder=$work/$client
    mkdir -p "$folder"
}

thalweg=${THALWEG:-$PWD/target/debug/thalweg}
[ -n "${NO_BUILD:-}${THALWEG:-}" ] || cargo build --quiet --package thalweg
mkdir -p "$installed"
work=$(mktemp -d "$installed/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
# still_running <file>: the processes in this list that have not ended. Another process may have the id of an ended one by now,
# so its arguments have to name this broker.
still_running() {
    ps -ww -o pid=,args= -p "$(paste -sd, "$work/$1")" |
        awk -v address=" ${broker:-none} " 'index($0 " ", address) { print $1 }'
}
end() {
    # Those of steps are processes of `timeout`, which hands the signal on.
    kill $(still_running steps 2>/dev/null) 2>/dev/null || :
    kill -KILL $(still_running members 2>/dev/null) 2>/dev/null || :
    stop_broker -TERM
    if [ -n "${kept:-}" ]; then rm -rf "$work/data"; else rm -rf "$work"; fi
}

able=() failed=0
declare -A state
for client in "${clients[@]}"; do
    look_up "$client"
    if [ -z "${state[$runtime]:-}" ]; then
        if install "$runtime"; then state[$runtime]=installed; else state[$runtime]=$missing; fi
    fi
    if [ "${state[$runtime]}" = installed ]; then
        able+=("$client")
    else
        failed=$((failed + 1))
        echo "FAILED  $package did not run: ${state[$runtime]}"
    fi
done

# The partitions that Thalweg's own client chooses are those of Java's.
choose_partitions() {
    "$thalweg" topic create keys --partitions 6 --broker "$broker" &&
        headers='' records keys | cut -f1,2 | "$thalweg" produce keys --key-separator '\t' --broker "$broker" &&
        "$thalweg" consume keys --from beginning --broker "$broker" --format '%p\t%k' | partitions_of_keys >"$work/partitions"
}

echo "kafka-clients: running ${#able[@]} clients takes several minutes"
if [ -z "${ONLY_LOGINS:-}" ]; then
    start_broker 127.0.0.1:0
    choose_partitions >"$work/keys.txt" 2>&1 || { cat "$work/keys.txt"; exit 1; }
    for client in "${able[@]}"; do
        use "$client"
        # Most steps wait for the broker, or for a session to expire.
        while [ "$(jobs -rp | wc -l)" -ge 4 ]; do wait -n || :; done
        (set +e; all_steps) &
    done
    wait
    [ "${KILLS:-3}" = 0 ] || (set +e; kill_broker "${KILLS:-3}")
fi
check_logins

total=0 rows=''
for client in "${able[@]}"; do
    use "$client"
    version=$(version_of "$package") checks=$(cat "$folder/passed" 2>/dev/null | wc -l)
    total=$((total + checks)) rows+="| $package | $version | $checks |"$'\n'
    if [ -e "$folder/failed" ]; then
        failed=$((failed + 1))
        echo "FAILED  $package $version:"
        sed 's/^/    /' "$folder/failed"
        tail -20 "$folder/errors.txt" 2>/dev/null | cut -c1-300 || :
    else
        echo "ok      $package $version: $checks checks"
    fi
done
echo "kafka-clients: $failed of ${#clients[@]} clients FAILED, $total checks passed"

# With all clients, the document has to have these figures. That also finds clients and checks that did not run.
documented() { grep -oE '^\| [^|]+ \| [0-9]+\.[0-9.]+ \| [0-9]+ \|' docs/reference/tested.md; }
if [[ $# = 0 && -z ${ONLY_LOGINS:-} ]] && ! diff <(documented | sort) <(printf %s "$rows" | sort) >"$work/differences.txt"; then
    failed=$((failed + 1))
    echo "docs/reference/tested.md (<) differs from this run (>):"
    grep '^[<>]' "$work/differences.txt"
fi
if [ "$failed" != 0 ]; then
    kept=$work
    echo "what the clients wrote: $kept"
    exit 1
fi
