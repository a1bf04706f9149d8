//! Checks the commits of the group that the shard has stored.

use std::time::Duration;

use super::link::CopiedCommit;
use crate::invariants::{CheckResult, ensure};

/// A stored commit.
#[derive(Clone, Copy, Debug)]
struct Stored {
    offset: i64,
    /// When a copier has read it from the source; `None` for the commit of our consumer.
    read_at: Option<Duration>,
}

/// The group's offset in one partition.
#[derive(Debug, Default)]
pub struct GroupChecks {
    stored: Option<Stored>,
    /// The offset that `promote` has committed.
    exact: Option<i64>,
}

impl GroupChecks {
    /// Whether the group has this offset, or has moved to the cluster.
    pub fn has(&self, offset: Option<i64>) -> bool {
        self.stored.map_or(offset.is_none(), |it| it.read_at.is_none() || Some(it.offset) == offset)
    }

    /// From now on, the group must keep this offset until a consumer commits.
    pub fn fix(&mut self, offset: Option<i64>) -> CheckResult {
        self.exact = offset;
        self.check_exact()
    }

    fn check_exact(&self) -> CheckResult {
        ensure(self.exact.is_none() || self.has(self.exact), || {
            format!("the group has left the offset that the promotion gave it: {self:?}")
        })
    }

    pub fn consumer_committed(&mut self, offset: i64) {
        self.stored = Some(Stored { offset, read_at: None });
    }

    pub fn copier_committed(
        &mut self,
        offset: i64,
        commit: &CopiedCommit,
        copied_end: i64,
    ) -> CheckResult {
        let read_at = Some(commit.read_at);
        let replaced = self.stored.replace(Stored { offset, read_at });
        ensure(replaced.is_none_or(|it| it.read_at.is_some()), || {
            format!("a copied commit replaces that of our consumer: {replaced:?}")
        })?;
        ensure(replaced.is_none_or(|it| it.read_at <= read_at), || {
            format!("a copied commit replaces a newer one: {replaced:?} and {self:?}")
        })?;
        ensure(offset <= copied_end, || {
            format!("the group is beyond the copied records: {offset} and {copied_end}")
        })?;
        self.check_exact()
    }
}
