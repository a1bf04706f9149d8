//! Sends changes of users, ACLs and quotas.

use thalweg_client::access::{Acl, AclFilter};
use thalweg_client::admin::AccessChange;
use thalweg_client::{Admin, BrokerId};

use crate::{Failure, Warned};

pub(super) fn additions(acls: &[Acl]) -> Vec<AccessChange> {
    acls.iter().cloned().map(AccessChange::AddAcl).collect()
}

pub(super) fn removals(acls: &[Acl]) -> Vec<AccessChange> {
    acls.iter().map(|acl| AccessChange::RemoveAcls(AclFilter::exactly(acl))).collect()
}

/// Makes the changes, and returns `result` with a warning for each broker that lacks them so far.
pub async fn alter<T>(
    admin: &Admin,
    changes: Vec<AccessChange>,
    result: T,
) -> Result<Warned<T>, Failure> {
    let lagging = admin.alter_access(changes).await?.lagging;
    Ok(unconfirmed(result, &lagging))
}

/// `result`, with a warning for each broker that lacks a change so far.
pub(super) fn unconfirmed<T>(result: T, lagging: &[BrokerId]) -> Warned<T> {
    let warnings = lagging.iter().map(|broker| {
        format!(
            "warning: broker {broker} has not confirmed the change, and may still apply the former rules"
        )
    });
    Warned { result, warnings: warnings.collect() }
}
