//! Names the tables that `thalweg export` keeps of the chosen topics.
//!
//! The cluster knows an export only by its group, which does not say where the table is.

use thalweg_client::Admin;
use thalweg_client::admin::GroupDetails;
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Finding, Subject, Verdict};

use crate::Failure;
use crate::values::printable;

/// The beginning of the name of each group to which an export copies its positions.
pub const EXPORT_GROUP_PREFIX: &str = "export.";

/// The most groups that one request describes.
const GROUPS_AT_ONCE: usize = 100;

pub(super) async fn find(admin: &Admin, topics: &[String]) -> Verdict {
    let mut verdict = Verdict::default();
    if let Err(failure) = add_exports(admin, topics, &mut verdict).await {
        let subject = Subject::Other("exported tables".to_owned());
        let cause = failure.without_hints().into_text();
        verdict.add(Finding::new(erase::UNLISTED_QUEUES, subject).with("cause", cause));
    }
    verdict
}

async fn add_exports(
    admin: &Admin,
    topics: &[String],
    verdict: &mut Verdict,
) -> Result<(), Failure> {
    let listing = admin.list_groups(&[]).await?;
    let names = listing.groups.iter().map(|listed| listed.group.clone());
    let exports: Vec<String> = names.filter(|name| name.starts_with(EXPORT_GROUP_PREFIX)).collect();
    for groups in exports.chunks(GROUPS_AT_ONCE) {
        for GroupDetails { group, .. } in admin.describe_groups(groups).await? {
            for topic in group.offsets.iter().filter(|topic| topics.contains(&topic.name)) {
                let export = Subject::Group(format!("group {}", printable(&group.group)));
                verdict.add(Finding::new(erase::TABLES, export).with("topic", &topic.name));
            }
        }
    }
    listing.missing.first().map_or(Ok(()), |shard| Err(Failure::from_error(&shard.error)))
}
