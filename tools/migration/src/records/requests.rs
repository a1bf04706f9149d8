//! Collects the requests of planners, joins those for the same broker, and sends them.
//!
//! Each request runs in a task that ends with a [`CopierEvent`]. Fetches wait in a lane of their
//! leader. A partition begins in the busy lane, moves to the idle lane after 5 s without records,
//! and returns with its next records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_client::admin::MirrorAppend;
use thalweg_operations::migration::MigrationState;
use thalweg_protocol::{BrokerId, TimestampMs};
use tokio::sync::{Mutex, Semaphore};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::lanes::{EndedFetch, LaneKey, Lanes, WaitingFetch};
use super::target::{self, Gap, MirrorAppendOutcome, Single};
use crate::context::Context;
use crate::mirrors::{Head, MirrorPartition, Mirrors, PlannerSlot};
use crate::plan::{FetchId, SourceAnswer, SourceRequest, TargetRequest};
use crate::source::{FetchPosition, Fetcher, Source, SourceError};

/// A partition is idle after this time without records.
const IDLE_MS: i64 = 5_000;
/// The most reads and deletions in flight.
const SINGLES_MAX: usize = 16;

pub(super) enum CopierEvent {
    /// It is time to poll all planners.
    Tick,
    Fetched(Box<EndedFetch>),
    /// The lane may use its connection again.
    PauseEnded(LaneKey, Box<Fetcher>),
    /// The source has answered lookups of log starts and high watermarks.
    Bounds(Vec<SourceReply>),
    /// The target has answered appends, a read or a deletion.
    Target(Vec<(PlannerSlot, MirrorAppendOutcome)>),
}

/// The source's answer to one request of one planner.
pub(super) struct SourceReply {
    pub(super) slot: PlannerSlot,
    pub(super) id: FetchId,
    pub(super) answer: Result<SourceAnswer, SourceError>,
}

/// A planner's request for the source's log start and high watermark.
struct Lookup {
    slot: PlannerSlot,
    id: FetchId,
    topic: String,
}

/// Appends share a request only if they wait for the same things.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct AppendKey {
    /// A broker that hangs delays only its own appends.
    leader: BrokerId,
    /// An append that passes a gap waits until the state topic has that gap.
    has_gap: bool,
}

pub(super) struct CopierRequests {
    context: Arc<Context>,
    pub(super) lanes: Lanes,
    /// The requests in flight, and the pauses of lanes.
    pub(super) tasks: JoinSet<CopierEvent>,
    /// Bounds the reads and deletions in flight.
    turns: Arc<Semaphore>,
    /// The unsent appends.
    appends: BTreeMap<AppendKey, Vec<(PlannerSlot, MirrorAppend)>>,
    /// The gaps that those appends pass.
    gaps: BTreeMap<AppendKey, Vec<Gap>>,
    /// The stored gaps, kept so that each further gap reads only the changes.
    state: Arc<Mutex<MigrationState>>,
    lookups: Vec<Lookup>,
}

impl CopierRequests {
    pub(super) fn new(context: Arc<Context>) -> Self {
        Self {
            lanes: Lanes::new(context.source.clone(), context.options.scope.rate()),
            tasks: JoinSet::new(),
            turns: Arc::new(Semaphore::new(SINGLES_MAX)),
            appends: BTreeMap::new(),
            gaps: BTreeMap::new(),
            state: Arc::default(),
            lookups: Vec::new(),
            context,
        }
    }

    pub(super) fn poll_all(&mut self, mirrors: &mut Mirrors, now: TimestampMs) {
        for mirror in mirrors.by_id.values_mut() {
            for (index, partition) in mirror.partitions.iter_mut().enumerate() {
                self.poll(mirror.head.slot(index), &mirror.head, partition, now);
            }
        }
    }

    /// Takes a planner's next request to each side, if it has any.
    pub(super) fn poll(
        &mut self,
        slot: PlannerSlot,
        head: &Head,
        partition: &mut MirrorPartition,
        now: TimestampMs,
    ) {
        if let Some(request) = partition.planner.poll_target(now) {
            let skipped = partition.planner.skipping();
            let key = AppendKey { leader: partition.our_leader, has_gap: skipped.is_some() };
            if let Some(offsets) = skipped {
                let gap = Gap {
                    topic: head.name.clone(),
                    topic_partition: slot.topic_partition,
                    offsets,
                };
                self.gaps.entry(key).or_default().push(gap);
            }
            self.ask_target(slot, head, key, request);
        }
        let Some(leader) = partition.source_leader.broker else {
            if head.halt.is_none() {
                self.context.leaders_wanted.notify_one();
            }
            return;
        };
        let Some((id, request)) = partition.planner.poll_source(now) else {
            // The partition fetches again right after its append, so its lane must be free soon.
            if partition.planner.is_backed_up() {
                self.lanes.lane(LaneKey::busy(leader)).is_hurried = true;
            }
            return;
        };
        let topic = head.name.as_str().to_owned();
        match request {
            SourceRequest::Bounds => self.lookups.push(Lookup { slot, id, topic }),
            SourceRequest::Fetch { offset } => {
                let position = FetchPosition {
                    topic,
                    topic_id: head.source_id,
                    partition: slot.topic_partition.partition,
                    leader_epoch: partition.source_leader.epoch,
                    offset,
                };
                let lane = self.choose_lane(slot, leader, partition, now);
                self.lanes.lane(lane).waiting.insert(slot, WaitingFetch { id, position });
            }
        }
    }

