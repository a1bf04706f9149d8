//! Runs the balancer's rules in their order, whenever something has changed on which they depend.
//! `mod.rs` lists the rules by number.
//!
//! A run visits all partitions, so most rounds skip it. It is due after a change of the *roster*
//! (the states of the brokers), after an urgent change of the image, or at a deadline. An idle
//! balancer *defers* other changes, so that one run covers many.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::{BrokerId, TopicPartition};
use thalweg_runtime::Monotonic;

use super::elections::Elections;
use super::layout::{Decisions, Layout};
use super::measurements::Measurements;
use super::oversight::Oversight;
use super::progress::ProgressSamples;
use super::repairs::{self, Rebuilds};
use super::report::{BalanceReport, saturated};
use super::roster::{Roster, Timers};
use super::urgency::{Urgency, deferral};
use super::{leaders, relief, spreading};
use crate::controller::{MoveOrder, Rules};
use crate::metadata::cluster_settings::Balance;
use crate::metadata::image::Image;
use crate::request::ControllerRequest;
use crate::usage::{BrokerFullness, BrokerUsage};

/// The time after which requests that have not changed the image are planned again.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The time after which a decision that depends on free space is reviewed.
const SPACE_REVIEWED_AFTER: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BalancerOptions {
    /// The time for which nothing is evened out after a broker has joined or returned. It can be
    /// short: only a few copies run at a time, so little is wasted if more brokers follow.
    pub settle: Duration,
    /// The time for which the target of a move may be unable to copy before the balancer cancels
    /// its move, if `heal_after_ms` is not shorter.
    pub stall_timeout: Duration,
    /// The age from which a usage report is ignored.
    pub report_age_max: Duration,
    /// The interval in which preferred leaders get their partitions back, unless there is a cause
    /// to do it earlier.
    pub election_interval: Duration,
}

impl Default for BalancerOptions {
    fn default() -> Self {
        Self {
            settle: Duration::from_secs(5),
            stall_timeout: Duration::from_mins(1),
            report_age_max: Duration::from_mins(1),
            election_interval: Duration::from_mins(5),
        }
    }
}

/// The balancer of one term of a controller.
#[derive(Debug)]
pub struct Balancer {
    rules: Rules,
    options: BalancerOptions,
    measurements: Measurements,
    timers: Timers,
    roster: Roster,
    oversight: Oversight,
    elections: Elections,
    progress: ProgressSamples,
    /// The last image whose changes the rules have seen or deferred. `None` makes a run due.
    planned: Option<Image>,
    /// The time at which the rules run for the changes that were deferred.
    deferred_until: Option<Monotonic>,
    /// The time at which the rules run again although image and roster are the same.
    review_at: Option<Monotonic>,
    report: BalanceReport,
    is_report_stale: bool,
}

impl Balancer {
    pub fn new(rules: Rules, options: BalancerOptions) -> Self {
        Self {
            rules,
            options,
            measurements: Measurements::default(),
            timers: Timers::default(),
            roster: Roster::default(),
            oversight: Oversight::default(),
            elections: Elections::default(),
            progress: ProgressSamples::default(),
            planned: None,
            deferred_until: None,
            review_at: None,
            report: BalanceReport::default(),
            is_report_stale: false,
        }
    }

    pub fn reported(&mut self, usage: BrokerUsage, now: Monotonic) {
        self.measurements.insert(usage, now);
        self.is_report_stale = true;
    }

    /// The state after the last round.
    pub const fn report(&self) -> &BalanceReport {
        &self.report
    }

    /// How full the brokers are, for [`Rules::fullness`].
    pub fn fullness(&self, image: &Image) -> BTreeMap<BrokerId, BrokerFullness> {
        self.measurements.compare(image)
    }

    /// Whether the report lacks changes that a later round will look at.
    pub(crate) const fn has_deferred(&self) -> bool {
        self.deferred_until.is_some()
    }

    /// Has the next round look at the deferred changes.
    pub(crate) fn end_deferral(&mut self) {
        if self.has_deferred() {
            self.planned = None;
        }
    }

    /// Whether a round would look at partitions. Otherwise it takes time only for each broker.
    pub fn has_work(&mut self, image: &Image, now: Monotonic) -> bool {
        self.observe(image, now) || self.is_report_stale && !self.progress.is_empty()
    }

    /// The requests to submit, in this order. Call this with each new image, and at least once a
    /// second.
    pub fn round(&mut self, image: &Image, now: Monotonic) -> Vec<ControllerRequest> {
        let requests = if self.observe(image, now) { self.plan(image, now) } else { Vec::new() };
        if std::mem::take(&mut self.is_report_stale) {
            self.progress.describe(image, &self.measurements, &mut self.report);
            self.report.log_bytes = self.measurements.log_bytes();
        }
        requests
    }

    /// Advances the timers, which also run while the balancer is off. Returns whether the rules
    /// have to run.
    fn observe(&mut self, image: &Image, now: Monotonic) -> bool {
        self.measurements.expire(image, now, self.options.report_age_max);
        self.timers.observe(image, &self.measurements, now);
        let roster = Roster::new(image, &self.measurements, &self.timers, now, self.options.settle);
        if roster != self.roster {
            self.roster = roster;
            self.planned = None;
            self.elections.make_due();
        }
        let may_elect = image.settings().balance() != Balance::Off;
        if may_elect && self.elections.tick(image, now, self.options.election_interval) {
            self.planned = None;
        }
        self.follow(image, now);
        let mut deadlines = self.review_at.into_iter().chain(self.deferred_until);
        self.planned.is_none() || deadlines.any(|deadline| now >= deadline)
    }

