//! Finds offsets by time, or the ends of the log.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{LeaderEpoch, TopicPartition};

use super::in_pool::answer_each;
use super::{Failure, Services};
use crate::partition::{Found, OffsetQuery, Table};

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) items: Vec<Item>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Item {
    pub(crate) partition: TopicPartition,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) query: OffsetQuery,
}

#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) items: Vec<(TopicPartition, Result<Found, Failure>)>,
}

/// Runs in the read pool, because searches by time read the disk. A new leader first waits until it knows the high
/// watermark.
pub(super) async fn answer(
    services: Arc<Services>,
    request: Request,
    timeout: Duration,
) -> Result<Response, Failure> {
    let known = async {
        for item in request.items.iter().filter(|item| item.query != OffsetQuery::Earliest) {
            if let Ok(partition) = services.table.get(item.partition) {
                partition.high_watermark_known().await;
            }
        }
    };
    // Partitions without a high watermark are refused below, one by one.
    drop(tokio::time::timeout(timeout, known).await);
    let items = answer_each(services, request.items, |services, item| {
        (item.partition, find(&services.table, item))
    });
    Ok(Response { items: items.await })
}

pub(super) fn find(table: &Table, item: &Item) -> Result<Found, Failure> {
    let found =
        table.ask(item.partition, |partition| partition.find_offset(item.query, item.leader_epoch));
    Ok(found?)
}
