# Collects figures beside their controls, round by round, and prints the medians as a table in Markdown. To be sourced.

# shellcheck shell=bash disable=SC2154 # the script that sources this file sets `work`

# note <name> <figure> <control>
note() { printf '%s\t%s\t%s\t%s\n' "$1" "$2" "$3" "$(awk "BEGIN { print $2 / $3 }")" | tee -a "$work/rounds.txt" >&2; }

# median <name> <column>
median() {
    awk -F '\t' -v name="$1" -v column="$2" '$1 == name { print $column }' "$work/rounds.txt" |
        sort -g | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'
}

# print_ratios <heading of the figures> <heading of the controls> <decimals>
print_ratios() {
    local name
    printf '\n| figure | %s | %s | ratio |\n|---|--:|--:|--:|\n' "$1" "$2"
    cut -f 1 "$work/rounds.txt" | awk '!seen[$0]++' | while read -r name; do
        printf "| %s | %.$3f | %.$3f | %.2f |\n" "$name" "$(median "$name" 2)" "$(median "$name" 3)" "$(median "$name" 4)"
    done
}
