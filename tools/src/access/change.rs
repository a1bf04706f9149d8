//! Sends changes of access, and prints ACLs.

use serde::Serialize;
use thalweg_client::access::{Acl, AclFilter};
use thalweg_client::{AccessChange, Admin};
use thalweg_operations::access::{ShownAcl, shown};
use thalweg_operations::failure::Failure;

use crate::console::Console;

/// The result of a change of ACLs in JSON.
#[derive(Serialize)]
struct Changed<'a> {
    user: &'a str,
    done: &'a str,
    acls: Vec<ShownAcl>,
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
