//! The first and the last offsets of a topic's partitions at one moment.

use std::collections::BTreeMap;
use std::ops::Range;

use futures_util::future::try_join;
use thalweg_client::{Client, Offset, OffsetQuery, PartitionIndex};

use super::positions::Positions;
use crate::Failure;

/// The partitions of a topic, with the offsets that can be read.
#[derive(Debug)]
pub struct Bounds<'a> {
    topic: &'a str,
    pub(super) ranges: BTreeMap<PartitionIndex, Range<Offset>>,
}

impl<'a> Bounds<'a> {
    /// Requests the log start and the high watermark of one partition, or of all.
    pub async fn find(
        client: &Client,
        topic: &'a str,
        partition: Option<i32>,
    ) -> Result<Self, Failure> {
        let admin = client.admin();
        let list = |query| {
            let admin = &admin;
            async move {
                match partition {
                    // Do not wait for other partitions, which may have no leader.
                    Some(one) => admin.list_offset(topic, one, query).await.map(|it| vec![it]),
                    None => admin.list_offsets(topic, query).await,
                }
            }
        };
        let (starts, ends) =
            try_join(list(OffsetQuery::Earliest), list(OffsetQuery::Latest)).await?;
        let ranges =
            starts.iter().zip(ends).map(|(start, end)| (start.partition, start.offset..end.offset));
        Ok(Self { topic, ranges: ranges.collect() })
    }

    /// Lowers the ends to the last stable offsets. Returns whether an open transaction has lowered any.
    pub async fn end_at_stable(&mut self, client: &Client) -> Result<bool, Failure> {
        let admin = client.admin();
        let partitions: Vec<_> = self.ranges.keys().copied().collect();
        let stable = admin.last_stable_offsets(self.topic, &partitions).await?;
        let mut is_held_back = false;
        for (range, stable) in self.ranges.values_mut().zip(stable) {
            is_held_back |= stable < range.end;
            range.end = range.end.min(stable);
        }
        Ok(is_held_back)
    }

    pub(super) fn ends(&self) -> Positions {
        Positions(self.ranges.iter().map(|(at, range)| (*at, range.end)).collect())
    }
}
