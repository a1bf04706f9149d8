//! Lists the topics of both clusters, and decides what a copier does with each name.
//!
//! A `TargetTopicRole` tells what a topic of the target is: a read-only mirror, a
//! [promoted](crate::promotions) topic, or neither. The `InventoryAction` follows from that role
//! and the stored promotions. On the *way back*, MirrorMaker copies a promoted topic back to the
//! source.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::{StreamExt, stream};
use thalweg_client::{Admin, DescribedTopic, ErrorCode, LeaderEpoch, NewTopic, TopicId};
use thalweg_operations::cluster::METADATA_VERSION_MIN;
use thalweg_operations::migration::{
    MigrationState, PROGRESS_GROUP, STATE_TOPIC, Skipped, StateEntryChange, mirror_source,
};
use thalweg_operations::{Failure, FailureKind};
use thalweg_protocol::mirror::{EPOCHS_SKIPPED, MIRROR_END_EPOCH, MIRROR_SOURCE};
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::Code;
use thalweg_verdicts::table::rescue;

use crate::options::{Scope, TopicChoice};
use crate::promotions::PromotedTopic;
use crate::settings::setting;
use crate::source::{Setting, Source, SourceError, SourceErrorKind, SourceGroup, SourceTopic};

/// The most requests about single topics or groups in flight.
pub(crate) const REQUESTS_MAX: usize = 16;

/// The topic in the source with the offsets of the way back.
const WAY_BACK_OFFSETS: &str = "mm2-offsets.thalweg.internal";

pub(crate) const MIRRORS_TARGET: &str = "the source's topic is a mirror of this cluster; stop the \
    copiers of this direction, and exchange --from and --broker";

/// The value of `mirror.source`: the id of a cluster, then a slash and a topic's id if it has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MirrorOrigin {
    pub(crate) cluster: String,
    pub(crate) topic: Option<TopicId>,
}

impl MirrorOrigin {
    pub(crate) fn parse(text: &str) -> Self {
        let parts =
            text.rsplit_once('/').and_then(|(cluster, id)| Some((cluster, id.parse().ok()?)));
        let (cluster, topic) = parts.map_or((text, None), |(cluster, id)| (cluster, Some(id)));
        Self { cluster: cluster.to_owned(), topic }
    }

    /// Whether the source's topic is known to be another topic of the same name.
    pub(crate) fn excludes(&self, topic: &SourceTopic) -> bool {
        self.topic.zip(topic.id).is_some_and(|(ours, theirs)| ours != theirs)
    }
}

impl fmt::Display for MirrorOrigin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.cluster)?;
        self.topic.map_or(Ok(()), |id| write!(formatter, "/{id}"))
    }
}

/// A topic of the target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TargetTopicRole {
    Mirror(MirrorOrigin),
    /// The topic was a mirror until this leader epoch.
    Promoted(LeaderEpoch),
    /// The topic has never been a mirror, or the user may not describe it.
    Own,
}

impl TargetTopicRole {
    pub(crate) fn of(topic: &DescribedTopic) -> Self {
        let end_epoch = setting(topic, MIRROR_END_EPOCH).and_then(|it| it.parse().ok());
        match (mirror_source(topic), end_epoch) {
            (Some(text), _) => Self::Mirror(MirrorOrigin::parse(text)),
            (None, Some(epoch @ 0..)) => Self::Promoted(LeaderEpoch::new(epoch)),
            (None, _) => Self::Own,
        }
    }
}

/// Whether a topic of the source is a mirror of the target, as in a fail-back.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lineage {
    id: Option<TopicId>,
    pub(crate) mirrors_target: bool,
}

/// The way to treat a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum InventoryAction {
    /// Create the mirror.
    Create,
    /// Keep copying into the existing mirror.
    Follow(TopicId),
    /// Copy no more, even if the promoted topic was deleted since.
    Promoted,
    /// Do not copy, because another topic has the name. With the reason and the next step.
    Leave(String),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Inventory {
    cluster: String,
    pub(crate) sources: BTreeMap<String, SourceTopic>,
    pub(crate) targets: BTreeMap<String, (TopicId, TargetTopicRole)>,
    pub(crate) state: MigrationState,
    /// The promotions of this source's topics, also of those that are deleted here.
    pub(crate) promoted: BTreeMap<String, PromotedTopic>,
    /// The names of the topics that were promoted from other sources.
    foreign: BTreeSet<String>,
    /// The target's id, as in `mirror.source`.
    target_cluster: String,
    /// For the source's topics whose names belong to writable topics here.
    lineages: BTreeMap<String, Lineage>,
}

