//! Continuing after records that every replica has lost: the range is damaged on the leader's disk
//! and no other replica has it.
//!
//! ```text
//!     |100 .. 139|  |140 lost 162|163 .. 170|
//!      segment 100   segment 140
//! ```
//!
//! The range is replaced by batches without records that are marked as lost. Each begins a segment
//! of its own. Reads end with their segment, so no read runs across a lost range, and a read that
//! begins inside it fails as on the damaged disk.

use std::borrow::Cow;

use thalweg_protocol::batch::{Attributes, offsets_only};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs};

use super::append_error::AppendError;
use super::log::Log;

impl Log {
    /// Marks all offsets from the log end to `next` as lost, with the leader epoch `epoch`.
    pub fn append_lost_range(
        &mut self,
        epoch: LeaderEpoch,
        next: Offset,
        now: TimestampMs,
    ) -> Result<(), AppendError> {
        self.check_writable()?;
        while self.log_end() < next {
            let from = self.log_end();
            let delta = i32::try_from(next.since(from) - 1).unwrap_or(i32::MAX);
            let (header, head) =
                offsets_only(from, delta, epoch, Attributes::default().with_lost());
            Self::check_fits(&header, &mut Cow::Borrowed(&**self.shared.epochs.load()))?;
            self.roll().map_err(|error| self.as_append_error(error))?;
            self.make_ready(&header, now)?;
            self.write(&[&head])?;
            self.publish(&header, None, now);
        }
        Ok(())
    }
}
