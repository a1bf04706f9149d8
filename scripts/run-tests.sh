#!/usr/bin/env bash
# Runs the test programs of all packages but the exporter side by side, and ends with the time that
# each took. `cargo test` would run them in turn, and leave the cores idle while a program waits.
#
#     run-tests.sh --short          the unit tests, and a short proof of each guarantee
#     run-tests.sh --integration    all other tests that are not ignored, and the docs' examples
#     run-tests.sh ARGUMENT...      all programs, with these arguments of `cargo test --`
#
# Needs only a toolchain, and works with the Bash 3.2 of macOS.
set -euo pipefail
cd "$(dirname "$0")/.."

part=all
case ${1:-} in --short | --integration) part=${1#--} && shift ;; esac

# The short part: the targets that it builds, the programs that it runs as a whole, and its tests
# of tools/tests/tools.rs.
short_targets=(--lib --test storage --test sim --test tools)
short_programs='^(.*:lib|broker/storage:storage|broker:sim)$'
short_proofs='^(crash::|faults::(flipped|paused)::|cli::command_line::exports::)'

# These programs only compute, and have no deadlines. They get the time that the others leave.
computing='^(broker:sim|broker/(storage|groups|queues|registry):.*|protocol:.*|protocol/tls:keys|tools/support/tidy:.*)$'
# These programs take longest, so they start first.
long='^(broker:broker|tools:(cluster|cli))$'

cores=$(nproc 2>/dev/null || sysctl -n hw.ncpu)
# On two cores a second program with deadlines saves no time, and makes tests miss them.
waiting_programs_max=$((cores > 2 ? 2 : 1))
tests_per_core=2
[ "${1:-}" != --ignored ] || tests_per_core=1
# Each broker in a test has a thread for each core, and macOS allows a process only a few thousand.
threads=$((tests_per_core * cores))
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$((threads > 32 ? 32 : threads))}
# A shell allows only 256 open files on macOS, and 1,024 on Linux. The hard limit of macOS is
# "unlimited", which its kernel does not honour.
if [ "$(uname)" = Linux ]; then ulimit -Sn "$(ulimit -Hn)"; else ulimit -Sn 10240; fi

results=$(mktemp -d)

