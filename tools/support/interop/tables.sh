#!/usr/bin/env bash
# Proves `thalweg export` with other people's software. A script writes random values in Avro, Protobuf and JSON Schema, changes
# the schemas, aborts transactions and adds garbage. It kills and pauses three brokers and two exporters. DuckDB, pyiceberg and
# Java's Iceberg must then return exactly the committed values.
#
#   tools/support/interop/tables.sh [PLACE...]                          each place takes about a minute
#   SEED=7 ROUNDS=3 tools/support/interop/tables.sh                     these schemas and faults, and each fault three times
#   THALWEG=PATH THALWEG_EXPORT=PATH tools/support/interop/tables.sh    these programs instead of a new build
#
#   folder    a folder; DuckDB also reads the result of `thalweg export file`
#   store     a bucket of SeaweedFS
#   catalog   Iceberg's own REST catalog, whose owner merges files and expires snapshots meanwhile
#
# Needs Java, Maven and micromamba. The output of all programs is left in target/tables/PLACE/, and after a failure their data.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/support/interop/kills.sh

name=tables
sources=tools/support/interop/tables
results=$PWD/target/tables
jars=$results/jars
python=$results/python/bin/python
seed=${SEED:-$RANDOM}
thalweg=${THALWEG:-target/debug/thalweg}
exporter=${THALWEG_EXPORT:-target/debug/thalweg-export}

install_python() {
    local version interpreter requirements=$sources/requirements.txt
    cmp -s "$requirements" "$results/python/.complete" && return
    # pyiceberg has no build for a later Python.
    version=$(<"$sources/.python-version")
    interpreter=$(scripts/conda-package.sh "python=$version" "python$version") || refuse "no Python $version"
    "$interpreter" -m venv --clear "$results/python"
    "$python" -m pip install --quiet --requirement "$requirements" || refuse "pip cannot install the readers"
    cp "$requirements" "$results/python/.complete"
}

# shellcheck disable=SC2154 # fetch_jars sets `missing`
install_java() {
    fetch_jars "$sources/pom.xml" "$jars" || refuse "$missing"
    javac -proc:none -cp "$jars/*" -d "$results/classes" "$sources"/*.java
}

# shellcheck disable=SC2154 # kafka.sh sets `kafka_java`
run_place() {
    local beside=() folder=$results/$1
    [ "$1" != store ] || beside=(scripts/seaweedfs.sh)
    rm -rf "$folder"
    mkdir -p "$folder/data"
    "${beside[@]}" "$python" -Bu "$sources/trial.py" "$1" "$thalweg" "$exporter" "$folder/data" "$folder" "$seed" "${ROUNDS:-1}" \
        "${kafka_java[@]}" --enable-native-access=ALL-UNNAMED -cp "$results/classes:$jars/*" || fail "the place $1, with SEED=$seed"
    rm -rf "$folder/data"
}

[ $# -gt 0 ] || set -- folder store catalog
for place; do
    [[ $place =~ ^(folder|store|catalog)$ ]] || refuse "there is no place $place; expected folder, store or catalog"
done
[ -n "${THALWEG:-}" ] || cargo build --quiet --package thalweg
[ -n "${THALWEG_EXPORT:-}" ] || cargo build --quiet --package thalweg-export
mkdir -p "$results"
install_python
install_java

# All servers are on this machine, and no library may ask a cloud for credentials or a region.
export NO_PROXY=127.0.0.1 no_proxy=127.0.0.1 AWS_EC2_METADATA_DISABLED=true AWS_REGION=us-east-1
# A broker would take THALWEG_EXPORT for a setting.
unset THALWEG_EXPORT THALWEG_BROKER THALWEG_CONTEXT
for place; do run_place "$place"; done
echo "tables: passed with SEED=$seed ($SECONDS s)"
