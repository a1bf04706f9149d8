//! Keeps the figures that `thalweg top` and the console show, and updates them with the result of
//! each *polling round* of requests to the brokers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_client::admin::{DescribedBroker, DescribedGroup};

use super::diagnosis::Diagnosed;
use super::figures::Figures;
use super::group::MonitoredGroup;
use super::history::SampleHistory;
use super::queue::Queues;
use super::sample::{RoundResult, Sample};
use super::unknown;
use crate::health::Health;
use crate::transactions::Holds;

/// The newest figures. While no broker answers, the last figures stay, and `silence` marks them as
/// old.
#[derive(Debug)]
pub struct Monitor {
    pub figures: Arc<Figures>,
    /// The newest list of problems; `None` until it arrives, and when the figures have shown it to
    /// be outdated.
    pub health: Option<Arc<Health>>,
    /// When the newest figures arrived.
    pub sampled_at: Option<Duration>,
    /// The reason why the last round has failed.
    pub silence: Option<String>,
    /// Explanations why some groups are missing.
    pub groups_unknown: Vec<String>,
    /// Whether the groups are those of an earlier round, because no coordinator has answered.
    pub has_old_groups: bool,
    history: SampleHistory,
    brokers: BTreeMap<i32, DescribedBroker>,
    groups: Vec<DescribedGroup>,
    /// When `groups` arrived.
    groups_at: Duration,
    queues: Queues,
    holds: Holds,
}

impl Monitor {
    /// Rates are computed over `window`, which should be long enough to be steady and short enough
    /// to follow changes.
    pub fn new(window: Duration) -> Self {
        Self {
            figures: Arc::default(),
            health: None,
            sampled_at: None,
            silence: None,
            groups_unknown: Vec::new(),
            has_old_groups: false,
            history: SampleHistory::new(window),
            brokers: BTreeMap::new(),
            groups: Vec::new(),
            groups_at: Duration::ZERO,
            queues: Queues::default(),
            holds: Holds::default(),
        }
    }

    pub fn apply(&mut self, result: RoundResult) {
        match result {
            RoundResult::Sample(sample) => self.take(*sample),
            RoundResult::Health(health) => self.health = Some(health.into()),
            RoundResult::Silence { reason } => {
                self.health = None;
                self.silence = Some(reason);
                self.history.clear();
            }
        }
    }

    /// Leaves the brokers of earlier rounds out of the next figures.
    pub fn forget_brokers(&mut self) {
        self.brokers.clear();
    }

    fn take(&mut self, mut sample: Sample) {
        self.history.add(&sample);
        let brokers = sample.cluster.brokers.iter();
        self.brokers.extend(brokers.map(|broker| (broker.id.get(), broker.clone())));
        self.groups_unknown = match &sample.groups {
            Err(reason) => vec![format!("groups are not known: {reason}")],
            Ok(_) => unknown::lines(std::mem::take(&mut sample.groups_unknown)),
        };
        self.has_old_groups = sample.groups.is_err();
        if let Ok(groups) = &mut sample.groups {
            self.groups = std::mem::take(groups);
            self.groups_at = sample.at;
            self.holds = std::mem::take(&mut sample.holds);
            self.queues = std::mem::take(&mut sample.queues);
        }
        let outdated_for = self.has_old_groups.then(|| sample.at.saturating_sub(self.groups_at));
        let diagnosed = |group| {
            let figures = MonitoredGroup::of(group, &self.queues, &self.holds, &self.history);
            Diagnosed::of(MonitoredGroup { outdated_for, ..figures })
        };
        let groups = self.groups.iter().map(diagnosed).collect();
        self.figures = Arc::new(Figures::of(&sample, groups, &self.brokers, &self.history));
        // The check runs apart from the samples. A passed check is outdated if newer figures show
        // a problem.
        self.health.take_if(|health| health.passes() && self.figures.show_problem());
        self.sampled_at = Some(sample.at);
        self.silence = None;
    }
}
