//! Plans the new offsets of a group, and commits exactly the planned offsets.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{DescribedGroup, DescribedMember, GroupDetails, PlannedReset, ResetTo};
use thalweg_client::{
    Admin, AdminError, ErrorCode, Offset, PartitionIndex, StartAt, TimestampMs, TopicId,
};

use super::change::{check_idle, commit};
use super::effect::ResetEffect;
use super::offsets::{Offsets, committed, topics};
use super::scope::TopicScope;
use super::show;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::preview::{Fingerprint, Preview};
use crate::remedy::RESET_TOPIC;
use crate::results::Warned;
use crate::values::{self, printable};
use crate::wording::Wording;

/// The number of partitions whose offsets are looked up at a time.
const PLANNED_AT_ONCE: usize = 32;

const NO_TOPIC_LEFT: Wording = Wording::differing(
    "no topic of the file exists: nothing was changed; the file names",
    "nothing was changed, because these topics no longer exist:",
);

const QUEUE_WARNING: &str = "warning: this queue will deliver all records from the new offsets on, also those that it has \
     finished, and forget their attempts; restoring the former offsets does not undo that";

/// The new position of a group.
#[derive(Clone, Debug)]
pub enum ResetTarget {
    /// The same position in each selected partition.
    Everywhere(ResetTo),
    /// The offsets of a file. Topics that have been deleted since are left out, with a warning.
    Offsets(Offsets),
}

/// The offsets of a group before and after a reset.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ResetPlan {
    pub group: String,
    /// Whether the offsets were changed.
    pub executed: bool,
    pub partitions: Vec<ResetPartition>,
    /// While the group has members, the plan cannot be executed.
    #[serde(skip)]
    pub members: Vec<DescribedMember>,
    /// All offsets of the group, also in the partitions that are not reset.
    #[serde(skip)]
    pub former: Offsets,
    /// A queue also repeats the records after its former offsets that it has finished.
    #[serde(skip)]
    pub is_queue: bool,
    /// The time by which the new offsets were found, if the position is a time or an age.
    #[serde(skip)]
    pub moment: Option<TimestampMs>,
    #[serde(skip)]
    topic_ids: Vec<TopicId>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ResetPartition {
    pub topic: String,
    pub partition: i32,
    /// The committed offset until now.
    pub before: Option<i64>,
    pub after: i64,
    pub log_start: i64,
    pub high_watermark: i64,
    /// The reason why `after` is not the offset that was asked for.
    pub note: Option<String>,
    /// `None` if the partition gets its first offset.
    #[serde(skip)]
    pub effect: Option<ResetEffect>,
}

impl Preview for ResetPlan {
    fn fingerprint(&self) -> Fingerprint {
        let partitions = self.partitions.iter().map(|reset| {
            // The workers of a queue may finish jobs without moving its offset.
            let given_up = reset.effect.filter(|_| self.is_queue).map(|effect| effect.skipped);
            (&reset.topic, reset.partition, reset.before, reset.after, given_up)
        });
        Fingerprint::of(&(&self.topic_ids, self.is_queue, partitions.collect::<Vec<_>>()))
    }
}

impl ResetPlan {
    /// The sentence that says what the reset repeats and skips.
    pub fn effect(&self) -> String {
        let noun = if self.is_queue { "queue" } else { "group" };
        let effects = self.partitions.iter().filter_map(|reset| reset.effect);
        let effect = ResetEffect::phrase(effects.clone(), self.is_queue);
        match self.partitions.len() - effects.count() {
            0 => format!("The {noun} will {effect}."),
            new => format!(
                "The {noun} will {effect}, and get its first offset in {}.",
                values::count(new, "partition")
            ),
        }
    }

    /// The new offsets.
    pub fn offsets(&self) -> Offsets {
        let each = self.partitions.iter().map(|reset| {
            ((reset.topic.clone(), PartitionIndex::new(reset.partition)), Offset::new(reset.after))
        });
        each.collect()
    }

    /// Fails if the group has members.
    pub fn check_idle(&self) -> Result<(), Failure> {
        check_idle(&self.group, &self.members, "reset")
    }

