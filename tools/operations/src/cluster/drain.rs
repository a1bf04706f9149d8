//! Foresees whether the drain of a broker can finish, and whether the cluster then still survives
//! the loss of a rack.
//!
//! The controller accepts a drain if enough brokers remain, and lets it wait for space. This module
//! also places the replicas on the disks as they are now, by the balancer's limit.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use thalweg_client::admin::{ClusterOverview, DescribedBroker, DescribedDirectory};
use thalweg_client::{Admin, BrokerId, DescribedTopic};
use thalweg_config::DISK_FULL_PERCENT;
use thalweg_problems::Racks;

use super::racks::{FuturePlacement, rack_warnings, racks_of};
use crate::sorting::sort_by_key;
use crate::topics::insync_replicas_min;
use crate::{Failure, FailureKind, values};

/// The replicas of a partition, once its move has finished if it has one.
struct Placement<'a> {
    future: FuturePlacement<'a>,
    bytes: u64,
}

/// The expected end of a drain.
struct DrainForecast {
    rack_warnings: Vec<String>,
    /// The replicas that fit nowhere, and the room of each broker.
    shortage: Option<String>,
}

/// Fails if the controller would refuse the drain, or if the drain would wait for space. Returns
/// the [warnings](drain_warnings).
pub async fn check_drain(admin: &Admin, broker: BrokerId) -> Result<Vec<String>, Failure> {
    admin.validate_drain(broker).await?;
    let forecast = forecast(admin, &admin.overview().await?, &[broker]).await?;
    let Some(shortage) = forecast.shortage else { return Ok(forecast.rack_warnings) };
    let text = format!("the drain of broker {broker} would wait: {shortage}");
    let hint = format!(
        "free space, or start or add a broker; the balancer fills a disk to at \
         most {DISK_FULL_PERCENT} %"
    );
    Err(Failure::new(FailureKind::Conflict, text).with_hint(hint))
}

/// Warns of the racks whose loss would stop writes once these brokers are drained. A drain needs no
/// right to describe topics, so a failure only leaves the warnings out.
pub async fn drain_warnings(admin: &Admin, brokers: &[BrokerId]) -> Vec<String> {
    let Ok(overview) = admin.overview().await else { return Vec::new() };
    if brokers.is_empty() || racks_of(&overview.cluster.brokers).losable().next().is_none() {
        return Vec::new();
    }
    forecast(admin, &overview, brokers).await.map_or_default(|it| it.rack_warnings)
}

async fn forecast(
    admin: &Admin,
    overview: &ClusterOverview,
    drained: &[BrokerId],
) -> Result<DrainForecast, Failure> {
    let (topics, moves) =
        tokio::try_join!(overview.admin.describe_topics(), overview.admin.describe_moves())?;
    let mut placements = placements(&topics);
    let is_leaving = |id| drained.contains(&id) || moves.drains.iter().any(|it| it.broker == id);
    let mut room = BTreeMap::new();
    let mut notes = Vec::new();
    for other in overview.cluster.brokers.iter().filter(|it| !is_leaving(it.id)) {
        if other.is_fenced || overview.silent.contains(&other.id) {
            notes.push(format!("broker {} is not online", other.id));
            continue;
        }
        let own = placements.iter().filter(|it| it.future.brokers.contains(&other.id));
        let bytes =
            room_for_replicas(own.map(|it| it.bytes).sum(), writable_bytes(admin, other).await?);
        notes.push(format!("broker {} has room for {}", other.id, values::size(bytes)));
        room.insert(other.id, bytes);
    }
    let is_left = |it: &Placement<'_>| it.future.brokers.iter().any(|id| drained.contains(id));
    placements.retain(is_left);
    let racks = racks_of(&overview.cluster.brokers);
    replace(&mut placements, drained, &racks, room);
    let mut rack_warnings = rack_warnings(&racks, "drain", placements.iter().map(|it| &it.future));
    if let Some(last) = rack_warnings.last_mut() {
        last.push_str("\n  hint: add a broker, or space, in a rack that lacks their replicas");
    }
    placements.retain(is_left);
    let shortage = (!placements.is_empty()).then(|| {
        format!(
            "{} with {} would fit on no broker that lacks them: {}\n  {}",
            values::count(placements.len(), "replica"),
            values::size(placements.iter().map(|it| it.bytes).sum()),
            values::partitions(placements.iter().map(|it| it.future.partition)),
            notes.join(", "),
        )
    });
    Ok(DrainForecast { rack_warnings, shortage })
}