    /// Clears `planned` if the image has a change that cannot wait.
    fn follow(&mut self, image: &Image, now: Monotonic) {
        let outdated = self.planned.take_if(|planned| planned.changed() != image.changed());
        let Some(old) = outdated.filter(|_| self.is_idle()) else { return };
        match Urgency::between(&old, image) {
            Urgency::Immediate => return,
            Urgency::Deferrable => {
                self.deferred_until.get_or_insert(now.plus(deferral(image)));
            }
            Urgency::Irrelevant => {}
        }
        self.planned = Some(image.clone());
    }

    /// Whether the last run of the rules has left no work that waits for a change.
    fn is_idle(&self) -> bool {
        self.review_at.is_none()
            && self.report.queued == 0
            && !self.report.blocked_moves.iter().any(|blocked_move| blocked_move.is_urgent)
    }

    fn plan(&mut self, image: &Image, now: Monotonic) -> Vec<ControllerRequest> {
        let balance = image.settings().balance();
        let stall_timeout = self.options.stall_timeout.min(image.settings().heal_after());
        let mut layout = Layout::new(image, &self.roster, &self.measurements);
        self.report.pause = self.roster.pause(&layout.replicas).filter(|_| balance == Balance::On);
        let may_even_out = balance == Balance::On && self.report.pause.is_none();

        let finished = self.oversight.review(&mut layout, now, stall_timeout);
        let rebuilds = repairs::repair(&mut layout, &self.rules);
        if balance != Balance::Off {
            spread_replicas(&mut layout, may_even_out, self.options.settle);
        }
        let may_elect = balance != Balance::Off;
        let elected = if may_elect { self.elections.choose(&mut layout, now) } else { Vec::new() };
        // Leaders come last, because each copy changes their counts again.
        if may_even_out && !has_own_moves(&layout) {
            if !self.elections.are_allowed(now) {
                layout.decisions.queued += 1;
            } else if leaders::even_out_leaders(&mut layout) {
                self.elections.hold(now);
            }
        }

        self.progress.follow(layout.moving.iter().map(|entry| entry.topic_partition()));
        self.report.replica_skew = saturated(layout.replicas.skew(&self.roster.sharers));
        self.report.leader_skew =
            saturated(layout.leaders.skew(&leaders::leading_brokers(&layout)));
        let Decisions { orders, queued, blockers } = layout.decisions;
        self.report.queued = saturated(queued.max(orders.len() + rebuilds.len()));
        self.report.blocked_moves = blockers.describe(image, layout.capacity.marks);
        self.anticipate_ends(image, &finished, now);

        let requests = requests(finished, orders, rebuilds, elected);
        let awaits_timer = !self.elections.are_allowed(now) || self.oversight.is_waiting();
        let review_after = if !requests.is_empty() || awaits_timer {
            Some(RETRY_AFTER)
        } else {
            let is_relieving = balance != Balance::Off && self.roster.needs_relief();
            (is_relieving || blockers.depend_on_space()).then_some(SPACE_REVIEWED_AFTER)
        };
        self.review_at = review_after.map(|after| now.plus(after));
        self.planned = Some(image.clone());
        self.deferred_until = None;
        self.is_report_stale = true;
        requests
    }

    fn anticipate_ends(&mut self, image: &Image, finished: &[TopicPartition], now: Monotonic) {
        for topic_partition in finished {
            if let Some(partition) = image.partition(*topic_partition) {
                self.measurements.anticipate_end(*topic_partition, partition, now);
            }
        }
    }
}

/// Runs rules 4 to 7. Rules 4 and 6 wait for earlier rules whose moves are queued, because those
/// change the counts, and rule 7 until all other moves have ended. Rule 5 never pauses: a disk that
/// has filled up is itself a cause of pauses.
fn spread_replicas(layout: &mut Layout<'_>, may_even_out: bool, settle: Duration) {
    if may_even_out && layout.decisions.queued == 0 {
        spreading::spread_over_racks(layout);
    }
    relief::relieve_disks(layout, settle);
    if may_even_out && layout.decisions.queued == 0 {
        spreading::even_out_replicas(layout);
    }
    if may_even_out && layout.decisions.queued == 0 && !has_own_moves(layout) {
        spreading::even_out_bytes(layout, settle);
    }
}

/// Whether the balancer has ordered something in this round, or one of its moves is under way.
fn has_own_moves(layout: &Layout<'_>) -> bool {
    let mut moves = layout.moving.iter().filter_map(|entry| entry.partition.moving.as_ref());
    !layout.decisions.orders.is_empty() || moves.any(|moving| !moving.reason.is_manual())
}

fn requests(
    finished: Vec<TopicPartition>,
    orders: Vec<MoveOrder>,
    rebuilds: Rebuilds,
    elected: Vec<TopicPartition>,
) -> Vec<ControllerRequest> {
    let mut requests = Vec::new();
    if !finished.is_empty() {
        requests.push(ControllerRequest::FinishMoves { partitions: finished });
    }
    if !orders.is_empty() {
        requests.push(ControllerRequest::MoveReplicas { orders, validate_only: false });
    }
    for (broker, partitions) in rebuilds {
        requests.push(ControllerRequest::RebuildInPlace { broker, partitions });
    }
    if !elected.is_empty() {
        let leader = BrokerId::NONE;
        requests.push(ControllerRequest::Elect { partitions: elected, leader, unclean: false });
    }
    requests
}
