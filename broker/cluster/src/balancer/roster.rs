//! The state of each broker, as far as the balancer's decisions depend on it.
//!
//! A [`Roster`] contains no times: two equal rosters lead to the same decisions, so a round can be
//! skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_protocol::{BrokerId, DirectoryId};

use super::measurements::Measurements;
use super::tally::Tally;
use crate::metadata::image::{Broker, Image, Replica};
use crate::usage::DiskUsage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// It has just joined or returned. More brokers may follow.
    Arriving,
    Well,
    /// It is in quarantine, or one of its directories is full or slow.
    Troubled,
    Stopping,
    /// It has been fenced for less than `heal_after_ms`.
    Down,
    Lost,
}

#[derive(Debug, PartialEq, Eq)]
struct Member {
    standing: Standing,
    /// The first broker of its rack; itself if it has no rack.
    rack: BrokerId,
    is_draining: bool,
    is_measured: bool,
    has_overfull_disk: bool,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Roster {
    members: BTreeMap<BrokerId, Member>,
    /// The brokers that should have equal shares: they are neither draining nor lost.
    pub(super) sharers: Vec<BrokerId>,
    /// The sharers that can take a replica now.
    pub(super) receivers: Vec<BrokerId>,
    /// The brokers that have been fenced for `heal_after_ms`.
    lost_brokers: Vec<BrokerId>,
    /// The directories that have been offline for `heal_after_ms`.
    lost_directories: Vec<(BrokerId, DirectoryId)>,
    /// The preferred leaders depend on this, and `Image::changed` ignores changes of the voters.
    has_sole_controller: bool,
}

/// The times since which brokers and directories are in their states. The metadata contains no
/// times.
#[derive(Debug, Default)]
pub(super) struct Timers {
    fences: BTreeMap<BrokerId, FenceState>,
    offline_since: BTreeMap<(BrokerId, DirectoryId), Monotonic>,
}

/// Whether a broker is fenced, and since when that is so.
#[derive(Debug)]
struct FenceState {
    fenced: bool,
    since: Monotonic,
}

impl Timers {
    pub(super) fn observe(&mut self, image: &Image, now: Monotonic) {
        self.fences
            .retain(|id, state| image.broker(*id).is_some_and(|it| it.fenced == state.fenced));
        self.offline_since.retain(|(id, directory), _| {
            image.broker(*id).is_some_and(|it| it.offline.contains(directory))
        });
        for broker in image.brokers() {
            self.fences
                .entry(broker.id)
                .or_insert(FenceState { fenced: broker.fenced, since: now });
            for directory in &broker.offline {
                self.offline_since.entry((broker.id, *directory)).or_insert(now);
            }
        }
    }

    /// The time for which the broker has been fenced, or unfenced.
    fn age(&self, broker: BrokerId, now: Monotonic) -> Duration {
        self.fences.get(&broker).map_or(Duration::ZERO, |state| now.since(state.since))
    }
}

impl Roster {
    /// A broker counts as arriving for `settle` after it has registered, and again after it was
    /// unfenced.
    pub(super) fn new(
        image: &Image,
        measurements: &Measurements,
        timers: &Timers,
        now: Monotonic,
        settle: Duration,
    ) -> Self {
        let heal_after = image.settings().heal_after();
        let lost = timers.offline_since.iter().filter(|(_, at)| now.since(**at) >= heal_after);
        let mut roster = Self {
            lost_directories: lost.map(|(key, _)| *key).collect(),
            has_sole_controller: image.sole_controller() != BrokerId::NONE,
            ..Self::default()
        };
        for broker in image.brokers() {
            let age = timers.age(broker.id, now);
            let standing = match () {
                () if broker.fenced && age >= heal_after => Standing::Lost,
                () if !broker.was_unfenced && age < settle => Standing::Arriving,
                () if broker.fenced => Standing::Down,
                () if broker.stopping => Standing::Stopping,
                () if !broker.troubled.is_empty() => Standing::Troubled,
                () if age < settle => Standing::Arriving,
                () => Standing::Well,
            };
            let disks = measurements.of(broker.id).map(|report| report.disks.as_slice());
            roster.add(image, broker, standing, disks);
        }
        roster
    }

