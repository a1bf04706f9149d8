#!/usr/bin/env bash
# Runs one step of steps.sh with kcat: kcat.sh kcat STEP BROKER TOPIC [CODEC or COUNT]
set -euo pipefail
step=$2 broker=${3:-} topic=${4:-} argument=${5:-}

if ! command -v kcat >/dev/null; then
    # Where scripts/debian-package.sh unpacks it.
    package=$(dirname "$0")/../../../../target/kcat/usr
    export PATH=$package/bin:$PATH
    LD_LIBRARY_PATH=$(find "$package/lib" -type d | tr '\n' ':')
    export LD_LIBRARY_PATH
fi

# The format that steps.sh expects. -Z is for keys and values that are missing.
shown=(-Z -u -q -f '%p\t%k\t%s\t%h\n')
# By default this librdkafka doubles its pause after each lost connection, up to the ten seconds of a session.
reconnect=(-X reconnect.backoff.max.ms=1000)
# logins.sh describes the environment.
connect=(-b "$broker")
case ${LOGIN:-} in
    '') ;;
    certificate)
        connect+=(-X security.protocol=SSL -X "ssl.ca.location=$CA_FILE")
        connect+=(-X "ssl.certificate.location=$CERT_FILE" -X "ssl.key.location=$KEY_FILE")
        ;;
    *)
        connect+=(-X security.protocol=SASL_SSL -X "ssl.ca.location=$CA_FILE" -X "sasl.mechanism=$LOGIN")
        connect+=(-X "sasl.username=$LOGIN_USER" -X "sasl.password=$LOGIN_PASSWORD")
        ;;
esac
case $step in
    version) kcat -V | sed -n 's/^Version \([0-9.]*\).*/\1/p' ;;
    # A topic that is asked for is created.
    create) kcat "${connect[@]}" -L -t "$topic" >/dev/null ;;
    produce)
        # All records of one call have the same headers.
        IFS= read -r first
        IFS=, read -ra headers <<<"$(cut -f3 <<<"$first")"
        headers=("${headers[@]/#/-H}")
        # With -E, kcat goes on while the broker is away.
        { echo "$first"; cat; } | sed -u 's/\t[^\t]*$//; s/^NULL\t/\t/; s/\tNULL$/\t/' |
            kcat "${connect[@]}" -E -P -t "$topic" -z "$argument" -K '\t' -Z "${headers[@]/%=NULL/}" \
                -X enable.idempotence=true -X topic.partitioner=murmur2_random "${reconnect[@]}"
        ;;
    read) kcat "${connect[@]}" -C -t "$topic" -o beginning -c "$argument" "${shown[@]}" ;;
    member)
        # It commits every five seconds: kcat takes auto.commit.interval.ms for a topic setting, which groups ignore.
        exec kcat "${connect[@]}" -E -G "$topic" "${shown[@]}" -X session.timeout.ms=10000 "${reconnect[@]}" \
            -X auto.offset.reset=earliest "$topic"
        ;;
    admin) echo "lists $(kcat "${connect[@]}" -L -t "$topic" | grep -c " partition ") partitions" ;;
esac
