#!/usr/bin/env bash
# Stands in for librdkafka's script of this name, which needs a release of Kafka. Runs a Java class of its tests from the source.
set -euo pipefail
cd -P "$(dirname "$0")/../../../../.."
# shellcheck source=/dev/null # lint/exempt.txt lists it
source tools/support/interop/dump-tool/kafka.sh

fetch_kafka || { echo "$1 did not run: ${missing:?}" >&2; exit 1; }
kafka "${JAVA_SOURCES:?}/$1.java" "${@:2}"
