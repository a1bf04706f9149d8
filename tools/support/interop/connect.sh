#!/usr/bin/env bash
# Runs the steps of docs/develop/connect.md with a real PostgreSQL, Connect and Debezium. Only addresses and a folder are replaced.
# The broker requires TLS and logins. Each change of the table must arrive, also those around a kill of the broker and of the
# worker. A sink, a further table and exactly-once delivery must work with the rights of the page.
#
#   tools/support/interop/connect.sh
#   THALWEG=PATH tools/support/interop/connect.sh      this binary instead of a new build
#
# Needs Java, Maven, and PostgreSQL's server; micromamba can get that. The output of all programs is left in target/connect/.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source benches/peers/thalweg-broker.sh
source tools/support/interop/kills.sh
source tools/support/interop/mirror-maker/page.sh

name=connect
page=docs/develop/connect.md
debezium=3.8.0.Final
results=$PWD/target/connect
downloads=$PWD/target/debezium
thalweg=${THALWEG:-target/debug/thalweg}
worker_pid='' reader_pid=''

end() {
    local pid
    for pid in $worker_pid $reader_pid; do kill_now "$pid"; done
    as_owner "$postgres/pg_ctl" stop --pgdata "$work/postgres/data" --mode immediate >/dev/null 2>&1 || true
    stop_thalweg
    cp "$work/thalweg-1.txt" "$work/postgres/postgres.txt" "$results/" 2>/dev/null || true
    rm -rf "$work"
}

# Replaces the function of page.sh. A block of this page is indented, which would hide the end of a here-document.
with_addresses() {
    sed "s/^   //; s/127.0.0.1:9092/$thalweg_address/; s/127.0.0.1:8083/$connect_address/; s/\"5432\"/\"$PGPORT\"/
         s|/opt/connectors|$work/connectors|"
}

# as_owner <command>...: PostgreSQL refuses to run as root.
as_owner() {
    if [ "$(id -u)" = 0 ]; then (cd / && runuser -u nobody -- "$@"); else "$@"; fi
}

