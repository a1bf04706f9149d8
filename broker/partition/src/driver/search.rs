//! Searches the committed records of a partition that this broker leads.

use std::ops::Range;

use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::{Isolation, LeaderEpoch, Offset};
use thalweg_storage::{ReadError, RemotePiece, SearchRequest, SearchResult};

use super::partition::Partition;
use crate::error::PartitionError;

/// Maximum number of hits in one result.
const HITS_MAX: usize = 10_000;

/// A search ends with the hit with which the keys, values and headers of its hits reach this size.
const HIT_BYTES_MAX: usize = 1024 * 1024;

/// One bounded part of a search. The searcher continues with the offsets that the result leaves.
#[derive(Clone, Debug)]
pub struct Search {
    /// The leader epoch that the searcher knows, or -1.
    pub leader_epoch: LeaderEpoch,
    pub isolation: Isolation,
    /// Offsets that a consumer could not read are left out.
    pub offsets: Range<Offset>,
    pub filter: RecordFilter,
    pub hits_max: usize,
    /// The search ends when it has read about this much of the log and its indexes.
    pub read_bytes_max: u64,
}

impl Partition {
    /// Searches from the newest offset down, until a limit is reached or `goes_on` returns false.
    /// Blocks on the disk. Ends at the local start, unless `remote` has the records below the end
    /// of the offsets.
    pub fn search(
        &self,
        search: &Search,
        remote: &[RemotePiece],
        goes_on: &dyn Fn() -> bool,
    ) -> Result<SearchResult, PartitionError> {
        let epoch = self.check_leads(search.leader_epoch)?;
        // With the low high watermark of a new leader, a result would claim to be complete without
        // the newest records.
        if !self.knows_high_watermark() {
            return Err(PartitionError::HighWatermarkUnknown { name: self.to_string() });
        }
        let mut request = SearchRequest::new(&search.filter, self.committed_end());
        request.offsets = search.offsets.clone();
        request.is_read_committed = search.isolation == Isolation::ReadCommitted;
        request.hits_max = search.hits_max.min(HITS_MAX);
        request.hit_bytes_max = HIT_BYTES_MAX;
        request.read_bytes_max = search.read_bytes_max;
        request.remote_start = self.head().map(|head| head.log_start);
        request.remote = remote;
        let result = self.reader.search(&request, goes_on);
        // Only a follower truncates. So if the epoch still holds, all hits are from one history.
        self.check_leads(epoch)?;
        result.map_err(|error| match error {
            // The search has chosen this offset itself, so the client has made no mistake.
            ReadError::OutOfRange { offset, .. } => {
                PartitionError::SearchInterrupted { name: self.to_string(), offset }
            }
            error => PartitionError::Read { name: self.to_string(), error },
        })
    }
}