impl Inventory {
    /// Lists the topics of both clusters, unless the source cannot be copied into this target.
    pub(crate) async fn take(admin: &Admin, source: &Source) -> Result<Self, Failure> {
        let target = admin.describe_cluster().await?;
        if source.is_cluster(target.cluster) {
            return Err(Failure::failed(format!(
                "the source is the target: both addresses lead to cluster {}",
                target.cluster
            ))
            .with_hint("--from names the old cluster, and --broker the new cluster"));
        }
        // An older target would drop the jobs of queues.
        if target.metadata_version < METADATA_VERSION_MIN {
            return Err(Failure::failed(format!(
                "mirrors need metadata version {METADATA_VERSION_MIN}, and the target has \
                 version {}",
                target.metadata_version
            ))
            .with_hint("upgrade its brokers, and then run `thalweg cluster upgrade`"));
        }
        let mut inventory = Self { cluster: source.cluster_id().to_owned(), ..Self::default() };
        inventory.sources = by_name(source.topics().await.map_err(|it| of_source(&it))?);
        inventory.list_targets(admin).await?;
        inventory.target_cluster = URL_SAFE_NO_PAD.encode(target.cluster.as_bytes());
        Box::pin(inventory.read_lineages(source)).await?;
        Ok(inventory)
    }

    /// Asks only about new topics and mirrors, because no existing topic becomes a mirror.
    pub(crate) async fn read_lineages(&mut self, source: &Source) -> Result<(), Failure> {
        self.lineages
            .retain(|name, known| self.sources.get(name).is_some_and(|it| it.id == known.id));
        let is_due = |name: &&String| {
            matches!(
                self.targets.get(*name),
                Some((_, TargetTopicRole::Promoted(_) | TargetTopicRole::Own))
            ) && self.lineages.get(*name).is_none_or(|known| known.mirrors_target)
        };
        let names: Vec<_> = self.listed().filter(is_due).cloned().collect();
        let described = source.topic_settings(&names).await.map_err(|it| of_source(&it))?;
        for (name, settings) in names.into_iter().zip(described) {
            // Without the right to read the settings, the topic's id still shows a replacement.
            if let Ok(settings) = settings {
                let lineage = self.lineage(&name, &settings);
                self.lineages.insert(name, lineage);
            }
        }
        Ok(())
    }

    pub(crate) fn lineage(&self, name: &str, settings: &[Setting]) -> Lineage {
        let found = settings.iter().find(|it| it.name == MIRROR_SOURCE);
        let origin = found.map(|it| MirrorOrigin::parse(&it.value));
        Lineage {
            id: self.sources.get(name).and_then(|topic| topic.id),
            mirrors_target: origin.is_some_and(|origin| origin.cluster == self.target_cluster),
        }
    }

    /// Whether the source's topic is a mirror of a writable topic here.
    pub(crate) fn mirrors_target(&self, name: &str) -> bool {
        self.lineages.get(name).is_some_and(|lineage| lineage.mirrors_target)
            && matches!(
                self.targets.get(name),
                Some((_, TargetTopicRole::Promoted(_) | TargetTopicRole::Own))
            )
    }

