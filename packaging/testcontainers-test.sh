#!/usr/bin/env bash
# Starts the image thalweg-testcontainers with Testcontainers' Kafka modules for Java and Python, as the manual says. In each
# container, a consumer group must read a record. testcontainers-image.sh builds the image.
#
#   ENGINE     docker or podman (default: the first of these that works)
#
# Needs Java, Maven and Python. Pulls no image, so it runs without Testcontainers' helper that removes forgotten containers.
set -euo pipefail
cd "$(dirname "$0")/.."
source packaging/image/engine.sh
# shellcheck source=/dev/null # lint/exempt.txt lists it
source tools/support/interop/dump-tool/kafka.sh

sources=packaging/testcontainers
installed=$PWD/target/testcontainers
service_pid=''
export TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_CHECKS_DISABLE=true

fail() {
    echo "testcontainers-test: FAILED: $1" >&2
    exit 1
}

end() {
    [ -z "$service_pid" ] || kill "$service_pid"
    rm -rf "$work"
}

# Testcontainers needs Docker's API, which Podman serves on request.
serve_podman() {
    export DOCKER_HOST=unix://$work/podman.sock TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1 TESTCONTAINERS_CONNECTION_MODE=docker_host
    "$engine" system service --time 0 "$DOCKER_HOST" &
    service_pid=$!
    for _ in $(seq 300); do
        [ ! -S "$work/podman.sock" ] || return 0
        sleep 0.1
    done
    fail "Podman does not serve its API"
}

engine=$(find_engine docker podman)
"$engine" image inspect thalweg-testcontainers:latest >/dev/null || fail "run packaging/testcontainers-image.sh first"
# shellcheck disable=SC2154 # fetch_jars sets `missing`
fetch_jars "$sources/pom.xml" "$installed/java" || fail "$missing"
python3 -m venv "$installed/python"
"$installed/python/bin/pip" install --quiet --disable-pip-version-check --requirement "$sources/requirements.txt"

work=$(mktemp -d)
trap end EXIT
[ "${engine##*/}" != podman ] || serve_podman
java -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$installed/java/*" "$sources/RoundTrip.java" || fail "the module for Java"
"$installed/python/bin/python" -B "$sources/round_trip.py" || fail "the module for Python"
echo "testcontainers-test: passed"
