# Runs the commands of the steps in the page $page. To be sourced by ../mirror-maker.sh, ../migrate.sh and ../connect.sh.

# shellcheck shell=bash disable=SC2154 # the variables are those of ../oracle/releases.sh

# Makes the work folder look like Kafka's folder, with `thalweg` on the PATH of the steps.
prepare_steps() {
    local script
    mkdir "$work/bin" "$work/path"
    for script in connect-{distributed,mirror-maker} kafka-console-producer kafka-consumer-groups kafka-get-offsets kafka-topics; do
        ln -s "$PWD/tools/support/interop/mirror-maker/kafka-script.sh" "$work/bin/$script.sh"
    done
    ln -s "$(realpath "$thalweg")" "$work/path/thalweg"
}

with_addresses() { sed "s/kafka-1:9092/$kafka_address/g; s/thalweg-1:9092/$thalweg_address/g"; }

commands_of_step() {
    awk -v wanted="$1." '
        /^#/ { in_steps = ($0 ~ /^#+ Steps$/) }
        /^[0-9]+\. / { step = $1 }
        /^ *```/ { in_block = ($1 == "```sh"); next }
        in_steps && in_block && step == wanted
    ' "$page" | with_addresses
}

# become_step <number>: replaces this shell, so that a signal reaches a step of one command. Call it in a subshell.
become_step() {
    local commands
    commands=$(commands_of_step "$1")
    [ -n "$commands" ] || { echo "$page has no commands in step $1"; exit 1; }
    cd "$work" || exit
    CLASSPATH="$kafka_jars/*" PATH=$work/path:$PATH exec bash -ec "$commands"
}

# await_step <number> <pattern>...: repeats the step for up to three minutes, until it succeeds and prints every pattern.
await_step() {
    local deadline=$((SECONDS + 180)) output
    until output=$(become_step "$1" 2>&1) && has_patterns "$output" "${@:2}"; do
        [ "$SECONDS" -lt "$deadline" ] || { echo "$output"; fail "step $1 does not print all of: ${*:2}"; }
        sleep 2
    done
    echo "  step $1 passed"
}

# has_patterns <text> <pattern>...
has_patterns() {
    local pattern
    for pattern in "${@:2}"; do
        grep -Eq -- "$pattern" <<<"$1" || return 1
    done
}