    fn add(
        &mut self,
        image: &Image,
        broker: &Broker,
        standing: Standing,
        disks: Option<&[DiskUsage]>,
    ) {
        let is_measured = disks.is_some();
        let disks = disks.unwrap_or_default();
        let is_draining = image.is_draining(broker.id);
        if standing == Standing::Lost {
            self.lost_brokers.push(broker.id);
        } else if !is_draining {
            self.sharers.push(broker.id);
            let is_running = !broker.fenced && !broker.stopping;
            if is_running && disks.iter().any(|disk| broker.is_usable(disk.directory)) {
                self.receivers.push(broker.id);
            }
        }
        let first_of_rack =
            image.brokers().find(|other| other.rack.is_some() && other.rack == broker.rack);
        let rack = first_of_rack.map_or(broker.id, |first| first.id);
        let has_overfull_disk = disks.iter().any(DiskUsage::is_overfull);
        let member = Member { standing, rack, is_draining, is_measured, has_overfull_disk };
        self.members.insert(broker.id, member);
    }

    /// Whether the replica's broker or directory has been down for `heal_after_ms`.
    pub(super) fn is_lost(&self, replica: &Replica) -> bool {
        self.lost_brokers.contains(&replica.broker)
            || self.lost_directories.contains(&(replica.broker, replica.directory))
    }

    /// Whether several brokers are down, and a third of all. That is more likely a failure of a
    /// rack or of the network than of disks, and copying all their replicas would overload the
    /// others.
    ///
    /// A broker that is down and has no `replicas` counts as removed. Otherwise the first failure
    /// that was healed would prevent the healing of the second.
    pub(super) fn has_outage(&self, replicas: &Tally) -> bool {
        let is_down = |member: &Member| matches!(member.standing, Standing::Down | Standing::Lost);
        let running = self.staying().filter(|(_, member)| !is_down(member)).count();
        let down =
            self.staying().filter(|(id, member)| is_down(member) && replicas.of(**id) > 0).count();
        down >= 2 && 3 * down >= running + down
    }

    /// Whether the first report of a broker is about to arrive. A choice without that broker would
    /// soon be regretted.
    pub(super) fn awaits_report(&self) -> bool {
        self.members
            .values()
            .any(|member| member.standing == Standing::Arriving && !member.is_measured)
    }

    pub(super) fn has_overfull_disk(&self) -> bool {
        self.members.values().any(|member| member.has_overfull_disk)
    }

    /// The reason why the present counts are no basis for evening them out.
    pub(super) fn pause(&self, replicas: &Tally) -> Option<String> {
        if self.members.len() < 2 {
            return None;
        }
        if self.has_outage(replicas) {
            return Some("a third or more of the brokers are down".to_owned());
        }
        self.staying().find_map(|(broker, member)| {
            let state = match member.standing {
                Standing::Arriving => "has just joined or returned, or the controller is new",
                Standing::Well if !member.is_measured => "has not reported its disks",
                Standing::Troubled => "is in quarantine, or has a full or slow disk",
                Standing::Stopping => "is stopping",
                Standing::Down => "is down",
                Standing::Well | Standing::Lost => return None,
            };
            Some(format!("broker {broker} {state}"))
        })
    }

    /// The number of racks among these brokers. A broker without a rack counts as a rack of its
    /// own.
    pub(super) fn count_racks(&self, brokers: &[BrokerId]) -> usize {
        brokers.iter().map(|broker| self.rack(*broker)).collect::<BTreeSet<_>>().len()
    }

    /// Whether one of `others` is in the rack of `broker`.
    pub(super) fn shares_rack(
        &self,
        broker: BrokerId,
        mut others: impl Iterator<Item = BrokerId>,
    ) -> bool {
        let rack = self.rack(broker);
        others.any(|other| self.rack(other) == rack)
    }

    fn rack(&self, broker: BrokerId) -> BrokerId {
        self.members.get(&broker).map_or(broker, |member| member.rack)
    }

    fn staying(&self) -> impl Iterator<Item = (&BrokerId, &Member)> {
        self.members.iter().filter(|(_, member)| !member.is_draining)
    }
}
