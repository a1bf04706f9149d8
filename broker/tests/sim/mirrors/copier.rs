//! A copier: carries the requests of the product's `Planner`, `GroupRound` and `Promotion` to the
//! source and the cluster.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use thalweg_groups::{CopiedItem, CopyOffsets, FetchOffsets, Request, ShardResponse};
use thalweg_migration::plan::{
    Checked, CopyStop, GroupCommit, GroupKey, GroupRound, GroupStep, KeyComparison, KeySlice,
    OurOffset, Planner, PlannerProgress, Promotion, PromotionStep, Readiness, Resume, Side,
    SourceAnswer, SourceOffset, SourceRequest, TargetAnswer, TargetRequest,
};
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{ErrorCode, LeaderEpoch, MemberEpoch, Offset, TopicPartition};

use super::link::{ClientLink, CopiedCommit, Tasks, until};
use crate::messages::{ClientRequest, ClientResponse};
use crate::records::COPIED_GROUP;
use crate::totals::Occurrence;
use crate::transactions::{CallBody, CallReply};

/// The longest wait of a fetch for records.
const FETCH_WAIT: Duration = Duration::from_millis(400);
/// The longest pause between two rounds for the group.
const ROUND_PAUSE_MS: u64 = 2_000;

struct Copier {
    link: Rc<ClientLink>,
    planners: Vec<RefCell<Planner>>,
    /// A leader has reported that the topic is no mirror any more.
    has_ended: Cell<bool>,
}

/// The tasks of `thalweg migrate`.
pub fn copier(link: Rc<ClientLink>) -> Tasks {
    Copier::start(link, |copier| async move { copier.copy_groups().await }.boxed_local())
}

/// The tasks of `thalweg migrate promote`, up to its request to the controller.
pub fn promoter(link: Rc<ClientLink>) -> Tasks {
    Copier::start(link, |copier| async move { copier.prepare_promotion().await }.boxed_local())
}

impl Copier {
    fn start(link: Rc<ClientLink>, main: fn(Rc<Self>) -> LocalBoxFuture<'static, ()>) -> Tasks {
        let shared = link.shared();
        let retention_ms = i64::try_from(shared.source.tombstone_retention.as_millis()).unwrap();
        let planner = |resume: &Resume| {
            let mut planner = Planner::new(*resume);
            planner.set_tombstone_retention(shared.source.is_compacted.then_some(retention_ms));
            RefCell::new(planner)
        };
        let planners = shared.reports.iter().map(planner).collect();
        drop(shared);
        let copier =
            Rc::new(Self { link: Rc::clone(&link), planners, has_ended: Cell::new(false) });
        let mut running = Vec::new();
        for index in 0..copier.planners.len() {
            let [fetcher, appender, comparer] = [(); 3].map(|()| Rc::clone(&copier));
            running.push(async move { fetcher.fetch(index).await }.boxed_local());
            running.push(async move { appender.append(index).await }.boxed_local());
            running.push(async move { comparer.verify(index).await }.boxed_local());
        }
        running.push(main(copier));
        Tasks::new(link, running)
    }

    /// Calls the planner, checks it, and reports its findings.
    fn plan<T>(&self, index: usize, call: impl FnOnce(&mut Planner) -> T) -> T {
        let mut planner = self.planners[index].borrow_mut();
        let before = planner.progress(self.link.wall());
        let result = call(&mut planner);
        planner.check_invariants().unwrap();
        let PlannerProgress { checked, stop, .. } = planner.progress(self.link.wall());
        if (checked, stop) != (before.checked, before.stop) {
            let mut shared = self.link.shared();
            let was_diverged = stop.is_some_and(CopyStop::is_divergence);
            shared.reports[index] = Resume { checked, was_diverged };
            shared.stop = shared.stop.or(stop);
        }
        result
    }

    fn progress(&self, index: usize) -> PlannerProgress {
        self.planners[index].borrow().progress(self.link.wall())
    }

    fn source_end(&self, index: usize) -> Offset {
        Offset::new(self.link.shared().source.logs[index].end())
    }

    /// Carries the planner's requests to the source. The source's responses take time, so they may
    /// be outdated.
    async fn fetch(&self, index: usize) {
        let link = &self.link;
        let elections = || link.shared().source.logs[index].elections;
        let mut known = elections();
        while !self.has_ended.get() {
            let poll = || self.plan(index, |planner| planner.poll_source(link.wall()));
            let (id, request) = until(poll).await;
            let waits_until = link.now() + FETCH_WAIT;
            let is_idle = || request == SourceRequest::Fetch { offset: self.source_end(index) };
            until(|| (!is_idle() || link.now() >= waits_until).then_some(())).await;
            let answer = if std::mem::replace(&mut known, elections()) == elections() {
                link.shared().source.logs[index].answer(request, &mut link.rng())
            } else {
                SourceAnswer::Failed
            };
            if let SourceAnswer::Fetched { log_start, high_watermark, .. } = answer
                && high_watermark == log_start
                && log_start < self.source_end(index)
            {
                link.note(Occurrence::SeeminglyEmptySource);
            }
            link.pause(0).await;
            self.plan(index, |planner| planner.source_answered(link.wall(), id, answer));
        }
    }

