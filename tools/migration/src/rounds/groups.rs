//! Copies the committed offsets of groups from the source ("theirs", "there") to the target
//! ("ours", "here"). [`GroupRound`] decides what to read and commit; this file sends the requests.
//!
//! A group has *moved* once it has members, or commits of its own, in the target. Those offsets are
//! never overwritten. A group is *exact* if it would continue in the target precisely where it has
//! stopped in the source.
//!
//! A share group becomes a queue. A queue of Thalweg also brings its *entries*: the state of single
//! records above its start offset.
//!
//! The settings of a queue are copied in each round, before its commit. Its entries are truncated
//! at the mirror's end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use thalweg_client::admin::{CopiedOffset, MirrorAppend, MirrorError};
use thalweg_client::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicName};
use thalweg_operations::clock::wall_clock;
use thalweg_operations::migration::{MigrationState, StateEntryChange};
use thalweg_operations::{Failure, FailureKind, values};
use thalweg_protocol::TopicPartition;
use thalweg_safeguards::MutexExt;
use tokio::time::sleep;

use super::queues;
use crate::audit::{before_commit, note_copies, target_groups};
use crate::context::{Context, CopierFigures, mirror_state};
use crate::inventory::{REQUESTS_MAX, source_groups};
use crate::mirrors::{Halt, Mirrors};
use crate::plan::{
    GroupCommit, GroupCommits, GroupKey, GroupRound, GroupStep, OurOffset, SourceOffset,
};
use crate::source::{Boundary, GroupKind, GroupOffset, GroupOffsets, SourceGroup};

/// A mirror that is further behind does not hold up the promotion of other mirrors.
const PROMOTION_WAIT_MS: i64 = 5_000;
/// The pauses between the questions to mirrors that are behind.
const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The purpose of a round.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Demand<'a> {
    /// The routine round, which commits only the offsets that differ.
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
    /// The other groups that concern a promotion.
    pub(crate) inexact: Vec<(String, Shortfall)>,
}

/// The reason why a group does not continue exactly where it is in the source.
#[derive(Clone, Debug)]
pub(crate) enum Shortfall {
    /// The group has offsets in this topic, which has no running mirror.
    NoMirror(String),
    /// The mirror of this topic has not reached the group's offsets.
    MirrorBehind(String),
    /// A queue has got only its start offsets.
    NoEntries,
}

impl Demand<'_> {
    const fn is_exact(self) -> bool {
        !matches!(self, Self::Changes)
    }

    const fn is_promotion(self) -> bool {
        matches!(self, Self::Promotion { .. })
    }

    /// The partitions whose offsets a round copies, with the names of their topics.
    pub(super) fn partitions(
        self,
        mirrors: &mut Mirrors,
        now: TimestampMs,
    ) -> Result<BTreeMap<TopicPartition, TopicName>, Failure> {
        let mut partitions = BTreeMap::new();
        for mirror in mirrors.current() {
            for (index, partition) in mirror.partitions.iter().enumerate() {
                let topic_partition = mirror.head.slot(index).topic_partition;
                let name = &mirror.head.name;
                if partition.is_running(&mirror.head, now) {
                    partitions.insert(topic_partition, name.clone());
                } else {
                    self.leave_out(name, topic_partition)?;
                }
            }
        }
        Ok(partitions)
    }

    /// Fails if the round needs this stopped partition. The stop may end before a promotion looks
    /// at the partition again, and the groups would then lack their last offsets.
    fn leave_out(self, topic: &TopicName, topic_partition: TopicPartition) -> Result<(), Failure> {
        match self {
            Self::Promotion { topics, .. } if topics.iter().any(|it| it == topic.as_str()) => {
                Err(Failure::failed(format!(
                    "partition {} of topic {topic} has stopped while the offsets of groups were copied",
                    topic_partition.partition
                )))
            }
            _ => Ok(()),
        }
    }
}

/// The state that lasts from one round to the next.
pub(crate) struct GroupCopy {
    context: Arc<Context>,
    /// The source's last offsets in the partitions in which a group has moved.
    moved: BTreeMap<GroupKey, Offset>,
    state: MigrationState,
}

/// The partitions whose offsets a round copies.
struct Running {
    names: BTreeMap<TopicPartition, TopicName>,
    ids: BTreeMap<String, TopicId>,
}

impl Running {
    fn new(names: BTreeMap<TopicPartition, TopicName>) -> Self {
        let ids = names
            .iter()
            .map(|(topic_partition, name)| (name.to_string(), topic_partition.topic))
            .collect();
        Self { names, ids }
    }

