//! The driver of [`GroupRound`]: it reads the offsets of both clusters, and commits those of the
//! source. A share group becomes a queue, and a queue of Thalweg also brings its entries.
//!
//! The settings of a queue are copied before each commit, and its entries are truncated at the
//! mirror's end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use thalweg_client::{
    AdminError, CopiedOffset, ErrorCode, LeaderEpoch, MirrorAppend, MirrorError, Offset,
    TimestampMs, TopicId, TopicName,
};
use thalweg_foundation::MutexExt;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::migration::{MigrationState, PROGRESS_GROUP};
use thalweg_operations::{Failure, values};
use thalweg_protocol::TopicPartition;
use thalweg_protocol::native::job_checksum;
use tokio::time::sleep;

use crate::audit::{before_commit, target_groups};
use crate::context::{Context, Figures, mirror_state};
use crate::inventory::REQUESTS_MAX;
use crate::mirrors::{Halt, Mirrors};
use crate::plan::{
    GroupCommit, GroupCommits, GroupKey, GroupRound, GroupStep, OurOffset, SourceOffset,
};
use crate::source::{Boundary, Group, GroupKind, GroupOffset, GroupOffsets};

/// A mirror that is further behind does not hold up the promotion of other mirrors.
const PROMOTION_WAIT_MS: i64 = 5_000;
/// The pauses between the questions to mirrors that are behind.
const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The metadata version from which a target stores the entries of queues.
const ENTRIES_SINCE: u16 = 6;

/// The commit metadata of a queue whose entries were cut, which equals no digest.
const PARTIAL: &str = "entries:partial";

/// The commit metadata of a queue with these entries.
fn digest(entries: &[u8]) -> String {
    if entries.is_empty() {
        String::new()
    } else {
        format!("entries:{:016x}", job_checksum(None, Some(entries)))
    }
}

/// The purpose of a round.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Demand<'a> {
    Changes,
    /// Groups without members must get exactly the source's offsets.
    Exact,
    /// Like `Exact`, because an application that writes these topics may read any mirror. The
    /// groups with offsets in them must have no members.
    Promotion {
        topics: &'a [String],
        /// The topics of earlier promotions.
        promoted: &'a BTreeSet<String>,
    },
}

/// The result of a round that has not failed.
#[derive(Debug, Default)]
pub(crate) struct CopiedGroups {
    /// The groups without members whose offsets are exactly those of the source.
    pub(crate) exact: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

impl Demand<'_> {
    /// The partitions whose offsets a round copies, with the names of their topics.
    pub(super) fn partitions(
        self,
        mirrors: &mut Mirrors,
        now: TimestampMs,
    ) -> Result<BTreeMap<TopicPartition, TopicName>, Failure> {
        let mut partitions = BTreeMap::new();
        for mirror in mirrors.current() {
            for (index, partition) in mirror.partitions.iter().enumerate() {
                let at = mirror.head.slot(index).at;
                let name = &mirror.head.name;
                if mirror.is_running(partition, now) {
                    partitions.insert(at, name.clone());
                } else {
                    self.leave_out(name, at)?;
                }
            }
        }
        Ok(partitions)
    }

    /// Fails if the round needs this stopped partition. The stop may end before a promotion looks
    /// at the partition again, and the groups would then lack their last offsets.
    fn leave_out(self, topic: &TopicName, at: TopicPartition) -> Result<(), Failure> {
        match self {
            Self::Promotion { topics, .. } if topics.iter().any(|it| it == topic.as_str()) => {
                Err(Failure::failed(format!(
                    "partition {} of topic {topic} has stopped while the offsets of groups were copied",
                    at.partition
                )))
            }
            _ => Ok(()),
        }
    }
}

pub(crate) struct GroupCopy {
    context: Arc<Context>,
    /// The source's last offsets in the partitions in which a group has moved.
    moved: BTreeMap<GroupKey, Offset>,
    state: MigrationState,
}

/// One round.
struct Pass<'a> {
    context: &'a Context,
    demand: Demand<'a>,
    /// The running partitions, with the names of their topics.
    partitions: BTreeMap<TopicPartition, TopicName>,
    groups: Vec<Group>,
    /// The groups that have members in the source, unless only changes are copied.
    running_there: BTreeSet<String>,
    running_here: BTreeSet<String>,
    /// The offsets of groups that have members here.
    moved: Vec<(GroupKey, Offset)>,
    /// The copied offsets in the target that the source has not listed.
    unlisted: BTreeSet<GroupKey>,
    /// The groups with offsets in mirrors.
    copied: BTreeSet<String>,
    /// The groups that do not continue exactly where they are in the source, some with the reason.
    inexact: BTreeMap<String, Option<String>>,
    /// The first failure of each group.
    failures: BTreeMap<String, String>,
    /// The entries of the source's queues.
    entries: BTreeMap<GroupKey, Bytes>,
    /// The metadata of the copied commits, which for a queue is the digest of its entries.
    digests: BTreeMap<GroupKey, String>,
}

