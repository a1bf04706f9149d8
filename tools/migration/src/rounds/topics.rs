//! The round for topics: it creates mirrors, and copies new partitions and changed settings.
//!
//! A *visit* does that for one topic. A routine round visits the new and grown topics, and 200 of
//! the others in turn; a *whole* round visits all. Before a change, a visit confirms that the topic
//! is still a mirror, and has not been promoted to a writable topic.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{FutureExt, StreamExt, stream};
use thalweg_client::admin::{MirrorAppend, MirrorError};
use thalweg_client::{
    AdminError, AlterTopic, DescribedTopic, ErrorCode, PartitionIndex, TopicId, TopicName,
};
use thalweg_operations::clock::wall_clock;
use thalweg_operations::migration::{self, Reported};
use thalweg_operations::{Failure, values};
use thalweg_safeguards::MutexExt;

use super::leaders::refresh_leaders;
use crate::context::{Context, CopierFigures};
use crate::inventory::{
    Inventory, InventoryAction, MIRRORS_TARGET, MirrorOrigin, REQUESTS_MAX, TargetTopicRole,
    new_mirror,
};
use crate::mirrors::{Halt, MirrorLimits, MirrorPartition, partition};
use crate::settings::{TranslatedSettings, setting, tombstone_retention, unsaved_bytes_max};
use crate::source::{Setting, SourceError, SourceTopic};

/// The most unchanged mirrors whose settings one round compares. Later rounds take the others.
const COMPARED_MAX: usize = 200;

const NO_IDS_WARNING: &str = "the source has no topic ids, so an empty partition of a mirror can \
    get the records of a topic that was created again; delete the mirror together with its source";

type Reports = BTreeMap<(TopicId, PartitionIndex), Reported>;

pub(crate) struct TopicRound {
    context: Arc<Context>,
    pub(crate) inventory: Inventory,
    /// The selected topics that have no mirror, with the reasons.
    pub(crate) left: BTreeMap<String, String>,
    /// The number of mirrors whose settings were compared so far.
    turn: usize,
}

/// The topics that a round visits.
struct Agenda {
    due: Vec<String>,
    /// Whether a mirror is new to this copier, and so needs the reports of earlier copiers.
    needs_reports: bool,
}

/// The work on one topic.
struct Visit<'a> {
    context: &'a Context,
    name: &'a str,
    source: Option<&'a SourceTopic>,
    settings: Option<Result<Vec<Setting>, SourceError>>,
    /// Whether the target lacks the topic.
    is_new: bool,
    /// See [`Inventory::brings_schemas`].
    brings_schemas: bool,
    reports: &'a Reports,
}

/// The settings that a mirror should get from its source.
#[derive(Default)]
struct Differences {
    changes: Vec<(String, String)>,
    /// These settings are changed together, or not at all.
    tiering: BTreeMap<String, String>,
}

enum Visited {
    /// The topic exists in the target, as a mirror or not.
    Described(Box<DescribedTopic>),
    /// The topic gets no mirror, for this reason.
    Left(String),
    /// Somebody else has created or deleted the topic meanwhile.
    Changed,
}

impl TopicRound {
    pub(crate) fn new(context: Arc<Context>, inventory: Inventory) -> Self {
        Self { context, inventory, left: BTreeMap::new(), turn: 0 }
    }

    /// Lists the topics of both clusters again, and works on them. A whole round compares the
    /// settings of all mirrors.
    pub(crate) async fn run(&mut self, is_whole: bool) -> Result<(), Failure> {
        self.inventory.sources = refresh_leaders(&self.context).await?;
        self.inventory.list_targets(&self.context.admin).await?;
        self.inventory.read_lineages(&self.context.source).await?;
        self.work(is_whole).await
    }