    /// The running mirror of a partition of the source.
    fn mirror_of(&self, topic: &str, partition: PartitionIndex) -> Option<TopicPartition> {
        let topic_partition = TopicPartition::new(*self.ids.get(topic)?, partition);
        self.names.contains_key(&topic_partition).then_some(topic_partition)
    }
}

/// One round.
struct Pass<'a> {
    context: &'a Context,
    demand: Demand<'a>,
    partitions: Running,
    groups: Vec<SourceGroup>,
    /// The groups that have members in the source, unless only changes are copied.
    running_there: BTreeSet<String>,
    running_here: BTreeSet<String>,
    /// The groups with commits of their own in the target, in any topic.
    committed_here: BTreeSet<String>,
    /// The offsets of groups that have members here.
    moved: Vec<(GroupKey, Offset)>,
    /// The copied offsets in the target that the source has not listed.
    unlisted: BTreeSet<GroupKey>,
    /// The groups with offsets in mirrors.
    copied: BTreeSet<String>,
    /// The groups that do not continue exactly where they are in the source, some with the reason.
    inexact: BTreeMap<String, Option<Shortfall>>,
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
        let mut round = GroupRound::new(demand.is_exact());
        if demand.is_promotion() {
            round.wait_at_most(PROMOTION_WAIT_MS);
        }
        let mut result = pass.plan(&mut round).await?;
        if let Err(failure) = self.announce_commits(&pass, &result).await {
            let unannounced = self.announcements(&pass, &result).into_keys().collect();
            let held = hold_back(&mut result, unannounced, failure.kind());
            let cause = failure.into_text();
            context.notes.warn(&cause);
            pass.failures.extend(held.into_iter().map(|group| (group, cause.clone())));
        }
        pass.commit(&result, &round).await;
        pass.copy_idle_settings(&result).await;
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
                "the offsets of group {group}{others} are not copied: {cause}; --exclude-group goes on without a group",
                group = values::printable(&group)
            )));
        }
        CopierFigures::stamp(&context.figures.group_round_at);
        let exact = pass.copied.into_iter().filter(|it| !pass.inexact.contains_key(it)).collect();
        let inexact = pass.inexact.into_iter().filter_map(|(group, why)| Some((group, why?)));
        Ok(CopiedGroups { exact, inexact: inexact.collect() })
    }

    /// Stores the partitions that get their first copy, and removes the stored offsets that the
    /// commits outdate. The next audit would otherwise report a group that runs in both clusters.
    async fn announce_commits(
        &mut self,
        pass: &Pass<'_>,
        result: &GroupCommits,
    ) -> Result<(), Failure> {
        if result.commits.is_empty() {
            return Ok(());
        }
        let admin = &pass.context.admin;
        self.state.refresh(admin).await?;
        let changes = self.announcements(pass, result).into_values().flatten().collect();
        self.state.store(admin, changes).await
    }

    /// The changes that the stored state lacks for these commits, by group.
    fn announcements(
        &self,
        pass: &Pass<'_>,
        result: &GroupCommits,
    ) -> BTreeMap<String, Vec<StateEntryChange>> {
        let cluster = pass.context.source.cluster_id();
        let mut changes: BTreeMap<String, Vec<StateEntryChange>> = BTreeMap::new();
        for commits in result.commits.chunk_by(|one, other| one.group == other.group) {
            let offsets = commits.iter().filter_map(|commit| {
                let topic = pass.partitions.names.get(&commit.partition)?;
                Some((topic.as_str(), commit))
            });
            let group = &commits[0].group;
            let outdated = before_commit(&self.state, cluster, group, offsets);
            for change in outdated.into_iter().chain(note_copies(&self.state, cluster, commits)) {
                changes.entry(group.clone()).or_default().push(change);
            }
        }
        changes
    }

    /// Finds the groups that have moved, and still commit in the source.
    fn note_moved(&mut self, moved: BTreeMap<GroupKey, Offset>) {
        let mut mirrors = self.context.mirrors.locked();
        let now = wall_clock();
        let changed = moved
            .iter()
            .filter(|(key, offset)| self.moved.get(key).is_some_and(|before| before != *offset));
        for ((group, topic_partition), _) in changed {
            if let Some((_, partition)) = mirrors.at(*topic_partition) {
                partition.groups_in_both.insert(group.clone(), now);
                let text =
                    format!("group {group} commits in both clusters, so it reads records twice");
                self.context.notes.warn(&text);
            }
        }
        self.moved = moved;
    }
}

