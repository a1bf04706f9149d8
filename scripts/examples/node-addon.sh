#!/usr/bin/env bash
# node-addon.sh FOLDER
#
# Gives Confluent's client in a project of prepare.sh its native part, which the lints do not need. With micromamba, the script
# compiles that part against conda-forge's librdkafka, which takes a minute and needs only package registries. Otherwise the
# client's own installer downloads a binary from GitHub.
set -euo pipefail
librdkafka=2.14.1
client=@confluentinc/kafka-javascript
library=$("$(dirname "$0")/../cache-folder.sh")/examples/librdkafka-$librdkafka
cd "$1"

node -e "require('$client')" 2>/dev/null && exit 0
echo "examples: installing the native part of $client" >&2
if command -v micromamba >/dev/null; then
    [ -e "$library/lib/librdkafka++.so" ] ||
        micromamba create --yes --quiet --prefix "$library" --override-channels --channel conda-forge "librdkafka=$librdkafka"
    npm_config_nodedir=$(node -p "path.resolve(process.execPath, '../..')")
    export npm_config_nodedir npm_config_build_from_source=true BUILD_LIBRDKAFKA=0
    export CXXFLAGS="-O0 -I$library/include/librdkafka" LDFLAGS="-L$library/lib -Wl,-rpath,$library/lib"
fi
npm rebuild "$client"
node -e "require('$client')"
