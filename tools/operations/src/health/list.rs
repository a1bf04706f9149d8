//! The list of problems, and the verdict that follows from it.

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::BrokerId;
use thalweg_problems::{Problem, ProblemKind};

use crate::values;

/// All that is wrong with a cluster.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Health {
    /// The reasons why `thalweg cluster check` fails.
    pub problems: Vec<ShownProblem>,
    /// Problems that do not fail the check.
    pub warnings: Vec<ShownProblem>,
    /// Says that the states of brokers and partitions are old, because no controller can change
    /// them.
    #[serde(skip)]
    pub headline: Option<String>,
    /// Says that the cluster survives the loss of any one rack. Otherwise a warning says why not.
    #[serde(skip)]
    pub rack_survival: Option<String>,
}

/// Something that an operator should solve or know of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ShownProblem {
    /// The kind, such as `broker-down`. Later releases may add kinds.
    pub code: String,
    pub message: String,
    pub remedy: String,
    /// The broker that has the problem, unless it concerns several.
    pub broker: Option<i32>,
    /// Up to 1,000 of the affected topics that the user may describe.
    pub topics: Vec<String>,
}

impl Health {
    /// Whether the check passes. There may be warnings.
    pub const fn passes(&self) -> bool {
        self.problems.is_empty()
    }

    pub const fn is_healthy(&self) -> bool {
        self.problems.is_empty() && self.warnings.is_empty()
    }

    /// The verdict as a sentence, without a capital or a full stop.
    pub fn verdict(&self) -> String {
        if self.is_healthy() {
            "the cluster is healthy".to_owned()
        } else if self.passes() {
            format!("the cluster works, with {}", values::count(self.warnings.len(), "warning"))
        } else {
            "the cluster is not healthy".to_owned()
        }
    }

    /// The problems for people: missing brokers first, and last those that other problems cause.
    pub fn causes_first(&self) -> Vec<&ShownProblem> {
        let mut problems: Vec<_> = self.problems.iter().collect();
        problems.sort_by_key(|problem| (!problem.is_missing_broker(), problem.is_effect()));
        problems
    }

    /// The text of each problem and then of each warning, with the remedy on a second line.
    pub fn texts(&self) -> impl Iterator<Item = String> {
        let problems = self.causes_first().into_iter().map(|problem| format!("problem: {problem}"));
        problems.chain(self.warnings.iter().map(|warning| format!("warning: {warning}")))
    }

    /// The messages of all warnings of one kind.
    pub fn messages(&self, kind: ProblemKind) -> Vec<String> {
        let of_kind = self.warnings.iter().filter(|warning| warning.is(kind));
        of_kind.map(|warning| warning.message.clone()).collect()
    }
}

impl FromIterator<Problem> for Health {
    fn from_iter<T: IntoIterator<Item = Problem>>(problems: T) -> Self {
        let mut health = Self::default();
        for problem in problems {
            let list = if problem.is_warning { &mut health.warnings } else { &mut health.problems };
            list.push(problem.into());
        }
        health
    }
}

impl ShownProblem {
    pub fn is(&self, kind: ProblemKind) -> bool {
        self.code == kind.code()
    }

    /// Whether the problem is a state of partitions, whose cause lies in a broker or a disk.
    fn is_effect(&self) -> bool {
        use ProblemKind::{
            BelowMinIsr, NoLeader, RegistryNotLoaded, ShardNotLoaded, UnderReplicated,
        };
        let effects = [NoLeader, BelowMinIsr, UnderReplicated, ShardNotLoaded, RegistryNotLoaded];
        effects.into_iter().any(|kind| self.is(kind))
    }

    /// Whether copies or voters are missing, while clients notice nothing.
    pub fn is_lost_redundancy(&self) -> bool {
        self.is(ProblemKind::UnderReplicated) || self.is(ProblemKind::VotersMissing)
    }

    pub fn is_missing_broker(&self) -> bool {
        self.is(ProblemKind::BrokerDown)
            || self.is(ProblemKind::BrokerSilent)
            || self.is(ProblemKind::BrokerStopping)
    }

    /// Whether something is wrong with the topic now. A topic that only has few replicas works as
    /// it should.
    pub fn afflicts(&self, topic: &str) -> bool {
        let is_advice = self.is(ProblemKind::SingleReplica)
            || self.is(ProblemKind::MissingReplicas)
            || self.is(ProblemKind::RackNotSpared)
            || self.is(ProblemKind::RuleBroken);
        !is_advice && self.topics.iter().any(|name| name == topic)
    }
}

impl From<Problem> for ShownProblem {
    fn from(Problem { code, broker, message, remedy, topics, .. }: Problem) -> Self {
        Self { code, message, remedy, broker: broker.map(BrokerId::get), topics }
    }
}

impl fmt::Display for ShownProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n  hint: {}", self.message, self.remedy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_disk_comes_before_its_effects() {
        let kinds = [ProblemKind::NoLeader, ProblemKind::DirectoryOffline];
        let health = Health::from_iter(kinds.map(|kind| Problem::new(kind, "")));
        assert!(health.causes_first()[0].is(ProblemKind::DirectoryOffline));
    }

    #[test]
    fn missing_broker_is_printed_before_its_effects() {
        let health = Health::from_iter([
            Problem::new(ProblemKind::NoLeader, "no leader"),
            Problem::new(ProblemKind::UnderReplicated, "under-replicated"),
            Problem::new(ProblemKind::BrokerDown, "broker 2 is down"),
        ]);
        let texts: Vec<_> = health.texts().collect();
        let printed: Vec<_> = texts.iter().filter_map(|text| text.lines().next()).collect();
        let expected =
            ["problem: broker 2 is down", "problem: no leader", "problem: under-replicated"];
        assert_eq!(printed, expected);
        assert!(health.problems[2].is(ProblemKind::BrokerDown), "JSON keeps its order");
    }
}
