#!/usr/bin/env bash
# Has MirrorMaker 2 move topics with unusual settings from Kafka 3.9 and 4.3 to a broker of ours, and checks the copies.
#
#   scripts/mirror-maker.sh                 each release of Kafka with its own MirrorMaker
#   THALWEG=PATH scripts/mirror-maker.sh    this binary instead of a new build
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/kafka-oracle/releases.sh

mirror_maker=''
stop_mirror_maker() {
    [ -z "$mirror_maker" ] || { kill "$mirror_maker" 2>/dev/null && wait "$mirror_maker"; } || true
    mirror_maker=''
}
trap 'stop_mirror_maker; end' EXIT

migration() { KAFKA_LOG_LEVEL=error kafka scripts/mirror-maker/Migration.java "$1" "$kafka_address" "$thalweg_address"; }

failed=()
migrate() {
    local log=target/mirror-maker-$kafka_version.txt
    echo "MirrorMaker 2 from Kafka $kafka_version"
    migration fill
    # Later lines replace those of the sample. MirrorMaker would leave out six settings, but all must arrive here.
    cat config/mirror-maker.properties - >"$work/mirror-maker.properties" <<END
kafka.bootstrap.servers = $kafka_address
thalweg.bootstrap.servers = $thalweg_address
config.properties.exclude = none
END
    "${kafka_java[@]}" -Xmx512M -cp "$kafka_jars/*" org.apache.kafka.connect.mirror.MirrorMaker \
        "$work/mirror-maker.properties" >"$log" 2>&1 &
    mirror_maker=$!
    migration check || failed+=("$log")
    stop_mirror_maker
}

with_each_release migrate
if [ ${#failed[@]} != 0 ]; then
    echo "MirrorMaker 2: FAILED; its warnings are in ${failed[*]}"
    exit 1
fi
echo "MirrorMaker 2: passed"
