//! The steps of a [merge](TopicMerge).
//!
//! ```text
//! in the trash -> merging:  Begin; the topic accepts copies, and no longer expires
//! merging      -> held:     Hold; the newer topic takes no writes. A later hold replaces it
//! held         -> merging:  Release, with the number of the hold
//! held         -> restored: Finish; the newer topic is deleted for good in the same entry
//! ```
//!
//! The client finishes a merge once it has verified the copy during one hold. So `Finish` names
//! that hold, and is refused if writes were possible since. A restore or a purge ends a merge, too.
//!
//! Each `Begin` also renews the lease, which `Release` ends with its number or with 0. The lease
//! only keeps consumers from spoiling a long copy: it is the hold that makes the last step safe.

use thalweg_protocol::TopicId;
use thalweg_safeguards::defects::{Defect, planted};

use super::partition_draft::raise_leader_epochs;
use super::plan::ControllerPlan;
use super::topics::find_deletable;
use super::trash::{RestoreOrder, restore};
use super::{Refusal, Rules, TopicSelector};
use crate::metadata::field::variants;
use crate::metadata::image::{Image, Topic};
use crate::metadata::record::{MetadataRecord, TopicDeleted, TopicRenamed};
use crate::metadata::trashed::{TopicMerge, Trashed};
use crate::space::CopyRoom;

variants! {
    #[derive(Copy)]
    pub enum MergeChange {
        Begin = 1,
        Hold = 2,
        Release {
            hold: u64,
        } = 3,
        Finish {
            hold: u64,
        } = 4,
    }
}

/// The two topics of a merge.
struct MergedTopics<'a> {
    image: &'a Image,
    deleted: &'a Topic,
    newer: &'a Topic,
}

pub(crate) fn change_merge(
    image: &Image,
    id: TopicId,
    newer: TopicId,
    change: MergeChange,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let topic = image.topic(id);
    let merge = topic.and_then(|topic| topic.merge()).filter(|merge| merge.newer == newer);
    let topics = || MergedTopics::find(image, id, newer);
    let number = Some(image.index().next().get());
    match (change, merge) {
        (MergeChange::Begin, None) => topics()?.begin(number),
        (MergeChange::Begin, Some(merge)) => {
            Ok(mark(topics()?.deleted, TopicMerge { lease: number, ..merge }))
        }
        (MergeChange::Hold, Some(merge)) => {
            Ok(mark(topics()?.deleted, TopicMerge { hold: number, ..merge }))
        }
        (MergeChange::Release { hold: ended }, Some(merge)) => {
            let hold = merge.hold.filter(|hold| *hold != ended);
            let lease = merge.lease.filter(|lease| ![*lease, 0].contains(&ended));
            let released = TopicMerge { hold, lease, ..merge };
            Ok(topic.filter(|_| released != merge).map_or_default(|topic| mark(topic, released)))
        }
        (MergeChange::Release { .. }, None) => Ok(Vec::new()),
        (MergeChange::Finish { hold }, Some(merge)) if merge.hold == Some(hold) => {
            topics()?.finish()
        }
        // A client has repeated its request.
        (MergeChange::Finish { .. }, None)
            if image.live_topic(id).is_some() && image.was_deleted(newer) =>
        {
            Ok(Vec::new())
        }
        (MergeChange::Hold | MergeChange::Finish { .. }, _) => {
            Err(topics()?
                .refuse("another command or a timeout has interrupted the merge; repeat it"))
        }
    }
}

/// Refuses a merge whose copy would not fit. Only the check before a merge asks this, because
/// `Begin` also renews the lease of a copy that is under way.
pub(crate) fn check_merge_room(
    image: &Image,
    id: TopicId,
    newer: TopicId,
    rules: &Rules,
) -> Result<(), Refusal> {
    let topics = MergedTopics::find(image, id, newer)?;
    let admitted = CopyRoom::new(image, &rules.usage).admit_merge(topics.deleted, topics.newer);
    admitted.map_err(|reason| topics.refuse(&reason))
}

impl<'a> MergedTopics<'a> {
    /// The topics, if they can be merged.
    fn find(image: &'a Image, id: TopicId, newer: TopicId) -> Result<Self, Refusal> {
        let deleted = image.topic(id).filter(|topic| topic.is_trashed());
        let deleted = deleted.ok_or(Refusal::NotInTrash { id })?;
        let newer = find_deletable(image, &TopicSelector::Id { id: newer })?;
        let topics = Self { image, deleted, newer };
        topics.blocker().map_or(Ok(()), |reason| Err(topics.refuse(&reason)))?;
        Ok(topics)
    }

    fn blocker(&self) -> Option<String> {
        let Self { image, deleted, newer } = *self;
        let had = deleted.partitions.len();
        let has = newer.partitions.len();
        let rival = image.topics.merging_with(newer.id).filter(|topic| topic.id != deleted.id);
        Some(if newer.name != *deleted.public_name() {
            format!("the other topic has the name {}", newer.name)
        } else if newer.created.zip(deleted.created).is_some_and(|(live, trashed)| live < trashed) {
            "the live topic is older than the deleted topic; restore that under another name with --as NAME".to_owned()
        } else if has != had {
            format!(
                "the number of partitions is {had} in the deleted topic and {has} in the newer topic, so keys would change \
                 their partitions; keep the topics apart with --displace NAME"
            )
        } else if deleted.is_mirror() || newer.mirror().first_epoch.is_some() {
            "one of the topics is a mirror; keep the topics apart with --displace NAME".to_owned()
        } else if self.has_erasure() {
            "records are being erased in one of the topics; merge them once that has ended"
                .to_owned()
        } else {
            format!(
                "the deleted topic with the id {} is being merged with it; finish that merge first",
                rival?.id
            )
        })
    }

    /// The copies have other offsets, so no order of the newer topic would name them.
    fn has_erasure(&self) -> bool {
        if planted(Defect::MergeDespiteErasure) {
            return false;
        }
        let erasures = self.image.erasures();
        [self.deleted, self.newer].iter().any(|topic| erasures.orders_of(topic.id).next().is_some())
    }

    fn refuse(&self, reason: &str) -> Refusal {
        Refusal::Merge { name: self.deleted.public_name().clone(), reason: reason.to_owned() }
    }

    /// The copies get leader epochs of their own, by which each leader finds the first copy.
    fn begin(&self, lease: Option<u64>) -> Result<Vec<MetadataRecord>, Refusal> {
        // A merge that cannot finish must not begin.
        self.finish()?;
        let first_epoch =
            self.deleted.highest_leader_epoch().max(self.newer.highest_leader_epoch()).next();
        let merge = TopicMerge { newer: self.newer.id, first_epoch, hold: None, lease };
        Ok([mark(self.deleted, merge), raise_leader_epochs(self.deleted, first_epoch)].concat())
    }

    fn finish(&self) -> Result<Vec<MetadataRecord>, Refusal> {
        let mut plan = ControllerPlan::on(self.image);
        plan.add(vec![TopicDeleted { topic: self.newer.id }.into()])?;
        let name = self.newer.name.to_string();
        let order = RestoreOrder { topic: self.deleted.id, name, displaced_name: None };
        plan.add(restore(plan.image(), &order)?)?;
        Ok(plan.into_records())
    }
}

fn mark(topic: &Topic, merge: TopicMerge) -> Vec<MetadataRecord> {
    let trashed =
        topic.trashed.clone().map(|old| Trashed { expiry: None, merge: Some(merge), ..old });
    vec![TopicRenamed { topic: topic.id, name: topic.name.clone(), trashed }.into()]
}