find_postgres() {
    local debian=(/usr/lib/postgresql/*/bin/initdb) program
    program=${debian[-1]}
    [ -x "$program" ] || program=$(scripts/conda-package.sh postgresql initdb) || refuse "no PostgreSQL"
    postgres=$(dirname "$(realpath "$program")")
    PATH=$postgres:$PATH
}

unpack_debezium() {
    local archive=$downloads/debezium-connector-postgres-$debezium-plugin.tar.gz
    [ -e "$archive" ] || mvn --quiet --batch-mode dependency:copy "-DoutputDirectory=$downloads" \
        "-Dartifact=io.debezium:debezium-connector-postgres:$debezium:tar.gz:plugin" >"$results/maven.txt" 2>&1 ||
        refuse "Maven failed, see $results/maven.txt"
    mkdir "$work/connectors"
    tar -xzf "$archive" -C "$work/connectors"
}

# The administrator uses the local socket. Debezium connects by TCP, and needs its password.
start_postgres() {
    export PGHOST=$work/postgres PGUSER=postgres PGPORT
    PGPORT=$(free_port)
    mkdir "$PGHOST"
    if [ "$(id -u)" = 0 ]; then chmod 755 "$work" && chown nobody "$PGHOST"; fi
    as_owner "$postgres/initdb" --no-sync --username postgres --auth-local trust --auth-host scram-sha-256 "$PGHOST/data"
    as_owner "$postgres/pg_ctl" start --pgdata "$PGHOST/data" --log "$PGHOST/postgres.txt" \
        --options "-p $PGPORT -k $PGHOST -h 127.0.0.1 -c wal_level=logical"
    createdb shop
}

sql() { psql --quiet --dbname shop --set ON_ERROR_STOP=on --command "$1"; }

# insert <first id> <last id>
insert() { sql "INSERT INTO orders SELECT generate_series($1, $2), 'new'"; }

start_worker() {
    become_step 4 >>"$results/worker.txt" 2>&1 &
    worker_pid=$!
}

# put_connector <name> <settings>
put_connector() {
    curl --silent --show-error --fail --retry 10 --retry-all-errors --request PUT --header 'Content-Type: application/json' \
        "$connect_address/connectors/$1/config" --data "$2" >/dev/null || fail "the worker refuses the connector $1"
}

# await_changes <Debezium's letter for the operation> <number of different rows> [file]
await_changes() {
    local found deadline=$((SECONDS + 300))
    while :; do
        found=$(sed -n -E "/\"op\":\"$1\"/ s/.*\{\"id\":([0-9]+).*/\1/p" "${3:-$results/changes.txt}" | sort -u | wc -l)
        [ "$found" != "$2" ] || return 0
        [ "$SECONDS" -lt "$deadline" ] || fail "$found rows have arrived with the operation $1; expected $2"
        sleep 1
    done
}

# shellcheck disable=SC2154 # fetch_kafka sets `missing`
fetch_kafka || refuse "$missing"
find_postgres
[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg
rm -rf "$results"
mkdir -p "$results"
work=$(mktemp -d)
trap end EXIT
trap 'exit 130' INT TERM
unpack_debezium
prepare_steps
start_postgres >"$results/initdb.txt"
sql "CREATE TABLE orders (id int PRIMARY KEY, state text)"
insert 1 10
export XDG_CONFIG_HOME=$work/config no_proxy=127.0.0.1
unset THALWEG_BROKER THALWEG_CONTEXT
thalweg_options=(--secure "$work/security")
start_thalweg 1
connect_address=127.0.0.1:$(free_port)

await_step 1 'CREATE PUBLICATION'
await_step 2 'created topic'
await_step 3 'added user connect'
start_worker
await_step 5 '"name":"shop"'
await_step 6 '"id":0,"state":"RUNNING"'
become_step 7 >"$results/changes.txt" 2>"$results/reader.txt" &
reader_pid=$!
await_changes r 10
insert 11 110
sql "UPDATE orders SET state = 'paid' WHERE id <= 20; DELETE FROM orders WHERE id <= 5"
await_changes c 100
await_changes u 20
await_changes d 5
echo "  the existing rows, inserts, updates and deletions have arrived"

# Without a stored offset, Debezium would begin again with the existing rows.
"$thalweg" consume connect-offsets --count 1 --deadline 3min >/dev/null || fail "the connector has stored no offset"
kill_now "${thalweg_pids[0]}"
insert 111 210
start_thalweg_broker 1
await_changes c 200
insert 211 310
kill_now "$worker_pid"
insert 311 410
echo exactly.once.source.support=enabled >>"$work/worker.properties"
start_worker
await_changes c 400
echo "  the changes around the kills have arrived"

# Nobody creates the topic of the new table beforehand.
sql "CREATE TABLE items (id int PRIMARY KEY); GRANT SELECT ON items TO debezium; ALTER PUBLICATION dbz_publication ADD TABLE items"
put_connector shop "$(curl --silent "$connect_address/connectors/shop/config" | sed 's/"public.orders"/"public.orders,public.items"/')"
touch "$results/sink.txt"
put_connector copy '{"connector.class": "FileStreamSink", "topics": "shop.public.orders", "file": "'"$results/sink.txt"'",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter"}'
await_changes c 400 "$results/sink.txt"
deadline=$((SECONDS + 300))
until "$thalweg" consume shop.public.items --count 1 2>/dev/null | grep -q '"op":"c"'; do
    [ "$SECONDS" -lt "$deadline" ] || fail "no row of the new table has arrived"
    # The former task skips this table until it has stopped.
    sql "INSERT INTO items VALUES ($SECONDS)"
    sleep 2
done
echo "connect: passed, also through a kill of the broker and of the worker ($SECONDS s)"
