//! The places in a partition at which reading can start.

use std::time::Duration;

use thalweg_protocol::{Offset, TimestampMs};

use crate::clock::wall_clock;

/// Where to start reading a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StartAt {
    /// The first record that is still in the log.
    Earliest,
    /// The end of the log: only records written from now on.
    Latest,
    /// This offset.
    Offset(Offset),
    /// The first record with this timestamp or a later one; the end of the log if there is none.
    Time(TimestampMs),
    /// The first record that is at most this old; the end of the log if there is none.
    Ago(Duration),
    /// The group's committed offset; an error if there is none. Needs
    /// [`ConsumerBuilder::group`](crate::ConsumerBuilder::group).
    Committed,
}

impl StartAt {
    /// The time that this position stands for now, if it is a time.
    pub fn time(self) -> Option<TimestampMs> {
        Some(match self {
            Self::Time(time) => time,
            Self::Ago(age) => {
                let age_ms = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
                wall_clock().plus(age_ms.saturating_neg())
            }
            Self::Earliest | Self::Latest | Self::Offset(_) | Self::Committed => return None,
        })
    }

    /// The position that a leader can look up. It knows no times before 1970, and any record of the
    /// log may have such a time.
    pub(super) fn for_lookup(self) -> Self {
        if self.time().is_some_and(|time| time.get() < 0) { Self::Earliest } else { self }
    }

    /// The same position with an age replaced by its time, so that it no longer moves.
    #[must_use]
    pub fn fixed(self) -> Self {
        self.time().map_or(self, Self::Time)
    }
}
