//! Returns the hits of all partitions in the order of their timestamps, within a bound on memory.
//!
//! Timestamps need not follow offsets, so no hit is known to be the newest before the whole range
//! is searched. A *pass* searches the range, and keeps the newest hits that fit into the memory. If
//! others remain, the next pass searches for those that are older.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use thalweg_client::{Client, ConsumedRecord, Offset, PartitionIndex, StartAt, TimestampMs};

use super::finder::{Finder, Hit};
use super::report::FindSummary;
use super::request::FindRequest;
use crate::read::ReadRequest;
use crate::read::selection::{copied, size};
use crate::{Failure, FailureKind, Reservation};

type Rank = (TimestampMs, PartitionIndex, Offset);

/// A search whose hits come newest first, and have no groups.
#[derive(Debug)]
pub struct NewestFirst {
    client: Client,
    request: FindRequest,
    /// The search of the first pass, until that pass runs.
    finder: Option<Finder>,
    kept: KeptHits,
    memory: Reservation,
    /// The result of the first pass, which has seen all hits.
    summary: FindSummary,
    returned: u64,
}

/// The newest hits of a pass.
#[derive(Debug, Default)]
struct KeptHits {
    records: BTreeMap<Rank, ConsumedRecord>,
    bytes: usize,
    bytes_max: usize,
    /// The oldest hit of the earlier passes.
    below: Option<Rank>,
    /// The newest hit that is left to the next pass.
    above: Option<Rank>,
}

impl KeptHits {
    /// Keeps at least one hit, so that each pass makes progress.
    fn add(&mut self, record: ConsumedRecord) {
        let rank = (record.timestamp, record.partition, record.offset);
        if self.below.is_some_and(|below| rank >= below) || Some(rank) <= self.above {
            return;
        }
        self.bytes += size(&record);
        self.records.insert(rank, copied(record));
        while self.bytes > self.bytes_max
            && self.records.len() > 1
            && let Some((rank, dropped)) = self.records.pop_first()
        {
            self.bytes -= size(&dropped);
            self.above = Some(rank);
        }
    }

    /// Ends the pass, and sets `below` if another pass is needed.
    fn take(&mut self) -> Vec<Hit> {
        let records = std::mem::take(&mut self.records);
        self.below = self.above.take().and(records.keys().next().copied());
        self.bytes = 0;
        records.into_values().rev().map(|record| Hit { record, groups: None }).collect()
    }
}

impl NewestFirst {
    /// The hits get the memory that `limits` has for the newest records.
    pub fn start<'a>(
        client: &'a Client,
        request: &'a FindRequest,
        limits: &'a ReadRequest,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let request = FindRequest {
                from: request.from.fixed(),
                until: request.until.fixed(),
                hits_max: u64::MAX,
                with_groups: false,
                ..request.clone()
            };
            let finder = Finder::start(client, &request).await?;
            Ok(Self {
                client: client.clone(),
                request,
                summary: finder.summary(),
                finder: Some(finder),
                kept: KeptHits { bytes_max: limits.newest_bytes_max, ..KeptHits::default() },
                memory: limits.newest_budget.reservation(),
                returned: 0,
            })
        })
    }

    /// The hits of the next pass, of which there may be none; `None` at the end of the search.
    pub fn next_pass(&mut self) -> BoxFuture<'_, Result<Option<Vec<Hit>>, Failure>> {
        Box::pin(async move {
            let mut finder = match (self.finder.take(), self.kept.below) {
                (Some(first), _) => first,
                (None, Some((oldest, ..))) => self.search_up_to(oldest).await?,
                (None, None) => return self.check_count().map(|()| None),
            };
            while let Some(hits) = finder.next().await? {
                for hit in hits {
                    self.kept.add(hit.record);
                }
                if !self.memory.try_resize(self.kept.bytes) {
                    let text = "other requests use all memory for sorting hits; try again";
                    return Err(Failure::new(FailureKind::Overloaded, text));
                }
            }
            if self.returned == 0 {
                self.summary = finder.summary();
            }
            let hits = self.kept.take();
            self.returned += hits.len() as u64;
            Ok(Some(hits))
        })
    }

    async fn search_up_to(&mut self, oldest: TimestampMs) -> Result<Finder, Failure> {
        // An offset must stay, because a search has only one end.
        if !matches!(self.request.until, StartAt::Offset(_)) && oldest.get() >= 0 {
            self.request.until = StartAt::Time(oldest.plus(1));
        }
        Finder::start(&self.client, &self.request).await
    }

    fn check_count(&self) -> Result<(), Failure> {
        if self.returned >= self.summary.progress.hits {
            return Ok(());
        }
        Err(Failure::failed(
            "hits are missing: they were deleted, or became unavailable, while they were sorted",
        ))
    }

    pub fn summary(&self) -> FindSummary {
        self.summary.clone()
    }
}
