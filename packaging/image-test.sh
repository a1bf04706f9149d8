#!/usr/bin/env bash
# Runs the image as its users do, with kcat on the host as the client. Needs the ports 9092 and 19092 of 127.0.0.1.
#
#   packaging/image-test.sh [IMAGE]     default: thalweg:latest, from packaging/image.sh
#
#   ENGINE     docker or podman (default: the first of these that works)
#
# Removes its containers, its volume and its network at the end.
set -euo pipefail
cd "$(dirname "$0")/.."
source packaging/image/engine.sh

image=${1:-thalweg:latest}
compressed_bytes_max=36000000
# The name of the broker's container, of its volume and of its network.
name=thalweg-test-$$

fail() {
    echo "image-test: FAILED: $1" >&2
    "$engine" logs "$name" >&2 || true
    exit 1
}

# expect <claim> <expected> <found>
expect() {
    [ "$2" = "$3" ] || fail "$1: expected '$2', found '$3'"
    echo "ok: $1"
}

clean_up() {
    "$engine" rm --force --volumes "$name" || true
    "$engine" volume rm "$name" || true
    "$engine" network rm "$name" || true
} >/dev/null 2>&1

inspect() {
    "$engine" inspect --type container --format "$1" "$name"
}

count_in_log() {
    "$engine" logs "$name" 2>&1 | grep -c "$1"
}

# Podman schedules health checks only under systemd.
is_healthy() {
    [ "${engine##*/}" != podman ] || "$engine" healthcheck run "$name" >/dev/null 2>&1 || true
    [ "$(inspect '{{.State.Health.Status}}')" = healthy ]
}

# start <options and image>...: replaces the broker's container, and waits for the image's health check.
start() {
    "$engine" rm --force --volumes "$name" >/dev/null 2>&1 || true
    "$engine" run --detach --pull never --name "$name" "$@" >/dev/null
    for _ in $(seq 60); do
        is_healthy && return
        sleep 1
    done
    fail "the container did not become healthy"
}

# refusal <text> <options and image>...: the broker does not start, and names the text.
refusal() {
    local said
    ! said=$(timeout 60 "$engine" run --rm --pull never --name "$name" "${@:2}" 2>&1) || fail "the broker has started"
    [[ $said = *"$1"* ]] || fail "the refusal lacks $1: $said"
    echo "ok: a refusal names $1"
}

produce() {
    echo "$2" | timeout 60 kcat -b "localhost:$1" -P -t events
}

consume() {
    timeout 60 kcat -b "localhost:$1" -C -t events -e -q | paste -sd ' ' -
}

engine=$(find_engine docker podman)
scripts/debian-package.sh kcat kcat
PATH=$PATH:$PWD/target/programs
trap clean_up EXIT

refusal "THALWEG_ACCESS__MODE=open" "$image"
open=(--env THALWEG_ACCESS__MODE=open)
refusal "THALWEG_WITHOUT_VOLUME=true" "${open[@]}" --env THALWEG_DATA_DIRS=/tmp/data "$image"

start "${open[@]}" --publish 127.0.0.1:9092:9092 "$image"
produce 9092 first
expect "kcat produces and consumes with the default addresses" first "$(consume 9092)"
expect "the user is not root" 65532:65532 "$(inspect '{{.Config.User}}')"
expect "commands run inside the container" first "$("$engine" exec "$name" thalweg consume events)"
exported=$("$engine" exec "$name" thalweg export run events --to /tmp/lake)
expect "the exporter runs inside the container" "events: added 1 row" "$exported"
"$engine" stop --time 60 "$name" >/dev/null
expect "process 1 stops in order" "0 1" "$(inspect '{{.State.ExitCode}}') $(count_in_log 'stopped clean')"

"$engine" network create "$name" >/dev/null
confined=(--read-only --cap-drop ALL --security-opt no-new-privileges --volume "$name:/var/lib/thalweg")
elsewhere=(--network "$name" --publish 127.0.0.1:19092:9092 --env THALWEG_ADVERTISE=127.0.0.1:19092)
start "${open[@]}" "${confined[@]}" "${elsewhere[@]}" "$image"
produce 19092 first
expect "another port works, with a read-only root and no capabilities" first "$(consume 19092)"
echo second | "$engine" run --rm --interactive --pull never --network "$name" "$image" produce events --broker "$name:29092"
expect "another container produces" "first second" "$(consume 19092)"

"$engine" kill "$name" >/dev/null
start "${confined[@]}" "${elsewhere[@]}" "$image"
expect "a new container finds the records of a killed container" "first second" "$(consume 19092)"

expect "a volume gives no warning" 0 "$(count_in_log 'on no volume')"
start --env KAFKA_LOG_DIRS=/tmp/kraft-combined-logs "$image"
expect "Kafka's folder outside of the volume gives a warning" 1 "$(count_in_log 'on no volume')"

start "${open[@]}" --publish 127.0.0.1:9644:9644 --env THALWEG_HTTP_API=write "$image"
expect "the console answers on the host" 200 "$(curl -s -o /dev/null -w '%{http_code}' http://localhost:9644/)"

start "${open[@]}" --memory 256m "$image"
expect "the budgets follow the memory limit" 1 "$(count_in_log 'limit=256MiB requests=32MiB')"

start "$image" serve --secure
"$engine" exec "$name" thalweg topic create secret >/dev/null || fail "the admin cannot log in"
echo "ok: the health check and commands work with TLS and logins"

"$engine" run --rm --pull never --network none "$image" demo >/dev/null || fail "the demo has failed"
echo "ok: the demo runs"

bytes=$("$engine" save "$image" | gzip | wc -c)
[ "$bytes" -lt "$compressed_bytes_max" ] || fail "the image has $bytes bytes compressed"
echo "ok: the image has $bytes bytes compressed"
