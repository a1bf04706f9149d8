//! Lists the deleted topics in the trash, restores them, and purges them.

use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::admin::{RestoreTopic, TrashedTopic};
use thalweg_client::{Admin, AdminError, ErrorCode, TimestampMs, TopicId};

use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::preview::{Fingerprint, Preview};
use crate::remedy::NAME_TAKEN;
use crate::results::Warned;
use crate::{topics, values};

/// A deleted topic that can be restored.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TrashEntry {
    /// Its name before the deletion.
    pub topic: String,
    pub topic_id: String,
    pub partitions: u32,
    /// The size of all its replicas and stored objects, by the brokers that have answered.
    pub bytes: u64,
    /// The time of the deletion, in ms since 1970.
    pub deleted_at: i64,
    /// The time of its purge, in ms since 1970. Null if only a request purges it.
    pub expires_at: Option<i64>,
    /// Whether it is about to be purged, because a disk needs the space.
    pub space_needed: bool,
    #[serde(skip)]
    pub id: TopicId,
    #[serde(skip)]
    is_restore_denied: bool,
}

/// The names that a restore gives.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreNames {
    /// Another name for the restored topic.
    #[serde(rename = "as")]
    pub name: Option<String>,
    /// The new name of a newer topic that has taken the name.
    pub displace: Option<String>,
}

/// The result of a restore.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct RestoredTopic {
    /// The name that the topic has now.
    pub topic: String,
    pub topic_id: String,
    /// The new name of the newer topic that has had this name, if there was such a topic.
    pub displaced: Option<String>,
    /// Only if `--merge` has met a newer topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub merged: Option<MergedTopic>,
    /// Only true with `--dry-run`: nothing has changed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// The newer topic whose records a restore appends to the restored topic.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct MergedTopic {
    pub topic_id: String,
    /// The number of its committed records.
    pub records: u64,
    /// The groups and queues that get records of the newer topic again.
    pub repeats: Vec<RepeatingGroup>,
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub codes: BTreeSet<&'static str>,
}

/// A group or a queue that repeats records after a merge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct RepeatingGroup {
    pub group: String,
    /// The most records that it repeats. The markers of transactions count, too.
    pub records: u64,
}

impl RestoredTopic {
    /// A restore under the former name, which has met no newer topic.
    pub fn of(entry: &TrashEntry) -> Self {
        let TrashEntry { topic, topic_id, .. } = entry.clone();
        Self { topic, topic_id, displaced: None, merged: None, dry_run: false }
    }
}

impl TrashEntry {
    fn new(topic: TrashedTopic) -> Self {
        Self {
            topic: topic.name,
            topic_id: topic.id.to_string(),
            partitions: topic.partitions,
            bytes: topic.bytes,
            deleted_at: topic.deleted.get(),
            expires_at: topic.expiry.map(TimestampMs::get),
            space_needed: topic.is_space_needed,
            id: topic.id,
            is_restore_denied: topic.is_restore_denied,
        }
    }

    /// Such as `3 h ago`.
    pub fn deleted(&self) -> String {
        values::distance(TimestampMs::new(self.deleted_at))
    }

    /// Such as `in 21 h`.
    pub fn expires(&self) -> String {
        match self.expires_at {
            _ if self.space_needed => "now, for space".to_owned(),
            Some(time) => values::distance(TimestampMs::new(time)),
            None => "never".to_owned(),
        }
    }

    /// The facts that tell topics of the same name apart.
    pub fn summary(&self) -> String {
        let partitions = values::count(self.partitions, "partition");
        format!("{} in {partitions}, deleted {}", values::size(self.bytes), self.deleted())
    }
}

/// A topic keeps its id when it is restored, gets further records, and is deleted again.
impl Preview for TrashEntry {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&(self.id, self.deleted_at))
    }
}

/// A deleted topic, and the newer topic that a restore would meet.
#[derive(Clone, Debug)]
pub struct RestorePreview {
    pub entry: TrashEntry,
    /// As by [`is_taken`].
    pub is_taken: bool,
    newer: Option<TopicId>,
}

impl RestorePreview {
    /// `text` is as for [`find`].
    pub async fn find(admin: &Admin, text: &str) -> Result<Self, Failure> {
        let entry = find(admin, text).await?;
        let newer = admin.describe_topic_metadata(&entry.topic).await;
        let is_taken = !newer.as_ref().is_err_and(is_unknown_topic);
        Ok(Self { entry, is_taken, newer: newer.ok().map(|topic| topic.id) })
    }
}

impl Preview for RestorePreview {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&(self.entry.fingerprint(), self.newer))
    }
}

/// The deleted topics that the user may see, by name and then by the time of their deletion.
pub fn list(admin: &Admin) -> BoxFuture<'_, Result<Vec<TrashEntry>, Failure>> {
    Box::pin(
        async move { Ok(admin.list_trash().await?.into_iter().map(TrashEntry::new).collect()) },
    )
}

/// The one topic with this id or this former name.
pub async fn find(admin: &Admin, text: &str) -> Result<TrashEntry, Failure> {
    let mut found = list(admin).await?;
    // An id is a valid name, too.
    if found.iter().any(|entry| entry.topic_id == text) {
        found.retain(|entry| entry.topic_id == text);
    } else {
        found.retain(|entry| entry.topic == text);
    }
    refuse_namesakes(&found)?;
    found.pop().ok_or_else(|| not_found(&format!("{text:?}")))
}

