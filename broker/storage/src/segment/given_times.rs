//! The largest timestamp that a producer has given to a record of a segment.
//!
//! Markers and batches with `LogAppendTime` have the time of a broker's clock instead. If that clock was ahead, they would
//! keep their segment from expiring. So a segment with a timestamp in the future is walked once, to tell the two apart.

use std::io;
use std::sync::Mutex;

use thalweg_foundation::MutexExt;
use thalweg_protocol::batch::TimestampType;
use thalweg_protocol::{Offset, TimestampMs};

use super::segment::Segment;
use super::walk::{Walk, WalkStep};

/// The result of walking the beginning of a segment.
#[derive(Clone, Copy, Debug)]
struct Walked {
    position: u64,
    next_offset: Offset,
    newest_given: TimestampMs,
}

#[derive(Debug, Default)]
pub(super) struct GivenTimes(Mutex<Option<Walked>>);

impl Segment {
    /// The largest timestamp that counts for the segment's age.
    pub(crate) fn newest_given(&self) -> TimestampMs {
        let walked = self.given_times.0.locked().filter(|it| it.position == self.visible());
        walked.map_or_else(|| self.newest(), |walked| walked.newest_given)
    }

    /// Walks the batches that were not walked yet, if a timestamp lies after `limit`. May block on the disk.
    pub(crate) fn examine_future_times(&self, limit: TimestampMs) -> io::Result<()> {
        let known = *self.given_times.0.locked();
        let next_offset = self.base_offset();
        let first = Walked { position: 0, next_offset, newest_given: TimestampMs::NONE };
        let mut walked = known.unwrap_or(first);
        let end = self.visible();
        if self.newest() <= limit || walked.position >= end {
            return Ok(());
        }
        let file = self.file_to_read()?;
        let mut walk = Walk::new(&*file, walked.position, end, walked.next_offset).at_any();
        // A walk that ends at damage leaves the segment with its largest timestamp.
        while let WalkStep::Batch(found) = walk.step()? {
            let attributes = found.header.attributes;
            if !attributes.is_control() && attributes.timestamp_type() == TimestampType::CreateTime
            {
                walked.newest_given = walked.newest_given.max(found.header.max_timestamp);
            }
            walked.position = found.end();
            walked.next_offset = found.header.next_offset();
        }
        *self.given_times.0.locked() = Some(walked);
        Ok(())
    }
}