/// Leaves the commits of the `unannounced` groups to a later round, and returns those groups. A
/// lasting refusal holds nothing back, because a copier needs no rights on the state.
pub(super) fn hold_back(
    result: &mut GroupCommits,
    unannounced: BTreeSet<String>,
    cause: FailureKind,
) -> BTreeSet<String> {
    let is_unknown = cause.status() == FailureKind::OutcomeUnknown.status();
    let is_transient = cause.is_retriable() || is_unknown;
    let held = if is_transient { unannounced } else { BTreeSet::new() };
    result.commits.retain(|commit| !held.contains(&commit.group));
    held
}

impl<'a> Pass<'a> {
    async fn begin(context: &'a Context, demand: Demand<'a>) -> Result<Self, Failure> {
        let groups = source_groups(&context.source).await;
        let groups = groups.map_err(|error| context.source_failed(&error))?;
        let partitions = demand.partitions(&mut context.mirrors.locked(), wall_clock())?;
        let mut running_there = BTreeSet::new();
        // Before the offsets: a member that leaves may commit until then.
        if demand.is_exact() {
            let has_members = context.source.has_members(&groups).await;
            let running = groups.iter().zip(has_members).filter(|(_, it)| it != &Ok(false));
            running_there.extend(running.map(|(group, _)| group.name.clone()));
        }
        Ok(Self {
            context,
            demand,
            partitions: Running::new(partitions),
            groups,
            running_there,
            running_here: BTreeSet::new(),
            committed_here: BTreeSet::new(),
            moved: Vec::new(),
            unlisted: BTreeSet::new(),
            copied: BTreeSet::new(),
            inexact: BTreeMap::new(),
            failures: BTreeMap::new(),
            entries: BTreeMap::new(),
            digests: BTreeMap::new(),
        })
    }

    /// Reads all that the round asks for, until it has decided on its commits.
    async fn plan(&mut self, round: &mut GroupRound) -> Result<GroupCommits, Failure> {
        let mut pause = Duration::ZERO;
        loop {
            match round.step(wall_clock()) {
                GroupStep::ReadOurs => round.ours_read(self.read_ours().await?),
                GroupStep::ReadSource => {
                    let offsets = self.read_source(round).await?;
                    round.source_read(offsets);
                }
                GroupStep::ReadEnds => {
                    let ends = self.read_ends().await;
                    round.ends_read(wall_clock(), ends);
                }
                GroupStep::Confirm(partitions) => {
                    sleep(pause).await;
                    pause = (2 * pause).clamp(PAUSE_MIN, PAUSE_MAX);
                    self.confirm(round, partitions).await?;
                }
                GroupStep::Commit(result) => return Ok(result),
            }
        }
    }

    async fn read_ours(&mut self) -> Result<BTreeMap<GroupKey, OurOffset>, Failure> {
        let mut ours = BTreeMap::new();
        if self.partitions.names.is_empty() {
            return Ok(ours);
        }
        for group in target_groups(&self.context.admin, &self.groups).await? {
            if !group.members.is_empty() {
                self.running_here.insert(group.group.clone());
            }
            for topic in group.offsets {
                for stored in topic.partitions.iter().filter(|it| it.committed != Offset::NONE) {
                    let is_copied = stored.leader_epoch == LeaderEpoch::COPIED;
                    if !is_copied {
                        self.committed_here.insert(group.group.clone());
                    }
                    let offset = OurOffset {
                        offset: stored.committed,
                        commit_time: stored.commit_time,
                        is_copied,
                    };
                    let key =
                        (group.group.clone(), TopicPartition::new(topic.topic, stored.partition));
                    if is_copied && !stored.metadata.is_empty() {
                        self.digests.insert(key.clone(), stored.metadata.clone());
                    }
                    ours.insert(key, offset);
                }
            }
        }
        let copied = ours.iter().filter(|((_, topic_partition), offset)| {
            offset.is_copied && self.partitions.names.contains_key(topic_partition)
        });
        self.unlisted = copied.map(|(key, _)| key.clone()).collect();
        Ok(ours)
    }

    async fn read_source(
        &mut self,
        round: &mut GroupRound,
    ) -> Result<BTreeMap<GroupKey, SourceOffset>, Failure> {
        let groups = self.groups.clone();
        let answers = self.context.source.group_offsets(&groups).await;
        let mut theirs = BTreeMap::new();
        for (group, answer) in groups.iter().zip(answers) {
            match answer {
                Ok(read) => {
                    self.check_for_promotion(group, &read)?;
                    self.check_stable(&group.name, &read);
                    for offset in read.offsets {
                        theirs.extend(self.take_offset(group, offset, round));
                    }
                }
                Err(error) => {
                    let cause = self.context.source_failed(&error).into_text();
                    self.failures.insert(group.name.clone(), cause);
                }
            }
        }
        self.unlisted.retain(|key| !theirs.contains_key(key));
        Ok(theirs)
    }

