//! Finds offsets by time, or the ends of the log.

use std::sync::Arc;

use futures_util::{StreamExt, stream};
use thalweg_partition::{OffsetQuery, PartitionTable, ReadFrom, TimestampOffset};
use thalweg_protocol::{Isolation, LeaderEpoch, TopicPartition};
use thalweg_runtime::run_blocking;
use thalweg_tiering::Cache;
use tokio::time::Instant;

use crate::api::call::NO_CLIENTS;
use crate::api::in_pool::answer_in_turns;
use crate::api::peers::PeerSession;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Services, Started, Wait,
};
use crate::tiering::remote_reads;

/// The lookups of one request that use the store at once.
const REMOTE_LOOKUPS_AT_ONCE: usize = 16;

#[derive(Debug)]
pub struct Request {
    pub items: Vec<ListOffsetsItem>,
    /// Whether the latest offset is the end of the records that a consumer can get.
    pub for_lag: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct ListOffsetsItem {
    pub partition: TopicPartition,
    pub leader_epoch: LeaderEpoch,
    pub query: OffsetQuery,
    pub from: ReadFrom,
    pub isolation: Isolation,
}

#[derive(Debug)]
pub struct Response {
    pub items: Vec<(TopicPartition, Result<TimestampOffset, Failure>)>,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::ForLeadership(Self::latest);

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Response> {
        Ok(guard.partitions(
            Operation::Describe,
            &mut self.items,
            |item| item.partition,
            |it| &mut it.items,
        ))
    }

    /// Runs in the read pool, because searches by time read the disk. A new leader first waits
    /// until it knows the high watermark.
    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Response> {
        Started::pending(async move {
            let known = async {
                for item in self.items.iter().filter(|item| item.query.needs_high_watermark()) {
                    if let Ok(partition) = services.table.get(item.partition) {
                        partition.high_watermark_known().await;
                    }
                }
            };
            // Partitions without a high watermark are refused below, one by one.
            drop(tokio::time::timeout(context.timeout, known).await);
            let find = finder(self.for_lag);
            let answer = move |services: &Services, items: &[ListOffsetsItem]| -> Vec<_> {
                let cache = services.cache.as_ref();
                items.iter().map(|item| (*item, find(&services.table, cache, item))).collect()
            };
            let local = answer_in_turns(Arc::clone(&services), self.items, answer).await;
            let services = &*services;
            let began = Instant::now();
            let items = stream::iter(local)
                .map(|(item, local)| complete(services, item, local, began))
                .buffered(REMOTE_LOOKUPS_AT_ONCE);
            Ok(Response { items: items.collect().await })
        })
    }

    /// Finds offsets for the coordinator of a group that reads partitions led here.
    fn begin_for_broker(self, session: &PeerSession, _: &Context) -> Started<Response> {
        let PeerSession::Replicas(session) = session else {
            return Started::not_authorized(NO_CLIENTS.to_owned());
        };
        let table = session.table();
        let find = finder(self.for_lag);
        let cache = session.cache();
        let find_all = move || {
            let found =
                |item: &ListOffsetsItem| (item.partition, find(&table, cache.as_ref(), item));
            Ok(Response { items: self.items.iter().map(found).collect() })
        };
        Started::pending(run_blocking(find_all))
    }
}

impl Request {
    /// The partitions whose latest offset is wanted.
    fn latest(&self, _: &Services) -> Vec<TopicPartition> {
        let latest = self.items.iter().filter(|item| item.query == OffsetQuery::Latest);
        latest.map(|item| item.partition).collect()
    }
}

/// Continues a lookup by time in the store.
async fn complete(
    services: &Services,
    item: ListOffsetsItem,
    local: Result<TimestampOffset, Failure>,
    began: Instant,
) -> (TopicPartition, Result<TimestampOffset, Failure>) {
    let found = match (local, services.table.get(item.partition)) {
        (Ok(local), Ok(partition)) => {
            let cache = services.cache.as_ref();
            let found = remote_reads::find_offset(
                cache,
                &partition,
                item.query,
                item.isolation,
                local,
                began,
            );
            found.await.map_err(Failure::from)
        }
        (Ok(_), Err(error)) => Err(error.into()),
        (failed, _) => failed,
    };
    (item.partition, found)
}

type Finder =
    fn(&PartitionTable, Option<&Cache>, &ListOffsetsItem) -> Result<TimestampOffset, Failure>;

fn finder(for_lag: bool) -> Finder {
    if for_lag { find_for_lag } else { |table, _, item| find(table, item) }
}

fn find(table: &PartitionTable, item: &ListOffsetsItem) -> Result<TimestampOffset, Failure> {
    let ListOffsetsItem { query, from, isolation, leader_epoch, .. } = *item;
    Ok(table.ask(item.partition, |partition| {
        partition.find_offset(query, from, isolation, leader_epoch)
    })?)
}

fn find_for_lag(
    table: &PartitionTable,
    cache: Option<&Cache>,
    item: &ListOffsetsItem,
) -> Result<TimestampOffset, Failure> {
    let found = find(table, item)?;
    if item.query != OffsetQuery::Latest {
        return Ok(found);
    }
    let partition = table.get(item.partition)?;
    Ok(TimestampOffset {
        offset: remote_reads::records_end(cache, &partition, found.offset),
        ..found
    })
}
