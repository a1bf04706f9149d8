//! Memory that the frames, pending requests and unread responses of all connections may take.
//!
//! The state between fetches takes about 300 bytes for each partition, and a fetch session about
//! 100. A consumer for which their budgets have no room still gets its records, at a higher cost.
//!
//! | outside of the budgets | at most |
//! |---|---|
//! | a connection in its handshake | 16 KiB |
//! | a connection's small requests, and its small fetch session | 64 KiB each |
//! | a connection's small unread responses | 32 KiB, and a last response of 64 KiB |
//! | a leader's response in a busy lane, which keeps four buffers | 8 MiB; 31 MiB on a long link |
//! | the check of one large compressed batch | 32 MiB, or `max.message.bytes` if that is more |

use std::pin::pin;
use std::sync::Arc;

use futures_util::FutureExt;
use metrics::Counter;
use thalweg_metrics::ConnectionMetrics;

use super::byte_budget::{ByteBudget, ByteShare};

/// Every connection may hold a buffer for frames of up to this size without a share of the memory.
const SMALL_FRAME_BYTES: usize = 64 * 1024;

/// The budgets of all connections of one kind.
#[derive(Debug)]
pub(crate) struct ConnectionMemory {
    /// For large frames, until their requests have begun.
    pub(crate) frames: Arc<ByteBudget>,
    /// For requests that have begun and have no response yet.
    pub(crate) pending: Arc<ByteBudget>,
    /// For large responses that are not sent yet.
    pub(crate) responses: Arc<ByteBudget>,
    /// For the state that connections keep between their fetches.
    pub(crate) standing_fetches: Arc<ByteBudget>,
    /// For large fetch sessions. Standing fetches take three times as much, and would displace
    /// them.
    pub(crate) fetch_sessions: Arc<ByteBudget>,
    /// Counts the frames that had to wait for memory.
    frame_waits: Counter,
}

impl ConnectionMemory {
    pub(crate) fn new(
        request_bytes_max: usize,
        response_bytes_max: usize,
        metrics: &ConnectionMetrics,
    ) -> Self {
        Self {
            frames: ByteBudget::new(request_bytes_max),
            pending: ByteBudget::new(request_bytes_max),
            responses: ByteBudget::new(response_bytes_max),
            standing_fetches: ByteBudget::new(request_bytes_max / 4),
            fetch_sessions: ByteBudget::new(request_bytes_max / 4),
            frame_waits: metrics.request_memory_waits.clone(),
        }
    }

    /// The memory for the frames of one connection; nothing is taken yet.
    pub(crate) fn frame(&self) -> FrameMemory {
        FrameMemory {
            budget: Arc::clone(&self.frames),
            share: None,
            granted: 0,
            waits: self.frame_waits.clone(),
            is_waiting: false,
        }
    }
}

/// Memory for the frame that one connection receives: taken before a large frame is read, released
/// when its request has begun.
#[derive(Debug)]
pub(crate) struct FrameMemory {
    budget: Arc<ByteBudget>,
    share: Option<ByteShare>,
    /// The size of the frame that `share` is for.
    granted: usize,
    waits: Counter,
    /// Whether the current frame was counted in `waits`.
    is_waiting: bool,
}

impl FrameMemory {
    /// Whether a frame of `bytes` may be read now.
    pub(crate) const fn covers(&self, bytes: usize) -> bool {
        bytes <= SMALL_FRAME_BYTES || bytes <= self.granted
    }

    /// Waits until a frame of `bytes` may be read. Dropping the future takes nothing.
    pub(crate) async fn take(&mut self, bytes: usize) {
        let mut take = pin!(self.budget.take(bytes));
        let share = if let Some(share) = take.as_mut().now_or_never() {
            share
        } else {
            // Count each frame once, however often its connection stops waiting and begins again.
            if !std::mem::replace(&mut self.is_waiting, true) {
                self.waits.increment(1);
            }
            take.await
        };
        self.share = Some(share);
        self.granted = bytes;
        self.is_waiting = false;
    }

    pub(crate) fn release(&mut self) {
        self.share = None;
        self.granted = 0;
        self.is_waiting = false;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    const KIB: usize = 1024;

    /// Memory for frames of 256 KiB, and the number of frames that waited for it.
    fn memory() -> (ConnectionMemory, Arc<AtomicU64>) {
        let waits = Arc::new(AtomicU64::new(0));
        let memory = ConnectionMemory {
            frames: ByteBudget::new(256 * KIB),
            pending: ByteBudget::new(1),
            responses: ByteBudget::new(1),
            standing_fetches: ByteBudget::new(1),
            fetch_sessions: ByteBudget::new(1),
            frame_waits: Counter::from_arc(waits.clone()),
        };
        (memory, waits)
    }

    #[tokio::test]
    async fn waiting_frame_is_counted_once() {
        let (memory, waits) = memory();
        let mut one = memory.frame();
        let mut two = memory.frame();
        one.take(200 * KIB).await;
        assert_eq!(memory.frames.taken(), 200 * KIB);
        for _ in 0..3 {
            // The connection stops waiting when something else happens, then begins again.
            assert!(two.take(100 * KIB).now_or_never().is_none());
        }
        assert_eq!(waits.load(Ordering::Relaxed), 1);
        one.release();
        two.take(100 * KIB).await;
        assert_eq!((memory.frames.taken(), waits.load(Ordering::Relaxed)), (100 * KIB, 1));
        two.release();
        one.take(200 * KIB).await;
        assert!(two.take(100 * KIB).now_or_never().is_none());
        assert_eq!(waits.load(Ordering::Relaxed), 2);
    }

    #[tokio::test]
    async fn only_large_frames_need_a_share() {
        let (memory, _) = memory();
        let mut frame = memory.frame();
        assert!(frame.covers(SMALL_FRAME_BYTES));
        assert!(!frame.covers(200 * KIB));
        frame.take(200 * KIB).await;
        assert!(frame.covers(200 * KIB));
        frame.release();
        assert!(!frame.covers(200 * KIB));
    }
}
