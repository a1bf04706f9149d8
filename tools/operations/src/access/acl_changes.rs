//! Adds and removes single ACLs.

use thalweg_client::Admin;
use thalweg_client::access::{Acl, AclFilter};

use super::alter::{additions, alter, removals};
use crate::{Failure, FailureKind, Warned};

pub async fn add_acls(admin: &Admin, acls: Vec<Acl>) -> Result<Warned<Vec<Acl>>, Failure> {
    alter(admin, additions(&acls), acls).await
}

/// Returns the ACLs as they were stored. Removes none if one is missing, because a wider ACL may
/// give the same right.
pub async fn remove_acls(
    admin: &Admin,
    user: &str,
    named: Vec<Acl>,
) -> Result<Warned<Vec<Acl>>, Failure> {
    let has = admin.list_acls(AclFilter::of_user(user)).await?;
    let mut acls = Vec::new();
    for acl in named {
        // Kafka's tools may have stored another spelling of the address.
        let is_same = |other: &&Acl| {
            other.address() == acl.address()
                && **other == Acl { host: other.host.clone(), ..acl.clone() }
        };
        let stored: Vec<Acl> = has.iter().filter(is_same).cloned().collect();
        if stored.is_empty() {
            return Err(Failure::new(
                FailureKind::NotFound,
                format!(
                    "there is no ACL to {acl}, so nothing was changed\n  hint: `thalweg acl list` shows what there is"
                ),
            ));
        }
        acls.extend(stored);
    }
    alter(admin, removals(&acls), acls).await
}
