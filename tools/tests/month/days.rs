//! The events of a day, with the checks of its night. The events happen at noon.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use thalweg_test::history::Journal;

use super::alarms::Alarms;
use super::ballast;
use super::calendar::{Calendar, HOUR};
use super::changelog::Changelog;
use super::fleet::Fleet;
use super::flood::{FLOOD, logged_stops};
use super::retention::Retention;
use super::topics::{PLAIN, TOPICS, identify, stored_in};
use super::traffic::Traffic;
use super::violations::{CheckOutcome, Violations};
use crate::load::{GROUP, JOBS};

/// The fields are dropped in this order: clients, brokers, and the folder.
pub struct Month {
    pub traffic: Traffic,
    pub fleet: Fleet,
    pub calendar: Arc<Calendar>,
    pub random: Rng,
    /// The day on which the group has left the topic of the jobs.
    pub jobs_left: Option<u32>,
    changelog: Changelog,
    journal: Journal,
    pub retention: Retention,
    /// The alarms of the fault that exists.
    fault: Option<Alarms>,
    /// The stops of other topics than the flood that were reported already.
    wrong_stops: BTreeSet<String>,
    violations: Violations,
}

/// The steps of which events consist.
impl Month {
    pub fn begin(name: &str, brokers: usize, tick: Duration, random: Rng) -> Self {
        let mut violations = Violations::new(name);
        let journal = Journal::start(&TOPICS).identify_with(identify);
        let calendar = Arc::new(Calendar::new(violations.folder(), &journal));
        let mut fleet = Fleet::form(violations.folder(), brokers, tick, &calendar);
        violations.await_none("the new cluster", || Alarms::default().compare_check(&fleet));
        ballast::create(&mut fleet);
        let changelog = Changelog::create(&fleet);
        let traffic = Traffic::start(&fleet.addresses(), tick, &journal, &calendar);
        let retention = Retention::new();
        Self {
            traffic,
            fleet,
            calendar,
            random,
            jobs_left: None,
            changelog,
            journal,
            retention,
            fault: None,
            wrong_stops: BTreeSet::new(),
            violations,
        }
    }

    /// The number of nights so far.
    pub const fn day(&self) -> u32 {
        self.violations.day
    }

    pub fn announce(&mut self, event: &'static str) {
        self.check_log();
        self.violations.event = event;
        self.violations.note("begins");
    }

    pub fn any_broker(&mut self) -> usize {
        let id = self.random.choice(self.fleet.ids()).unwrap();
        self.violations.note(&format!("chose broker {id}"));
        id
    }

    /// Lets 24 hours pass, from noon to noon. The producers rest in the evening.
    pub fn pass_day(&mut self) {
        let afternoon = self.random.u32(4..=8);
        self.pass_hours(afternoon);
        self.traffic.await_records();
        let was_producing = self.drain();
        let is_ordinary = was_producing && self.fault.is_none();
        if is_ordinary {
            self.rewrite_changelog();
        }
        self.pass_hours(12 - afternoon);
        self.violations.day += 1;
        self.check_night();
        if is_ordinary {
            self.rewrite_changelog();
        }
        if was_producing {
            self.traffic.start_producers();
        }
        let dawn = self.random.u32(4..=8);
        self.pass_hours(dawn);
        self.pass_hours(12 - dawn);
    }

    fn rewrite_changelog(&mut self) {
        self.violations
            .await_none("the changelog", || self.changelog.crowded_replicas(&self.fleet));
        self.changelog.rewrite(&self.fleet);
    }

    /// Stops the producers, and waits for the consumers. Returns whether producers were running.
    fn drain(&mut self) -> bool {
        let was_producing = self.traffic.stop_producers();
        self.violations.await_none("the consumers", || self.traffic.backlogs());
        was_producing
    }

    fn pass_hours(&self, hours: u32) {
        self.traffic.await_records();
        self.calendar.skip(hours * HOUR);
    }

    /// Call this before a fault. From now on its alarms are required, and brokers may warn.
    pub fn begin_fault(&mut self, alarms: Alarms) {
        self.check_log();
        self.fault = Some(alarms);
    }

    /// Call this after the remedy. Waits for the recovery, after which brokers must not warn.
    pub fn end_fault(&mut self) {
        self.fault = None;
        self.settle();
        // The fault may have left locks, whose expiry is a warning.
        if self.drain() {
            self.traffic.start_producers();
        }
        self.fleet.take_warnings();
    }

    /// Waits until `cluster check` names exactly the fault that exists, and records are written.
    pub fn settle(&mut self) {
        let alarms = self.fault.unwrap_or_default();
        self.violations.await_none("the cluster", || alarms.compare_check(&self.fleet));
        self.traffic.await_records();
    }

    /// Call this when replicas have copied old records.
    pub fn note_copies(&mut self) {
        self.retention.copies.push(self.calendar.now());
    }

