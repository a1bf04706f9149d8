# The parts that queue.sh and tiering.sh share. To be sourced in the project's folder.

# shellcheck shell=bash disable=SC2154 # the script that sources this file sets `name`, `results`, `work` and `thalweg`

# shellcheck source=/dev/null # lint/exempt.txt lists them
{
    source tools/support/interop/dump-tool/kafka.sh
    source tools/support/interop/librdkafka/build.sh
    source benches/peers/kafka-broker.sh
}

fail() {
    echo "$name: FAILED: $1; see $results" >&2
    exit 1
}

refuse() {
    echo "$name: did not run: $1" >&2
    exit 2
}

# kill_now <process id>
kill_now() { { kill -KILL "$1"; wait "$1"; } 2>/dev/null || true; }

# leader_of <topic> <partition>
leader_of() {
    "$thalweg" topic describe "$1" --output json |
        python3 -c 'import json, sys; print(json.load(sys.stdin)["partitions"][int(sys.argv[1])]["leader"])' "$2"
}

# build_client <client> <folder with its sources>: leaves the program or the classes in $work.
build_client() {
    case $1 in
        java)
            fetch_kafka || refuse "$missing"
            javac -proc:none -cp "$kafka_jars/*" -d "$work/classes" "$2"/*.java
            ;;
        librdkafka)
            local libraries=(-lm -lz -ldl -lpthread -lrt)
            build_librdkafka "$librdkafka"
            if grep -q -e -lzstd "$librdkafka/Makefile.config"; then libraries+=(-lzstd); fi
            cc -std=gnu23 "-I$librdkafka/src" -o "$work/librdkafka" "$2/librdkafka.c" "$librdkafka/src/librdkafka.a" "${libraries[@]}"
            ;;
        franz-go)
            command -v go >/dev/null || refuse "no go"
            # That module pins the release.
            nice go -C tools/support/interop/clients/go build -o "$work/franz-go" "$PWD/$2/franz.go"
            ;;
    esac
}