    /// A partition that has become quiet stays in the busy lane until the idle lane is free.
    /// Otherwise no fetch would cover it during that lane's long wait.
    fn choose_lane(
        &mut self,
        slot: PlannerSlot,
        leader: BrokerId,
        partition: &mut MirrorPartition,
        now: TimestampMs,
    ) -> LaneKey {
        if !is_quiet(partition, now) {
            partition.is_idle = false;
        } else if !partition.is_idle {
            self.lanes.lane(LaneKey::idle(leader)).joining.insert(slot);
        }
        LaneKey { leader, is_idle: partition.is_idle }
    }

    /// Moves the partitions that are still quiet to the idle lanes that are free now.
    fn move_quiet_partitions(&mut self, mirrors: &mut Mirrors, now: TimestampMs) {
        for (leader, slot) in self.lanes.take_joining() {
            if let Some((head, partition)) = mirrors.get(slot)
                && is_quiet(partition, now)
            {
                self.lanes.lane(LaneKey::busy(leader)).waiting.remove(&slot);
                partition.is_idle = true;
                partition.planner.withdraw_fetch();
                self.poll(slot, head, partition, now);
            }
        }
    }

    fn ask_target(
        &mut self,
        slot: PlannerSlot,
        head: &Head,
        key: AppendKey,
        request: TargetRequest,
    ) {
        let empty = MirrorAppend::new(head.name.clone(), head.id, slot.topic_partition.partition);
        let append = match request {
            TargetRequest::Read { offset } => {
                return self.ask_single(slot, head, Single::Read(offset));
            }
            TargetRequest::Delete { before } => {
                return self.ask_single(slot, head, Single::Delete(before));
            }
            TargetRequest::Confirm => empty,
            TargetRequest::Append { expected_end, batches, end } if batches.is_empty() => {
                empty.at(expected_end).fill_to(end)
            }
            TargetRequest::Append { expected_end, batches, .. } => {
                empty.at(expected_end).batches(batches)
            }
        };
        self.appends.entry(key).or_default().push((slot, append));
    }

    /// Reads and deletions cannot be joined, so each gets a task at once.
    fn ask_single(&mut self, slot: PlannerSlot, head: &Head, request: Single) {
        let admin = self.context.admin.clone();
        let turns = Arc::clone(&self.turns);
        let asked = target::single(admin, turns, head.name.clone(), slot, request);
        self.tasks.spawn(async { CopierEvent::Target(asked.await) });
    }

    /// Sends the collected requests, apart from the fetches whose lanes are not free.
    pub(super) fn send(&mut self, mirrors: &mut Mirrors, now: TimestampMs) {
        self.move_quiet_partitions(mirrors, now);
        for (key, appends) in std::mem::take(&mut self.appends) {
            let gaps = self.gaps.remove(&key).unwrap_or_default();
            let state = Arc::clone(&self.state);
            let appended = target::append(Arc::clone(&self.context), state, gaps, appends);
            self.tasks.spawn(async { CopierEvent::Target(appended.await) });
        }
        for fetch in self.lanes.begin(mirrors) {
            self.tasks.spawn(async { CopierEvent::Fetched(Box::new(fetch.await)) });
        }
        if !self.lookups.is_empty() {
            let lookups = std::mem::take(&mut self.lookups);
            self.tasks.spawn(look_up(self.context.source.clone(), lookups));
        }
    }

    /// Keeps the connection from its lane during the pause, so that no fetch can begin.
    pub(super) fn free_lane_after(&mut self, pause: Duration, lane: LaneKey, fetcher: Fetcher) {
        if pause.is_zero() {
            return self.lanes.free(lane, fetcher);
        }
        self.tasks.spawn(async move {
            sleep(pause).await;
            CopierEvent::PauseEnded(lane, Box::new(fetcher))
        });
    }
}

async fn look_up(source: Source, lookups: Vec<Lookup>) -> CopierEvent {
    let partitions: Vec<_> = lookups
        .iter()
        .map(|lookup| (lookup.topic.clone(), lookup.slot.topic_partition.partition))
        .collect();
    let found = source.bounds(&partitions).await;
    let mut replies = Vec::new();
    for (Lookup { slot, id, .. }, bounds) in lookups.into_iter().zip(found) {
        let answer = bounds
            .map(|log| SourceAnswer::Bounds { log_start: log.start, high_watermark: log.end });
        replies.push(SourceReply { slot, id, answer });
    }
    CopierEvent::Bounds(replies)
}

fn is_quiet(partition: &MirrorPartition, now: TimestampMs) -> bool {
    partition.planner.is_following() && now.since(partition.active_at) > IDLE_MS
}