    /// Works on the topics of the inventory. The failure of one topic does not hold up the others.
    pub(crate) async fn work(&mut self, is_whole: bool) -> Result<(), Failure> {
        let context = Arc::clone(&self.context);
        *context.figures.skipped.locked() = self.inventory.skipped();
        let Agenda { due, needs_reports } = self.choose(is_whole);
        let reports =
            if needs_reports { migration::reports(&context.admin).await? } else { Reports::new() };
        let mut failure = None;
        let mut has_promotions = false;
        for names in due.chunks(COMPARED_MAX) {
            for (name, visited) in self.visit_all(names, &reports).await? {
                match visited {
                    Ok(Visited::Described(topic)) => has_promotions |= self.described(&topic),
                    Ok(Visited::Left(reason)) => drop(self.left.insert(name, reason)),
                    Ok(Visited::Changed) => {}
                    Err(cause) => failure = Some(cause),
                }
            }
        }
        for (name, reason) in &self.left {
            context.notes.warn(&format!("topic {name} is not copied: {reason}"));
        }
        if has_promotions {
            self.inventory.read_promotions(&context.admin).await?;
        }
        if let Err(failure) = self.inventory.store_promotions(&context.admin).await {
            context.notes.warn(&failure.into_advised_text());
        }
        failure.map_or(Ok(()), Err)?;
        CopierFigures::stamp(&context.figures.topic_round_at);
        Ok(())
    }

    /// Forgets the mirrors that were deleted, and chooses the topics to visit.
    fn choose(&mut self, is_whole: bool) -> Agenda {
        let Context { options, promoting, mirrors, .. } = &*self.context;
        let inventory = &self.inventory;
        let mut mirrors = mirrors.locked();
        mirrors.by_id.retain(|id, mirror| {
            let target = inventory.targets.get(mirror.head.name.as_str());
            target.is_some_and(|(target_id, _)| target_id == id)
        });
        self.left.clear();
        let mut due = Vec::new();
        let mut unchanged = Vec::new();
        let mut needs_reports = false;
        // The groups of a promotion may have offsets in any mirror.
        let actions = match promoting {
            Some(_) => {
                inventory.actions_where(|_, action| matches!(action, InventoryAction::Follow(_)))
            }
            None => inventory.actions(&options.scope),
        };
        for (name, action) in actions {
            let count = inventory.sources.get(&name).map_or(0, |it| it.partitions.len());
            match action {
                InventoryAction::Follow(id) => {
                    let Some(mirror) = mirrors.by_id.get(&id) else {
                        needs_reports = true;
                        due.push(name);
                        continue;
                    };
                    let is_promoted = mirror.head.halt == Some(Halt::Promoted);
                    let has_grown = mirror.head.halt.is_none() && mirror.partitions.len() < count;
                    if is_promoted || has_grown || self.context.promotes(&name) {
                        due.push(name);
                    } else {
                        unchanged.push(name);
                    }
                }
                // A topic that is being created may have no partitions yet.
                InventoryAction::Create if count > 0 => due.push(name),
                InventoryAction::Leave(reason) => {
                    self.left.insert(name, reason);
                }
                _ => {}
            }
        }
        if !is_whole && unchanged.len() > COMPARED_MAX {
            let first = self.turn % unchanged.len();
            unchanged.rotate_left(first);
            unchanged.truncate(COMPARED_MAX);
            self.turn += COMPARED_MAX;
        }
        due.append(&mut unchanged);
        Agenda { due, needs_reports }
    }

