//! The end of a history with moves: the cluster must put itself in order, and then stay as it is.

use std::time::Duration;

use thalweg_cluster::{BalanceReport, Image, MoveAction, Rules};
use thalweg_protocol::{LeaderEpoch, TopicPartition};
use thalweg_storage::FolderName;

use super::folders::list_folders;
use super::operations::{THROTTLE, change_setting, order};
use crate::broker::{BALANCER, Process};
use crate::invariants::{CheckResult, ensure};
use crate::machine::broker_of;
use crate::scenario::RECOVERY_MAX;
use crate::world::World;

/// Longer than any timer of the balancer.
const QUIET: Duration = BALANCER.report_age_max.saturating_add(Duration::from_secs(1));

impl World {
    /// Ends the operations. From now on the operator only restores the default settings, and
    /// removes brokers.
    pub fn end_operations(&mut self) {
        if let Some(moves) = &mut self.moves {
            moves.has_ended = true;
        }
    }

    /// Switches the balancer on and the throttle off once the operations have ended, and unpins a
    /// partition now and then.
    pub fn restore_settings(&mut self) -> CheckResult {
        if self.moves.as_ref().is_none_or(|it| !it.has_ended) {
            // Some faults wait until all replicas are in sync, which a low throttle delays by
            // minutes.
            if self.now > self.pace.throttled_max {
                self.request(&change_setting(THROTTLE, None))?;
            }
            return Ok(());
        }
        for name in ["balance", THROTTLE] {
            self.request(&change_setting(name, None))?;
        }
        let image = self.invariants.image();
        let is_pinned = |topic_partition: &TopicPartition| {
            image.partition(*topic_partition).is_some_and(|it| it.pinned)
        };
        if let Some(topic_partition) = self.partitions.iter().copied().find(is_pinned) {
            self.request(&order(topic_partition, MoveAction::Unpin))?;
        }
        Ok(())
    }

    /// Waits until the balancer has nothing left to do, and checks the result.
    pub fn check_balance(&mut self) -> CheckResult {
        if self.moves.is_none() {
            return Ok(());
        }
        let mut last = self.invariants.image().clone();
        let mut changed_at = self.now;
        self.run_until(RECOVERY_MAX, "the balancer changes nothing more", |world| {
            let image = world.invariants.image();
            if image.index() != last.index() {
                let entries = |image: &Image| -> Vec<_> {
                    image.partitions().map(|(_, entry)| entry.clone()).collect()
                };
                changed_at = if entries(image) == entries(&last) { changed_at } else { world.now };
                last = image.clone();
            }
            world.now >= changed_at + QUIET && world.is_settled() && world.is_in_order()
        })?;
        let report = self.controller().and_then(Process::balance_report).unwrap();
        self.check_folders(&last)
            .and_then(|()| check_spread(&last, report))
            .map_err(|wrong| format!("{wrong}\n{}", self.describe()))
    }

    /// Whether all moves have ended, all partitions have their replicas, and only the controller is
    /// still draining.
    fn is_in_order(&self) -> bool {
        let image = self.invariants.image();
        let rules = Rules::default();
        let report = self.controller().and_then(Process::balance_report);
        report.is_some_and(BalanceReport::is_settled)
            && image.brokers().len() == self.members().count()
            && image.draining().iter().all(|it| *it == image.controller())
            && image.partitions().all(|(topic, entry)| {
                entry.moving.is_none()
                    && entry.isr.len() == entry.replicas.len()
                    && entry.replicas.len() >= rules.wanted_factor(image, topic)
                    && !entry.brokers().any(|it| image.is_draining(it))
            })
    }

    /// Checks that no broker has a folder of a partition that was moved away. It may keep a stray
    /// folder after an unclean election or a recovery, and that of a deleted topic until it
    /// restarts. A later folder of that partition waits behind the stray folder.
    fn check_folders(&self, image: &Image) -> CheckResult {
        for machine in self.members() {
            let broker = broker_of(machine.index);
            let folders = list_folders(machine);
            for folder in &folders {
                let entry = image.partition(folder.partition);
                let may_be_needed = image.recovery() > 0
                    || entry.is_none_or(|it| it.unclean_epoch != LeaderEpoch::UNCHECKED);
                let may_stay = entry.is_some_and(|it| it.replica(broker).is_some())
                    || may_be_needed && folders.contains(&FolderName::stray(folder.partition));
                ensure(may_stay, || format!("broker {broker} still has the folder {folder}"))?;
            }
        }
        Ok(())
    }
}

/// Checks that replicas and leaders differ by at most one between brokers, unless the balancer says
/// why not.
fn check_spread(image: &Image, report: &BalanceReport) -> CheckResult {
    let mut replicas = Vec::new();
    let mut leaders = Vec::new();
    for broker in image.staying_brokers() {
        let entries = || image.partitions().map(|(_, entry)| entry);
        replicas.push(entries().filter(|it| it.replica(broker.id).is_some()).count());
        // A controller that no broker can replace leads as little as possible.
        if broker.id != image.sole_controller() {
            leaders.push(entries().filter(|it| it.leader == broker.id).count());
        }
    }
    let is_even =
        |counts: &[usize]| counts.iter().all(|one| counts.iter().all(|it| *one <= it + 1));
    ensure(is_even(&replicas) && is_even(&leaders) || !report.blocked_moves.is_empty(), || {
        format!(
            "the balancer leaves the brokers with {replicas:?} replicas and {leaders:?} leaders"
        )
    })
}
