#!/usr/bin/env bash
# Stands in for Kafka's script of this name, with the options that librdkafka's tests use. Our own command does the work, as the
# admin whose password is in THALWEG_PASSWORD.
set -euo pipefail
options=()
while [ $# -gt 0 ]; do
    case $1 in
        --add) action=add ;;
        --remove) action=remove ;;
        --force) ;;
        --bootstrap-server) options+=(--broker "$2"); shift ;;
        --allow-principal) user=${2#User:}; shift ;;
        --deny-principal) user=${2#User:} options+=(--deny); shift ;;
        --allow-host | --deny-host) [ "$2" = '*' ] || options+=(--host "$2"); shift ;;
        --operation) operation=${2,,}; shift ;;
        --topic) options+=(--topic "$2"); shift ;;
        *) echo "unknown option $1" >&2; exit 2 ;;
    esac
    shift
done
exec "$THALWEG" acl "$action" "$user" "$operation" "${options[@]}" --user admin