    /// The reason why the source's topic may not be the origin of the promoted topic.
    pub(crate) fn replacement(&self, name: &str) -> Option<&'static Code> {
        let (_, TargetTopicRole::Promoted(end_epoch)) = self.targets.get(name)? else {
            return None;
        };
        let theirs = self.sources.get(name)?;
        // A mirror's leader epochs begin far above those of its origin.
        // This also covers the promotions of release 0.3.0, which has not stored the source's id.
        let epoch_min = end_epoch.get().saturating_add(EPOCHS_SKIPPED);
        if theirs.partitions.iter().filter_map(|it| it.epoch).any(|it| it.get() >= epoch_min) {
            return Some(rescue::FORMER_MIRROR);
        }
        let is_same = self.promoted.get(name)?.copied.belong_to(theirs);
        (!is_same).then_some(rescue::OTHER_TOPIC)
    }

    /// Lists the target's topics again, and describes those that are new.
    pub(crate) async fn list_targets(&mut self, admin: &Admin) -> Result<(), Failure> {
        let listed = admin.list_topics().await?.into_iter().filter(|it| !it.internal);
        let listed: BTreeMap<_, _> = listed.map(|topic| (topic.name, topic.id)).collect();
        self.targets.retain(|name, (id, _)| listed.get(name) == Some(id));
        let new = listed.into_iter().filter(|(name, _)| !self.targets.contains_key(name));
        let describe = |(name, id): (String, TopicId)| async move {
            let topic = admin.describe_topic_metadata(&name).await;
            (name, id, topic)
        };
        let asked: Vec<_> = new.map(describe).collect();
        let mut described = stream::iter(asked).buffer_unordered(REQUESTS_MAX);
        while let Some((name, listed_id, topic)) = described.next().await {
            let target = match topic {
                Ok(topic) => (topic.id, TargetTopicRole::of(&topic)),
                Err(error) => match error.code() {
                    Some(ErrorCode::UnknownTopic) => continue,
                    Some(ErrorCode::NotAuthorized) => (listed_id, TargetTopicRole::Own),
                    _ => return Err(error.into()),
                },
            };
            self.targets.insert(name, target);
        }
        // After the topics, because a topic may be promoted and then deleted meanwhile.
        self.read_promotions(admin).await
    }

    /// Reads the stored promotions, and finds the ends of promoted topics that have no entry, as
    /// after release 0.3.0.
    pub(crate) async fn read_promotions(&mut self, admin: &Admin) -> Result<(), Failure> {
        self.state.refresh(admin).await?;
        self.promoted = self.state.of_source(&self.cluster);
        let is_present = |name: &str, promoted: &PromotedTopic| {
            self.targets.get(name).is_some_and(|(id, _)| promoted.is_about(*id))
        };
        let others =
            self.state.all::<PromotedTopic>().filter(|(source, ..)| *source != self.cluster);
        let others = others.filter(|(_, name, promoted)| is_present(name, promoted));
        self.foreign = others.map(|(_, name, _)| name.to_owned()).collect();
        for (name, (id, role)) in &self.targets {
            let is_known = self.promoted.get(name).is_some_and(|promoted| promoted.is_about(*id));
            if let (TargetTopicRole::Promoted(end_epoch), Some(theirs)) =
                (role, self.sources.get(name))
                && !is_known
                && !self.foreign.contains(name)
            {
                let topic = admin.describe_topic_metadata(name).await?;
                let promoted = PromotedTopic::of(admin, &topic, *end_epoch, theirs.id).await?;
                self.promoted.insert(name.clone(), promoted);
            }
        }
        Ok(())
    }

    /// Stores the promotions that had no entry.
    pub(crate) async fn store_promotions(&mut self, admin: &Admin) -> Result<(), Failure> {
        let changes = self
            .promoted
            .iter()
            .map(|(name, entry)| StateEntryChange::set(&self.cluster, name, entry));
        self.state.store(admin, changes.collect()).await
    }

    /// The selected topics of the source, and the selected mirrors whose topics it no longer lists.
    pub(crate) fn actions(&self, scope: &Scope) -> Vec<(String, InventoryAction)> {
        self.actions_where(|name, action| match scope.selection(name) {
            TopicChoice::Reserved => {
                matches!(action, InventoryAction::Follow(_) | InventoryAction::Promoted)
            }
            selection => selection == TopicChoice::Selected,
        })
    }

    /// Like [`Self::actions`], with the mirrors and promoted topics that the copiers have neither
    /// named nor excluded.
    pub(crate) fn audited(&self, scope: &Scope) -> Vec<(String, InventoryAction)> {
        let promoting: BTreeSet<_> = scope.promoting.iter().map(String::as_str).collect();
        self.actions_where(|name, action| {
            let has_begun =
                matches!(action, InventoryAction::Follow(_) | InventoryAction::Promoted);
            promoting.contains(name)
                || match scope.selection(name) {
                    TopicChoice::Unnamed => has_begun && scope.follows_copiers(),
                    TopicChoice::Excluded => false,
                    TopicChoice::Reserved => has_begun,
                    TopicChoice::Selected => true,
                }
        })
    }

    /// Whether MirrorMaker appends to this topic of the source, by the steps of the way back.
    pub(crate) fn is_going_back(&self, name: &str) -> bool {
        self.promoted.get(name).is_some_and(|promoted| promoted.is_going_back)
            && self.sources.contains_key(WAY_BACK_OFFSETS)
    }

    pub(crate) fn actions_where(
        &self,
        keeps: impl Fn(&str, &InventoryAction) -> bool,
    ) -> Vec<(String, InventoryAction)> {
        let mirrors = self
            .targets
            .keys()
            .filter(|name| matches!(self.action(name), InventoryAction::Follow(_)));
        let names: BTreeSet<_> = self.listed().chain(mirrors).collect();
        let actions = names.into_iter().map(|name| (name.clone(), self.action(name)));
        actions.filter(|(name, action)| keeps(name, action)).collect()
    }

    /// The topics of the source that can be copied.
    fn listed(&self) -> impl Iterator<Item = &String> {
        let topics =
            self.sources.values().filter(|topic| !topic.is_internal && topic.name != STATE_TOPIC);
        topics.map(|topic| &topic.name)
    }

    /// The topics without a mirror that have this selection.
    pub(crate) fn left_out(&self, scope: &Scope, selection: TopicChoice) -> Vec<&str> {
        let has_begun = |name| {
            matches!(self.action(name), InventoryAction::Follow(_) | InventoryAction::Promoted)
        };
        let names = self.listed().map(String::as_str);
        names.filter(|name| scope.selection(name) == selection && !has_begun(name)).collect()
    }

    /// Whether the target still has the promoted topic of this name.
    pub(crate) fn has_promoted_topic(&self, name: &str) -> bool {
        matches!(self.targets.get(name), Some((_, TargetTopicRole::Promoted(_))))
            && !self.foreign.contains(name)
    }

    pub(crate) fn action(&self, name: &str) -> InventoryAction {
        let remedy = "delete it here to get a mirror, or leave it out with --exclude";
        let promoted = self.promoted.get(name).zip(self.sources.get(name));
        let was_promoted =
            promoted.is_some_and(|(promoted, theirs)| promoted.copied.belong_to(theirs));
        match self.targets.get(name) {
            None | Some((_, TargetTopicRole::Own)) if was_promoted => InventoryAction::Promoted,
            None => InventoryAction::Create,
            Some(_) if self.mirrors_target(name) && !self.has_promoted_topic(name) => {
                InventoryAction::Leave(MIRRORS_TARGET.to_owned())
            }
            Some((_, TargetTopicRole::Promoted(_))) if self.foreign.contains(name) => {
                InventoryAction::Leave(format!(
                    "the target's topic of this name came from another cluster; {remedy}"
                ))
            }
            Some((id, TargetTopicRole::Mirror(origin))) if origin.cluster == self.cluster => {
                InventoryAction::Follow(*id)
            }
            Some((_, TargetTopicRole::Mirror(MirrorOrigin { cluster, .. }))) => {
                InventoryAction::Leave(format!(
                    "the target's topic of this name is a mirror of cluster {cluster}; {remedy}"
                ))
            }
            Some((_, TargetTopicRole::Promoted(_))) => InventoryAction::Promoted,
            Some((_, TargetTopicRole::Own)) => InventoryAction::Leave(format!(
                "it exists in the target, and is no mirror; {remedy}"
            )),
        }
    }

    /// For each topic, the offsets that the source has deleted before they were copied.
    pub(crate) fn skipped(&self) -> BTreeMap<String, u64> {
        Skipped::totals(&self.state, self.targets.iter().map(|(name, (id, _))| (name, *id)))
    }

    pub(crate) fn has_mirrors(&self) -> bool {
        self.targets.keys().any(|name| matches!(self.action(name), InventoryAction::Follow(_)))
    }

    /// Whether any topic of this source was promoted.
    ///
    /// Release 0.3.0 has not stored the source of a promoted topic, and the source may have deleted
    /// or hidden that topic by now. So such a topic counts, too, if nothing is left to copy.
    pub(crate) fn has_promoted(&self, scope: &Scope) -> bool {
        let is_copied = |(_, action): &(String, InventoryAction)| {
            matches!(action, InventoryAction::Create | InventoryAction::Follow(_))
        };
        let is_promoted = |name: &String| self.action(name) == InventoryAction::Promoted;
        self.sources.keys().chain(self.promoted.keys()).any(is_promoted)
            || (self.targets.keys().any(is_promoted) && !self.actions(scope).iter().any(is_copied))
    }

    /// Whether the target has or gets the source's `_schemas`.
    pub(crate) fn brings_schemas(&self, scope: &Scope) -> bool {
        match self.action(SCHEMAS_TOPIC) {
            InventoryAction::Follow(_) | InventoryAction::Promoted => true,
            InventoryAction::Create => {
                self.sources.contains_key(SCHEMAS_TOPIC)
                    && scope.selection(SCHEMAS_TOPIC) == TopicChoice::Selected
            }
            InventoryAction::Leave(_) => false,
        }
    }

    /// Fails if the ids in copied records would name the schemas of another registry.
    pub(crate) fn check_schemas(&self, scope: &Scope) -> Result<(), Failure> {
        let is_copied = self.sources.contains_key(SCHEMAS_TOPIC)
            && scope.selection(SCHEMAS_TOPIC) == TopicChoice::Selected;
        if is_copied && matches!(self.action(SCHEMAS_TOPIC), InventoryAction::Leave(_)) {
            let text = format!(
                "both clusters have a topic {SCHEMAS_TOPIC} of their own, so the ids in copied records \
                 would name other schemas"
            );
            let hint = format!(
                "delete the target's {SCHEMAS_TOPIC} if nobody needs it; or, if the ids \
                 agree or the records use none, start with --exclude {SCHEMAS_TOPIC}"
            );
            return Err(Failure::new(FailureKind::Conflict, text).with_hint(hint));
        }
        Ok(())
    }
}