# After an interruption, shows which programs were still running.
finish() {
    local output
    for output in "$results"/*.output; do
        [ ! -e "$output" ] || [ -e "${output%.*}.row" ] || tail -v -n 20 "$output"
    done
    rm -rf "$results"
}
trap finish EXIT

cargo_test() { "${CARGO:-cargo}" test --workspace --exclude thalweg-export --all-features "$@"; }

# Builds the programs, and prints a line for each: PACKAGE_FOLDER:NAME, a tab, and its path.
list_programs() {
    local manifest='"manifest_path":"([^"]*)/Cargo.toml"' target='"kind":\["([a-z]*)"[^}]*"name":"([^"]*)"'
    local executable='"profile":[^}]*"test":true.*"executable":"([^"]*)"' root folder kind name path
    local options=(--no-run)
    [ "$part" != short ] || options+=("${short_targets[@]}")
    root=$(pwd -P)
    cargo_test "${options[@]}" --message-format json-render-diagnostics |
        sed -nE "s%.*$manifest.*$target.*$executable.*%\1|\2|\3|\4%p" | sort |
        while IFS='|' read -r folder kind name path; do
            [ "$kind" = test ] || name=$kind
            printf '%s:%s\t%s\n' "${folder#"$root"/}" "$name" "$path"
        done
}

list_tests() { "$1" --list | sed -n 's/: test$//p'; }

# in_part <pattern of the short part>: keeps the lines whose first field belongs to the chosen part.
in_part() { awk -v part="$part" -v short="$1" 'part == "all" || ($1 ~ short) == (part == "short")'; }

# Keeps the programs of the chosen part. The suites of tools/tests/tools.rs would disturb each other
# in one process, so that program gets a line for each suite, with the suite as a third field.
split_suites() {
    local name path suite
    while IFS=$'\t' read -r name path; do
        if [ "$name" = tools:tools ]; then
            list_tests "$path" | in_part "$short_proofs" | cut -d : -f 1 | sort -u | while read -r suite; do
                printf 'tools:%s\t%s\t%s\n' "$suite" "$path" "$suite"
            done
        else
            printf '%s\t%s\n' "$name" "$path" | in_part "$short_programs"
        fi
    done
}

# run_program <argument>... <line of split_suites>: leaves its output and its row in $results.
# shellcheck disable=SC2317,SC2329 # called by xargs
run_program() {
    local name path suite other skips=() file verdict=ok TIMEFORMAT='%R %U %S'
    IFS=$'\t' read -r name path suite <<<"${!#}"
    # A further filter would select more tests, not fewer. Whole names also work with `--exact`.
    if [ -n "$suite" ]; then
        while read -r other; do
            skips+=(--skip "$other")
        done < <(list_tests "$path" | grep -vxFf <(list_tests "$path" | in_part "$short_proofs" | grep "^$suite::"))
    fi
    file=$results/${name//\//-}
    {
        time if [ "$name" = all:docs ]; then
            # Only the examples have such names. With `--doc`, Cargo would compile more packages.
            cargo_test --quiet --no-fail-fast -- '(line'
        else
            (cd "${name%:*}" && "$path" "${skips[@]}" "${@:1:$#-1}")
        fi >"$file.output" 2>&1 </dev/null || verdict=FAILED
    } 2>"$file.time"
    echo "$(cat "$file.time") $verdict $name" >"$file.row"
    # Keep what tests report about their faults, and leave out the names of the tests that passed.
    if [ $verdict = FAILED ] || grep -q '^running [1-9]' "$file.output"; then
        printf '\n== %s\n%s\n' "$name" "$(grep -avE '^(test .* [.]{3} ok|running 0 tests|.* ok. 0 passed.*)?$' "$file.output")"
    fi
}

# run_programs <niceness> <programs at a time> <argument>...: reads lines of split_suites.
run_programs() {
    tr '\n' '\0' | nice -n "$1" xargs -0 -n 1 -P "$2" bash -c 'run_program "$@"' - "${@:3}"
}

# programs_where <condition on name, in awk>
programs_where() {
    awk -v computing="$computing" -v long="$long" "{ name = \$1 } $1" "$results/programs"
}

print_summary() {
    printf '\n%-32s %8s %8s\n' PROGRAM SECONDS CPU
    sort -rn "$results"/*.row | awk '
        $1 >= 1 || $4 != "ok" { printf "%-32s %8.0f %8.0f  %s\n", $5, $1, $2 + $3, $4; next }
        { short++ }
        END { if (short) print short " other programs passed in less than a second each." }'
    echo "The tests took $SECONDS seconds."
    awk '/^test result: / { passed += $4; failed += $6; skipped += $8 }
        END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped }' "$results"/*.output
}

list_programs | split_suites >"$results/programs"
if [ ! -s "$results/programs" ]; then
    echo "found no test program in Cargo's messages; adapt list_programs in $0" >&2
    exit 2
fi
[ $# != 0 ] || [ "$part" = short ] || echo all:docs >>"$results/programs"
echo "Each program reports when it ends. Until then its output is in $results."

SECONDS=0
export results part short_proofs
export -f cargo_test in_part list_tests run_program
# A pipeline runs both groups at once. A background job would ignore Ctrl-C, and so would its tests.
{
    { programs_where 'name ~ computing' | run_programs 15 1 "$@" >&3; } | {
        programs_where 'name ~ long'
        programs_where 'name !~ long && name !~ computing'
    } | run_programs 0 "$waiting_programs_max" "$@"
} 3>&1
print_summary
[ "$(cat "$results"/*.row | grep -c ' ok ')" -eq "$(wc -l <"$results/programs")" ]