    /// Carries the planner's requests to the mirror.
    async fn append(&self, index: usize) {
        let link = &self.link;
        while !self.has_ended.get() {
            let poll = || self.plan(index, |planner| planner.poll_target(link.wall()));
            let request = until(poll).await;
            let answer = self.send(link.layout.mirrors[index], request).await;
            self.plan(index, |planner| planner.target_answered(link.wall(), answer));
        }
    }

    async fn send(&self, topic_partition: TopicPartition, request: TargetRequest) -> TargetAnswer {
        let request = match request {
            TargetRequest::Read { offset } => {
                let epoch = LeaderEpoch::UNCHECKED;
                ClientRequest::Consume {
                    topic_partition,
                    epoch,
                    last_epoch: epoch,
                    offset,
                    near: None,
                }
            }
            request => ClientRequest::Mirror { topic_partition, request },
        };
        match self.link.call(topic_partition, request).await {
            Ok(ClientResponse::Consumed(batches)) => TargetAnswer::Read(batches),
            Ok(ClientResponse::Mirror(answer)) => answer,
            Ok(other) => panic!("a copier has got {other:?}"),
            Err(code) => {
                self.has_ended.set(self.has_ended.get() || code == ErrorCode::NotMirror);
                TargetAnswer::Failed
            }
        }
    }

    /// Compares the keys of a compacted partition whenever it is `unverified` and has caught up.
    async fn verify(&self, index: usize) {
        let link = &self.link;
        while !self.has_ended.get() {
            link.pause(1_000).await;
            let PlannerProgress { mirror: Some(mirror), is_unverified: true, .. } =
                self.progress(index)
            else {
                continue;
            };
            let checked = Checked { end: self.source_end(index), at: link.wall() };
            if mirror.high_watermark == checked.end
                && self.has_equal_keys(index, checked.end).await == Some(true)
            {
                link.note(Occurrence::ComparedKeys);
                self.plan(index, |planner| planner.keys_compared(checked));
            }
        }
    }

    /// `None` if the mirror cannot be read.
    async fn has_equal_keys(&self, index: usize, end: Offset) -> Option<bool> {
        let topic_partition = self.link.layout.mirrors[index];
        let TargetAnswer::Appended(mirror) =
            self.send(topic_partition, TargetRequest::Confirm).await
        else {
            return None;
        };
        let mut comparison = KeyComparison::new(end, KeySlice::default(), usize::MAX);
        let mut offset = mirror.log_start;
        while offset < mirror.high_watermark {
            let TargetAnswer::Read(batches) =
                self.send(topic_partition, TargetRequest::Read { offset }).await
            else {
                return None;
            };
            if batches.is_empty() {
                return None;
            }
            for batch in BatchReader::new(batches).map(Result::unwrap) {
                comparison.feed(Side::Mirror, &batch).unwrap();
                comparison.check_invariants().unwrap();
                offset = batch.header.next_offset();
            }
        }
        let shared = self.link.shared();
        let log = &shared.source.logs[index];
        for batch in log.batches() {
            comparison.feed(Side::Source, batch).unwrap();
            comparison.check_invariants().unwrap();
        }
        Some(comparison.finish(mirror.log_start.max(Offset::new(log.start))).is_ok())
    }

    async fn copy_groups(&self) {
        while !self.has_ended.get() {
            self.copy_group(false).await;
            self.link.pause(ROUND_PAUSE_MS).await;
        }
    }

