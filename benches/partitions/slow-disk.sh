# A disk with a limit on its operations a second: ext4 on a loop device, and a cgroup that is throttled on it. To be sourced.
#
# The kernel limits reads and writes separately, and in slices of time: a process that has used up a slice waits for the next.
# The thread of ext4's journal is outside the cgroup, and with cgroup v1 so is background writeback. So the device can see more
# writes than the limit.

# shellcheck shell=bash disable=SC2034,SC2154 # shares the variables of partitions.sh

missing='' slow_disk='' loop_device='' cgroup=''

# attempt <purpose> <command>...: sets `output`; or fails, and gives the reason in `missing`.
attempt() {
    output=$("${@:2}" 2>&1) || { missing="cannot $1: $output"; return 1; }
}

create_cgroup() {
    local parent
    if [ -e /sys/fs/cgroup/blkio/blkio.throttle.write_iops_device ]; then
        parent=/sys/fs/cgroup/blkio$(sed -n 's/^[0-9]*:blkio://p' /proc/self/cgroup)
    elif grep -qsw io /sys/fs/cgroup/cgroup.subtree_control; then
        parent=/sys/fs/cgroup
    else
        missing="this system has no cgroup controller enabled that throttles disks (io or blkio)"
        return 1
    fi
    attempt "create a cgroup" mktemp -d "$parent/thalweg-bench-XXXXXX" && cgroup=$output
}

# throttle <operations a second>
throttle() {
    local device
    device=$(<"/sys/block/${loop_device##*/}/dev")
    if [ -e "$cgroup/io.max" ]; then
        echo "$device riops=$1 wiops=$1" >"$cgroup/io.max"
    else
        echo "$device $1" | tee "$cgroup"/blkio.throttle.{read,write}_iops_device
    fi
}

# create_slow_disk <operations a second> <MiB>: sets `slow_disk` to its folder; or fails, and gives the reason in `missing`.
create_slow_disk() {
    local output
    [ "$(id -u)" = 0 ] || { missing="a loop device and a cgroup need root"; return 1; }
    create_cgroup || return
    # Write the whole image, so that no sync has to allocate blocks in the file system below it.
    attempt "write a disk image" dd if=/dev/zero "of=$work/disk.img" bs=1M "count=$2" oflag=direct status=none || return
    attempt "set up a loop device" losetup --find --show --direct-io=on "$work/disk.img" || return
    loop_device=${output##*$'\n'}
    attempt "make a file system" mkfs.ext4 -q -E nodiscard,lazy_itable_init=0,lazy_journal_init=0 "$loop_device" || return
    attempt "throttle $loop_device" throttle "$1" || return
    attempt "enter the cgroup" throttled true || return
    mkdir "$work/disk"
    attempt "mount $loop_device" mount "$loop_device" "$work/disk" && slow_disk=$work/disk
}

# throttled <command>...: only this command and its children enter the cgroup.
throttled() (
    echo "$BASHPID" >"$cgroup/cgroup.procs" && "$@"
)

remove_slow_disk() {
    # After an interrupt, the broker needs a moment to end.
    for _ in $(seq 100); do
        [[ -n $cgroup && -n $(<"$cgroup/cgroup.procs") ]] || break
        sleep 0.1
    done
    [ -z "$slow_disk" ] || umount --lazy "$slow_disk" || true
    [ -z "$loop_device" ] || losetup --detach "$loop_device" || true
    [ -z "$cgroup" ] || rmdir "$cgroup" || true
}
