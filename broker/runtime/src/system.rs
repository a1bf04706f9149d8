//! The calls and constants of this package that differ between Linux and macOS.

use std::io;
use std::os::fd::AsFd;
use std::sync::LazyLock;
use std::time::Duration;

use nix::sys::socket::setsockopt;
use nix::{libc, setsockopt_impl, sockopt_impl};
use rustix::event::PollFlags;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::time::ClockId;
use socket2::SockRef;

/// The monotonic clock that goes on while the machine is suspended.
pub(crate) const BOOT_CLOCK: ClockId = cfg_select! {
    target_os = "linux" => { ClockId::Boottime }
    // On macOS this clock includes the time of sleep, unlike the clock behind `Instant`.
    _ => { ClockId::Monotonic }
};

/// The flags of a write that the kernel holds back until the next write.
pub(crate) const MORE_FOLLOWS: libc::c_int = cfg_select! {
    target_os = "linux" => { libc::MSG_MORE | libc::MSG_NOSIGNAL }
    _ => { 0 }
};

/// The events of a socket whose peer has closed it, even while unread bytes are left.
pub(crate) const PEER_CLOSED: PollFlags = cfg_select! {
    target_os = "linux" => { PollFlags::HUP.union(PollFlags::RDHUP) }
    _ => { PollFlags::HUP }
};

/// Whether `SO_REUSEADDR` lets a socket take one address from a listener on all addresses.
pub(crate) const REUSE_TAKES_FROM_WILDCARD: bool = !cfg!(target_os = "linux");

/// Limits the bytes that the kernel buffers for a socket before it sends them.
#[cfg(target_os = "linux")]
pub(crate) fn limit_unsent(socket: &SockRef<'_>, bytes: usize) -> io::Result<()> {
    socket.set_tcp_notsent_lowat(u32::try_from(bytes).unwrap_or(u32::MAX))
}

/// Limits the bytes that the kernel buffers for a socket. Here that includes the bytes in flight.
#[cfg(not(target_os = "linux"))]
pub(crate) fn limit_unsent(socket: &SockRef<'_>, bytes: usize) -> io::Result<()> {
    socket.set_send_buffer_size(bytes)
}

/// Ends a connection whose peer has acknowledged neither data nor keepalive probes for this time.
#[cfg(target_os = "linux")]
pub(crate) fn limit_unacknowledged(socket: &SockRef<'_>, time: Duration) -> io::Result<()> {
    socket.set_tcp_user_timeout(Some(time))
}

/// Does nothing: here only keepalive probes end a connection early.
#[cfg(not(target_os = "linux"))]
#[expect(clippy::unnecessary_wraps, reason = "the same signature as on Linux")]
pub(crate) const fn limit_unacknowledged(_: &SockRef<'_>, _: Duration) -> io::Result<()> {
    Ok(())
}

/// Whether this is Linux 6 or later. Some earlier kernels never wake a reader whose buffer is full
/// below its low watermark.
pub(crate) fn has_receive_low_watermark() -> bool {
    static LINUX_MAJOR: LazyLock<Option<u32>> =
        LazyLock::new(|| linux_release()?.split('.').next()?.parse().ok());
    LINUX_MAJOR.is_some_and(|major| major >= 6)
}

/// Such as `linux 6.1.0 x86_64`, for the report of a bug.
pub fn describe_system() -> String {
    use std::env::consts::{ARCH, OS};
    linux_release().map_or_else(|| format!("{OS} {ARCH}"), |it| format!("{OS} {it} {ARCH}"))
}

/// `None` on other systems.
fn linux_release() -> Option<String> {
    Some(std::fs::read_to_string("/proc/sys/kernel/osrelease").ok()?.trim().to_owned())
}

/// Sets the number of received bytes from which a socket is readable.
pub(crate) fn set_receive_low_watermark(socket: &impl AsFd, bytes: usize) -> io::Result<()> {
    sockopt_impl!(ReceiveLowWatermark, SetOnly, libc::SOL_SOCKET, libc::SO_RCVLOWAT, usize);
    Ok(setsockopt(socket, ReceiveLowWatermark, &bytes)?)
}

/// Sets the niceness of the calling thread.
pub fn set_thread_niceness(niceness: i32) -> io::Result<()> {
    // Other systems would apply the call to the whole process.
    if !cfg!(target_os = "linux") {
        return Err(io::ErrorKind::Unsupported.into());
    }
    Ok(rustix::process::setpriority_process(None, niceness)?)
}

/// The highest soft limit of open files that every release of macOS accepts and honours.
const OPEN_MAX: u64 = 10_240;

/// Raises the soft limit of open files to the hard one. systemd and others start programs with a
/// soft limit of 1,024, for programs that cannot handle more.
pub fn raise_open_files_max() -> rustix::io::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: open_files_max(limit), ..limit })
}

/// The soft limit of open files that this process can have. `None` is unlimited.
fn open_files_max(limit: Rlimit) -> Option<u64> {
    if cfg!(target_os = "linux") {
        return limit.maximum;
    }
    // The hard limit of macOS is "unlimited", although its kernel has a limit.
    let wanted = limit.maximum.map_or(OPEN_MAX, |maximum| maximum.min(OPEN_MAX));
    limit.current.map(|current| current.max(wanted))
}