/// Like [`find`], or all topics that a pattern such as `team01.*` stands for; at least one.
pub async fn select(admin: &Admin, text: &str) -> Result<Vec<TrashEntry>, Failure> {
    if !topics::is_pattern(text) {
        return Ok(vec![find(admin, text).await?]);
    }
    let prefix = topics::prefix_of(text)?;
    let mut found = list(admin).await?;
    found.retain(|entry| entry.topic.starts_with(prefix));
    if found.is_empty() && prefix.is_empty() {
        return Err(not_found("that you may see"));
    }
    if found.is_empty() {
        return Err(not_found(&format!("that begins with {prefix:?}")));
    }
    Ok(found)
}

/// Fails if several of these topics, which are sorted by name, have the same name.
pub fn refuse_namesakes(entries: &[TrashEntry]) -> Result<(), Failure> {
    let mut by_name = entries.chunk_by(|first, second| first.topic == second.topic);
    let Some(namesakes @ [first, ..]) = by_name.find(|namesakes| namesakes.len() > 1) else {
        return Ok(());
    };
    let choice = |entry: &TrashEntry| format!("{}   {}", entry.topic_id, entry.summary());
    let choices: Vec<_> = namesakes.iter().map(choice).collect();
    let text = format!(
        "the trash has {} topics with the name {}; choose one by its id:\n  {}",
        namesakes.len(),
        first.topic,
        choices.join("\n  ")
    );
    Err(Failure::new(FailureKind::Conflict, text))
}

fn not_found(description: &str) -> Failure {
    let text = format!("the trash has no topic {description}");
    let hint = "`thalweg trash list` shows what there is; a purged topic comes back only \
        from a backup";
    Failure::new(FailureKind::NotFound, text).with_hint(hint)
}

pub fn restore<'a>(
    admin: &'a Admin,
    entry: &'a TrashEntry,
    names: &'a RestoreNames,
) -> BoxFuture<'a, Result<Warned<RestoredTopic>, Failure>> {
    Box::pin(async move {
        let topic = names.name.as_ref().unwrap_or(&entry.topic);
        let mut request = RestoreTopic::new(entry.id).name(topic.as_str());
        if let Some(name) = &names.displace {
            request = request.displace(name.as_str());
        }
        let displaced = match &names.displace {
            Some(name) if is_taken(admin, topic).await => Some(name.clone()),
            _ => None,
        };
        match admin.restore_topic(request).await {
            Ok(()) => {}
            Err(error) if names.displace.is_some() => return Err(error.into()),
            Err(error) => return Err(suggest_another_name(admin, topic, error.into()).await),
        }
        let warnings = displaced.iter().map(|name| displacement_note(topic, name)).collect();
        let result = RestoredTopic { topic: topic.clone(), displaced, ..RestoredTopic::of(entry) };
        Ok(Warned { result, warnings })
    })
}

/// Adds advice to a failed restore, if another topic has the name.
async fn suggest_another_name(admin: &Admin, topic: &str, failure: Failure) -> Failure {
    match failure.kind() {
        kind @ FailureKind::Refused(ErrorCode::TopicExists) => {
            Failure::new(kind, format!("another topic has the name {topic} now"))
                .with_hint(NAME_TAKEN)
        }
        // Brokers check the groups first, so the name would cause the next refusal.
        FailureKind::Refused(ErrorCode::GroupNotEmpty) if is_taken(admin, topic).await => {
            failure.with_hint(NAME_TAKEN)
        }
        _ => failure,
    }
}

/// Whether a topic has this name, unless the cluster denies that.
pub async fn is_taken(admin: &Admin, name: &str) -> bool {
    !admin.describe_topic_metadata(name).await.as_ref().is_err_and(is_unknown_topic)
}

fn is_unknown_topic(error: &AdminError) -> bool {
    error.code() == Some(ErrorCode::UnknownTopic)
}

/// The advice for an unknown topic, if the trash has a topic with this former name.
pub async fn restore_hint(admin: &Admin, name: &str) -> Option<String> {
    let entry = list(admin).await.ok()?.into_iter().find(|entry| entry.topic == name)?;
    Some(format!("it was deleted; {}", way_back(name, entry.is_restore_denied)))
}

/// Says how a topic in the trash comes back.
pub fn way_back(topic: &str, is_restore_denied: bool) -> String {
    if is_restore_denied {
        format!(
            "you may not restore it; ask an administrator to run `thalweg trash restore {topic}`"
        )
    } else {
        format!("`thalweg trash restore {topic}` brings it back")
    }
}

/// Java's producer keeps the id of the newer topic for minutes, and librdkafka's and franz-go's
/// idempotent producers fail for good.
fn displacement_note(topic: &str, displaced: &str) -> String {
    format!(
        "note: restart the producers of topic {topic} now. Until then they fail, or go on writing to {displaced}"
    )
}

/// Deletes the topic for good.
pub async fn purge(admin: &Admin, entry: &TrashEntry) -> Result<(), Failure> {
    Ok(admin.purge_topic(entry.id).await?)
}

/// The names of the topics in the trash, for a message. `None` if there is no such topic, or the
/// trash cannot be listed.
pub(crate) async fn names(admin: &Admin) -> Option<String> {
    let mut names: Vec<String> = list(admin).await.ok()?.into_iter().map(|it| it.topic).collect();
    names.dedup();
    (!names.is_empty()).then(|| values::names(names.into_iter()))
}

/// A warning before the deletion of a group that shows no offset. Brokers do not tell whether a
/// group has offsets in the trash.
pub async fn hidden_offsets_warning(admin: &Admin) -> Option<String> {
    let names = names(admin).await?;
    Some(format!(
        "a group does not show its offsets in deleted topics, but loses them when it is deleted. \
         First restore the topics that you still need; the trash has {names}"
    ))
}
