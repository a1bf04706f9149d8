# The rows that time a first pass over records which are older than a minute. To be sourced.
#
# Thalweg verifies such records, and then trusts them for a while. So each round reads a topic that nobody has read before.
# The topics of all these rows are written together, and share one wait. Meanwhile the sides warm up on fresh records, until
# rounds.sh calls them warm. Then each row has exactly three rounds.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

age_seconds=${AGE_SECONDS:-65}

# old_topic <round>: the topic of the current row.
old_topic() { echo "old-$groups-$1"; }

# The marker is deleted together with the data of a side that has failed.
has_old_records() { [ -e "$work/$1/has-old-records" ]; }

# write_old_records <side>: for every selected row. The subshell keeps the variables of the current row.
write_old_records() (
    for row in "${one_broker[@]}"; do
        if ! select_row "$row" || [ "$kind" != old ]; then continue; fi
        for round in 1 2 3; do
            kind=fill topic=$(old_topic "$round") drive "$1" >/dev/null 2>"$work/client.txt" || exit
        done
    done
    touch "$work/$1/has-old-records"
)

# Does nothing if an earlier row has done the work.
provide_old_records() {
    local side old_from=0
    for side in "${sides[@]}"; do
        if has_failed "$side" || has_old_records "$side"; then continue; fi
        write_old_records "$side" || fail_client "$side" "writing the records" $?
        old_from=$((SECONDS + age_seconds))
    done
    [ "$old_from" != 0 ] || return 0
    echo "  warming up, while the records age for $age_seconds s"
    kind=fresh name="$name (warm-up)" run_until_warm
    warm_ups=$((warm_ups + 3))
    [ "$SECONDS" -ge "$old_from" ] || sleep $((old_from - SECONDS))
}

# load_logs <side>: the kernel may have evicted pages during the wait. A log that is deleted meanwhile does not matter.
load_logs() { find "$work/$1" -name '*.log' -exec cat {} + &>/dev/null || true; }

read_old_records() {
    local round side topic=''
    provide_old_records
    for round in 1 2 3; do
        topic=$(old_topic "$round")
        for side in "${sides[@]}"; do
            if has_failed "$side"; then continue; fi
            load_logs "$side"
            run_round "$side" "$round"
        done
    done
}