/// The request that creates the mirror of a topic.
pub(crate) fn new_mirror(
    source: &Source,
    topic: &SourceTopic,
    settings: BTreeMap<String, String>,
) -> NewTopic {
    let origin = MirrorOrigin { cluster: source.cluster_id().to_owned(), topic: topic.id };
    let epoch =
        topic.partitions.iter().filter_map(|it| it.epoch).max().unwrap_or(LeaderEpoch::FIRST);
    let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let mirror =
        NewTopic::new(&topic.name).partitions(partitions).mirror_of(origin.to_string(), epoch);
    settings.into_iter().fold(mirror, |mirror, (key, value)| mirror.config(key, value))
}

pub(crate) fn by_name(topics: Vec<SourceTopic>) -> BTreeMap<String, SourceTopic> {
    topics.into_iter().map(|topic| (topic.name.clone(), topic)).collect()
}

/// The groups of the source, sorted by name. A source that was once a target has the group with
/// the reports of its copiers, which is left out.
pub(crate) async fn source_groups(source: &Source) -> Result<Vec<SourceGroup>, SourceError> {
    let mut groups = source.groups().await?;
    groups.retain(|group| group.name != PROGRESS_GROUP);
    Ok(groups)
}

/// The failure of a request to the source.
pub(crate) fn of_source(error: &SourceError) -> Failure {
    let kind = match error.kind {
        SourceErrorKind::Connection | SourceErrorKind::Unavailable => FailureKind::Unavailable,
        _ => FailureKind::Other,
    };
    Failure::new(kind, error.to_string())
}

#[cfg(test)]
mod tests {
    use thalweg_verdicts::table::verify;

    use super::*;
    use crate::audit::uncopied;
    use crate::tests::{add_promoted, assert_codes};

    #[test]
    fn mirror_of_the_target_is_not_copied_back() {
        let mut inventory = Inventory::default();
        add_promoted(&mut inventory, "orders", &[3]);
        inventory.lineages.insert("orders".to_owned(), Lineage { id: None, mirrors_target: true });
        assert_codes(uncopied(&inventory, &Scope::default()), &[verify::WRONG_DIRECTION]);
    }

    #[test]
    fn origin_round_trips() {
        for (cluster, topic) in [("a", None), ("a/b", None), ("a/b", Some(TopicId::random()))] {
            let origin = MirrorOrigin { cluster: cluster.to_owned(), topic };
            assert_eq!(MirrorOrigin::parse(&origin.to_string()), origin);
        }
    }
}
