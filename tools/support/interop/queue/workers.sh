# The workers of ../queue.sh. To be sourced.
#
# For each record, a worker prints a line, works for 20 ms, and acknowledges as the record's plan says; see judge.py.

# shellcheck shell=bash disable=SC2154 # the files of queue.sh share its variables

sources=tools/support/interop/queue

# Each of these functions replaces its shell with the worker, so that a kill reaches the worker itself.

become_java() { exec "${kafka_java[@]}" -cp "$work/classes:$kafka_jars/*" ShareWorker "$thalweg_address" jobs; }

become_librdkafka() { exec "$work/librdkafka" "$thalweg_address" jobs; }

become_franz_go() { exec "$work/franz-go" "$thalweg_address" jobs; }

become_thalweg() { exec "$thalweg" work jobs --jobs 2 -- "$sources/job.sh" thalweg; }

become_curl() { exec "$sources/curl.sh" jobs "${thalweg_http_addresses[@]}"; }