fn placements(topics: &[DescribedTopic]) -> Vec<Placement<'_>> {
    let mut placements = Vec::new();
    for topic in topics {
        let insync_replicas_min = insync_replicas_min(topic);
        for partition in &topic.partitions {
            let brokers = partition.moving.as_ref().map_or(&partition.replicas, |it| &it.to);
            let future = FuturePlacement {
                partition: (&topic.name, partition.partition.get()),
                brokers: brokers.clone(),
                insync_replicas_min,
            };
            let bytes = u64::try_from(partition.log_bytes).unwrap_or(0);
            placements.push(Placement { future, bytes });
        }
    }
    placements
}

/// The bytes until all disks of the broker are read-only.
pub async fn writable_bytes(admin: &Admin, broker: &DescribedBroker) -> Result<u64, Failure> {
    let contents = admin.disk_contents(broker).await?;
    let with_disk = |directory: &DescribedDirectory| {
        let content = contents.iter().find(|content| content.directory == directory.id)?;
        let disk = content.shares_with.unwrap_or(directory.id);
        Some((disk, directory.free_bytes.saturating_sub(content.free_bytes_min)))
    };
    let online = broker.directories.iter().filter(|it| it.state == "online");
    Ok(online.filter_map(with_disk).collect::<BTreeMap<_, _>>().into_values().sum())
}

/// The bytes that the balancer may still add to a broker whose replicas have `log_bytes`.
fn room_for_replicas(log_bytes: u64, writable_bytes: u64) -> u64 {
    let capacity = log_bytes.saturating_add(writable_bytes);
    (capacity / 100 * u64::from(DISK_FULL_PERCENT)).saturating_sub(log_bytes)
}

/// Gives each replica of the `drained` brokers, the largest first, to a broker on which it fits: in
/// the rack with the fewest replicas of its partition, and there with the most room. A replica that
/// fits nowhere stays.
fn replace(
    placements: &mut [Placement<'_>],
    drained: &[BrokerId],
    racks: &Racks<'_>,
    mut room: BTreeMap<BrokerId, u64>,
) {
    sort_by_key(placements, |it| Reverse(it.bytes));
    for Placement { future: FuturePlacement { brokers, .. }, bytes } in placements {
        while let Some(position) = brokers.iter().position(|broker| drained.contains(broker)) {
            let staying: Vec<_> =
                brokers.iter().copied().filter(|broker| !drained.contains(broker)).collect();
            let fitting = room
                .iter_mut()
                .filter(|(other, free)| !staying.contains(other) && **free >= (*bytes).max(1));
            let best = fitting.min_by_key(|(other, free)| {
                (racks.count_beside(**other, &staying), Reverse(**free))
            });
            let Some((target, free)) = best else { break };
            *free -= *bytes;
            brokers[position] = *target;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn room_ends_at_the_limit_of_the_balancer() {
        assert_eq!(room_for_replicas(200, 800), 650);
        assert_eq!(room_for_replicas(900, 100), 0);
    }

    /// Partitions 0, 1 and 2 with 4, 6 and 5 bytes, once broker 1 is drained. `room` lists the
    /// brokers from 2 on.
    fn drained(brokers: &[i32], racks: &Racks<'_>, room: &[u64]) -> Vec<FuturePlacement<'static>> {
        let mut placements = [(0, 4), (1, 6), (2, 5)].map(|(index, bytes)| {
            let brokers = brokers.iter().copied().map(BrokerId::new).collect();
            let future =
                FuturePlacement { partition: ("t", index), brokers, insync_replicas_min: 2 };
            Placement { future, bytes }
        });
        let room = (2..).map(BrokerId::new).zip(room.iter().copied()).collect();
        replace(&mut placements, &[BrokerId::new(1)], racks, room);
        placements.into_iter().map(|it| it.future).collect()
    }

    #[test]
    fn replicas_need_room_on_a_broker_that_lacks_them() {
        let left = |room| -> Vec<i32> {
            let all = drained(&[1, 2], &Racks::default(), &[1_000, room]);
            let left = all.iter().filter(|it| it.brokers.contains(&BrokerId::new(1)));
            left.map(|it| it.partition.1).collect()
        };
        assert_eq!(left(0), [1, 2, 0]);
        assert_eq!(left(10), [2]);
        assert!(left(15).is_empty());
    }

    #[test]
    fn replicas_leave_their_rack_only_for_lack_of_room() {
        let racks = Racks::new((1..).map(BrokerId::new).zip(["a", "b", "c", "a", "b"].map(Some)));
        let warnings = |room| {
            let all = drained(&[1, 2, 3], &racks, &[1_000, 1_000, room, 1_000]);
            rack_warnings(&racks, "drain", &all)
        };
        assert!(warnings(15).is_empty());
        assert_eq!(
            warnings(10),
            ["warning: after this drain, the loss of rack b would stop writes to 1 partition: t:2"]
        );
    }
}
