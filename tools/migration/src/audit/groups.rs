//! The part of an audit that reads the groups of the source ("theirs") and of the target ("ours").
//! [`Moves`] judges them.

use std::collections::BTreeMap;

use thalweg_client::Admin;
use thalweg_client::admin::DescribedGroup;
use thalweg_operations::groups::DESCRIBED_MAX;
use thalweg_operations::migration::PROGRESS_GROUP;
use thalweg_operations::{Failure, FailureKind};

use super::moves::{GroupFacts, Moves};
use super::queues::{compare_settings, export_ours};
use super::result::{Audit, Clusters};
use crate::inventory::{of_source, source_groups};
use crate::source::{GroupKind, SourceGroup};

/// Describes those of the source's `groups` that the target has, too. They must be sorted by name.
pub(crate) async fn target_groups(
    admin: &Admin,
    groups: &[SourceGroup],
) -> Result<Vec<DescribedGroup>, Failure> {
    if groups.is_empty() {
        return Ok(Vec::new());
    }
    let mut names = target_names(admin).await?;
    names.retain(|name| groups.binary_search_by(|it| it.name.cmp(name)).is_ok());
    describe(admin, &names).await
}

/// The target's groups and queues that have offsets in this topic.
pub(crate) async fn target_readers(admin: &Admin, topic: &str) -> Result<Vec<String>, Failure> {
    let mut names = target_names(admin).await?;
    names.retain(|name| name != PROGRESS_GROUP);
    let mut groups = describe(admin, &names).await?;
    groups.retain(|group| group.offsets.iter().any(|read| read.name == topic));
    Ok(groups.into_iter().map(|it| it.group).collect())
}

async fn target_names(admin: &Admin) -> Result<Vec<String>, Failure> {
    let listing = admin.list_groups(&[]).await?;
    if let Some(shard) = listing.missing.first() {
        let text = format!("the target's list of groups is incomplete: {}", shard.error.message);
        return Err(Failure::new(FailureKind::Unavailable, text));
    }
    Ok(listing.groups.into_iter().map(|it| it.group).collect())
}

async fn describe(admin: &Admin, names: &[String]) -> Result<Vec<DescribedGroup>, Failure> {
    let mut described = Vec::new();
    for names in names.chunks(DESCRIBED_MAX) {
        described.extend(admin.describe_groups(names).await?.into_iter().map(|it| it.group));
    }
    Ok(described)
}

pub(super) async fn compare(clusters: &Clusters<'_>, audit: &mut Audit) -> Result<(), Failure> {
    let Clusters { admin, source, inventory, scope } = clusters;
    if scope.skips_groups() {
        return Ok(());
    }
    // Ours are read first: a group that has moved by then has made its last commit in the source.
    let mut names = target_names(admin).await?;
    names.retain(|name| name != PROGRESS_GROUP && !scope.excludes_group(name));
    let ours = describe(admin, &names).await?;
    let mut unlisted: BTreeMap<_, _> = ours.iter().map(|group| (&group.group, group)).collect();
    let mut groups = source_groups(source).await.map_err(|error| of_source(&error))?;
    groups.retain(|group| !scope.excludes_group(&group.name));
    // After our offsets, because a copier removes an entry before it commits another offset.
    let mut state = inventory.state.clone();
    state.refresh(admin).await?;
    let actions: BTreeMap<_, _> = inventory.audited(scope).into_iter().collect();
    let moves = Moves { inventory, state: &state, source: source.cluster_id(), actions: &actions };
    let mut facts = Vec::new();
    let mut queues = Vec::new();
    for (group, theirs) in groups.iter().zip(source.group_offsets(&groups).await) {
        let ours = unlisted.remove(&group.name);
        let mut exported = Vec::new();
        match &theirs {
            Err(error) if error.is_retriable() => return Err(of_source(error)),
            Err(_) => {}
            Ok(read) => {
                exported = export_ours(admin, ours, read).await?;
                let is_mirrored = read.offsets.iter().any(|offset| moves.is_mirror(&offset.topic));
                if group.kind == GroupKind::Share && is_mirrored {
                    queues.push(group.clone());
                }
            }
        }
        facts.push(GroupFacts { group, theirs, ours, exported });
    }
    let only_here: Vec<_> = unlisted.into_values().collect();
    moves.judge(&facts, &only_here, audit);
    compare_settings(clusters, &queues, &ours, &state, audit).await
}
