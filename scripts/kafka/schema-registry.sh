#!/usr/bin/env bash
# Confluent's serializers register Avro, Protobuf and JSON schemas in Apicurio Registry, and publish records to a broker.
# `thalweg consume`, `thalweg find`, the HTTP API and the console must then show and find the records as JSON.
#
#   scripts/kafka/schema-registry.sh
#   THALWEG=PATH PYTHON=PATH scripts/kafka/schema-registry.sh    this binary, and a Python that has schema-registry/requirements.txt
#
# Needs Java 11 or 17, Maven and Python. This distribution of Apicurio keeps its schemas in memory. The output of the registry and
# the broker is left in target/schema-registry/.
set -euo pipefail
cd "$(dirname "$0")/../.."
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

version=2.3.1.Final
installed=$PWD/target/schema-registry
jar=$installed/apicurio/apicurio-registry-app-$version-runner.jar
thalweg=${THALWEG:-target/debug/thalweg}
python=${PYTHON:-$installed/python/bin/python}
registry_pid=''

fail() {
    echo "schema registry: FAILED: $1; see $installed" >&2
    exit 1
}

install_apicurio() {
    [ ! -f "$jar" ] || return 0
    mvn --quiet --batch-mode dependency:copy "-Dartifact=io.apicurio:apicurio-registry-app:$version:tar.gz:all" \
        "-DoutputDirectory=$work" >"$installed/maven.txt" 2>&1 || fail "Maven cannot fetch Apicurio"
    mkdir "$work/apicurio"
    tar -xzf "$work"/apicurio-*.tar.gz -C "$work/apicurio"
    rm -rf "$installed/apicurio"
    mv "$work/apicurio" "$installed/"
}

install_python() {
    local requirements=scripts/kafka/schema-registry/requirements.txt
    cmp -s "$requirements" "$installed/python/.complete" && return
    python3 -m venv --clear "$installed/python"
    "$python" -m pip install --quiet --requirement "$requirements" || fail "pip cannot install the serializers"
    cp "$requirements" "$installed/python/.complete"
}

# Sets registry_url.
start_registry() {
    local port
    port=$(free_port)
    registry_url=http://127.0.0.1:$port/apis/ccompat/v6
    nice java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dquarkus.http.host=127.0.0.1 "-Dquarkus.http.port=$port" \
        -Dregistry.auth.enabled=false -Dregistry.enable.multitenancy=false -jar "$jar" >"$installed/apicurio.txt" 2>&1 &
    registry_pid=$!
    for _ in $(seq 240); do
        curl --silent --fail --max-time 30 --noproxy '*' "$registry_url/subjects" >/dev/null && return
        kill -0 "$registry_pid" 2>/dev/null || break
        sleep 0.5
    done
    fail "Apicurio does not become ready"
}

end() {
    if [ -n "$registry_pid" ]; then
        kill "$registry_pid" 2>/dev/null || true
        wait "$registry_pid" 2>/dev/null || true
    fi
    stop_thalweg
    cp "$work"/thalweg-1.txt "$installed/" 2>/dev/null || true
    rm -rf "$work"
}

mkdir -p "$installed"
work=$(mktemp -d "$installed/run-XXXXXX")
trap end EXIT
trap 'exit 130' INT TERM
install_apicurio
[ -n "${PYTHON:-}" ] || install_python
start_registry
thalweg_options=(--schema-registry "$registry_url")
start_thalweg 1
"$python" scripts/kafka/schema-registry/check.py "$thalweg" "$thalweg_address" "http://$thalweg_http" "$registry_url" ||
    fail "a check has failed"
echo "schema registry: passed"
