//! Names the copies that an erasure of the chosen topics does not reach.

use std::collections::BTreeSet;

use thalweg_client::admin::GroupDetails;
use thalweg_client::{Admin, ErrorCode};
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Finding, Subject, Verdict};

use super::tables;
use super::verdict::about_topic;
use crate::queues::find_letter_topic;
use crate::topics::{ChosenTopics, count_hidden};
use crate::values::{count, printable};
use crate::{Failure, FailureKind};

/// The most queues that one request describes.
const QUEUES_AT_ONCE: usize = 100;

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

/// The chosen topics in the trash.
pub(super) async fn in_trash(admin: &Admin, chosen: &ChosenTopics) -> Verdict {
    let mut verdict = Verdict::default();
    let subject = Subject::Other("the trash".to_owned());
    let trash = verdict.checked(erase::UNCHECKED, subject, admin.list_trash().await);
    let deleted: BTreeSet<_> = trash.into_iter().flatten().map(|topic| topic.name).collect();
    let deleted = deleted.iter().filter(|name| chosen.contains(name));
    verdict.extend(deleted.map(|name| about_topic(erase::IN_TRASH, name)));
    verdict
}

/// `names` are the chosen topics that exist. `earlier` is the result of [`in_trash`] from before
/// they were listed: a topic that was restored since is in neither list now.
pub(super) async fn find(
    admin: &Admin,
    chosen: &ChosenTopics,
    names: &[String],
    earlier: Verdict,
) -> Verdict {
    let mut verdict = in_trash(admin, chosen).await;
    for finding in earlier {
        if !verdict.findings().contains(&finding) {
            verdict.add(finding);
        }
    }
    // Only a user who may describe the cluster can count its topics.
    if matches!(chosen, ChosenTopics::Matching { .. })
        && let Ok(hidden @ 1..) = count_hidden(admin).await
    {
        let finding = Finding::new(erase::HIDDEN_TOPICS, Subject::Everything);
        verdict.add(finding.with("topics", count(hidden, "topic")));
    }
    if let Err(failure) = add_dead_letters(admin, names, &mut verdict).await {
        let subject = Subject::Other("dead-letter topics".to_owned());
        let cause = failure.without_hints().into_text();
        verdict.add(Finding::new(erase::UNLISTED_QUEUES, subject).with("cause", cause));
    }
    verdict.extend(tables::find(admin, names).await);
    verdict.add(Finding::new(erase::BACKUPS, Subject::Everything));
    verdict.add(Finding::new(erase::STANDBYS, Subject::Everything));
    verdict
}

/// Adds the dead-letter topics of the queues that read the topics.
async fn add_dead_letters(
    admin: &Admin,
    topics: &[String],
    verdict: &mut Verdict,
) -> Result<(), Failure> {
    let listing = admin.list_groups(&[]).await?;
    for queues in listing.queues().chunks(QUEUES_AT_ONCE) {
        for GroupDetails { group, .. } in admin.describe_groups(queues).await? {
            if group.offsets.iter().any(|topic| topics.contains(&topic.name))
                && let Some(letters) = find_letter_topic(admin, &group.group).await?
                && !topics.contains(&letters)
            {
                let queue = Subject::Group(format!("queue {}", printable(&group.group)));
                verdict.add(Finding::new(erase::DEAD_LETTERS, queue).with("topic", letters));
            }
        }
    }
    listing.missing.first().map_or(Ok(()), |shard| Err(Failure::from_error(&shard.error)))
}
