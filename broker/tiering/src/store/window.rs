//! Limits the bytes of the uploads that are under way, so that each meets its deadline on a slow
//! link.
//!
//! Uploads that share a link all end late, and would all begin again. So the window starts small.
//! It grows while uploads wait and end early, and is halved when an upload ends late or not at all.
//! One upload may always run.

use std::sync::Mutex;
use std::time::Duration;

use thalweg_foundation::MutexExt;
use tokio::sync::Notify;

const FIRST_BYTES: u64 = 8 << 20;

#[derive(Debug)]
pub(super) struct Window {
    state: Mutex<State>,
    /// Held by the upload that enters next. Tokio's mutex serves in order.
    line: tokio::sync::Mutex<()>,
    left: Notify,
}

#[derive(Debug)]
struct State {
    bytes_max: u64,
    bytes: u64,
}

/// The bytes of one upload in the window, until it is dropped.
pub(super) struct Share<'a> {
    window: &'a Window,
    bytes: u64,
}

impl Window {
    pub(super) fn new() -> Self {
        let state = Mutex::new(State { bytes_max: FIRST_BYTES, bytes: 0 });
        Self { state, line: tokio::sync::Mutex::default(), left: Notify::new() }
    }

    /// Waits for earlier uploads, each of which has a deadline.
    pub(super) async fn enter(&self, bytes: u64) -> Share<'_> {
        let _turn = self.line.lock().await;
        while !self.try_enter(bytes) {
            self.left.notified().await;
        }
        Share { window: self, bytes }
    }

    fn try_enter(&self, bytes: u64) -> bool {
        let mut state = self.state.locked();
        let fits = state.bytes == 0 || state.bytes + bytes <= state.bytes_max;
        if fits {
            state.bytes += bytes;
        }
        fits
    }
}

impl Share<'_> {
    /// Adapts the window to the time that the upload has taken.
    pub(super) fn end(self, took: Duration, deadline: Duration, has_succeeded: bool) {
        let is_awaited = self.window.line.try_lock().is_err();
        let mut state = self.window.state.locked();
        if took > deadline / 2 {
            state.bytes_max /= 2;
        } else if has_succeeded && is_awaited && took < deadline / 4 {
            state.bytes_max = state.bytes_max.max(state.bytes) + self.bytes;
        }
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        self.window.state.locked().bytes -= self.bytes;
        self.window.left.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::time::{Instant, sleep};

    use super::*;

    const BYTES: u64 = 4_000_000;
    const DEADLINE: Duration = Duration::from_secs(17);
    const TICK: Duration = Duration::from_millis(10);

    /// Sends 64 uploads over a link that they share evenly. Returns the longest upload, and the
    /// time of all.
    async fn send(bytes_per_tick: u64, latency: Duration) -> (Duration, Duration) {
        let window = Window::new();
        let began = Instant::now();
        let upload = async |_| {
            let share = window.enter(BYTES).await;
            let entered = Instant::now();
            let mut sent = 0;
            while sent < BYTES {
                sleep(TICK).await;
                sent += bytes_per_tick * BYTES / window.state.locked().bytes;
            }
            sleep(latency).await;
            share.end(entered.elapsed(), DEADLINE, true);
            entered.elapsed()
        };
        let times = join_all((0..64).map(upload)).await;
        (times.into_iter().max().unwrap(), began.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn uploads_meet_their_deadline_on_a_slow_link() {
        let (longest, _) = send(20_000, Duration::ZERO).await;
        assert!(longest < DEADLINE, "{longest:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn window_grows_on_a_fast_link() {
        let (_, total) = send(100 * BYTES, Duration::from_secs(1)).await;
        assert!(total < Duration::from_secs(8), "{total:?}");
    }
}
