#!/usr/bin/env bash
# A worker that needs only curl: curl.sh QUEUE HTTP_ADDRESS...
set -euo pipefail
queue=$1 addresses=("${@:2}")

# post <path and query>: asks any broker, because a receipt is valid at each of them.
post() {
    curl --silent --show-error --fail --max-time 15 --noproxy '*' --request POST \
        "http://${addresses[RANDOM % ${#addresses[@]}]}/v1/queues/$queue/$1"
}

# field <name> <JSON object>: a number, or a text without escapes.
field() { [[ $2 =~ \"$1\":\"?([^\",}]*) ]] && echo "${BASH_REMATCH[1]}"; }

while :; do
    record=$(post 'receive?count=1&wait=1s') || sleep 0.1
    [ -n "$record" ] || continue
    status=0
    field value "$record" | THALWEG_ATTEMPT=$(field attempt "$record") "$(dirname "$0")/job.sh" curl || status=$?
    case $status in
        0) verdict=accept ;;
        65) verdict=reject ;;
        *) verdict=release ;;
    esac
    # If no broker confirms the verdict, the lock expires.
    for _ in 1 2 3; do
        if post "$verdict?receipt=$(field receipt "$record")" >/dev/null; then break; fi
    done
done