impl GroupCopy {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self { context, moved: BTreeMap::new(), state: MigrationState::default() }
    }

    /// The failure of a group that is not excluded fails the round, but the other groups are
    /// committed.
    pub(crate) async fn run(&mut self, demand: Demand<'_>) -> Result<CopiedGroups, Failure> {
        let context = Arc::clone(&self.context);
        let mut pass = Pass::begin(&context, demand).await?;
        let mut round = GroupRound::new(!matches!(demand, Demand::Changes));
        if matches!(demand, Demand::Promotion { .. }) {
            round.wait_at_most(PROMOTION_WAIT_MS);
        }
        let mut pause = Duration::ZERO;
        let result = loop {
            match round.step(wall_clock()) {
                GroupStep::ReadOurs => round.ours_read(pass.read_ours().await?),
                GroupStep::ReadSource => {
                    let offsets = pass.read_source(&mut round).await?;
                    round.source_read(offsets);
                }
                GroupStep::ReadEnds => {
                    let ends = pass.read_ends().await;
                    round.ends_read(wall_clock(), ends);
                }
                GroupStep::Confirm(partitions) => {
                    sleep(pause).await;
                    pause = (2 * pause).clamp(PAUSE_MIN, PAUSE_MAX);
                    pass.confirm(&mut round, partitions).await?;
                }
                GroupStep::Commit(result) => break result,
            }
        };
        if let Err(failure) = self.forget_offsets(&pass, &result).await {
            context.notes.warn(&failure.into_text());
        }
        pass.commit(&result, &round).await;
        let moved: BTreeMap<_, _> = result.moved.into_iter().chain(pass.moved).collect();
        let unsettled =
            moved.keys().chain(&pass.unlisted).map(|(group, _)| group).chain(&pass.running_there);
        for group in unsettled.chain(pass.failures.keys()) {
            pass.inexact.entry(group.clone()).or_default();
        }
        self.note_moved(moved);
        pass.failures.retain(|group, _| !context.options.scope.excludes_group(group));
        if let Some((group, cause)) = pass.failures.pop_first() {
            let others = values::count(pass.failures.len(), "other group");
            let others =
                if pass.failures.is_empty() { String::new() } else { format!(" and {others}") };
            return Err(Failure::failed(format!(
                "the offsets of group {group}{others} are not copied: {cause}; --exclude-group goes on without a group"
            )));
        }
        Figures::stamp(&context.figures.group_round_at);
        let exact = pass.copied.into_iter().filter(|it| !pass.inexact.contains_key(it)).collect();
        Ok(CopiedGroups { exact, warnings: pass.inexact.into_values().flatten().collect() })
    }

    /// Removes the stored offsets that the commits outdate. An audit would take them for a group in
    /// both clusters.
    async fn forget_offsets(
        &mut self,
        pass: &Pass<'_>,
        result: &GroupCommits,
    ) -> Result<(), Failure> {
        if result.commits.is_empty() {
            return Ok(());
        }
        let Context { admin, source, .. } = pass.context;
        self.state.refresh(admin).await?;
        let groups = result.commits.chunk_by(|one, other| one.group == other.group);
        let changes = groups.filter_map(|commits| {
            let offsets = commits.iter().filter_map(|commit| {
                let topic = pass.partitions.get(&commit.partition)?;
                Some((topic.as_str(), commit.partition.partition, commit.offset))
            });
            before_commit(&self.state, source.cluster_id(), &commits[0].group, offsets)
        });
        let changes = changes.collect();
        self.state.store(admin, changes).await
    }

    /// Finds the groups that have moved, and still commit in the source.
    fn note_moved(&mut self, moved: BTreeMap<GroupKey, Offset>) {
        let (mut mirrors, now) = (self.context.mirrors.locked(), wall_clock());
        let changed =
            moved.iter().filter(|(key, now)| self.moved.get(key).is_some_and(|it| it != *now));
        for ((group, at), _) in changed {
            if let Some((_, partition)) = mirrors.at(*at) {
                partition.groups_in_both.insert(group.clone(), now);
                let text =
                    format!("group {group} commits in both clusters, so it reads records twice");
                self.context.notes.warn(&text);
            }
        }
        self.moved = moved;
    }
}

