//! Checks whether the drain of a broker can finish.
//!
//! The controller accepts a drain if enough brokers remain, and lets it wait for space. This check
//! also places the replicas on the disks as they are now, by the balancer's limit.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use thalweg_base::ByteSize;
use thalweg_base::config::DISK_FULL_PERCENT;
use thalweg_client::{Admin, BrokerId, DescribedBroker, DescribedTopic};

use crate::sorting::sort_by_key;
use crate::{Failure, FailureKind, values};

/// The replicas of a partition, once its move has finished if it has one.
struct Placement<'a> {
    partition: (&'a str, i32),
    brokers: &'a [BrokerId],
    bytes: u64,
}

/// Fails if the controller would refuse the drain, or if the drain would wait for space.
pub async fn check_drain(admin: &Admin, broker: BrokerId) -> Result<(), Failure> {
    admin.validate_drain(broker).await?;
    let survey = admin.survey().await?;
    let (topics, moves) =
        tokio::try_join!(survey.admin.describe_topics(), survey.admin.describe_moves())?;
    let placements = placements(&topics);
    let is_leaving = |id| id == broker || moves.drains.iter().any(|drain| drain.broker == id);
    let mut room = BTreeMap::new();
    let mut notes = Vec::new();
    for other in survey.cluster.brokers.iter().filter(|it| !is_leaving(it.id)) {
        if other.is_fenced || survey.silent.contains(&other.id) {
            notes.push(format!("broker {} is not online", other.id));
            continue;
        }
        let own = placements.iter().filter(|it| it.brokers.contains(&other.id));
        let bytes = room_for_replicas(own.map(|it| it.bytes).sum(), writable(admin, other).await);
        notes.push(format!("broker {} has room for {}", other.id, values::size(bytes)));
        room.insert(other.id, bytes);
    }
    let left = left_behind(&placements, broker, room);
    if left.is_empty() {
        return Ok(());
    }
    let text = format!(
        "the drain of broker {broker} would wait: {} with {} would fit on no broker that lacks them: {}\n  {}\n  \
         hint: free space, or start or add a broker; the balancer fills a disk to at most {DISK_FULL_PERCENT} %",
        values::count(left.len(), "replica"),
        values::size(left.iter().map(|it| it.bytes).sum()),
        values::partitions(left.iter().map(|it| it.partition)),
        notes.join(", "),
    );
    Err(Failure::new(FailureKind::Conflict, text))
}

fn placements(topics: &[DescribedTopic]) -> Vec<Placement<'_>> {
    let all = topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
    let placements = all.map(|(topic, partition)| Placement {
        partition: (&topic.name, partition.partition.get()),
        brokers: partition.moving.as_ref().map_or(&partition.replicas, |moving| &moving.to),
        bytes: u64::try_from(partition.log_bytes).unwrap_or(0),
    });
    placements.collect()
}

/// The bytes until all log directories are read-only. A reserve that cannot be read counts as 0.
async fn writable(admin: &Admin, broker: &DescribedBroker) -> u64 {
    let settings = admin.broker_settings(broker).await.unwrap_or_default();
    let reserve = settings.iter().find(|setting| setting.key == "storage.free_bytes_min");
    let reserve = reserve.and_then(|it| it.value.parse().ok()).map_or(0, ByteSize::bytes);
    let online = broker.directories.iter().filter(|it| it.state == "online");
    online.map(|directory| directory.free_bytes.saturating_sub(reserve)).sum()
}

/// The bytes that the balancer may still add to a broker whose replicas have `log_bytes`.
fn room_for_replicas(log_bytes: u64, writable_bytes: u64) -> u64 {
    let capacity = log_bytes.saturating_add(writable_bytes);
    (capacity / 100 * u64::from(DISK_FULL_PERCENT)).saturating_sub(log_bytes)
}

/// Gives each replica of `broker`, the largest first, to the broker with the most room. Returns
/// the replicas that fit nowhere.
fn left_behind<'a>(
    placements: &'a [Placement<'a>],
    broker: BrokerId,
    mut room: BTreeMap<BrokerId, u64>,
) -> Vec<&'a Placement<'a>> {
    let mut left: Vec<_> = placements.iter().filter(|it| it.brokers.contains(&broker)).collect();
    sort_by_key(&mut left, |it| Reverse(it.bytes));
    left.retain(|replica| {
        let others = room.iter_mut().filter(|(other, _)| !replica.brokers.contains(other));
        let most = others.map(|(_, bytes)| bytes).max();
        let Some(bytes) = most.filter(|bytes| **bytes >= replica.bytes.max(1)) else { return true };
        *bytes -= replica.bytes;
        false
    });
    left
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn room_ends_at_the_limit_of_the_balancer() {
        assert_eq!(room_for_replicas(200, 800), 650);
        assert_eq!(room_for_replicas(900, 100), 0);
    }

    #[test]
    fn replicas_need_room_on_a_broker_that_lacks_them() {
        let [one, two, three] = [1, 2, 3].map(BrokerId::new);
        let brokers = [one, two];
        let placements = [(0, 4), (1, 6), (2, 5)].map(|(index, bytes)| Placement {
            partition: ("t", index),
            brokers: &brokers,
            bytes,
        });
        let left = |room| -> Vec<i32> {
            let left = left_behind(&placements, two, [(one, 1_000), (three, room)].into());
            left.iter().map(|it| it.partition.1).collect()
        };
        assert_eq!(left(0), [1, 2, 0]);
        assert_eq!(left(10), [2]);
        assert!(left(15).is_empty());
    }
}
