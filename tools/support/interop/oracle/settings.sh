#!/usr/bin/env bash
# Sends every topic setting of Kafka 3.9 and 4.4 to a real Kafka and to a broker of ours, and compares the answers.
#
#   tools/support/interop/oracle/settings.sh                 fails on a difference that differences.txt lacks, or a line there that is stale
#   THALWEG=PATH tools/support/interop/oracle/settings.sh    this binary instead of a new build
#
# All differences, also the allowed ones, are left in target/kafka-settings.txt.
set -euo pipefail
cd "$(dirname "$0")/../../../.."
source tools/support/interop/oracle/releases.sh
KAFKA_VERSION=${KAFKA_VERSION:-$kafka_reference}

allowed=tools/support/interop/oracle/differences.txt
found=target/kafka-settings.txt

compare() {
    KAFKA_LOG_LEVEL=error kafka tools/support/interop/oracle/TopicSettings.java "$kafka_address" "$thalweg_address" |
        sed "s/^/${kafka_version%.*} /" >>"$found"
}

: >"$found"
with_each_release compare

mapfile -t patterns < <(grep '^[^#]' "$allowed")
faults=$(
    grep -Evx -f <(printf '%s\n' "${patterns[@]}") "$found" | sed 's/^/not allowed: /' || true
    for pattern in "${patterns[@]}"; do
        grep -Eqx -- "$pattern" "$found" || echo "no longer occurs: $pattern"
    done
)
if [ -n "$faults" ]; then
    echo "$faults"
    echo "topic settings: FAILED; $allowed has the allowed differences"
    exit 1
fi
echo "topic settings: passed, with the differences of $allowed"
