//! Finds out whether a list may be incomplete. The brokers leave out the topics and groups that a
//! user may not describe, without an error, but refuse such a name whether it exists or not.

use std::collections::BTreeSet;

use thalweg_client::access::{AclFilter, Permission, ResourceKind, WILDCARD};
use thalweg_client::admin::GroupDetails;
use thalweg_client::{Admin, AdminError, ErrorCode};

use crate::groups::DESCRIBED_MAX;

/// The names and prefixes of groups that this user may not describe, or only `*` if it lacks a
/// right to all groups. Denials are found only if the user may list the ACLs.
pub async fn denied_groups(admin: &Admin) -> Result<Vec<String>, AdminError> {
    let Some(names) = names_in_denials(admin, ResourceKind::Group).await? else {
        return Ok(Vec::new());
    };
    // Only an ACL for all groups covers a group of this name.
    let all = vec![WILDCARD.to_owned()];
    if !forbidden_groups(admin, &all).await?.is_empty() {
        return Ok(all);
    }
    forbidden_groups(admin, &names).await
}

/// Those of the `names` that this user may not describe, whether or not such groups exist.
pub async fn forbidden_groups(admin: &Admin, names: &[String]) -> Result<Vec<String>, AdminError> {
    let mut forbidden = Vec::new();
    for names in names.chunks(DESCRIBED_MAX) {
        for GroupDetails { group, .. } in admin.describe_groups(names).await? {
            if group.error.is_some_and(|error| error.code == ErrorCode::NotAuthorized) {
                forbidden.push(group.group);
            }
        }
    }
    Ok(forbidden)
}

/// Whether this user may describe a topic of any name, which includes all deleted topics. Denials
/// are found only if the user may list the ACLs.
pub(crate) async fn may_describe_any_topic(admin: &Admin) -> Result<bool, AdminError> {
    let Some(mut names) = names_in_denials(admin, ResourceKind::Topic).await? else {
        return Ok(true);
    };
    names.push(WILDCARD.to_owned());
    for name in &names {
        match admin.describe_topic_metadata(name).await {
            Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => return Ok(false),
            Err(error) if error.code() != Some(ErrorCode::UnknownTopic) => return Err(error),
            _ => {}
        }
    }
    Ok(true)
}

/// The names and prefixes in the denials of all users; `None` if the cluster has no security.
async fn names_in_denials(
    admin: &Admin,
    kind: ResourceKind,
) -> Result<Option<Vec<String>>, AdminError> {
    let acls = match admin.list_acls(AclFilter::default()).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(None),
        Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => Vec::new(),
        acls => acls?,
    };
    let denials = acls
        .iter()
        .filter(|acl| acl.permission == Permission::Deny && acl.pattern.resource == kind);
    let names: BTreeSet<String> = denials.map(|acl| acl.pattern.name.clone()).collect();
    Ok(Some(names.into_iter().collect()))
}
