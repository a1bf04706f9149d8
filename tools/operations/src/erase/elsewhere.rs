//! Names the copies that an erasure of the chosen topics does not reach.

use std::collections::BTreeSet;

use thalweg_client::admin::{DescribedGroup, GroupDetails};
use thalweg_client::{Admin, AdminError, ErrorCode};
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Finding, Subject, Verdict};

use super::request::ErasureRequest;
use super::tables::{self, EXPORT_GROUP_PREFIX};
use super::verdict::about_topic;
use crate::access::{denied_groups, may_describe_any_topic};
use crate::groups::DESCRIBED_MAX;
use crate::queues::find_letter_topic;
use crate::topics::{ChosenTopics, count_hidden};
use crate::values::printable;
use crate::{Failure, FailureKind};

const HIDDEN_GROUPS: &str = "this user lacks the right describe on the cluster or on some groups, \
                             which `thalweg user grant USER --monitor` adds";

/// The sorted names of the chosen topics that exist. There may be none, but only if the cluster
/// still has records of a deleted topic that is chosen.
pub(super) async fn live_names(
    admin: &Admin,
    chosen: &ChosenTopics,
) -> Result<Vec<String>, Failure> {
    let names = match chosen {
        ChosenTopics::Named(name) => {
            let described = admin.describe_topic_metadata(name).await;
            described.map(|_| vec![name.clone()]).map_err(Failure::from)
        }
        ChosenTopics::Matching { .. } => chosen.names(admin).await,
    };
    let unknown = FailureKind::Refused(ErrorCode::UnknownTopic);
    if names.as_ref().is_err_and(|it| it.kind() == unknown) && has_deleted(admin, chosen).await {
        return Ok(Vec::new());
    }
    names
}

async fn has_deleted(admin: &Admin, chosen: &ChosenTopics) -> bool {
    let trash = admin.list_trash().await.unwrap_or_default();
    let leftovers = admin.erasure_status(&[]).await.unwrap_or_default().leftovers;
    let purged = leftovers.into_iter().filter_map(|leftover| leftover.former_name);
    trash.into_iter().map(|topic| topic.name).chain(purged).any(|name| chosen.contains(&name))
}

/// The chosen topics that no search reaches: those in the trash, and those that the user may not
/// see.
pub(super) async fn unreached(admin: &Admin, chosen: &ChosenTopics) -> Verdict {
    let mut verdict = Verdict::default();
    let subject = Subject::Other("the trash".to_owned());
    let trash = verdict.checked(erase::UNCHECKED, subject, admin.list_trash().await);
    let deleted: BTreeSet<_> = trash.into_iter().flatten().map(|topic| topic.name).collect();
    let deleted = deleted.iter().filter(|name| chosen.contains(name));
    verdict.extend(deleted.map(|name| about_topic(erase::IN_TRASH, name)));
    // The search itself fails for a named topic that is hidden.
    if matches!(chosen, ChosenTopics::Matching { .. }) {
        let sees_all = sees_all_topics(admin).await;
        let subject = Subject::Other("the list of topics".to_owned());
        if verdict.checked(erase::UNCHECKED, subject, sees_all) == Some(false) {
            verdict.add(Finding::new(erase::HIDDEN_TOPICS, Subject::Everything));
        }
    }
    verdict
}

/// The count leaves out deleted topics, which the trash and the leftovers hide by their names.
async fn sees_all_topics(admin: &Admin) -> Result<bool, AdminError> {
    match count_hidden(admin).await {
        Ok(0) => may_describe_any_topic(admin).await,
        Err(error) if error.code() != Some(ErrorCode::NotAuthorized) => Err(error),
        _ => Ok(false),
    }
}

/// Without the right to describe the cluster, a user cannot find the denials that hide groups.
async fn sees_all_groups(admin: &Admin) -> Result<bool, AdminError> {
    match admin.describe_cluster().await {
        Ok(_) => Ok(denied_groups(admin).await?.is_empty()),
        Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => Ok(false),
        Err(error) => Err(error),
    }
}

/// `names` are the chosen topics that exist. `earlier` is the result of [`unreached`] from before
/// they were listed: a topic that was restored or made visible since is in neither list now.
pub(super) async fn find(
    admin: &Admin,
    request: &ErasureRequest,
    names: &[String],
    earlier: Verdict,
) -> Verdict {
    let mut verdict = unreached(admin, &request.topics).await;
    for finding in earlier {
        if !verdict.findings().contains(&finding) {
            verdict.add(finding);
        }
    }
    let mut groups = CopyingGroups::default();
    if let Err(error) = groups.add_all(admin, names).await {
        groups.gap = Some(error.to_string());
    }
    if let Some(cause) = groups.gap {
        let subject = Subject::Other("dead-letter topics and exported tables".to_owned());
        verdict.add(Finding::new(erase::UNLISTED_QUEUES, subject).with("cause", cause));
    }
    verdict.extend(groups.dead_letters);
    verdict.extend(tables::find(&groups.exports, names, &request.records));
    verdict.add(Finding::new(erase::BACKUPS, Subject::Everything));
    verdict.add(Finding::new(erase::STANDBYS, Subject::Everything));
    verdict
}

/// The groups that copy records: queues to their dead-letter topics, and exports to their tables.
#[derive(Default)]
struct CopyingGroups {
    dead_letters: Vec<Finding>,
    exports: Vec<DescribedGroup>,
    /// One reason why those lists may be incomplete.
    gap: Option<String>,
}

impl CopyingGroups {
    async fn add_all(&mut self, admin: &Admin, topics: &[String]) -> Result<(), AdminError> {
        let listing = admin.list_groups(&[]).await?;
        self.gap = listing.missing.first().map(|shard| shard.error.to_string());
        let queues: BTreeSet<String> = listing.queues().into_iter().collect();
        let mut names: Vec<String> = listing.groups.into_iter().map(|it| it.group).collect();
        names.retain(|name| queues.contains(name) || name.starts_with(EXPORT_GROUP_PREFIX));
        for names in names.chunks(DESCRIBED_MAX) {
            for GroupDetails { group, .. } in admin.describe_groups(names).await? {
                if let Some(error) = &group.error
                    && error.code != ErrorCode::UnknownGroup
                {
                    self.gap = Some(error.to_string());
                } else if queues.contains(&group.group) {
                    self.add_queue(admin, &group, topics).await;
                } else {
                    self.exports.push(group);
                }
            }
        }
        if !sees_all_groups(admin).await? {
            self.gap = Some(HIDDEN_GROUPS.to_owned());
        }
        Ok(())
    }

    /// Adds the dead-letter topic of a queue that reads one of the topics.
    async fn add_queue(&mut self, admin: &Admin, queue: &DescribedGroup, topics: &[String]) {
        if !queue.offsets.iter().any(|topic| topics.contains(&topic.name)) {
            return;
        }
        match find_letter_topic(admin, &queue.group).await {
            Ok(Some(letters)) if !topics.contains(&letters) => {
                let subject = Subject::Group(format!("queue {}", printable(&queue.group)));
                let finding = Finding::new(erase::DEAD_LETTERS, subject).with("topic", letters);
                self.dead_letters.push(finding);
            }
            Ok(_) => {}
            Err(failure) => self.gap = Some(failure.without_hints().into_text()),
        }
    }
}
