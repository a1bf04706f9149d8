//! This cluster's log of a partition before an attach, as far as the answering broker knows it.
//!
//! The replicas of other brokers cannot be read here. Unless this broker's replica is in sync, they
//! count as having all records that they may have, and as deleting them.
//!
//! In the methods, `stored` is the head of the partition after the attach.

use std::ops::Range;

use thalweg_protocol::Offset;
use thalweg_storage::Head;

#[derive(Clone, Debug)]
pub(crate) struct OwnLog {
    /// The head before the attach.
    pub(crate) head: Option<Head>,
    pub(crate) is_tiered: bool,
    /// Whether the partition is open to clients. Consumers may then have passed any offset that it
    /// has used, with or without a record.
    pub(crate) is_served: bool,
    pub(crate) replica: Option<LocalReplica>,
}

/// The replica on the answering broker.
#[derive(Clone, Debug)]
pub(crate) struct LocalReplica {
    /// From the local start to the log end.
    pub(crate) offsets: Range<Offset>,
    pub(crate) standing: Standing,
    /// Whether the replica would keep all its records if it led after the attach.
    pub(crate) keeps_records: bool,
}

/// The relation of a replica to the partition's next leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    /// There is no other replica.
    Sole,
    /// The next leader has the same committed records.
    InSync,
    /// The next leader may have other records.
    Outside,
}

impl OwnLog {
    pub(crate) fn is_sole(&self) -> bool {
        self.replica.as_ref().is_some_and(|replica| replica.standing == Standing::Sole)
    }

    /// Whether the log waits for its first store, as after the restore of a backup.
    pub(crate) fn is_restored(&self) -> bool {
        !self.is_served && self.head.is_none_or(|head| head.last.is_none())
    }

    /// The local replica, if it has the committed records of the next leader.
    pub(crate) fn in_sync_replica(&self) -> Option<&LocalReplica> {
        self.replica.as_ref().filter(|replica| replica.standing != Standing::Outside)
    }

    /// Whether the next leader is known to keep all its records.
    pub(crate) fn keeps_records(&self) -> bool {
        self.in_sync_replica().is_some_and(|replica| replica.keeps_records)
    }

    /// Whether both heads end with the same object, which proves a common history.
    pub(crate) fn shares_last_object(&self, stored: &Head) -> bool {
        stored.last.is_some() && self.head.and_then(|head| head.last) == stored.last
    }

    /// The offsets that both the local replica and the store have.
    pub(crate) fn overlap(&self, stored: &Head) -> Range<Offset> {
        let Some(replica) = &self.replica else { return stored.log_start..stored.log_start };
        replica.offsets.start.max(stored.log_start)..replica.offsets.end.min(stored.remote_end)
    }

    /// The offsets of the store that the next leader may delete on its disk.
    pub(crate) fn deletable(&self, stored: &Head) -> Range<Offset> {
        if self.keeps_records() {
            stored.log_start..stored.log_start
        } else if self.is_sole() {
            self.overlap(stored)
        } else {
            stored.log_start..stored.remote_end
        }
    }

    /// The part of [`deletable`](Self::deletable) whose blocks must be read in the store. It leaves
    /// out the records that local retention has deleted here.
    pub(crate) fn offsets_to_read(&self, stored: &Head) -> Range<Offset> {
        if self.keeps_records() {
            self.deletable(stored)
        } else if self.in_sync_replica().is_some() {
            self.overlap(stored)
        } else {
            self.overlap(stored).start..stored.remote_end
        }
    }

    /// The offsets below the store's log start at which this cluster may have records.
    pub(crate) fn below_log_start(&self, stored: &Head) -> Option<Range<Offset>> {
        let local_start = self.replica.as_ref().map(|replica| replica.offsets.start);
        let start = self.head.map(|head| head.log_start).or(local_start)?;
        let uploaded_end = self.head.map_or(start, |head| head.remote_end);
        let own_end = self.in_sync_replica().map(|replica| replica.offsets.end.max(uploaded_end));
        let end = own_end.map_or(stored.log_start, |end| end.min(stored.log_start));
        (start < end).then_some(start..end)
    }

    /// The offset below which the next leader's disk is not expected to have records.
    pub(crate) fn disk_start(&self) -> Offset {
        let head = self.head.unwrap_or(Head::at(Offset::ZERO));
        let local_start = self.replica.as_ref().map(|replica| replica.offsets.start);
        local_start.unwrap_or(head.saved_end).max(head.log_start)
    }

    /// This cluster's records below this offset were deleted or have expired, so they cannot be
    /// compared.
    pub(crate) fn deleted_end(&self) -> Offset {
        let disk_start = self.disk_start();
        // After an attach that has left a gap, the head no longer shows the deletion.
        let has_gap = self.is_served && self.head.is_some_and(|head| head.remote_end < disk_start);
        // Local retention and `--without-remote` leave out only records that the store has.
        if self.is_tiered && !has_gap {
            self.head.map_or(Offset::ZERO, |head| head.log_start)
        } else {
            disk_start
        }
    }
}