    /// Commits the new offsets.
    pub async fn execute(&mut self, admin: &Admin) -> Result<(), Failure> {
        self.check_idle()?;
        commit(admin, &self.group, &self.offsets()).await?;
        self.executed = true;
        Ok(())
    }
}

impl ResetPartition {
    fn of(planned: &PlannedReset, to: ResetTo, details: Option<&GroupDetails>) -> Self {
        let after = planned.after.get();
        let of_group = |before: Offset| {
            ResetEffect::of_group(before.max(planned.log_start).min(planned.log_end).get(), after)
        };
        let of_queue = details.and_then(|details| queue_effect(details, planned));
        Self {
            topic: planned.topic.to_string(),
            partition: planned.partition.get(),
            before: planned.before.map(Offset::get),
            after,
            log_start: planned.log_start.get(),
            high_watermark: planned.log_end.get(),
            note: note(planned, to),
            effect: of_queue.or_else(|| planned.before.map(of_group)),
        }
    }
}

fn queue_effect(details: &GroupDetails, planned: &PlannedReset) -> Option<ResetEffect> {
    let mut all_jobs = details.queue.as_ref()?.iter();
    let topic = topics(&details.group).find(|topic| topic.name == planned.topic.as_str())?;
    let offset = topic.partitions.iter().find(|it| it.partition == planned.partition)?;
    let jobs = all_jobs.find(|it| it.topic == topic.topic && it.partition == planned.partition)?;
    Some(ResetEffect::of_queue(offset, jobs, planned.after.get()))
}

/// Plans a reset of the partitions in `scopes`. Without a scope, these are all partitions of the
/// target or of the group.
pub fn plan_reset<'a>(
    admin: &'a Admin,
    group: &'a str,
    scopes: &'a [TopicScope],
    target: ResetTarget,
) -> BoxFuture<'a, Result<Warned<ResetPlan>, Failure>> {
    Box::pin(async move {
        // For an unknown group, the reset commits its first offsets.
        let details = match admin.describe_group(group).await {
            Err(AdminError::Refused { code: ErrorCode::UnknownGroup, .. }) => None,
            details => Some(details?),
        };
        let is_queue = details.as_ref().is_some_and(|it| it.queue.is_some());
        let is_file = matches!(target, ResetTarget::Offsets(_));
        let omission = match &details {
            Some(details) if scopes.is_empty() && !is_file => check_hidden(details)?,
            _ => None,
        };
        let mut moment = None;
        let wanted = match target {
            ResetTarget::Everywhere(mut to) => {
                // An age stands for the same time in all partitions.
                if let ResetTo::At(start) = &mut to {
                    moment = start.time();
                    *start = moment.map_or(*start, StartAt::Time);
                }
                let described = details.as_ref().map(|it| &it.group);
                let selected = selected(admin, group, described, scopes).await?;
                selected.into_iter().map(|at| (at, to)).collect()
            }
            ResetTarget::Offsets(offsets) => within(offsets, scopes),
        };
        let mut partitions = Vec::new();
        let mut deleted = BTreeSet::new();
        for Step { topic, indexes, to } in steps(wanted) {
            if deleted.contains(&topic) {
                continue;
            }
            match admin.plan_group_reset(group, &topic, Some(&indexes), to).await {
                Err(AdminError::Refused { code: ErrorCode::UnknownTopic, .. }) if is_file => {
                    deleted.insert(topic);
                }
                planned => partitions
                    .extend(planned?.iter().map(|it| ResetPartition::of(it, to, details.as_ref()))),
            }
        }
        let described = details.map(|it| it.group);
        if partitions.is_empty() {
            let names = Vec::from_iter(deleted).join(", ");
            let text = NO_TOPIC_LEFT.map(|text| format!("{text} {names}"));
            return Err(Failure::new(FailureKind::Refused(ErrorCode::UnknownTopic), text));
        }
        let warnings = deleted.iter().map(|topic| {
            format!("warning: topic {topic} does not exist: its offsets are left out")
        });
        let creation = described.is_none().then(|| {
            format!(
                "warning: there is no group {} yet, so this reset creates it; `thalweg group list` shows the groups",
                printable(group)
            )
        });
        let repetition = is_queue.then(|| QUEUE_WARNING.to_owned());
        let former = described.as_ref().map_or_default(committed);
        let members = described.map_or_default(|it| it.members);
        let result = ResetPlan {
            group: group.to_owned(),
            executed: false,
            topic_ids: topic_ids(admin, &partitions).await?,
            partitions,
            members,
            former,
            is_queue,
            moment,
        };
        let warnings = warnings.chain(creation).chain(repetition).chain(omission).collect();
        Ok(Warned { result, warnings })
    })
}

