//! Names the topics that are stopped, and those that break a rule.

use std::collections::BTreeMap;

use thalweg_config::{RuleDemand, TopicRule};
use thalweg_problems::{Problem, ProblemKind};
use thalweg_protocol::text::shell_word;

use crate::controller::breaches;
use crate::metadata::image::{Image, Topic};
use crate::metadata::space_stop::StopCause;
use crate::space::{StopInForce, StopsInForce};

/// The number of topics that a message names. It counts the others.
const NAMED_MAX: usize = 3;

/// The topics of one flood or limit, with one of the stops that hold them.
struct StoppedTopics<'a> {
    in_force: &'a StopInForce,
    names: Vec<&'a str>,
}

/// One problem for each flood and each limit, however many disks have its stop.
pub(super) fn stopped_topics(image: &Image, shows: impl Fn(&str) -> bool) -> Vec<Problem> {
    let stops = StopsInForce::of(image);
    if stops.is_empty() {
        return Vec::new();
    }
    let mut by_cause = BTreeMap::new();
    for topic in image.live_topics() {
        let Some(in_force) = stops.holding_any(topic) else { continue };
        let cause = match &in_force.stop.cause {
            StopCause::Limit { name, .. } => (None, name.as_str()),
            StopCause::Flood { topic, .. } => (Some(*topic), ""),
            // The broker of a full disk has its own entry.
            StopCause::Full => continue,
        };
        let stopped = StoppedTopics { in_force, names: Vec::new() };
        by_cause.entry(cause).or_insert(stopped).names.push(topic.name.as_str());
    }
    by_cause.into_values().map(|stopped| stopped.problem(image, &shows)).collect()
}

impl StoppedTopics<'_> {
    fn problem(&self, image: &Image, shows: impl Fn(&str) -> bool) -> Problem {
        let StopInForce { broker, stop, .. } = self.in_force;
        let shown: Vec<&str> = self.names.iter().copied().filter(|name| shows(name)).collect();
        let mut reason = stop.reason(*broker);
        let mut remedy = self.in_force.remedy(&shows);
        match (&stop.cause, shown.as_slice()) {
            // The name of a limit could reveal a topic.
            (StopCause::Limit { .. }, []) => {
                "a limit of bytes is reached".clone_into(&mut reason);
                ProblemKind::TopicStopped.remedy().clone_into(&mut remedy);
            }
            (StopCause::Flood { .. }, [topic]) => {
                let topic = shell_word(topic);
                remedy =
                    format!("`thalweg client list --topic {topic}` names its producers; {remedy}");
            }
            _ => {}
        }
        let protected = stop.topics.iter().flat_map(|topics| &topics.protected);
        let mut protected: Vec<&str> =
            protected.filter_map(|id| Some(image.live_topic(*id)?.name.as_str())).collect();
        let count = protected.len();
        if count > 0 {
            protected.retain(|name| shows(name));
            reason = format!("{reason}; the stop protects {}", listed(&protected, count));
        }
        let verb = if self.names.len() == 1 { "takes" } else { "take" };
        let message = format!("{} {verb} no records: {reason}", listed(&shown, self.names.len()));
        let problem = Problem::new(ProblemKind::TopicStopped, message).with_remedy(remedy);
        problem.with_topics(shown.into_iter().map(str::to_owned))
    }
}

/// One warning for each rule that is broken by a topic which the user may see.
pub(super) fn broken_rules(image: &Image, shows: impl Fn(&str) -> bool) -> Vec<Problem> {
    let of_controller = image.settings().defaults(image.controller());
    let defaults = image.settings().applied_defaults(&of_controller).topics();
    let warning = |rule: &TopicRule| {
        let topics = image.topics.matching(&rule.pattern).map(|topic| &**topic);
        let mut topics: Vec<&Topic> =
            topics.filter(|topic| topic.is_user_topic() && shows(topic.name.as_str())).collect();
        // The topics break a limit of partitions only together.
        if !matches!(rule.demand, RuleDemand::PartitionsMax(_)) {
            topics.retain(|topic| !breaches(image, topic, rule, &defaults).is_empty());
        }
        let breach = breaches(image, topics.first()?, rule, &defaults).into_iter().next()?;
        let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
        let (verb, example) = match (names.len(), rule.demand) {
            (1, _) => ("breaks", ""),
            (_, RuleDemand::PartitionsMax(_)) => ("break", ""),
            _ => ("break", " the first"),
        };
        let list = listed(&names, names.len());
        let message = format!("{list} {verb} the rule {rule},{example} with {}", breach.found);
        let topic = if let [only] = names.as_slice() { only } else { "TOPIC" };
        let problem = Problem::new(ProblemKind::RuleBroken, message)
            .with_remedy(remedy(breach.demand, topic));
        Some(problem.with_topics(names.into_iter().map(str::to_owned)))
    };
    image.settings().topic_rules().values().filter_map(warning).collect()
}

fn remedy(demand: RuleDemand, topic: &str) -> String {
    let option = match demand {
        RuleDemand::ReplicasMin(min) => format!("--replication-factor {min}"),
        RuleDemand::Setting(bound) => format!("--config {}={}", bound.key, bound.show(bound.value)),
        RuleDemand::PartitionsMax(_) | RuleDemand::Space(_) => {
            return "delete topics, or raise the rule with `thalweg cluster set`".to_owned();
        }
    };
    format!(
        "run `thalweg topic alter {topic} {option}`, or change the rule with `thalweg cluster set`"
    )
}

/// The first of the `shown` names, and the number of the others among `count` topics.
fn listed(shown: &[&str], count: usize) -> String {
    let named = &shown[..shown.len().min(NAMED_MAX)];
    match (named.len(), count - named.len()) {
        (0, 1) => "a topic".to_owned(),
        (0, _) => format!("{count} topics"),
        (_, 0) => named.join(", "),
        (_, others) => format!("{} and {others} more", named.join(", ")),
    }
}
