//! Sends changes of access, and prints ACLs.

use serde::Serialize;
use thalweg_client::access::{Acl, AclFilter};
use thalweg_client::{AccessChange, Admin};

use crate::console::Console;
use crate::failure::Failure;

/// An ACL in JSON.
#[derive(Serialize)]
pub(super) struct ShownAcl<'a> {
    user: &'a str,
    permission: &'static str,
    operation: &'static str,
    resource: &'static str,
    pattern: &'static str,
    name: &'a str,
    host: &'a str,
}

impl<'a> From<&'a Acl> for ShownAcl<'a> {
    fn from(acl: &'a Acl) -> Self {
        Self {
            user: &acl.user,
            permission: acl.permission.name(),
            operation: acl.operation.name(),
            resource: acl.pattern.resource.name(),
            pattern: acl.pattern.kind.name(),
            name: &acl.pattern.name,
            host: &acl.host,
        }
    }
}

pub(super) fn shown(acls: &[Acl]) -> Vec<ShownAcl<'_>> {
    acls.iter().map(ShownAcl::from).collect()
}

/// The result of a change of ACLs in JSON.
#[derive(Serialize)]
struct Changed<'a> {
    user: &'a str,
    done: &'a str,
    acls: Vec<ShownAcl<'a>>,
}

pub(super) fn additions(acls: &[Acl]) -> Vec<AccessChange> {
    acls.iter().cloned().map(AccessChange::AddAcl).collect()
}

pub(super) fn removals(acls: &[Acl]) -> Vec<AccessChange> {
    acls.iter().map(|acl| AccessChange::RemoveAcls(AclFilter::exactly(acl))).collect()
}

/// Makes the changes, and warns of brokers that do not have them yet.
pub(super) async fn alter(
    admin: &Admin,
    changes: Vec<AccessChange>,
    console: &Console,
) -> Result<(), Failure> {
    for broker in admin.alter_access(changes).await?.lagging {
        console.note(&format!(
            "warning: broker {broker} has not confirmed the change, and may still apply the former rules"
        ));
    }
    Ok(())
}

/// Prints what was `done` to these ACLs of a user.
pub(super) fn print_acls(
    console: &mut Console,
    user: &str,
    done: &str,
    acls: &[Acl],
) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(&Changed { user, done, acls: shown(acls) });
    }
    for acl in acls {
        console.line(&format!("{done}: {acl}"))?;
    }
    Ok(())
}
