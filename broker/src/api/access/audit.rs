//! Writes the changes of users, ACLs and quotas to the audit log.

use std::mem;

use thalweg_protocol::access::{Acl, Quota};

use crate::api::Context;
use crate::cluster::AccessEdit;

/// Lists of edits that are on their way to the controller.
///
/// The controller may store them although the client disconnects or the deadline passes. So lists whose results do not arrive
/// are audited, too, when this is dropped.
pub(super) struct AuditedEdits<'a> {
    context: &'a Context,
    lists: Vec<Vec<String>>,
}

impl<'a> AuditedEdits<'a> {
    pub(super) fn new(context: &'a Context, lists: &[Vec<AccessEdit>]) -> Self {
        let lists = lists.iter().map(|edits| edits.iter().map(describe).collect()).collect();
        Self { context, lists }
    }

    /// Audits the lists that are stored, with the ACLs that they have removed.
    pub(super) fn conclude<E>(mut self, results: &[Result<Vec<Acl>, E>]) {
        for (changes, result) in mem::take(&mut self.lists).iter().zip(results) {
            let Ok(removed) = result else { continue };
            for change in changes {
                self.audit(change);
            }
            for acl in removed {
                self.audit(&format!("remove ACL: {acl}"));
            }
        }
    }

    /// Audits nothing, because nothing was stored.
    pub(super) fn discard(mut self) {
        self.lists.clear();
    }

    fn audit(&self, change: &str) {
        self.context.rights.audit_change(self.context.request, change);
    }
}

impl Drop for AuditedEdits<'_> {
    fn drop(&mut self) {
        for change in self.lists.iter().flatten() {
            self.audit(&format!("outcome unknown: {change}"));
        }
    }
}

/// The edit in words, without a secret.
fn describe(edit: &AccessEdit) -> String {
    match edit {
        AccessEdit::AddUser { user, .. } => format!("add user {user:?}"),
        AccessEdit::ReplaceCredentials { user, .. } => format!("set the password of user {user:?}"),
        AccessEdit::SetCredential { user, credential } => {
            format!("set the password of user {user:?} for {}", credential.hash)
        }
        AccessEdit::RemoveCredential { user, hash } => {
            format!("remove the password of user {user:?} for {hash}")
        }
        AccessEdit::RemoveUser { user } => format!("remove user {user:?}"),
        AccessEdit::AddAcl { acl } => format!("add ACL: {acl}"),
        AccessEdit::RemoveAcls { filter } => match &filter.user {
            Some(user) => format!("remove ACLs of user {user:?} by a filter"),
            None => "remove ACLs of any user by a filter".to_owned(),
        },
        AccessEdit::SetQuota { quota: Quota { entity, key, value } } => {
            format!("set {key} of {entity} to {value}")
        }
        AccessEdit::RemoveQuota { entity, key } => format!("remove {key} of {entity}"),
    }
}
