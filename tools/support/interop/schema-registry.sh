#!/usr/bin/env bash
# Tests the schema registry with other people's software.
#
#   tools/support/interop/schema-registry.sh [STEP...]
#   THALWEG=PATH tools/support/interop/schema-registry.sh    this binary
#
#   clients     Five clients and `thalweg` read each other's records in three formats, also in a restored backup.
#   validation  Three clients publish to a validated topic through KILLS=6 kills of leaders. Producers of Java and librdkafka
#               continue after a refusal.
#   apicurio    Records whose schemas are in Apicurio Registry are shown and found, before and after `thalweg schema import`.
#   oracles     Java's Avro and Python's libraries judge our checks of compatibility.
#
# Needs Java, Maven, Python, Node and Go. This distribution of Apicurio keeps its schemas in memory. The output of
# Apicurio and of the last brokers is left in target/schema-registry/.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/dump-tool/kafka.sh
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh

# An old release on purpose: the manual promises that its API `ccompat/v6` can be read.
version=2.3.1.Final
sources=tools/support/interop/schema-registry
installed=$PWD/target/schema-registry
jar=$installed/apicurio/apicurio-registry-app-$version-runner.jar
thalweg=${THALWEG:-target/debug/thalweg}
python=$installed/python/bin/python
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
    local requirements=$sources/requirements.txt
    cmp -s "$requirements" "$installed/python/.complete" && return
    python3 -m venv --clear "$installed/python"
    "$python" -m pip install --quiet --requirement "$requirements" || fail "pip cannot install the serializers"
    cp "$requirements" "$installed/python/.complete"
}

install_node() {
    # Node looks for packages beside the program.
    mkdir -p "$installed/node"
    cp "$sources"/node/{main.mjs,package.json} "$installed/node/"
    cmp -s "$sources/node/package.json" "$installed/node/.complete" && return
    npm install --silent --ignore-scripts --prefix "$installed/node" || fail "npm cannot install the clients"
    cp "$sources/node/package.json" "$installed/node/.complete"
}

# Sets registry_url.
start_apicurio() {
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

stop_servers() {
    if [ -n "$registry_pid" ]; then
        kill "$registry_pid" 2>/dev/null || true
        wait "$registry_pid" 2>/dev/null || true
        registry_pid=''
    fi
    stop_thalweg
    cp "$work"/thalweg-?.txt "$installed/" 2>/dev/null || true
}

# run_clients <the registry's URL> <write or read>
run_clients() {
    "$python" -B "$sources/clients.py" "$thalweg" "$work/schemas" "$installed" "$thalweg_address" "$@" || fail "a client has failed"
}

prepare_clients() {
    install_python
    install_node
    cp target/debug/examples/typed_formats "$installed/" || fail "our Rust client is not built; \`make schema-registry\` builds it"
    nice go -C "$sources/go" build -o "$installed/go/" . || fail "Go cannot build its client"
    cp -r "$sources/schemas" "$work/"
    "$python" -m grpc_tools.protoc "-I$work/schemas" "--python_out=$work/schemas" --include_imports \
        "--descriptor_set_out=$work/schemas/order.pb" order.proto customer.proto
}

# The clients use the registry's own port, and after the restore the HTTP port.
step_clients() {
    local own_port
    prepare_clients
    own_port=127.0.0.1:$(free_port)
    thalweg_options=(--set "schema_registry.listen=$own_port")
    start_thalweg 1
    run_clients "http://$own_port" write
    run_clients "http://$own_port" read
    "$thalweg" backup create "$work/backup" --broker "$thalweg_address" >/dev/null
    stop_servers
    "$thalweg" backup restore "$work/backup" --data-dir "$work/thalweg-1" >/dev/null
    thalweg_options=()
    start_thalweg 1
    echo "in a restored backup:"
    run_clients "http://$thalweg_http/registry" read
}

# Kills and starts brokers as kills.py orders.
publish_through_kills() {
    local urls orders replies driver_pid verb number
    printf -v urls 'http://%s/registry,' "${thalweg_http_addresses[@]}"
    coproc driver {
        exec nice "$python" -B "$sources/kills.py" "$thalweg" "$work/schemas" "$installed" "$thalweg_address" "${urls%,}" "${KILLS:-6}"
    }
    driver_pid=$!
    # Bash closes its own descriptors when the driver ends.
    exec {orders}<&"${driver[0]}" {replies}>&"${driver[1]}"
    while read -r -u "$orders" verb number; do
        if [ "$verb" = kill ]; then
            kill -KILL "${thalweg_pids[number - 1]}"
            wait "${thalweg_pids[number - 1]}" 2>/dev/null || true
        else
            start_thalweg_broker "$number" || fail "broker $number does not start again"
        fi
        echo >&"$replies"
    done
    exec {orders}<&- {replies}>&-
    wait "$driver_pid" || fail "publishing through kills has failed"
}

step_validation() {
    prepare_clients
    fetch_kafka || fail "$missing"
    thalweg_options=()
    start_thalweg 3
    publish_through_kills
    nice "$python" -B "$sources/refusals.py" "$thalweg" "$thalweg_address" "${kafka_java[@]}" -cp "$kafka_jars/*" ||
        fail "a producer does not continue after a refusal"
}

step_apicurio() {
    install_apicurio
    install_python
    start_apicurio
    thalweg_options=(--schema-registry "$registry_url")
    start_thalweg 1
    "$python" -B "$sources/apicurio.py" "$thalweg" "$thalweg_address" "http://$thalweg_http" "$registry_url" ||
        fail "a check with Apicurio has failed"
}

# All servers are on this machine.
export NO_PROXY=127.0.0.1${NO_PROXY:+,$NO_PROXY} no_proxy=127.0.0.1${no_proxy:+,$no_proxy}
mkdir -p "$installed"
work=$(mktemp -d "$installed/run-XXXXXX")
trap 'stop_servers; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
[ $# -gt 0 ] || set -- clients validation apicurio oracles
for step; do
    case $step in
        clients) step_clients ;;
        validation) step_validation ;;
        apicurio) step_apicurio ;;
        oracles) scripts/schema-oracles/run.sh || fail "an oracle disagrees" ;;
        *) fail "there is no step $step; expected clients, validation, apicurio or oracles" ;;
    esac
    stop_servers
done
echo "schema registry: passed"
