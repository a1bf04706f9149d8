//! The calls that only Linux has. On other systems they do nothing.

#[cfg(target_os = "linux")]
pub(crate) use linux::{coarse_wall_clock, set_unacknowledged_max};
#[cfg(not(target_os = "linux"))]
pub(crate) use other::{coarse_wall_clock, set_unacknowledged_max};

#[cfg(target_os = "linux")]
mod linux {
    use std::io;
    use std::time::Duration;

    use rustix::time::{ClockId, clock_gettime};
    use socket2::SockRef;

    /// The time since 1970: at most one kernel tick (1 to 4 ms) late, but read in 5 ns instead of
    /// 40 ns.
    #[inline]
    pub(crate) fn coarse_wall_clock() -> Option<Duration> {
        clock_gettime(ClockId::RealtimeCoarse).try_into().ok()
    }

    /// Closes the connection when sent data stays unacknowledged for `time`.
    pub(crate) fn set_unacknowledged_max(socket: &SockRef<'_>, time: Duration) -> io::Result<()> {
        socket.set_tcp_user_timeout(Some(time))
    }
}

#[cfg(not(target_os = "linux"))]
mod other {
    use std::io;
    use std::time::Duration;

    use socket2::SockRef;

    pub(crate) fn coarse_wall_clock() -> Option<Duration> {
        None
    }

    #[expect(clippy::unnecessary_wraps, reason = "the call can fail on Linux")]
    pub(crate) fn set_unacknowledged_max(_: &SockRef<'_>, _: Duration) -> io::Result<()> {
        Ok(())
    }
}