    /// Changes `retention.ms` of the plain topic.
    pub fn set_retention(&mut self, retention: Duration) {
        let ms = retention.as_millis();
        self.fleet.run(&format!("topic alter {PLAIN} --config retention.ms={ms} --yes")).good();
        self.update_retention();
        self.retention.of_plain_topic = retention;
    }

    /// Runs a command, which must leave a further line about `subject` in the log of a broker.
    pub fn run_logged(&mut self, command: &str, subject: &str) {
        let mentions = || -> usize {
            self.fleet.machines().map(|(_, machine)| machine.log().matches(subject).count()).sum()
        };
        let before = mentions();
        self.fleet.run(command).good();
        self.violations.await_none("the log of changes", || {
            if mentions() > before {
                Vec::new()
            } else {
                vec![format!("`{command}` is not logged")]
            }
        });
    }

    pub fn await_empty_trash(&mut self) {
        self.violations.await_none("the trash", || {
            let listed = self.fleet.run("trash list").good().stdout;
            listed.lines().skip(1).map(|topic| format!("the trash still has {topic}")).collect()
        });
    }

    /// Waits until `check` finds nothing.
    pub fn await_none(&mut self, subject: &str, check: impl Fn(&Fleet) -> Vec<String>) {
        self.violations.await_none(subject, || check(&self.fleet));
    }

    pub fn summary(&self) -> String {
        let counts = TOPICS.map(|topic| self.retention.counts(topic));
        format!(
            "{:?} after {} days in {} s; {} records had to exist, and {} to be gone",
            self.violations.verdict(),
            self.day(),
            self.journal.now().as_secs(),
            counts.iter().map(|[kept, _]| kept).sum::<usize>(),
            counts.iter().map(|[_, overdue]| overdue).sum::<usize>(),
        )
    }

    pub fn end(mut self) -> CheckOutcome {
        self.violations.add(CheckOutcome::Failed, &ballast::differences(&self.fleet));
        for topic in TOPICS {
            let [_, overdue] = self.retention.counts(topic);
            assert!(overdue > 0, "vacuous: no record of {topic} had to go");
        }
        self.violations.verdict()
    }
}

/// The checks of a night.
impl Month {
    fn check_night(&mut self) {
        self.update_retention();
        self.check_disks();
        self.check_readers();
        self.check_former_offsets();
        self.settle();
        let alarms = self.fault.unwrap_or_default();
        self.violations.await_none("the alerts", || alarms.compare_alerts(&self.fleet));
        self.check_stops();
        self.check_log();
    }

    fn update_retention(&mut self) {
        self.journal.judge(|history| self.retention.update(history, &self.calendar));
    }

    fn check_disks(&mut self) {
        // With up to three brokers, each broker has every partition.
        let has_all_partitions = self.fleet.ids().len() <= 3;
        self.violations.await_none("the disks", || {
            let mut violations = Vec::new();
            for (id, machine) in self.fleet.machines().filter(|(_, it)| it.broker.is_some()) {
                let holder = format!("the disk of broker {id}");
                let stored = machine.disks().flat_map(|disk| stored_in(&disk.path)).collect();
                violations.extend(self.retention.lingering(&holder, &stored));
                if has_all_partitions {
                    violations.extend(self.retention.missing(&holder, &stored));
                }
            }
            violations
        });
    }

    fn check_readers(&mut self) {
        let read = self.traffic.read_all();
        self.violations.add(CheckOutcome::Failed, &self.retention.missing("a reader", &read));
        self.violations.add(CheckOutcome::Failed, &self.retention.lingering("a reader", &read));
        self.violations
            .add(CheckOutcome::Failed, self.changelog.difference(&self.fleet).as_slice());
        // The worker may not have noted its last jobs yet. No other anomaly ever disappears.
        self.violations.await_none("the history", || self.traffic.anomalies());
    }

    /// The offsets of a topic stay after the group has left it.
    fn check_former_offsets(&mut self) {
        let Some(nights) = self.jobs_left.map(|day| self.day() - day) else { return };
        self.violations.await_none("the former offsets", || {
            match self.traffic.committed(GROUP, JOBS) {
                Ok(1..) => Vec::new(),
                sum => {
                    vec![format!("{nights} nights after the change, the offsets are {sum:?}")]
                }
            }
        });
    }

    fn check_stops(&mut self) {
        let mut stops = logged_stops(&self.fleet);
        stops.retain(|line| !line.contains(FLOOD) && self.wrong_stops.insert(line.clone()));
        self.violations.add(CheckOutcome::Failed, &stops);
    }

    fn check_log(&mut self) {
        let warnings = self.fleet.take_warnings();
        if self.fault.is_none() {
            self.violations.add(CheckOutcome::OnlyWarnings, &warnings);
        }
    }
}