    /// In a promotion, notes the reason why a group will not continue exactly where it is.
    fn check_for_promotion(
        &mut self,
        group: &SourceGroup,
        read: &GroupOffsets,
    ) -> Result<(), Failure> {
        let Demand::Promotion { topics, promoted } = self.demand else { return Ok(()) };
        let name = &group.name;
        let wanted = self.topic_being_promoted(name, read, topics)?;
        let left_behind = read.offsets.iter().find(|offset| {
            self.partitions.mirror_of(&offset.topic, offset.partition).is_none()
                && !promoted.contains(&offset.topic)
        });
        if let Some(GroupOffset { topic, .. }) = left_behind {
            let moves = wanted.is_some() && !self.context.options.scope.excludes_group(name);
            self.inexact.insert(name.clone(), moves.then(|| Shortfall::NoMirror(topic.clone())));
        } else if group.kind == GroupKind::Share
            && read.offsets.iter().any(|offset| offset.entries.is_none())
        {
            self.inexact.insert(name.clone(), wanted.map(|_| Shortfall::NoEntries));
        }
        Ok(())
    }

    /// A stopped group cannot be copied exactly while a transaction may still change its offsets.
    fn check_stable(&mut self, group: &str, read: &GroupOffsets) {
        let is_unstable = read
            .unstable
            .iter()
            .any(|(topic, index)| self.partitions.mirror_of(topic, *index).is_some());
        if is_unstable && self.demand.is_exact() && !self.running_there.contains(group) {
            let cause = "a transaction with its offsets is open in the source, or it is a queue \
                         that the source has not yet checked against its log";
            self.failures.insert(group.to_owned(), cause.to_owned());
        }
    }

    /// Returns the offset to copy, unless it has no running mirror, or the group runs here.
    fn take_offset(
        &mut self,
        group: &SourceGroup,
        theirs: GroupOffset,
        round: &mut GroupRound,
    ) -> Option<(GroupKey, SourceOffset)> {
        let GroupOffset { topic, partition, offset, mut metadata, entries } = theirs;
        let key = (group.name.clone(), self.partitions.mirror_of(&topic, partition)?);
        if self.running_here.contains(&group.name) {
            self.moved.push((key, offset));
            return None;
        }
        let has_metadata = entries.is_some() || group.kind != GroupKind::Share;
        if let Some(entries) = entries {
            metadata = queues::digest(&entries);
            self.entries.insert(key.clone(), entries);
        }
        if has_metadata && self.digests.get(&key).map_or("", String::as_str) != metadata {
            round.entries_changed(key.clone());
        }
        self.copied.insert(group.name.clone());
        Some((key, SourceOffset { offset, metadata }))
    }

    /// One of the `topics` of a promotion in which the group has offsets. Fails if the group still
    /// runs in the source.
    fn topic_being_promoted<'t>(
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

    /// The source's ends that the mirrors have not reached yet. An end that cannot be read counts
    /// as infinite, so the round waits as long as it may.
    async fn read_ends(&self) -> BTreeMap<TopicPartition, Offset> {
        let asked: Vec<_> = self
            .partitions
            .names
            .iter()
            .map(|(topic_partition, name)| (name.to_string(), topic_partition.partition))
            .collect();
        let ends = self.context.source.offsets(&asked, Boundary::End).await;
        let mut mirrors = self.context.mirrors.locked();
        let now = wall_clock();
        let mut unreached = BTreeMap::new();
        for (topic_partition, end) in self.partitions.names.keys().zip(ends) {
            let end = end.unwrap_or(Offset::new(i64::MAX));
            let known = mirrors
                .at(*topic_partition)
                .and_then(|(_, partition)| partition.planner.progress(now).mirror);
            if known.is_none_or(|mirror| mirror.last_stable < end) {
                unreached.insert(*topic_partition, end);
            }
        }
        unreached
    }

