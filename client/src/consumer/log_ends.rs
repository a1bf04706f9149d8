//! Keeps the lag true for partitions that are not fetched: those that are paused or stopped, and
//! all of them while the fetch buffer is full.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use thalweg_protocol::native::OffsetQuery;
use thalweg_protocol::{Isolation, PartitionIndex, TopicName};

use super::fetch_buffer::Activity;
use super::shared::ConsumerShared;
use crate::router::Router;

const INTERVAL: Duration = Duration::from_secs(1);

/// Asks for the high watermarks that no fetch has brought during the last interval. Never ends.
pub(super) async fn watch_log_ends(router: Arc<Router>, shared: Arc<ConsumerShared>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let stale = stale_partitions(&shared);
        let asked =
            stale.iter().map(|(topic, partitions)| ask(&router, &shared, topic, partitions));
        join_all(asked).await;
    }
}

fn stale_partitions(shared: &ConsumerShared) -> BTreeMap<TopicName, Vec<PartitionIndex>> {
    let mut stale = BTreeMap::<_, Vec<_>>::new();
    for state in &mut shared.buffer().partitions {
        let was_fetched = std::mem::take(&mut state.was_fetched);
        let is_fetched = was_fetched
            || state.in_flight == Some(state.generation)
            || state.failing_since.is_some();
        if !is_fetched && !matches!(state.activity, Activity::Gone | Activity::Finished) {
            stale.entry(state.topic.clone()).or_default().push(state.partition);
        }
    }
    stale
}

async fn ask(
    router: &Router,
    shared: &ConsumerShared,
    topic: &TopicName,
    partitions: &[PartitionIndex],
) {
    let query = OffsetQuery::Latest;
    let listed = router.list_offsets(topic, partitions, query, Isolation::ReadUncommitted);
    // After a failure the former figures stay, and the next round asks again.
    let Ok(Ok(ends)) = tokio::time::timeout(INTERVAL, listed).await else { return };
    let mut buffer = shared.buffer();
    for end in ends {
        let slot = buffer.find(topic.as_str(), end.partition);
        if let Some(state) = slot.and_then(|slot| buffer.partitions.get_mut(slot))
            && !state.was_fetched
        {
            state.high_watermark = Some(end.offset);
        }
    }
}
