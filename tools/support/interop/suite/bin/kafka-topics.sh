#!/usr/bin/env bash
# Stands in for Kafka's script of this name, with the options that librdkafka's tests use. Our own command does the work.
set -euo pipefail
topic=() config=()
while [ $# -gt 0 ]; do
    case $1 in
        --bootstrap-server) export THALWEG_BROKER=$2; shift ;;
        --create) action=create ;;
        --alter) action=alter ;;
        --delete) action=delete ;;
        --topic) topic=("$2"); shift ;;
        --partitions | --replication-factor | --config) config+=("$1" "$2"); shift ;;
        *) echo "unknown option $1" >&2; exit 2 ;;
    esac
    shift
done
[ "$action" = delete ] && config+=(--yes)
exec "$THALWEG" topic "$action" "${topic[@]}" "${config[@]}"
