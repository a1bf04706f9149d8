//! Finds quotas and ACLs that the brokers would store, but that limit nobody.
//!
//! A setting that can never limit its user is refused. Another gets a warning, because the user of
//! a certificate or a token needs no entry, and the brokers' settings may be about to change.

use thalweg_client::Admin;
use thalweg_client::access::{
    ADMIN, ANONYMOUS, Acl, CLUSTER_NAME, Operation, Permission, ResourceKind, TOKEN_GROUP_PREFIX,
    WILDCARD,
};

use crate::Failure;

pub(super) async fn is_super_user(admin: &Admin, user: &str) -> Result<bool, Failure> {
    let cluster = ResourceKind::Cluster;
    Ok(admin
        .explain_access(user, &[], Operation::Alter, cluster, CLUSTER_NAME, None)
        .await?
        .super_user)
}

pub(super) fn refuse_denials_of_admin(acls: &[Acl]) -> Result<(), Failure> {
    if acls.iter().any(|acl| acl.user == ADMIN && acl.permission == Permission::Deny) {
        return Err(Failure::usage(
            "nothing was changed: user admin is built in and has all rights, so no denial applies to it",
        ));
    }
    Ok(())
}

/// The warnings for ACLs of one user that are about to be added. A check that fails gives none.
pub(super) async fn acl_warnings(admin: &Admin, acls: &[Acl]) -> Vec<String> {
    let unused = acls.iter().filter(|acl| !is_checked(acl.operation, acl.pattern.resource));
    let mut warnings: Vec<String> = unused
        .map(|Acl { operation, pattern, .. }| {
            format!("warning: no request needs the right to {operation} {pattern}, so that ACL has no effect")
        })
        .collect();
    let Some(Acl { user, .. }) = acls.first() else { return warnings };
    let has_denial = acls.iter().any(|acl| acl.permission == Permission::Deny);
    if is_super_user(admin, user).await.unwrap_or(false) {
        warnings.push(format!(
            "warning: user {user} is a super user and has all rights, so its ACLs have no effect"
        ));
    } else if has_denial {
        warnings.extend(unknown_user_warning(admin, user).await);
        warnings.extend(unenforced_warning(admin).await);
    }
    warnings
}

/// Whether some request needs this right.
fn is_checked(operation: Operation, resource: ResourceKind) -> bool {
    operation == Operation::All
        || resource.operations().contains(&operation)
        || (operation, resource) == (Operation::Delete, ResourceKind::Cluster)
}

/// The warning for a name that may be mistyped.
pub(super) async fn unknown_user_warning(admin: &Admin, user: &str) -> Option<String> {
    if [WILDCARD, ANONYMOUS].contains(&user) || user.starts_with(TOKEN_GROUP_PREFIX) {
        return None;
    }
    let listing = admin.list_access().await.ok()?;
    let has_password = listing.users.iter().any(|it| it.name == user);
    let has_right =
        listing.acls.iter().any(|acl| acl.user == user && acl.permission == Permission::Allow);
    (!has_password && !has_right).then(|| {
        format!(
            "warning: user {user} has no password and no right, so this has no effect unless a certificate or a token has that name; check its spelling"
        )
    })
}

/// The warning if some broker lets denied requests pass.
pub(super) async fn unenforced_warning(admin: &Admin) -> Option<String> {
    let brokers = admin.security_status().await.ok()?;
    let mut statuses = brokers.iter().filter_map(|broker| broker.status.as_ref().ok());
    let status = statuses.find(|status| status.access_mode != "enforce")?;
    Some(format!(
        "warning: broker {} has the `access.mode` {}, so it still carries out denied requests",
        status.broker, status.access_mode
    ))
}
