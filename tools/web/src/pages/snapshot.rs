//! The state of the cluster as one user may see it, and the verdict on its health.

use std::sync::Arc;

use thalweg_operations::monitor::{Broker, Figures};
use thalweg_operations::values::count;

use super::ui::Tone;

/// The result of the sampler's latest round.
#[derive(Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) figures: Arc<Figures>,
    /// The reason why the latest round has failed. The figures are then those of an earlier round.
    pub(crate) silence: Option<String>,
    /// Explanations why some groups are missing.
    pub(crate) groups_unknown: Vec<String>,
    /// The refusal, if this user may not describe the cluster. The figures then have only topics and groups.
    pub(super) refusal: Option<String>,
    pub(super) problems: Problems,
    /// The number of requests for a sample that had been made when this round began.
    pub(super) requests: u64,
}

/// The problems in the words of `thalweg cluster status`.
#[derive(Clone, Debug, Default)]
pub(super) struct Problems {
    /// Set if the cluster has no majority or no controller.
    pub(super) headline: Option<String>,
    pub(super) leaderless: Vec<String>,
    pub(super) warnings: Vec<String>,
}

impl Snapshot {
    /// The brokers that the cluster still lists.
    pub(super) fn brokers(&self) -> impl Iterator<Item = &Broker> {
        self.figures.brokers.iter().filter(|it| it.state != "gone")
    }

    /// The gravest finding. A cluster is healthy only if every broker has said so.
    pub(super) fn verdict(&self) -> (Tone, String) {
        let Self { figures, problems, .. } = self;
        let have = |number: u32| if number == 1 { "has" } else { "have" };
        let unwell: Vec<_> = self.brokers().filter(|it| it.health.health != "online").collect();
        let full: Vec<_> = self.brokers().filter(|it| it.health.has_full_disk).collect();
        if self.silence.is_some() {
            (Tone::Unknown, "The cluster does not answer".to_owned())
        } else if self.refusal.is_some() {
            (Tone::Unknown, "Your user has no right to see the health of the cluster".to_owned())
        } else if self.brokers().next().is_none() {
            (Tone::Unknown, "Waiting for the brokers".to_owned())
        } else if problems.headline.is_some() {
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
        } else if !problems.warnings.is_empty() {
            let warnings = count(problems.warnings.len(), "warning");
            (Tone::Warn, format!("The cluster works, with {warnings}"))
        } else {
            let activity = self.activity().map(|it| format!(", and {it}")).unwrap_or_default();
            (Tone::Good, format!("The cluster is healthy{activity}"))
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
