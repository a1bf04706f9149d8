//! Balances partitions that are catching up and those with live traffic.
//!
//! ```text
//!     catching up:  ==part==            ==part==            ==part==
//!     live only:              = = = =             = = = =
//! ```
//!
//! A fetch with old records takes longer, and so delays the live ones in the same response. After each such part,
//! fetches are reserved for live partitions for as long as the part took. So they get at least half of the time,
//! regardless of disk and network. Without live traffic there is no such pause.
//!
//! The throttle may limit the rate too: see [`CatchUpRate`](crate::replication::catch_up_rate::CatchUpRate).

use std::time::Duration;

use crate::base::Monotonic;

/// Live traffic is assumed for this time after the last live records.
const LIVE_FOR: Duration = Duration::from_secs(1);

/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct CatchUp {
    /// The time at which the current part was requested.
    piece_began: Option<Monotonic>,
    resumes_at: Monotonic,
    /// The time from which the throttle allows another part.
    allowed_from: Monotonic,
    live: Option<Monotonic>,
}

impl CatchUp {
    /// Records that live records have arrived.
    pub(super) const fn live_records_received(&mut self, now: Monotonic) {
        self.live = Some(now);
    }

    /// Whether the fetch that is sent now may request old records.
    pub(super) fn may_fetch(&mut self, now: Monotonic) -> bool {
        let is_live = self.live.is_some_and(|live| now.since(live) < LIVE_FOR);
        if let Some(began) = self.piece_began.take()
            && is_live
        {
            self.resumes_at = now.plus(now.since(began).min(PAUSE_MAX));
        }
        if !is_live {
            self.resumes_at = Monotonic::ZERO;
        }
        now >= self.resumes_at()
    }

    /// Sets the time from which the throttle allows another part.
    pub(super) const fn rate_allows_from(&mut self, allowed_from: Monotonic) {
        self.allowed_from = allowed_from;
    }

    /// Records that the fetch requests old records.
    pub(super) const fn fetch_sent(&mut self, now: Monotonic) {
        self.piece_began = Some(now);
    }

    /// The time from which old records may be requested again.
    pub(super) fn resumes_at(&self) -> Monotonic {
        self.resumes_at.max(self.allowed_from)
    }
}
