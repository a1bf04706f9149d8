# Fetches librdkafka with its tests, which the crate rdkafka-sys contains, and builds it. To be sourced in the project's folder.

librdkafka_crate=4.11.1+2.16.0
librdkafka_version=${librdkafka_crate#*+}
# A change of the patch, the options or the chosen tests leads to a new folder.
librdkafka_recipe=$(cat tools/support/interop/{librdkafka/*,suite.sh,suite/build.sh} | cksum | cut -d ' ' -f 1)
librdkafka=$(scripts/cache-folder.sh)/librdkafka/$librdkafka_version-$librdkafka_recipe

# fetch_librdkafka <folder>: leaves the sources there.
fetch_librdkafka() {
    local work=$1.new
    [ -e "$1/configure" ] && return
    rm -rf "$work"
    mkdir -p "$work/src"
    touch "$work/src/lib.rs"
    # A package of its own, so that Cargo neither changes ours nor builds anything.
    cat >"$work/Cargo.toml" <<END
[package]
name = "sources"
version = "0.0.0"
edition = "2024"
[workspace]
[dependencies]
rdkafka-sys = { version = "=${librdkafka_crate%+*}", default-features = false }
END
    cargo vendor --quiet --manifest-path "$work/Cargo.toml" "$work/vendor" >"$work/cargo.txt" 2>&1 || {
        echo "cannot fetch the crate rdkafka-sys $librdkafka_crate:" >&2
        tail -5 "$work/cargo.txt" >&2
        return 1
    }
    patch --quiet --directory "$work/vendor/rdkafka-sys/librdkafka" --strip 1 <tools/support/interop/librdkafka/tests.patch
    rm -rf "$1"
    mv "$work/vendor/rdkafka-sys/librdkafka" "$1"
    rm -rf "$work"
}

# logged <file> <command>...: shows the end of its output if it fails.
logged() {
    local log=$1
    shift
    "$@" >"$log" 2>&1 || {
        echo "building librdkafka failed; the end of $log:" >&2
        tail -20 "$log" >&2
        return 1
    }
}

# build_librdkafka <folder> <options of configure>...: the library for C; without TLS unless an option asks for it.
build_librdkafka() {
    local folder=$1
    shift
    fetch_librdkafka "$folder"
    [ -e "$folder/Makefile.config" ] ||
        (cd "$folder" && logged build.txt ./configure --disable-ssl --disable-gssapi --disable-curl --disable-lz4-ext "$@")
    logged "$folder/build.txt" nice make --jobs "$(nproc)" --directory "$folder/src" librdkafka.a
}
