#!/usr/bin/env bash
# Stands in for the script in Kafka's bin/ under whose name it is called, and starts the same class. Maven has only
# Kafka's jars, which CLASSPATH must name.
set -euo pipefail
# shellcheck source=tools/support/interop/dump-tool/kafka.sh
source "$(dirname "$(realpath "$0")")/../dump-tool/kafka.sh"

case ${0##*/} in
    connect-distributed.sh) class=connect.cli.ConnectDistributed ;;
    connect-mirror-maker.sh) class=connect.mirror.MirrorMaker ;;
    kafka-console-producer.sh) class=tools.ConsoleProducer ;;
    kafka-consumer-groups.sh) class=tools.consumer.group.ConsumerGroupCommand ;;
    kafka-get-offsets.sh) class=tools.GetOffsetShell ;;
    kafka-topics.sh) class=tools.TopicCommand ;;
    *) echo "no class is known for $0" >&2; exit 2 ;;
esac
exec "${kafka_java[@]}" -Xmx512M "org.apache.kafka.$class" "$@"
