//! The state of the cluster as one user may see it, and the verdict on its health.

use std::sync::Arc;

use thalweg_operations::health::{Health, ShownProblem};
use thalweg_operations::monitor::{Figures, MonitoredBroker};
use thalweg_operations::values::count;
use thalweg_protocol::TimestampMs;

use super::ui::{self, Tone};

/// The result of the sampler's latest round.
#[derive(Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) figures: Arc<Figures>,
    /// The wall-clock time of the round's points in the charts.
    pub(super) sampled_at_ms: i64,
    /// The reason why the latest round has failed. The figures are then those of an earlier round.
    pub(crate) silence: Option<String>,
    /// The time of the latest round that has succeeded.
    pub(super) answered_at: Option<TimestampMs>,
    /// Explanations why some groups are missing.
    pub(crate) groups_unknown: Vec<String>,
    /// The refusal, if this user may not describe the cluster. The figures then have only topics
    /// and groups.
    pub(super) refusal: Option<String>,
    /// The list of problems, unless it is not known.
    pub(super) health: Option<Arc<Health>>,
    /// The number of requests for a sample that had been made when this round began.
    pub(super) requests: u64,
}

impl Snapshot {
    /// The brokers that the cluster still lists.
    pub(super) fn brokers(&self) -> impl Iterator<Item = &MonitoredBroker> {
        self.figures.brokers.iter().filter(|it| it.state != "gone")
    }

    /// The entries of the list of problems, the problems before the warnings, and causes first.
    pub(super) fn problems(&self) -> impl Iterator<Item = (Tone, &ShownProblem)> {
        let problems = self.health.iter().flat_map(|health| health.causes_first());
        let warnings = self.health.iter().flat_map(|health| &health.warnings);
        problems.map(|it| (Tone::Bad, it)).chain(warnings.map(|it| (Tone::Warn, it)))
    }

    /// The gravest entry about a topic.
    pub(super) fn problem_of(&self, topic: &str) -> Option<(Tone, &ShownProblem)> {
        self.problems().find(|(_, problem)| problem.afflicts(topic))
    }

    /// The gravest finding. The figures are newer than the list of problems, but only an empty list
    /// makes a cluster healthy.
    pub(super) fn verdict(&self) -> (Tone, String) {
        let figures = &self.figures;
        let have = |number: u32| if number == 1 { "has" } else { "have" };
        let unwell: Vec<_> = self.brokers().filter(|it| it.health.health != "online").collect();
        let full: Vec<_> = self.brokers().filter(|it| it.health.has_full_disk).collect();
        if self.silence.is_some() {
            (Tone::Unknown, "The cluster does not answer".to_owned())
        } else if self.refusal.is_some() {
            (Tone::Unknown, "Your user has no right to see the health of the cluster".to_owned())
        } else if self.brokers().next().is_none() {
            (Tone::Unknown, "Waiting for the brokers".to_owned())
        } else if self.health.as_ref().is_some_and(|health| health.headline.is_some()) {
            (Tone::Bad, "The cluster has no working controller".to_owned())
        } else if let number @ 1.. = figures.partitions_leaderless {
            (Tone::Bad, format!("{} {} no leader", count(number, "partition"), have(number)))
        } else if let [broker] = full[..] {
            (Tone::Bad, format!("The disk of broker {} is full", broker.broker))
        } else if !full.is_empty() {
            (Tone::Bad, format!("The disks of {} brokers are full", full.len()))
        } else if let [broker] = unwell[..] {
            let id = broker.broker;
            let sentence = match broker.health.health {
                "silent" => format!("Broker {id} does not answer"),
                state => format!("Broker {id} is {state}"),
            };
            (Tone::Warn, sentence)
        } else if !unwell.is_empty() {
            let all = self.brokers().count();
            (Tone::Warn, format!("{} of {all} brokers need attention", unwell.len()))
        } else if let number @ 1.. = figures.partitions_under_replicated {
            let partitions = count(number, "partition");
            (Tone::Warn, format!("{partitions} {} replicas that are not in sync", have(number)))
        } else {
            self.health.as_ref().map_or_else(
                || (Tone::Unknown, "Checking the cluster".to_owned()),
                |health| self.verdict_of(health),
            )
        }
    }

    fn verdict_of(&self, health: &Health) -> (Tone, String) {
        let verdict = ui::capitalised(&health.verdict());
        match (self.problems().next(), self.activity()) {
            (Some((tone, _)), _) => (tone, verdict),
            (None, Some(activity)) => (Tone::Good, format!("{verdict}, and {activity}")),
            (None, None) => (Tone::Good, verdict),
        }
    }

    /// The drains or moves that are under way, as a part of a sentence.
    pub(super) fn activity(&self) -> Option<String> {
        let moves = self.figures.moves.as_ref()?;
        let draining = moves.drains.iter().filter(|drain| drain.replicas > 0);
        match (&draining.map(|drain| drain.broker).collect::<Vec<_>>()[..], moves.moves.len()) {
            ([], 0) => None,
            ([], 1) => Some("1 partition is moving".to_owned()),
            ([], number) => Some(format!("{} are moving", count(number, "partition"))),
            ([broker], _) => Some(format!("broker {broker} is draining")),
            (brokers, _) => Some(format!("{} brokers are draining", brokers.len())),
        }
    }
}