    /// Runs one round. Returns whether the group has exactly the source's offsets now, or has
    /// moved.
    async fn copy_group(&self, is_exact: bool) -> bool {
        let link = &self.link;
        let mut round = GroupRound::new(is_exact);
        let mirrors = || link.layout.mirrors.iter().copied().enumerate();
        let mut facts = CopiedCommit { read_at: link.now(), output: Vec::new() };
        while !self.has_ended.get() {
            round.check_invariants().unwrap();
            match round.step(link.wall()) {
                GroupStep::ReadOurs => {
                    let Some(ours) = read_offsets(link).await else { break };
                    round.ours_read(ours);
                }
                GroupStep::ReadSource => {
                    let output = link.shared().source.output.clone();
                    facts = CopiedCommit { read_at: link.now(), output };
                    round.source_read(self.source_offsets());
                    link.pause(0).await;
                }
                GroupStep::ReadEnds => {
                    let ends = mirrors()
                        .map(|(index, topic_partition)| (topic_partition, self.source_end(index)));
                    round.ends_read(link.wall(), ends.collect());
                }
                GroupStep::Confirm(partitions) => {
                    for topic_partition in partitions {
                        if let TargetAnswer::Appended(it) =
                            self.send(topic_partition, TargetRequest::Confirm).await
                        {
                            round.confirmed(topic_partition, it);
                        }
                    }
                    let stopped =
                        mirrors().filter(|(index, _)| self.progress(*index).stop.is_some());
                    stopped.for_each(|(_, topic_partition)| round.forget(topic_partition));
                    if matches!(round.step(link.wall()), GroupStep::Confirm(_)) {
                        link.pause(800).await;
                    }
                }
                GroupStep::Commit(result) => {
                    if !result.behind.is_empty() {
                        facts.output.clear();
                    }
                    return commit(link, result.commits, facts).await && result.inexact.is_empty();
                }
            }
        }
        false
    }

    fn source_offsets(&self) -> BTreeMap<GroupKey, SourceOffset> {
        let shared = self.link.shared();
        let logs = shared.source.logs.iter().zip(&self.link.layout.mirrors);
        let positions = logs.filter_map(|(log, topic_partition)| {
            Some((*topic_partition, Offset::new(log.position?)))
        });
        let entry = |(topic_partition, offset)| {
            (key_of(topic_partition), SourceOffset { offset, metadata: String::new() })
        };
        positions.map(entry).collect()
    }

    async fn prepare_promotion(&self) {
        let link = &self.link;
        let mut promotion = Promotion::default();
        while !self.has_ended.get() {
            let readiness = |index| Readiness {
                source_end: self.source_end(index),
                progress: self.progress(index),
            };
            let partitions: Vec<_> = (0..self.planners.len()).map(readiness).collect();
            match promotion.step(link.wall(), &partitions) {
                PromotionStep::Wait(_, blocker) => link.shared().blocker = Some(blocker),
                PromotionStep::CommitGroups => {
                    if self.copy_group(true).await {
                        promotion.groups_committed();
                    }
                }
                PromotionStep::Promote => {
                    link.shared().is_ready = true;
                    self.has_ended.set(true);
                }
            }
            promotion.check_invariants().unwrap();
            link.pause(100).await;
        }
    }
}

fn key_of(topic_partition: TopicPartition) -> GroupKey {
    (COPIED_GROUP.to_owned(), topic_partition)
}

/// The group's offsets in the cluster. Only copied commits have metadata.
pub async fn read_offsets(link: &ClientLink) -> Option<BTreeMap<GroupKey, OurOffset>> {
    let request = Request::FetchOffsets(FetchOffsets {
        group: COPIED_GROUP.to_owned(),
        member: String::new(),
        epoch: MemberEpoch::NONE,
        partitions: Some(link.layout.mirrors.clone()),
        requires_stable: false,
        follows_names: false,
        log_ranges: Some(thalweg_groups::LogRanges::new()),
    });
    let reply = link.ask(link.layout.shard, CallBody::Shard(request)).await.ok()?;
    let CallReply::Shard(ShardResponse::Offsets(each)) = reply else {
        panic!("no offsets in {reply:?}")
    };
    let mut offsets = BTreeMap::new();
    for (topic_partition, committed) in each {
        let committed = committed.ok()?;
        let offset = committed.offset;
        let commit_time = committed.commit_time;
        if offset >= Offset::ZERO {
            let is_copied = !committed.metadata.is_empty();
            offsets.insert(key_of(topic_partition), OurOffset { offset, commit_time, is_copied });
        }
    }
    Some(offsets)
}

/// Returns whether all commits were accepted.
pub async fn commit(link: &ClientLink, commits: Vec<GroupCommit>, facts: CopiedCommit) -> bool {
    if commits.is_empty() {
        return true;
    }
    let index = link.shared().commits.len();
    link.shared().commits.push(facts);
    let item = |commit: GroupCommit| CopiedItem {
        partition: commit.partition,
        offset: commit.offset,
        metadata: index.to_string(),
        replaces: commit.replaces.map(|ours| (ours.offset, ours.commit_time)),
        save: None,
    };
    let items = commits.into_iter().map(item).collect();
    let request = CopyOffsets { group: COPIED_GROUP.to_owned(), is_queue: false, items };
    let reply = link.ask(link.layout.shard, CallBody::Shard(Request::CopyOffsets(request))).await;
    let Ok(CallReply::Shard(ShardResponse::Done(each))) = reply else { return false };
    let is_accepted = each.iter().all(|(_, result)| result.is_ok());
    if !is_accepted {
        link.note(Occurrence::RefusedCopyOfCommit);
    }
    is_accepted
}
