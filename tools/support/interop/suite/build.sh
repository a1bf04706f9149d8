# Builds the program that runs librdkafka's tests. To be sourced.

# These tests create ACLs, and expect their client to be denied.
tests_of_rights='^(0109|0115|0119)'

# entries_of <scenario>: the tests of the suite that need a broker, as "NUMBER_NAME, FLAGS…". The other ones test the client
# alone or against a broker of its own, and 0097 needs TLS. 0139 and 0150 use only librdkafka's mock brokers, too, but lack
# the flag that says so.
entries_of() {
    sed -n '/^struct test tests/,/{NULL}/p' "$suite/test.c" | tr -d '\n' | sed 's/_TEST(/\n/g' |
        grep '^[0-9]' | grep -vE '^(0097|0139|0150)|TEST_F_(LOCAL|MANUAL)' |
        case $1 in
            default) grep -v 'scenario = "noautocreate"' | grep -vE "$tests_of_rights" ;;
            rights) grep -E "$tests_of_rights" ;;
            *) grep "scenario = \"$1\"" ;;
        esac
}

# tests_of <scenario>: the numbers of these tests, or their entries in TESTS if it is set. The longest test comes first.
tests_of() {
    entries_of "$1" | cut -c 1-4 | sort -u | while read -r number; do
        for test in ${TESTS:-$number}; do
            if [ "${test%%/*}" = "$number" ]; then echo "$test"; fi
        done
    done | awk '$1 == "0113" { print; next } { others = others $1 "\n" } END { printf "%s", others }'
}

# build_all_tests: leaves the program in $runner.
build_all_tests() {
    local number sources=()
    suite=$librdkafka/tests runner=$suite/test-runner
    # make would compile a part of it each time.
    [ ! -e "$runner" ] || return 0
    build_librdkafka "$librdkafka"
    for number in $(TESTS='' && (tests_of default; tests_of noautocreate; tests_of rights) | sort -u); do
        sources+=($(cd "$suite" && ls "$number"-*))
    done
    logged "$librdkafka/build.txt" nice make --jobs "$(nproc)" --directory "$librdkafka" libs
    logged "$suite/build.txt" nice make --jobs "$(nproc)" --directory "$suite" test-runner \
        "TESTSRCS_C=$(printf '%s\n' "${sources[@]}" | grep '\.c$' | tr '\n' ' ')" \
        "TESTSRCS_CXX=$(printf '%s\n' "${sources[@]}" | grep '\.cpp$' | tr '\n' ' ')"
}

# build_tests <test>...: those in C alone, without optimisation, which takes a quarter of the time.
build_tests() {
    local folder=$librdkafka-quick test sources=()
    suite=$folder/tests runner=$folder/tests/quick-runner
    [ ! -e "$runner" ] || return 0
    # `configure` asks for a C++ compiler, which is not used.
    CXX=${CXX:-cc} build_librdkafka "$folder" --disable-optimization --disable-zlib --disable-zstd
    for test; do sources+=("$suite/${test%%/*}"-*.c); done
    logged "$suite/build.txt" cc -g0 -w "-I$folder/src" -o "$runner" "${sources[@]}" \
        "$suite"/{test,rusage,sockem,sockem_ctrl}.c "$folder/src/librdkafka.a" -rdynamic -lm -ldl -lpthread -lrt
}