    async fn visit_all(
        &self,
        names: &[String],
        reports: &Reports,
    ) -> Result<Vec<(String, Result<Visited, Failure>)>, Failure> {
        let context = &*self.context;
        let sources = &self.inventory.sources;
        let listed: Vec<_> = names.iter().filter(|it| sources.contains_key(*it)).cloned().collect();
        let settings = context.source.topic_settings(&listed).await;
        let settings = settings.map_err(|it| context.source_failed(&it))?;
        let mut settings: BTreeMap<_, _> = listed.into_iter().zip(settings).collect();
        let mut visits = Vec::new();
        let mut results = Vec::new();
        let may_be_stale = context.options.is_continuous && !self.inventory.promoted.is_empty();
        let brings_schemas = self.inventory.brings_schemas(&context.options.scope);
        for name in names {
            let source = sources.get(name);
            let is_new = !self.inventory.targets.contains_key(name);
            // A copier from before a fail-back must not bring a deleted topic back from its mirror.
            if is_new
                && may_be_stale
                && let Some(Ok(theirs)) = settings.get(name)
                && self.inventory.lineage(name, theirs).mirrors_target
            {
                results.push((name.clone(), Ok(Visited::Left(MIRRORS_TARGET.to_owned()))));
                continue;
            }
            let visit = Visit {
                context,
                name,
                source,
                settings: settings.remove(name),
                is_new,
                brings_schemas,
                reports,
            };
            visits.push(async move { (name.clone(), visit.run().await) }.boxed());
        }
        let mut others: Vec<_> = stream::iter(visits).buffered(REQUESTS_MAX).collect().await;
        results.append(&mut others);
        Ok(results)
    }

    /// Stores the role of a topic, and ends the work on a mirror that was promoted. Returns whether
    /// it was.
    fn described(&mut self, topic: &DescribedTopic) -> bool {
        let role = TargetTopicRole::of(topic);
        let is_promoted = matches!(role, TargetTopicRole::Promoted(_));
        if is_promoted && self.context.mirrors.locked().by_id.remove(&topic.id).is_some() {
            self.context
                .notes
                .note(&format!("topic {} is promoted, and no longer copied", topic.name));
        }
        self.inventory.targets.insert(topic.name.clone(), (topic.id, role));
        is_promoted
    }
}

