# Uses a topic with the programs of ../clients, for the clients in Go and Rust. To be sourced by ../record.sh.

# steps <client> <runtime> <broker>: ../clients/steps.sh describes the steps.
steps() {
    local client=$1 broker=$3 records=$'key\ta\tname=1\nkey\tb\tname=2\nkey\tNULL\tname=3' member
    program_of "$2"
    local run=(timeout 60 "${program[@]}" "$client")
    "${run[@]}" create "$broker" orders || return
    "${run[@]}" produce "$broker" orders zstd <<<"$records" || return
    # rskafka has no groups.
    if [ "$client" = rskafka ]; then
        "${run[@]}" read "$broker" orders 3 >"$work/read.txt" || return
    else
        : >"$work/read.txt"
        "${run[@]}" member "$broker" orders >"$work/read.txt" &
        member=$!
        while [ "$(wc -l <"$work/read.txt")" -lt 3 ] && kill -0 "$member"; do sleep 0.1; done
        # Members commit every half second.
        sleep 1
        kill "$member" && wait "$member" || return
    fi
    diff <(cut -f2- "$work/read.txt") - <<<"$records" || return
    "${run[@]}" admin "$broker" orders || return
    echo "$client $(version_of "$client")"
}
