#!/usr/bin/env bash
# Measures our Rust client against rust-rdkafka, in alternating rounds on one broker, with keyed records of 100 bytes.
#
#   benches/rust-client.sh                 3,000,000 records a round; takes about a minute after the builds
#   THALWEG=PATH benches/rust-client.sh    this broker instead of a new release build
#   RECORDS=20000 ROUNDS=1 benches/rust-client.sh    less of everything: to see whether it works
#
# Needs pkg-config. Takes the librdkafka that pkg-config finds, if it is as new as the one of benches/peers.sh, and otherwise builds
# that one. benches/rust-client/src/main.rs has the settings of both clients.
set -euo pipefail
cd "$(dirname "$0")/.."
source benches/shared/run.sh
source benches/peers/kafka-broker.sh
source benches/peers/thalweg-broker.sh
source tools/support/interop/librdkafka/build.sh

require_numbers RECORDS
records=${RECORDS:-3000000}
begin_run rust-client
trap 'stop_thalweg; rm -rf "$work"' EXIT
program=$results/build/release/thalweg-rust-client
declare -A rate nanoseconds

provide_librdkafka() {
    local library libraries=()
    if ! pkg-config --atleast-version "$librdkafka_version" rdkafka; then
        build_librdkafka "$librdkafka"
        for library in -lzstd -lssl -lcrypto; do
            if grep -q -e "$library" "$librdkafka/Makefile.config"; then libraries+=("$library"); fi
        done
        mkdir -p "$results/lib"
        cp -p "$librdkafka/src/librdkafka.a" "$results/lib/"
        printf '%s\n' "libdir=$results/lib" "Name: rdkafka" "Description: librdkafka" "Version: $librdkafka_version" \
            "Libs: -L$results/lib -lrdkafka ${libraries[*]} -lm -lz" >"$results/lib/rdkafka.pc"
        export PKG_CONFIG_PATH=$results/lib
    fi
    library_folder=$(pkg-config --variable libdir rdkafka)
}

# measure produce|consume <client> <topic>: sets the client's entries of `rate` and `nanoseconds`.
measure() {
    local figures
    figures=$(LD_LIBRARY_PATH=$library_folder timeout --foreground 300 "$program" "$1" "$2" "$thalweg_address" "$3" "$records") ||
        fail "$2 has failed to $1"
    rate[$2]=${figures% *} nanoseconds[$2]=${figures#* }
}

# require_count <what> <expected> <field of the JSON> <arguments of thalweg>...: compares the sum of that field.
require_count() {
    local found
    quietly "${@:4}" --broker "$thalweg_address" --output json
    found=$(python3 -c 'import json, sys; print(sum(it[sys.argv[1]] for it in json.load(sys.stdin)["partitions"]))' "$3" \
        <"$work/output.txt")
    [ "$found" = "$2" ] || fail "$1 is $found, not $2"
}

# round <first client> <second client>: each writes a topic of its name, and both read the topic of rust-rdkafka.
round() {
    local client
    start_thalweg 1
    for client; do
        quietly topic create "$client" --partitions 6 --broker "$thalweg_address"
        measure produce "$client" "$client"
        require_count "the number of records from $client" "$records" log_end topic describe "$client"
    done
    compare "producing: the client's CPU time for a record, ns" "${nanoseconds[thalweg]}" "${nanoseconds[rdkafka]}"
    compare "producing: records a second" "${rate[thalweg]}" "${rate[rdkafka]}"
    for client; do
        measure consume "$client" rdkafka
        require_count "the sum of the committed offsets of $client" "$records" committed group describe "$client"
    done
    compare "an empty handler: records a second" "${rate[thalweg]}" "${rate[rdkafka]}"
    compare "an empty handler: the client's CPU time for a record, ns" "${nanoseconds[thalweg]}" "${nanoseconds[rdkafka]}"
    stop_thalweg
}

provide_librdkafka
cargo build --quiet --release --manifest-path benches/rust-client/Cargo.toml --target-dir "$results/build"
comparison "\`thalweg-client\`" rust-rdkafka
for number in $(round_numbers); do
    if ((number % 2)); then round thalweg rdkafka; else round rdkafka thalweg; fi
done
remark "The version of librdkafka is $(pkg-config --modversion rdkafka)."
print_tables
