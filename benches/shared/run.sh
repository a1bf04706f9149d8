# The start of a run, and the helpers that all benchmarks share. To be sourced in the project's folder.

# shellcheck shell=bash disable=SC2034 # the script that sources this file uses its variables

export LC_ALL=C.UTF-8
source benches/shared/figures.sh

fail() {
    echo "${0##*/}: $1" >&2
    exit 1
}

# require_numbers <names of settings>...
require_numbers() {
    local setting
    for setting; do
        [[ ${!setting:-1} =~ ^[1-9][0-9]*$ ]] || fail "$setting is \"${!setting}\"; expected a whole number above 0"
    done
}

# select_rows <default rows> <other rows>...: sets `rows` to the words of ROWS. The function `row_<word>` measures a row.
select_rows() {
    local row
    read -r -a rows <<<"${ROWS:-$1}"
    for row in "${rows[@]}"; do
        [[ " $* " = *" $row "* ]] || fail "ROWS names \"$row\"; allowed are: $*"
    done
}

# begin_run <name>: sets `thalweg` to the binary, `results` to a folder that stays, and `work` to a new folder, which the script
# removes when it exits.
begin_run() {
    require_numbers ROUNDS
    [ -n "${THALWEG:-}" ] || cargo build --quiet --release --package thalweg
    thalweg=${THALWEG:-target/release/thalweg} results=$PWD/target/bench-$1
    mkdir -p "$results"
    work=$(mktemp -d "$results/run-XXXXXX")
    begin_figures "${FIGURES:-$results/figures.tsv}"
    trap 'exit 130' INT TERM
}

round_numbers() { seq "${ROUNDS:-3}"; }

calculate() { awk "BEGIN { print ($1) }"; }

# grouped <number>: with commas between the thousands.
grouped() { sed -E ':again; s/([0-9])([0-9]{3})(,|$)/\1,\2\3/; t again' <<<"$1"; }

# milliseconds <command>...
milliseconds() {
    local began=${EPOCHREALTIME/./}
    "$@" || return
    calculate "(${EPOCHREALTIME/./} - $began) / 1000"
}

# ticks <process ids>...: their CPU time, user and system.
ticks() {
    local pid
    for pid; do cat "/proc/$pid/stat"; done | awk '{ sub(/.*\) /, ""); sum += $12 + $13 } END { print sum }'
}

# thread_times <process id>: prints a line for each thread, with its CPU time in nanoseconds after a colon.
thread_times() { grep -s '' "/proc/$1"/task/*/schedstat | cut -d ' ' -f 1 || true; }

# idle_percents <seconds> <process ids>...: waits, and prints for each process the percent of a core that it used meanwhile.
# Ticks would be too coarse. The time of a thread that ends meanwhile is missing.
idle_percents() {
    local pid earlier=()
    for pid in "${@:2}"; do earlier[pid]=$(thread_times "$pid"); done
    sleep "$1"
    for pid in "${@:2}"; do
        kill -0 "$pid" || fail "the process $pid has ended"
        awk -F : -v seconds="$1" 'NR == FNR { before[$1] = $2; next } { sum += $2 - before[$1] } END { print sum / 1e7 / seconds }' \
            <(echo "${earlier[pid]}") <(thread_times "$pid")
    done
}

# quietly <arguments of thalweg>...: leaves the output in $work/output.txt.
quietly() { "$thalweg" "$@" >"$work/output.txt" 2>"$work/errors.txt" || fail "$(cat "$work/output.txt" "$work/errors.txt")"; }

# run_bench <workload and options>...: leaves the report for `field`.
run_bench() {
    "$thalweg" bench "$@" --output json >"$work/report.json" || fail "thalweg bench $* has failed: $(cat "$work/report.json")"
    ! grep -q '"errors":[1-9]' "$work/report.json" || fail "thalweg bench $* reports errors: $(cat "$work/report.json")"
}

# field <names>...: the number that follows these names or texts in the last report, such as `field control latency_us p50`.
field() {
    local name rest
    rest=$(<"$work/report.json")
    for name; do
        if [[ $rest = *"\"$name\""* ]]; then rest=${rest#*"\"$name\""}; else rest=''; fi
    done
    [[ $rest =~ ^:([0-9.e+-]+) ]] || fail "the report has no number for: $*"
    echo "${BASH_REMATCH[1]}"
}

# megabytes <names>...: the field `bytes_per_second` after these names, in MB/s.
# shellcheck disable=SC2120 # most callers name nothing
megabytes() { calculate "$(field "$@" bytes_per_second) / 1e6"; }

# warm_memory <bytes>: a virtual machine gets memory that was just in use faster than new memory. So a run begins with such
# memory, and without pending writes to the disk.
warm_memory() {
    sync -f "$work"
    dd if=/dev/zero of="$work/warm" bs=256K count=$(($1 / 262144)) status=none
    rm "$work/warm"
}
