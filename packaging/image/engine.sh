# shellcheck shell=bash

# find_engine <program>...: prints $ENGINE, or else the first program that works. Docker's client is often installed without
# a daemon.
find_engine() {
    local candidates=("$@") candidate
    [ -z "${ENGINE:-}" ] || candidates=("$ENGINE")
    for candidate in "${candidates[@]}"; do
        if "$candidate" info >/dev/null 2>&1; then
            echo "$candidate"
            return
        fi
    done
    echo "image: no container engine answers to \`info\` (tried: ${candidates[*]}); install or start one" >&2
    return 1
}
