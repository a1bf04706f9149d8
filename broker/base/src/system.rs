//! The calls and constants of this package that differ between Linux and macOS.

use std::io;

use rustix::time::ClockId;
use socket2::SockRef;

/// The monotonic clock that goes on while the machine is suspended.
pub(crate) const BOOT_CLOCK: ClockId = cfg_select! {
    target_os = "linux" => { ClockId::Boottime }
    // On macOS this clock includes the time of sleep, unlike the clock behind `Instant`.
    _ => { ClockId::Monotonic }
};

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

/// Sets the niceness of the calling thread.
pub fn set_thread_niceness(niceness: i32) -> io::Result<()> {
    // Other systems would apply the call to the whole process.
    if !cfg!(target_os = "linux") {
        return Err(io::ErrorKind::Unsupported.into());
    }
    Ok(rustix::process::setpriority_process(None, niceness)?)
}
