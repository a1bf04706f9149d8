#!/usr/bin/env bash
# Runs the tests that are marked as ignored, and says which of them this machine cannot run. In CI, all must run.
#
# The reason in `#[ignore = "…"]` decides: it is either "slow: …", or one of the needs in `lacks` below. Arguments select tests
# by their names, as for `cargo test`.
set -euo pipefail
cd "$(dirname "$0")/.."
PATH=$PATH:/usr/sbin:/sbin

tests() { "${CARGO:-cargo}" test --workspace --exclude thalweg-export --all-features "$@"; }

# Root in a container often lacks these rights.
has_rights_of_root() {
    [ "$(id -u)" = 0 ] && command -v mkfs.ext4 && losetup --find && unshare --mount --pid --fork true && [ -w /sys/fs/cgroup ]
} >/dev/null 2>&1

has_namespaces() {
    [ "$(id -u)" = 0 ] && command -v nsenter && unshare --net --mount --pid --fork --mount-proc ip link add name pods type bridge
} >/dev/null 2>&1

# Gets what a reason asks for. Prints what to do if that is impossible, and nothing otherwise.
lacks() {
    case $1 in
        slow:*) ;;
        "needs root") has_rights_of_root || echo "run as root, with loop devices, mkfs.ext4 and control groups" ;;
        "needs Prometheus") scripts/debian-package.sh prometheus prometheus promtool >&2 || echo "put prometheus and promtool on PATH" ;;
        "needs Helm") scripts/conda-package.sh kubernetes-helm=4.2.0 helm >&2 || echo "put helm on PATH" ;;
        "needs SeaweedFS") scripts/conda-package.sh seaweedfs=4.18 weed >&2 || echo "put weed on PATH" ;;
        "needs root and Helm")
            has_namespaces || echo "run as root, with ip, unshare and nsenter"
            lacks "needs Helm"
            ;;
        "needs root and nftables")
            has_namespaces || echo "run as root, with ip, unshare and nsenter"
            command -v nft >/dev/null || echo "install nftables"
            ;;
        "needs root and XFS")
            lacks "needs root"
            command -v mkfs.xfs >/dev/null || echo "install xfsprogs"
            grep -qw xfs /proc/filesystems || modinfo xfs >/dev/null 2>&1 || echo "use a kernel with XFS"
            ;;
        "needs kcat") scripts/debian-package.sh kcat kcat >&2 || echo "put kcat on PATH" ;;
        "needs lsof") scripts/debian-package.sh lsof lsof >&2 || echo "put lsof on PATH" ;;
        "needs openssl") scripts/debian-package.sh openssl openssl >&2 || echo "put openssl on PATH" ;;
        "needs the earlier release") [ -n "$OLD_THALWEG" ] || echo "run 'git fetch --unshallow', or name its binary in OLD_THALWEG" ;;
        *) echo "unknown reason; use one that $0 lists" ;;
    esac
}

# Builds the examples, too, which some tests run.
tests --no-run
mapfile -t names < <(tests --quiet --tests -- --list --ignored "$@" | sed -n 's/: test$//p')
if [ ${#names[@]} = 0 ]; then
    echo "no ignored test has a name that contains: $*" >&2
    exit 2
fi
# Without `--ignored`, the tests only print their reasons.
reasons=$(tests --tests -- --exact "${names[@]}" 2>/dev/null | sed -n 's/^test \([^ ]*\) .* ignored, \(.*\)/\2\t\1/p')
if grep -q '^needs the earlier release' <<<"$reasons"; then
    OLD_THALWEG=$(scripts/earlier-release.sh --if-available)
    export OLD_THALWEG
fi

skips=()
left_out=
while read -r reason; do
    remedy=$(lacks "$reason" </dev/null)
    [ -n "$remedy" ] || continue
    left_out+="$reason: $remedy"$'\n'
    while read -r name; do
        skips+=(--skip "$name")
        left_out+="    $name"$'\n'
    done < <(awk -F '\t' -v reason="$reason" '$1 == reason { print $2 }' <<<"$reasons")
done < <(cut -f 1 <<<"$reasons" | sort -u)

status=0
PATH=$PWD/target/programs:$PATH
scripts/run-tests.sh --ignored --exact "${skips[@]}" "${names[@]}" || status=$?
if [ -z "$left_out" ]; then
    echo "No test was left out."
else
    printf '%s tests were left out.\n%s' "$((${#skips[@]} / 2))" "$left_out"
    [ -z "${CI:-}" ] || status=1
fi
exit "$status"
