#!/usr/bin/env bash
# Makes the folder `table`, as release 0.7.0 writes it. Never replace that folder after the release.
#
#     make.sh FOLDER_WITH_BOTH_PROGRAMS ADDRESS_OF_A_NEW_BROKER
#
# The offsets 0 to 2 have the value `1.json`, and 3 and 4 have `2.json`. The table lacks the offset
# 1, which is erased, and has a gap at 2.
set -euo pipefail

PATH=$(realpath "$1"):$PATH
export THALWEG_BROKER=$2
cd "$(dirname "$0")"
# The paths in a table are absolute, and the tests expect this place.
tables=/tmp/tables
mkdir table "$tables"

publish() {
    printf '{"timestamp": 0, "value": %s}\n' "$(jq --raw-input . "$1.json")" |
        thalweg produce parcels --format json --value-schema "parcels-value@$1"
}

thalweg topic create parcels --partitions 1 --config retention.ms=-1
thalweg schema add parcels-value 1.avsc --format avro
thalweg schema set parcels-value --compatibility none
thalweg schema add parcels-value 2.avsc --format avro
publish 1
publish 1
thalweg-export run parcels --to "$tables"
publish 1
thalweg topic delete-records parcels --before 3 --yes
publish 2
publish 2
# A new gap fails the run after its commit.
thalweg-export run parcels --to "$tables" || true
thalweg-export erase parcels 0/1 --to "$tables" --yes
mv "$tables"/parcels/{data,metadata} table
rm -r "$tables"
