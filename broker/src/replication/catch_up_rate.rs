//! The configured limit on the rate at which this broker copies records for replicas that are behind, summed over all
//! leaders.
//!
//! ```text
//!     copied:      1 MiB                        1 MiB
//!     |------------|----------------------------|---------->
//!     free again:               1 MiB / rate later          1 MiB / rate later
//! ```

use std::sync::Mutex;
use std::time::Duration;

use thalweg_storage::MutexExt;

use crate::base::Monotonic;

/// Up to this much unused time is credited to the next part. Otherwise the transfer time of each part would lower the rate.
const SAVED_MAX: Duration = Duration::from_millis(200);

/// Limits the rate for replicas that are behind. Does not read a clock.
#[derive(Debug)]
pub(crate) struct CatchUpRate {
    /// 0 means no limit.
    bytes_per_second_max: u64,
    free_from: Mutex<Monotonic>,
}

impl CatchUpRate {
    /// Creates a limit in bytes per second; 0 means none.
    pub(crate) const fn new(bytes_per_second_max: u64) -> Self {
        Self { bytes_per_second_max, free_from: Mutex::new(Monotonic::ZERO) }
    }

    /// The number of bytes to request at a time, at most `bytes_max`. Small enough for several parts per second.
    pub(crate) fn piece_bytes(&self, bytes_max: usize) -> usize {
        match self.bytes_per_second_max {
            0 => bytes_max,
            rate => usize::try_from(rate / 8).map_or(bytes_max, |piece| piece.clamp(1, bytes_max)),
        }
    }

    /// The time from which the next part may be requested.
    pub(crate) fn resumes_at(&self) -> Monotonic {
        *self.free_from.locked()
    }

    /// Records that `bytes` bytes were copied.
    pub(crate) fn copied(&self, bytes: u64, now: Monotonic) {
        if self.bytes_per_second_max == 0 || bytes == 0 {
            return;
        }
        let micros = u128::from(bytes) * 1_000_000 / u128::from(self.bytes_per_second_max);
        let takes = Duration::from_micros(u64::try_from(micros).unwrap_or(u64::MAX));
        let mut free_from = self.free_from.locked();
        let saved_from = Monotonic::new(now.get().saturating_sub(SAVED_MAX));
        *free_from = free_from.max(saved_from).plus(takes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Monotonic {
        Monotonic::from_ms(ms)
    }

    #[test]
    fn rate_holds_over_several_pieces() {
        let rate = CatchUpRate::new(1_000_000);
        assert_eq!(rate.piece_bytes(1 << 20), 125_000);
        let (mut now, mut copied) = (at(5_000), 0);
        while now < at(15_000) {
            // The transfer of each part takes 40 ms.
            now = now.max(rate.resumes_at()).plus(Duration::from_millis(40));
            rate.copied(125_000, now);
            copied += 125_000;
        }
        assert!((9_500_000..=10_500_000).contains(&copied), "{copied} bytes in ten seconds");
    }

    #[test]
    fn without_a_limit_nothing_waits() {
        let rate = CatchUpRate::new(0);
        rate.copied(u64::MAX, at(1_000));
        assert_eq!((rate.resumes_at(), rate.piece_bytes(4096)), (Monotonic::ZERO, 4096));
    }
}
