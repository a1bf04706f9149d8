# The one way in which the benchmarks report figures. To be sourced.
#
# A script notes each round of a row as soon as it is measured, in a file whose lines have cells between tabs:
#
#   table   <heading>...   the following rows belong to the table with these headings
#   row     <cell>...      one round; the first cell names the row
#   remark  <sentence>     appears below the tables
#
# benches/report/tables.py takes the medians of the rounds, and formats them.

# shellcheck shell=bash

# begin_figures <file>
begin_figures() {
    figures_file=$1
    : >"$figures_file"
}

# An empty cell comes from a command that has failed inside an argument, where `set -e` does not see it.
append_line() {
    local cell IFS=$'\t'
    for cell; do [ -n "$cell" ] || fail "a measurement gave no figure for: $2"; done
    printf '%s\n' "${*//$'\n'/ }" >>"$figures_file"
}

# table <heading>...
table() { append_line table "$@"; }

# note <name of the row> <cell>...
note() {
    append_line row "$@"
    echo "  $1: ${*:2}" >&2
}

# remark <sentence>
remark() { append_line remark "$1"; }

# comparison <heading of the figures> <heading of the controls>: a table for `compare`.
comparison() { table figure "$@" ratio "range of the ratio"; }

# A table for `compare`, in which each row names its own control.
comparison_with_controls() { comparison result control "its result"; }

# compare <name of the row> <figure> [<name of the control>] <control>
compare() {
    local ratio
    ratio=$(calculate "${*: -1} ? $2 / ${*: -1} : \"–\"")
    note "$@" "$ratio" "$ratio"
}

# report_lines note|compare|remark: passes on the lines of a program, which have the arguments between tabs.
report_lines() {
    local cells
    while IFS=$'\t' read -r -a cells; do "$1" "${cells[@]}"; done
}

print_tables() {
    echo
    python3 -B benches/report/tables.py "$figures_file"
}
