//! Totals over many histories. They show that each fault really happened.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use thalweg_broker::cluster::MoveReason;

use crate::crashes::Damage;
use crate::faults::Fault;
use crate::moves::Operation;
use crate::quorum::Figures;
use crate::transactions::TransactionTotals;

/// A change of the topic by an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Alteration {
    ToSynced,
    ToReplicated,
    MoreReplicas,
    FewerReplicas,
}

impl Alteration {
    const ALL: [Self; 4] =
        [Self::ToSynced, Self::ToReplicated, Self::MoreReplicas, Self::FewerReplicas];
}

#[derive(Clone, Debug, Default)]
pub struct Totals {
    pub histories: u64,
    pub time: Duration,
    pub steps: u64,
    pub records: u64,
    pub epochs: u64,
    /// For each fault: how often it happened, and how often at a broker with unacknowledged batches in flight.
    faults: BTreeMap<Fault, (u64, u64)>,
    alterations: BTreeMap<Alteration, u64>,
    damages: BTreeMap<Damage, u64>,
    /// The operations that took effect.
    operations: BTreeMap<Operation, u64>,
    /// The moves that were completed.
    moves: BTreeMap<MoveReason, u64>,
    /// Number of brokers that were removed.
    pub removals: u64,
    /// Number of folders of moved replicas that brokers deleted after they were down.
    pub late_deletions: u64,
    /// Number of times that a follower served a consumer.
    pub follower_reads: u64,
    /// Number of compacted logs.
    pub compactions: u64,
    pub messages_lost: u64,
    pub messages_duplicated: u64,
    pub quorum: Figures,
    pub transactions: TransactionTotals,
    /// The longest time from the end of all faults to full recovery.
    pub recovery_max: Duration,
}

impl Totals {
    pub fn count(&mut self, fault: Fault, hit_in_flight: bool) {
        let (times, hits) = self.faults.entry(fault).or_default();
        *times += 1;
        *hits += u64::from(hit_in_flight);
    }

    /// Counts the alteration if the controller has accepted it.
    pub fn count_alteration(&mut self, alteration: Alteration, is_accepted: bool) {
        *self.alterations.entry(alteration).or_default() += u64::from(is_accepted);
    }

    pub fn count_damage(&mut self, damage: Damage) {
        *self.damages.entry(damage).or_default() += 1;
    }

    pub fn count_operation(&mut self, operation: Operation) {
        *self.operations.entry(operation).or_default() += 1;
    }

    pub fn count_move(&mut self, reason: MoveReason) {
        *self.moves.entry(reason).or_default() += 1;
    }

    /// Fails if a fault, an operation or a reason for moves never occurred in histories with moves.
    pub fn assert_all_moves(&self) {
        use MoveReason::{Balance, Drain, Factor, Grow, Heal, Manual, Rack};
        let faults = Fault::ALL.into_iter().chain([Fault::BlockedDisk, Fault::DamagedDisk]);
        let faults: Vec<_> = faults.filter(|it| !self.faults.contains_key(it)).collect();
        let operations = Operation::ALL.into_iter().map(|(operation, _)| operation);
        let operations: Vec<_> =
            operations.filter(|it| !self.operations.contains_key(it)).collect();
        let reasons = [Manual, Factor, Grow, Heal, Drain, Rack, Balance].into_iter();
        let reasons: Vec<_> = reasons.filter(|it| !self.moves.contains_key(it)).collect();
        assert!(
            faults.is_empty() && operations.is_empty() && reasons.is_empty(),
            "vacuous: never happened: {faults:?} {operations:?} {reasons:?}"
        );
        let counts = [self.removals, self.late_deletions, self.follower_reads];
        assert!(!counts.contains(&0), "vacuous: {self}");
    }

    /// Fails if a kind of damage never happened.
    pub fn assert_all_damages(&self) {
        assert_eq!(self.damages.len(), Damage::ALL.len(), "vacuous: only {:?}", self.damages);
    }

    /// Fails if a fault or alteration never happened, because the histories then prove nothing about it.
    pub fn assert_not_vacuous(&self) {
        let faults = Fault::ALL.iter().filter(|it| !self.faults.contains_key(*it));
        let faults: Vec<_> = faults.collect();
        let is_missing = |it: &&Alteration| self.alterations.get(*it).is_none_or(|it| *it == 0);
        let alterations: Vec<_> = Alteration::ALL.iter().filter(is_missing).collect();
        assert!(
            faults.is_empty() && alterations.is_empty(),
            "vacuous: never happened: {faults:?} {alterations:?}"
        );
        let Figures { elections, unconfirmed, survived, superseded } = self.quorum;
        assert!(
            [elections, unconfirmed, survived, superseded].iter().all(|count| *count > 0),
            "vacuous: {:?}",
            self.quorum
        );
    }

    pub fn add(&mut self, other: &Self) {
        self.histories += other.histories;
        self.time += other.time;
        self.steps += other.steps;
        self.records += other.records;
        self.epochs += other.epochs;
        self.compactions += other.compactions;
        self.messages_lost += other.messages_lost;
        self.messages_duplicated += other.messages_duplicated;
        self.quorum.add(&other.quorum);
        self.transactions.add(&other.transactions);
        self.recovery_max = self.recovery_max.max(other.recovery_max);
        for (fault, (times, hits)) in &other.faults {
            let (all_times, all_hits) = self.faults.entry(*fault).or_default();
            *all_times += times;
            *all_hits += hits;
        }
        add_counts(&mut self.damages, &other.damages);
        add_counts(&mut self.alterations, &other.alterations);
        add_counts(&mut self.operations, &other.operations);
        add_counts(&mut self.moves, &other.moves);
        self.removals += other.removals;
        self.late_deletions += other.late_deletions;
        self.follower_reads += other.follower_reads;
    }
}

fn add_counts<K: Copy + Ord>(sums: &mut BTreeMap<K, u64>, counts: &BTreeMap<K, u64>) {
    for (key, count) in counts {
        *sums.entry(*key).or_default() += count;
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hours = self.time.as_secs_f64() / 3_600.0;
        writeln!(
            f,
            "{} histories, {hours:.1} virtual hours, {} steps, {} records, {} leader epochs, {} compactions",
            self.histories, self.steps, self.records, self.epochs, self.compactions
        )?;
        writeln!(
            f,
            "messages lost {}, doubled {}; longest recovery {:?}",
            self.messages_lost, self.messages_duplicated, self.recovery_max
        )?;
        writeln!(f, "quorums: {:?}", self.quorum)?;
        for (fault, (times, hits)) in &self.faults {
            writeln!(f, "{fault:?}: {times}, of these {hits} at a leader with a batch in flight")?;
        }
        for (damage, times) in &self.damages {
            writeln!(f, "{damage:?}: {times}")?;
        }
        for (alteration, times) in &self.alterations {
            writeln!(f, "{alteration:?}: {times}")?;
        }
        if self.transactions.comparisons > 0 {
            writeln!(f, "{}", self.transactions)?;
        }
        if !self.operations.is_empty() {
            writeln!(f, "operations: {:?}\ncompleted moves: {:?}", self.operations, self.moves)?;
            writeln!(
                f,
                "{} brokers removed, {} moved folders deleted after a restart, {} reads from followers",
                self.removals, self.late_deletions, self.follower_reads
            )?;
        }
        Ok(())
    }
}