impl Visit<'_> {
    async fn run(self) -> Result<Visited, Failure> {
        let Self { context, name, .. } = self;
        // A promotion ignores `--config`, so it lengthens even a retention that the user has set.
        let chosen =
            if context.promotes(name) { Vec::new() } else { context.options.scope.settings(name) };
        let settings = match &self.settings {
            Some(Ok(source)) => {
                Some(TranslatedSettings::of(name, source, &chosen, self.brings_schemas))
            }
            Some(Err(error)) if error.is_retriable() => return Err(context.source_failed(error)),
            Some(Err(error)) if self.is_new => return Ok(Visited::Left(error.to_string())),
            Some(Err(error)) => {
                context.notes.warn(&format!("topic {name}: its settings are not copied: {error}"));
                None
            }
            None => None,
        };
        if self.is_new
            && let Some((source, settings)) = self.source.zip(settings.as_ref())
            && let Some(instead) = self.create(source, settings).await?
        {
            return Ok(instead);
        }
        let mut topic = match context.admin.describe_topic_metadata(name).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopic) => {
                return Ok(Visited::Changed);
            }
            topic => topic?,
        };
        let TargetTopicRole::Mirror(origin) = TargetTopicRole::of(&topic) else {
            return Ok(Visited::Described(topic.into()));
        };
        if origin.cluster == context.source.cluster_id() {
            if self.source.is_some_and(|source| source.id.is_none()) {
                context.notes.warn(NO_IDS_WARNING);
            }
            let topic_name = TopicName::new(name).map_err(Failure::from_error)?;
            if self.alter(&topic_name, &topic, &origin, settings.as_ref()).await? {
                let id = topic.id;
                topic = context.admin.describe_topic_metadata(name).await?;
                // A change names the topic, so it also reaches a successor of the mirror.
                if topic.id != id
                    || !matches!(TargetTopicRole::of(&topic), TargetTopicRole::Mirror(_))
                {
                    context.notes.warn(&format!(
                        "topic {topic} was promoted or replaced while it got the source's \
                         settings; check them with `thalweg topic describe {topic}`",
                        topic = topic_name.as_str()
                    ));
                    return Ok(Visited::Described(topic.into()));
                }
            }
            self.adopt(topic_name, &topic, &origin, settings.as_ref());
        }
        Ok(Visited::Described(topic.into()))
    }

    /// Returns `None` if the mirror was created, and otherwise the result that ends the visit.
    async fn create(
        &self,
        source: &SourceTopic,
        settings: &TranslatedSettings,
    ) -> Result<Option<Visited>, Failure> {
        let Self { context, name, .. } = *self;
        let create =
            |settings| context.admin.create_topic(new_mirror(&context.source, source, settings));
        // The settings that the target refuses follow one by one, with a warning for each.
        let (created, _) = settings.try_creations(create).await;
        match created {
            Ok(_) => {
                let partitions = values::count(source.partitions.len(), "partition");
                context.notes.note(&format!("created mirror {name} with {partitions}"));
                Ok(None)
            }
            Err(AdminError::Refused { code: ErrorCode::TopicExists, .. }) => {
                Ok(Some(Visited::Changed))
            }
            Err(error @ AdminError::Unreachable { .. }) => Err(error.into()),
            Err(error) => Ok(Some(Visited::Left(Failure::from(error).into_text()))),
        }
    }

    /// Copies the number of partitions and the settings. Returns whether there was a difference.
    async fn alter(
        &self,
        name: &TopicName,
        topic: &DescribedTopic,
        origin: &MirrorOrigin,
        settings: Option<&TranslatedSettings>,
    ) -> Result<bool, Failure> {
        let Some(source) = self.source.filter(|it| !origin.excludes(it)) else { return Ok(false) };
        let mut is_halted = false;
        let mut is_confirmed = self.is_new;
        if let Some(mirror) = self.context.mirrors.locked().by_id.get(&topic.id) {
            is_halted = mirror.head.halt.is_some();
            is_confirmed = mirror.partitions.iter().all(|it| it.planner.is_confirmed());
        }
        let differences = settings.map(|settings| self.differences(settings, topic));
        // Until the source has confirmed the records, the settings may be those of another topic.
        let differences = differences.filter(|_| is_confirmed).unwrap_or_default();
        let has_grown = source.partitions.len() > topic.partitions.len();
        let is_equal =
            differences.changes.is_empty() && differences.tiering.is_empty() && !has_grown;
        if is_halted || is_equal || !self.is_still_mirror(name, topic.id).await? {
            return Ok(false);
        }
        if has_grown {
            let count = partition(source.partitions.len()).get();
            let growth = AlterTopic::new(self.name).partitions(count);
            self.warn_if_refused(
                self.context.admin.alter_topic(growth).await,
                "the new partitions",
            )?;
        }
        if self.context.promoting.is_some() {
            self.lengthen_retention(differences.changes).await?;
        } else {
            self.copy_settings(differences).await?;
        }
        Ok(true)
    }

    /// A copier takes all settings, and warns of those that it cannot copy. A promotion takes only
    /// a longer retention, and only for its own topics.
    fn differences(&self, settings: &TranslatedSettings, topic: &DescribedTopic) -> Differences {
        let mut differences = Differences::default();
        if self.context.promoting.is_none() {
            for warning in settings.warnings(self.name) {
                self.context.notes.warn(&warning);
            }
            differences.changes = settings.changes(topic);
            differences.tiering = settings.missing_tiering(topic);
        } else if self.context.promotes(self.name) {
            differences.changes = settings.longer_retention(topic);
        }
        differences
    }

    /// Tries all changes at once, and then one by one, so that a refusal holds up no other change.
    async fn copy_settings(&self, differences: Differences) -> Result<(), Failure> {
        let Differences { changes, tiering } = differences;
        let admin = &self.context.admin;
        let alter = || AlterTopic::new(self.name);
        let all = changes.iter().fold(alter(), |all, (key, value)| all.set(key, value));
        if !changes.is_empty() && admin.alter_topic(all).await.is_err() {
            for (key, value) in changes {
                let altered = admin.alter_topic(alter().set(&key, &value)).await;
                self.warn_if_refused(altered, &format!("{key}={value}"))?;
            }
        }
        if !tiering.is_empty() {
            let all = tiering.iter().fold(alter(), |all, (key, value)| all.set(key, value));
            self.warn_if_refused(
                admin.alter_topic(all).await,
                "the source's tiering, so its disks get all records",
            )?;
        }
        Ok(())
    }

    /// Fails if the target refuses a change, as a tiered mirror refuses compaction. After the
    /// promotion, retention would otherwise delete records that the source keeps.
    async fn lengthen_retention(&self, changes: Vec<(String, String)>) -> Result<(), Failure> {
        let Context { admin, notes, .. } = self.context;
        let name = self.name;
        for (key, value) in changes {
            match admin.alter_topic(AlterTopic::new(name).set(&key, &value)).await {
                Err(AdminError::Refused { message, .. }) => {
                    return Err(Failure::failed(format!(
                        "topic {name} would delete records that the source keeps, because the \
                         target refuses {key}={value}: {message}"
                    ))
                    .with_hint(
                        "to keep all records, set retention.ms=-1 and retention.bytes=-1 for that \
                         topic in the source",
                    ));
                }
                altered => altered?,
            }
            notes.warn(&format!(
                "topic {name} gets the source's {key}={value}, which keeps more records"
            ));
        }
        Ok(())
    }

    /// Asks the mirror's leader with an empty append. Call it after the source's settings were
    /// read: after a promotion, the old topic may get settings that would delete our records.
    async fn is_still_mirror(&self, name: &TopicName, id: TopicId) -> Result<bool, Failure> {
        let empty = [MirrorAppend::new(name.clone(), id, partition(0))];
        match self.context.admin.append_mirrored(&empty).await.pop() {
            Some(Ok(_)) => Ok(true),
            // The leader of a new mirror may not be ready, and the next round tries again.
            Some(Err(error @ MirrorError::Failed(_))) if !self.is_new => {
                Err(Failure::failed(format!("topic {name}: {error}")))
            }
            _ => Ok(false),
        }
    }

    /// Turns a refusal into a warning.
    fn warn_if_refused(
        &self,
        altered: Result<(), AdminError>,
        change: &str,
    ) -> Result<(), Failure> {
        match altered {
            Err(AdminError::Refused { message, .. }) => {
                let name = self.name;
                self.context
                    .notes
                    .warn(&format!("topic {name}: the target refuses {change}: {message}"));
                Ok(())
            }
            altered => Ok(altered?),
        }
    }

    /// Gives each partition of the mirror a planner.
    fn adopt(
        &self,
        name: TopicName,
        topic: &DescribedTopic,
        origin: &MirrorOrigin,
        settings: Option<&TranslatedSettings>,
    ) {
        let mut mirrors = self.context.mirrors.locked();
        let now = wall_clock();
        let mirror = mirrors.adopt(name, topic.id, origin.clone());
        let same = self.source.filter(|it| !origin.excludes(it));
        let count = same.map_or(usize::MAX, |it| it.partitions.len());
        mirror.head.missing_partitions =
            same.map_or(0, |source| source.partitions.len().saturating_sub(topic.partitions.len()));
        let is_fresh = mirror.partitions.is_empty();
        for described in topic.partitions.iter().take(count).skip(mirror.partitions.len()) {
            let earlier = self.reports.get(&(topic.id, described.partition)).cloned();
            mirror.partitions.push(MirrorPartition::new(now, origin, earlier.unwrap_or_default()));
        }
        for (partition, described) in mirror.partitions.iter_mut().zip(&topic.partitions) {
            partition.our_leader = described.leader;
        }
        let tombstones = settings.and_then(|it| it.tombstone_retention_ms);
        mirror.configure(MirrorLimits {
            tombstone_retention_ms: tombstones
                .or_else(|| tombstone_retention(|it| setting(topic, it))),
            unsaved_bytes_max: unsaved_bytes_max(topic, self.context.options.unsaved_bytes_min),
        });
        // The leaders of the inventory may be older than those that the planners have.
        match self.source {
            Some(source) if is_fresh => mirrors.reconcile(topic.id, source, now),
            None if is_fresh => self.context.leaders_wanted.notify_one(),
            _ => {}
        }
    }
}