impl<'a> Pass<'a> {
    async fn begin(context: &'a Context, demand: Demand<'a>) -> Result<Self, Failure> {
        let mut groups = context.source.groups().await.map_err(|it| context.source_failed(&it))?;
        groups.retain(|group| group.name != PROGRESS_GROUP);
        let partitions = demand.partitions(&mut context.mirrors.locked(), wall_clock())?;
        let mut running_there = BTreeSet::new();
        // Before the offsets: a member that leaves may commit until then.
        if !matches!(demand, Demand::Changes) {
            let has_members = context.source.has_members(&groups).await;
            let running = groups.iter().zip(has_members).filter(|(_, it)| it != &Ok(false));
            running_there.extend(running.map(|(group, _)| group.name.clone()));
        }
        Ok(Self {
            context,
            demand,
            partitions,
            groups,
            running_there,
            running_here: BTreeSet::new(),
            moved: Vec::new(),
            unlisted: BTreeSet::new(),
            copied: BTreeSet::new(),
            inexact: BTreeMap::new(),
            failures: BTreeMap::new(),
            entries: BTreeMap::new(),
            digests: BTreeMap::new(),
        })
    }

    async fn read_ours(&mut self) -> Result<BTreeMap<GroupKey, OurOffset>, Failure> {
        let mut ours = BTreeMap::new();
        if self.partitions.is_empty() {
            return Ok(ours);
        }
        for group in target_groups(&self.context.admin, &self.groups).await? {
            if !group.members.is_empty() {
                self.running_here.insert(group.group.clone());
            }
            for topic in group.offsets {
                for it in topic.partitions.iter().filter(|it| it.committed != Offset::NONE) {
                    let is_copied = it.leader_epoch == LeaderEpoch::COPIED;
                    let offset =
                        OurOffset { offset: it.committed, commit_time: it.commit_time, is_copied };
                    let key = (group.group.clone(), TopicPartition::new(topic.topic, it.partition));
                    if is_copied && !it.metadata.is_empty() {
                        self.digests.insert(key.clone(), it.metadata.clone());
                    }
                    ours.insert(key, offset);
                }
            }
        }
        let copied =
            ours.iter().filter(|((_, at), it)| it.is_copied && self.partitions.contains_key(at));
        self.unlisted = copied.map(|(key, _)| key.clone()).collect();
        Ok(ours)
    }

    async fn read_source(
        &mut self,
        round: &mut GroupRound,
    ) -> Result<BTreeMap<GroupKey, SourceOffset>, Failure> {
        let ids: BTreeMap<&str, TopicId> =
            self.partitions.iter().map(|(at, name)| (name.as_str(), at.topic)).collect();
        let locate = |topic: &str, partition| {
            Some(TopicPartition::new(*ids.get(topic)?, partition))
                .filter(|at| self.partitions.contains_key(at))
        };
        let mut theirs = BTreeMap::new();
        for (group, read) in
            self.groups.iter().zip(self.context.source.group_offsets(&self.groups).await)
        {
            let name = &group.name;
            let read = match read {
                Ok(read) => read,
                Err(error) => {
                    self.failures
                        .insert(name.clone(), self.context.source_failed(&error).into_text());
                    continue;
                }
            };
            let is_running = self.running_there.contains(name);
            if let Demand::Promotion { topics, promoted } = self.demand {
                let wanted = self.promoted_topic(name, &read, topics)?;
                let is_left = |it: &&GroupOffset| {
                    locate(&it.topic, it.partition).is_none() && !promoted.contains(&it.topic)
                };
                if let Some(GroupOffset { topic, .. }) = read.offsets.iter().find(is_left) {
                    let is_copied = read.offsets.iter().any(|it| ids.contains_key(&*it.topic));
                    let reason = format!(
                        "group {name} does not get its offsets in topic {topic}, which has no running mirror"
                    );
                    self.inexact.insert(name.clone(), is_copied.then_some(reason));
                } else if group.kind == GroupKind::Share && !self.copies_entries(&read).await? {
                    let reason = format!(
                        "queue {name} delivers the records again that were acknowledged above its start offsets"
                    );
                    self.inexact.insert(name.clone(), wanted.map(|_| reason));
                }
            }
            let is_unstable =
                read.unstable.iter().any(|(topic, index)| locate(topic, *index).is_some());
            if is_unstable && !is_running && !matches!(self.demand, Demand::Changes) {
                self.failures.insert(
                    name.clone(),
                    "a transaction with its offsets is open in the source".into(),
                );
            }
            for it in read.offsets {
                let Some(at) = locate(&it.topic, it.partition) else { continue };
                let key = (name.clone(), at);
                if self.running_here.contains(name) {
                    self.moved.push((key, it.offset));
                    continue;
                }
                let mut metadata = it.metadata;
                if let Some(entries) = it.entries {
                    metadata = digest(&entries);
                    if self.digests.get(&key).map_or("", String::as_str) != metadata {
                        round.entries_changed(key.clone());
                    }
                    self.entries.insert(key.clone(), entries);
                }
                self.copied.insert(name.clone());
                theirs.insert(key, SourceOffset { offset: it.offset, metadata });
            }
        }
        self.unlisted.retain(|key| !theirs.contains_key(key));
        Ok(theirs)
    }

