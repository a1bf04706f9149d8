#!/bin/sh
set -eu
thalweg topic create orders --partitions 3 --config retention.ms=-1
thalweg schema add orders-value "$(dirname "$0")/order.avsc"
thalweg topic alter orders --config confluent.value.schema.validation=true
thalweg queue create warehouse --topic orders --attempts 20
