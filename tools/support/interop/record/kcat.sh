#!/usr/bin/env bash
# Uses a topic with kcat. Argument: the broker.
set -euo pipefail

kcat=$(command -v kcat || true)
if [ -z "$kcat" ]; then
    kcat=$PWD/target/kcat/usr/bin/kcat
    LD_LIBRARY_PATH=$(find target/kcat/usr/lib -type d | tr '\n' ':')
    export LD_LIBRARY_PATH
fi
kcat() { "$kcat" -b "$broker" "$@"; }
broker=$1

echo hi | kcat -P -t new
[ "$(kcat -C -t new -o beginning -e -q)" = hi ]
kcat -L >/dev/null
echo k:v | kcat -P -t new -K : -z gzip -X enable.idempotence=true
[ "$(kcat -q -e -X auto.offset.reset=earliest -G workers new)" = "hi
v" ]
"$kcat" -V | grep -om1 'Version [^ ]*' | sed 's/Version/kcat/'