async fn topic_ids(admin: &Admin, partitions: &[ResetPartition]) -> Result<Vec<TopicId>, Failure> {
    let mut names: Vec<&str> = partitions.iter().map(|reset| reset.topic.as_str()).collect();
    names.dedup();
    let mut ids = Vec::new();
    for name in names {
        ids.push(admin.describe_topic_metadata(name).await?.id);
    }
    Ok(ids)
}

/// The warning that a reset of the whole group misses hidden topics. Fails if all are hidden.
fn check_hidden(details: &GroupDetails) -> Result<Option<String>, Failure> {
    let note = show::hidden_note(details.hidden_topics, details.queue.is_some());
    if note.is_some() && topics(&details.group).next().is_none() {
        let group = printable(&details.group.group);
        let text =
            format!("this user may not describe any topic of group {group}: nothing was changed");
        return Err(Failure::new(FailureKind::Refused(ErrorCode::NotAuthorized), text));
    }
    Ok(note.map(|note| format!("warning: {note}")))
}

/// The new position of each partition.
type Wanted = BTreeMap<(String, PartitionIndex), ResetTo>;

async fn selected(
    admin: &Admin,
    group: &str,
    described: Option<&DescribedGroup>,
    scopes: &[TopicScope],
) -> Result<Vec<(String, PartitionIndex)>, Failure> {
    let mut selected = Vec::new();
    for scope in scopes {
        let partitions = scope.partitions_of(&admin.describe_topic(&scope.topic).await?)?;
        selected.extend(partitions.into_iter().map(|it| (scope.topic.clone(), it)));
    }
    if scopes.is_empty() {
        for topic in described.into_iter().flat_map(topics) {
            selected
                .extend(topic.partitions.iter().map(|entry| (topic.name.clone(), entry.partition)));
        }
    }
    if selected.is_empty() {
        let (kind, state) = match described {
            Some(_) => (FailureKind::Conflict, "has committed nothing yet"),
            None => (FailureKind::Refused(ErrorCode::UnknownGroup), "is not known"),
        };
        let cause = RESET_TOPIC.after(&format!("group {group} {state}: "));
        return Err(Failure::new(kind, cause)
            .with_hint("`thalweg group list` shows which groups there are"));
    }
    Ok(selected)
}

fn within(offsets: Offsets, scopes: &[TopicScope]) -> Wanted {
    let selected = offsets.into_iter().filter(|((topic, partition), _)| {
        scopes.is_empty() || scopes.iter().any(|scope| scope.contains(topic, *partition))
    });
    selected.map(|(at, offset)| (at, ResetTo::At(StartAt::Offset(offset)))).collect()
}

/// Partitions of a topic whose reset is planned with one call.
struct Step {
    topic: String,
    indexes: Vec<PartitionIndex>,
    to: ResetTo,
}

/// Joins neighbouring partitions of a topic that move to the same position.
fn steps(wanted: Wanted) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for ((topic, partition), to) in wanted {
        match steps.last_mut() {
            Some(last)
                if last.topic == topic && last.to == to && last.indexes.len() < PLANNED_AT_ONCE =>
            {
                last.indexes.push(partition);
            }
            _ => steps.push(Step { topic, indexes: vec![partition], to }),
        }
    }
    steps
}

/// A note if the requested offset is not in the log.
fn note(planned: &PlannedReset, to: ResetTo) -> Option<String> {
    let wanted = match to {
        ResetTo::At(StartAt::Offset(offset)) => offset.get(),
        ResetTo::By(shift) => {
            planned.before.unwrap_or(planned.log_start).get().saturating_add(shift)
        }
        ResetTo::At(_) => return None,
    };
    match wanted.cmp(&planned.after.get()) {
        Ordering::Greater => Some(format!("{wanted} is beyond the log end")),
        Ordering::Less => Some(format!("{wanted} is before the log start")),
        Ordering::Equal => None,
    }
}