    /// Whether the source has exported all entries of a queue, and the target stores them.
    async fn copies_entries(&self, queue: &GroupOffsets) -> Result<bool, Failure> {
        if queue.offsets.iter().any(|it| it.entries.is_none()) {
            return Ok(false);
        }
        Ok(self.context.admin.describe_cluster().await?.metadata_version >= ENTRIES_SINCE)
    }

    /// One of the `topics` of a promotion in which the group has offsets. Fails if the group still
    /// runs in the source.
    fn promoted_topic<'t>(
        &self,
        group: &str,
        read: &GroupOffsets,
        topics: &'t [String],
    ) -> Result<Option<&'t String>, Failure> {
        let stable = read.offsets.iter().map(|it| &it.topic);
        let mut read_topics = stable.chain(read.unstable.iter().map(|it| &it.0));
        let found = read_topics.find_map(|name| topics.iter().find(|topic| *topic == name));
        let must_stop =
            self.running_there.contains(group) && !self.context.options.scope.excludes_group(group);
        match found {
            Some(topic) if must_stop => Err(Failure::failed(format!(
                "group {group} has offsets in topic {topic}, and members in the source; stop them, \
                 or name the group with --exclude-group"
            ))),
            found => Ok(found),
        }
    }

    /// An end that cannot be read is never reached, so the round waits as long as it may.
    async fn read_ends(&self) -> BTreeMap<TopicPartition, Offset> {
        let asked: Vec<_> =
            self.partitions.iter().map(|(at, name)| (name.to_string(), at.partition)).collect();
        let ends = self.context.source.offsets(&asked, Boundary::End).await;
        let (mut mirrors, now) = (self.context.mirrors.locked(), wall_clock());
        let ends = self
            .partitions
            .keys()
            .zip(ends)
            .map(|(at, end)| (*at, end.unwrap_or(Offset::new(i64::MAX))));
        ends.filter(|(at, end)| {
            let known = mirrors.at(*at).and_then(|(_, it)| it.planner.progress(now).mirror);
            known.is_none_or(|mirror| mirror.last_stable < *end)
        })
        .collect()
    }

    async fn confirm(
        &self,
        round: &mut GroupRound,
        partitions: Vec<TopicPartition>,
    ) -> Result<(), Failure> {
        let empty = |at: &TopicPartition| {
            Some(MirrorAppend::new(self.partitions.get(at)?.clone(), at.topic, at.partition))
        };
        let appends: Vec<_> = partitions.iter().filter_map(empty).collect();
        let results = self.context.admin.append_mirrored(&appends).await;
        let (mut mirrors, now) = (self.context.mirrors.locked(), wall_clock());
        for (append, result) in appends.iter().zip(results) {
            let at = TopicPartition::new(append.topic_id, append.partition);
            if matches!(result, Err(MirrorError::NotMirror)) {
                mirrors.halt(at.topic, Halt::Promoted);
            }
            let running = mirrors
                .at(at)
                .filter(|(head, it)| head.halt.is_none() && it.stop(head, now).is_none());
            match (running.map(|(_, it)| it.planner.is_confirmed()), result) {
                (None, _) => {
                    self.demand.leave_out(&append.topic, at)?;
                    round.forget(at);
                }
                (_, Err(error)) => self.context.notes.trouble("ask the target's mirrors", &error),
                (Some(true), Ok(ends)) => {
                    let mut mirror = mirror_state(ends, None);
                    // The promoted topics have no open transaction, and the others still follow
                    // their source.
                    if matches!(self.demand, Demand::Promotion { .. }) {
                        mirror.last_stable = mirror.high_watermark;
                    }
                    round.confirmed(at, mirror);
                }
                // Until the overlap is compared, the source's offsets may be those of other
                // records.
                (Some(false), Ok(_)) => {}
            }
        }
        Ok(())
    }

    async fn commit(&mut self, result: &GroupCommits, round: &GroupRound) {
        if let Some(topic) = result.behind.first().and_then(|at| self.partitions.get(at)) {
            self.context.notes.warn(&format!(
                "offsets of groups are committed although topic {topic} has not caught up, \
                 or has an open transaction; after a failover now, groups could lack their output"
            ));
        }
        if !matches!(self.demand, Demand::Changes) {
            for (group, at) in &result.inexact {
                let topic = self.partitions.get(at).map_or("", TopicName::as_str);
                let cause = format!("the mirror of topic {topic} has not caught up");
                // A group that goes on in the source does not move with this promotion.
                if matches!(self.demand, Demand::Promotion { .. })
                    && self.running_there.contains(group)
                {
                    let warning =
                        format!("group {group} does not get its last offsets, because {cause}");
                    self.inexact.insert(group.clone(), Some(warning));
                } else {
                    self.failures.insert(group.clone(), cause);
                }
            }
        }
        let mut commits = Vec::new();
        for offsets in result.commits.chunk_by(|one, other| one.group == other.group) {
            let index = self.groups.binary_search_by(|it| it.name.cmp(&offsets[0].group));
            if let Some(group) = index.ok().and_then(|index| self.groups.get(index)) {
                commits.push(self.commit_group(group, offsets, result, round));
            }
        }
        let failures: Vec<_> = stream::iter(commits).buffer_unordered(REQUESTS_MAX).collect().await;
        self.failures.extend(failures.into_iter().flatten());
    }

    /// Returns the group with its failure, if any.
    async fn commit_group(
        &self,
        group: &Group,
        commits: &[GroupCommit],
        result: &GroupCommits,
        round: &GroupRound,
    ) -> Option<(String, String)> {
        let admin = &self.context.admin;
        let mut offsets = Vec::new();
        for commit in commits {
            let topic = self.partitions.get(&commit.partition)?.as_str();
            let mut offset = CopiedOffset::new(topic, commit.partition.partition, commit.offset)
                .metadata(&commit.metadata);
            let entries = self.entries.get(&(group.name.clone(), commit.partition));
            if let Some((entries, end)) = entries.zip(round.mirror_end(commit.partition)) {
                offset = offset.entries(entries.clone(), end);
                // The target cuts the entries at the mirror's end, so a later round must copy them
                // again.
                if result.behind.binary_search(&commit.partition).is_ok() {
                    offset = offset.metadata(PARTIAL);
                }
            }
            offsets.push(match commit.replaces {
                Some(ours) => offset.replacing(ours.offset, ours.commit_time),
                None => offset,
            });
        }
        let committed = async {
            if group.kind == GroupKind::Share {
                // The settings come first, so that no record is delivered without them.
                self.copy_settings(group).await?;
                return Ok(admin.copy_queue_offsets(&group.name, offsets).await?);
            }
            Ok::<_, Failure>(admin.copy_group_offsets(&group.name, offsets).await?)
        };
        committed.await.err().map(|failure| (group.name.clone(), failure.into_text()))
    }

    async fn copy_settings(&self, queue: &Group) -> Result<(), Failure> {
        let Context { admin, source, notes, .. } = self.context;
        let name = &queue.name;
        let read = source.group_settings(std::slice::from_ref(queue)).await;
        let theirs = match read.and_then(|mut all| all.pop().unwrap_or(Ok(Vec::new()))) {
            Ok(theirs) => theirs,
            Err(error) if error.is_retriable() => return Err(self.context.source_failed(&error)),
            Err(error) => {
                notes.warn(&format!("queue {name}: its settings are not copied: {error}"));
                return Ok(());
            }
        };
        let ours = admin.group_settings(name).await?;
        let mut changes = Vec::new();
        for it in theirs
            .into_iter()
            .filter(|it| !it.name.starts_with("consumer.") && !it.name.starts_with("streams."))
        {
            match ours.iter().find(|ours| ours.key == it.name) {
                Some(ours) if ours.value != it.value => changes.push((it.name, Some(it.value))),
                None if it.is_own => {
                    notes.warn(&format!("queue {name}: its setting {} is unknown here", it.name));
                }
                _ => {}
            }
        }
        if changes.is_empty() || admin.alter_group_settings(name, changes.clone()).await.is_ok() {
            return Ok(());
        }
        for (key, value) in changes {
            match admin.alter_group_settings(name, [(key.clone(), value)]).await {
                Err(AdminError::Refused { code: ErrorCode::InvalidConfig, message, .. }) => {
                    notes.warn(&format!(
                        "queue {name}: the target refuses its setting {key}: {message}"
                    ));
                }
                altered => drop(altered?),
            }
        }
        Ok(())
    }
}
