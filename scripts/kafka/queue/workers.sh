# The workers of ../queue.sh. To be sourced.
#
# For each record, a worker prints a line, works for 20 ms, and acknowledges as the record's plan says; see judge.py.

# shellcheck shell=bash disable=SC2154 # the files of queue.sh share its variables

sources=scripts/kafka/queue

# build_worker <name>
build_worker() {
    case $1 in
        java)
            fetch_kafka || refuse "$missing"
            javac -proc:none -cp "$kafka_jars/*" -d "$work/classes" "$sources/ShareWorker.java"
            ;;
        librdkafka)
            local libraries=(-lm -lz -ldl -lpthread -lrt)
            build_librdkafka "$librdkafka"
            if grep -q -e -lzstd "$librdkafka/Makefile.config"; then libraries+=(-lzstd); fi
            cc "-I$librdkafka/src" -o "$work/librdkafka" "$sources/librdkafka.c" "$librdkafka/src/librdkafka.a" \
                "${libraries[@]}"
            ;;
        franz-go)
            command -v go >/dev/null || refuse "no go"
            # That module pins the release.
            nice go -C scripts/kafka/clients/go build -o "$work/franz-go" "$PWD/$sources/franz.go"
            ;;
    esac
}

# Each of these functions replaces its shell with the worker, so that a kill reaches the worker itself.

become_java() { exec "${kafka_java[@]}" -cp "$work/classes:$kafka_jars/*" ShareWorker "$thalweg_address" jobs; }

become_librdkafka() { exec "$work/librdkafka" "$thalweg_address" jobs; }

become_franz_go() { exec "$work/franz-go" "$thalweg_address" jobs; }

become_thalweg() { exec "$thalweg" work jobs --jobs 2 -- "$sources/job.sh" thalweg; }

become_curl() { exec "$sources/curl.sh" jobs "${thalweg_http_addresses[@]}"; }