    /// Asks the leaders of these mirrors for their ends, with empty appends.
    async fn confirm(
        &self,
        round: &mut GroupRound,
        partitions: Vec<TopicPartition>,
    ) -> Result<(), Failure> {
        let empty = |topic_partition: &TopicPartition| {
            Some(MirrorAppend::new(
                self.partitions.names.get(topic_partition)?.clone(),
                topic_partition.topic,
                topic_partition.partition,
            ))
        };
        let appends: Vec<_> = partitions.iter().filter_map(empty).collect();
        let results = self.context.admin.append_mirrored(&appends).await;
        let mut mirrors = self.context.mirrors.locked();
        let now = wall_clock();
        for (append, result) in appends.iter().zip(results) {
            let topic_partition = TopicPartition::new(append.topic_id, append.partition);
            if matches!(result, Err(MirrorError::NotMirror)) {
                mirrors.halt(topic_partition.topic, Halt::Promoted);
            }
            let running = mirrors
                .at(topic_partition)
                .filter(|(head, partition)| partition.is_running(head, now));
            let Some((_, partition)) = running else {
                self.demand.leave_out(&append.topic, topic_partition)?;
                round.forget(topic_partition);
                continue;
            };
            match result {
                Err(error) => self.context.notes.still_trying("ask the target's mirrors", &error),
                Ok(ends) if partition.planner.is_confirmed() => {
                    let mut mirror = mirror_state(ends, None);
                    // The promoted topics have no open transaction, and the others still follow
                    // their source.
                    if self.demand.is_promotion() {
                        mirror.last_stable = mirror.high_watermark;
                    }
                    round.confirmed(topic_partition, mirror);
                }
                // Until the overlap is compared, the source's offsets may be those of other
                // records.
                Ok(_) => {}
            }
        }
        Ok(())
    }

    async fn commit(&mut self, result: &GroupCommits, round: &GroupRound) {
        if let Some(topic) = result
            .behind
            .first()
            .and_then(|topic_partition| self.partitions.names.get(topic_partition))
        {
            self.context.notes.warn(&format!(
                "offsets of groups are committed although topic {topic} has not caught up, \
                 or has an open transaction; after a failover now, groups could lack their output"
            ));
        }
        if self.demand.is_exact() {
            for (group, topic_partition) in &result.inexact {
                let topic =
                    self.partitions.names.get(topic_partition).map_or("", TopicName::as_str);
                // A group that goes on in the source does not move with this promotion.
                if self.demand.is_promotion() && self.running_there.contains(group) {
                    let reason = Shortfall::MirrorBehind(topic.to_owned());
                    self.inexact.insert(group.clone(), Some(reason));
                } else {
                    let cause = format!("the mirror of topic {topic} has not caught up");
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

    /// Copies the settings of the queues without a commit: a pause, for example, moves no offset.
    async fn copy_idle_settings(&mut self, result: &GroupCommits) {
        let context = self.context;
        let busy: BTreeSet<_> = result.commits.iter().map(|it| &it.group).collect();
        let mut copies = Vec::new();
        for group in &self.groups {
            let name = &group.name;
            if group.kind == GroupKind::Share
                && self.copied.contains(name)
                && !busy.contains(name)
                && !self.committed_here.contains(name)
            {
                copies.push(async move {
                    let failure = queues::copy_settings(context, group).await.err();
                    failure.map(|failure| (name.clone(), failure.into_text()))
                });
            }
        }
        let failures: Vec<_> = stream::iter(copies).buffer_unordered(REQUESTS_MAX).collect().await;
        self.failures.extend(failures.into_iter().flatten());
    }

    /// Returns the group with its failure, if any.
    async fn commit_group(
        &self,
        group: &SourceGroup,
        commits: &[GroupCommit],
        result: &GroupCommits,
        round: &GroupRound,
    ) -> Option<(String, String)> {
        let admin = &self.context.admin;
        let mut offsets = Vec::new();
        for commit in commits {
            let topic = self.partitions.names.get(&commit.partition)?.as_str();
            let mut offset = CopiedOffset::new(topic, commit.partition.partition, commit.offset)
                .metadata(&commit.metadata);
            let entries = self.entries.get(&(group.name.clone(), commit.partition));
            if let Some((entries, end)) = entries.zip(round.mirror_end(commit.partition)) {
                offset = offset.entries(entries.clone(), end);
                // The target cuts the entries at the mirror's end, so a later round must copy them
                // again.
                if result.behind.binary_search(&commit.partition).is_ok() {
                    offset = offset.metadata(queues::PARTIAL);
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
                queues::copy_settings(self.context, group).await?;
                return Ok(admin.copy_queue_offsets(&group.name, offsets).await?);
            }
            Ok::<_, Failure>(admin.copy_group_offsets(&group.name, offsets).await?)
        };
        committed.await.err().map(|failure| (group.name.clone(), failure.into_text()))
    }
}
