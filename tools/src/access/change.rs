//! Prints the results of changes of access.

use serde::Serialize;
use thalweg_client::access::Acl;
use thalweg_command::console::Console;
use thalweg_operations::Warned;
use thalweg_operations::access::{ShownAcl, shown};
use thalweg_operations::failure::Failure;

/// The result of a change of ACLs in JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Changed<'a> {
    user: &'a str,
    /// `added` or `removed`.
    done: &'a str,
    /// The ACLs that were added or removed.
    acls: Vec<ShownAcl>,
}

/// Prints the warnings, and returns the result.
pub(super) fn noted<T>(changed: Warned<T>, console: &Console) -> T {
    for warning in &changed.warnings {
        console.note(warning);
    }
    changed.result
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
        console.heading(&format!("{done}: {acl}"))?;
    }
    Ok(())
}
