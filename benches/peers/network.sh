# The network between the client and the brokers, which is the same for both sides. To be sourced.
#
# Thalweg uses Reno within one machine, whatever the system's default is, and a peer would lose by the pacing of BBR. So a run
# has a network namespace of its own, whose default is CONGESTION. With LINK=veth the client has a second namespace, behind a
# veth pair. Both sides then take it for another machine, and use that default.

# shellcheck shell=bash disable=SC2034,SC2154 # the files of peers.sh share its variables

congestion=${CONGESTION:-reno} link=${LINK:-loopback}
# The words before a client's command, and the process that keeps the client's namespace.
at_client=() client_namespace_pid=

check_network_settings() {
    [[ $link =~ ^(loopback|veth)$ ]] || fail "LINK is \"$link\"; allowed is loopback or veth"
    [ "$link" = loopback ] || [[ $clients = same && $congestion != system && -z ${TLS:-} ]] ||
        fail "LINK=veth needs CLIENTS=same, no TLS, and a CONGESTION such as reno or bbr"
    if [ "$link" = veth ] && selects_production; then fail "LINK=veth needs ROWS without production"; fi
}

needs_namespace() { [[ $congestion != system && -z ${HAS_NAMESPACE:-} ]]; }

# repeat_in_namespace: nothing can be downloaded there, so the caller has prepared the programs.
repeat_in_namespace() {
    local unshare=(unshare --net)
    [ "$(id -u)" = 0 ] || unshare+=(--map-root-user)
    "${unshare[@]}" true || fail "cannot create a network namespace; run as root, or with CONGESTION=system"
    rm -rf "$work"
    HAS_NAMESPACE=yes THALWEG=$thalweg exec "${unshare[@]}" benches/peers.sh
}

# set_up_namespace <words before each command>...
set_up_namespace() {
    "$@" ip link set lo up
    "$@" sysctl --quiet "net.ipv4.tcp_congestion_control=$congestion" ||
        fail "CONGESTION is \"$congestion\"; allowed are system and: $(</proc/sys/net/ipv4/tcp_allowed_congestion_control)"
}

set_up_network() {
    [ "$congestion" != system ] || return 0
    PATH=$PATH:/usr/sbin:/sbin
    set_up_namespace
    [ "$link" = veth ] || return 0
    unshare --net sleep infinity &
    client_namespace_pid=$!
    while [ "/proc/$client_namespace_pid/ns/net" -ef /proc/self/ns/net ]; do sleep 0.01; done
    at_client=(nsenter --target "$client_namespace_pid" --net)
    set_up_namespace "${at_client[@]}"
    broker_host=192.0.2.1
    ip link add brokers type veth peer name client netns "$client_namespace_pid"
    ip address add "$broker_host/24" dev brokers
    ip link set brokers up
    "${at_client[@]}" ip address add 192.0.2.2/24 dev client
    "${at_client[@]}" ip link set client up
    thalweg_options+=(--set access.mode=open)
}

remove_network() { kill_children ${client_namespace_pid:+"$client_namespace_pid"}; }

remark_on_network() {
    local control
    control=$(</proc/sys/net/ipv4/tcp_congestion_control)
    if [ "$link" = veth ]; then
        remark "The client is behind a veth pair, and both sides use the congestion control \`$control\`."
    elif [ "$control" = reno ]; then
        remark "Both sides use the congestion control \`reno\`, on loopback."
    else
        remark "The system's congestion control is \`$control\`, which Thalweg replaces by \`reno\` on loopback."
    fi
}
