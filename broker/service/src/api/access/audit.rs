//! Describes the changes of users, ACLs and quotas for the audit log.

use std::iter::once;

use thalweg_cluster::{Access, AccessEdit, Each};
use thalweg_protocol::access::{Acl, AclFilter, Quota};
use thalweg_units::timestamp;

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::{Context, Operation, Resource};

/// Lists of edits that are on their way to the controller.
pub(super) struct AuditedEdits {
    pub(super) changes: AuditedChanges,
    lists: Vec<Vec<Described>>,
}

/// An edit in words, and the effect that it is expected to have.
struct Described {
    operation: Operation,
    text: String,
    expected: Expected,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Expected {
    Change,
    NoChange,
    /// The result names the ACLs that the edit has removed.
    Removal {
        is_of_user: bool,
    },
}

impl AuditedEdits {
    pub(super) fn begin(
        context: &Context,
        validate_only: bool,
        before: &Access,
        lists: &[Vec<AccessEdit>],
    ) -> Self {
        // After an earlier change in the same request, `before` no longer proves that an edit
        // changes nothing. An added ACL is the exception, because it undoes nothing.
        let mut may_be_outdated = false;
        let mut describe = |edit: &AccessEdit| {
            let mut described = describe(before, edit);
            if may_be_outdated && described.expected == Expected::NoChange {
                described.expected = Expected::Change;
            }
            may_be_outdated |= described.expected != Expected::NoChange
                && !matches!(edit, AccessEdit::AddAcl { .. });
            described
        };
        let lists: Vec<Vec<_>> =
            lists.iter().map(|edits| edits.iter().map(&mut describe).collect()).collect();
        let intent =
            |edit: &Described| Intent::new(edit.operation, Resource::Cluster, edit.text.clone());
        let changes =
            AuditedChanges::begin(context, validate_only, lists.iter().flatten().map(intent));
        Self { changes, lists }
    }

    /// Audits the lists that are stored. The ACLs that a list has removed follow its last removal.
    pub(super) fn conclude(mut self, results: &Each<Vec<Acl>>) {
        for (edits, result) in self.lists.iter().zip(results) {
            let last_removal =
                edits.iter().rposition(|edit| matches!(edit.expected, Expected::Removal { .. }));
            self.changes.conclude(edits.iter().enumerate().map(|(index, edit)| {
                AuditedEffect::of(result, |removed| match edit.expected {
                    Expected::NoChange => AuditedEffect::Unchanged,
                    Expected::Removal { is_of_user: false } if removed.is_empty() => {
                        AuditedEffect::Unchanged
                    }
                    Expected::Removal { .. } if last_removal == Some(index) => {
                        let removed = removed.iter().map(|acl| format!("remove ACL: {acl}"));
                        AuditedEffect::StoredAs(once(edit.text.clone()).chain(removed).collect())
                    }
                    Expected::Change | Expected::Removal { .. } => AuditedEffect::Stored,
                })
            }));
        }
    }
}

/// Describes the edit without a secret.
fn describe(before: &Access, edit: &AccessEdit) -> Described {
    let change_if = |changes| if changes { Expected::Change } else { Expected::NoChange };
    let of_quota = |text: String, entity, key, new| {
        let old = before.quotas().stored(entity, key);
        let was = old.filter(|_| old != new).map_or_default(|old| format!(" (was {old})"));
        Described {
            operation: Operation::AlterConfigs,
            text: text + &was,
            expected: change_if(old != new),
        }
    };
    let (text, expected) = match edit {
        AccessEdit::AddUser { user, .. } => (format!("add user {user:?}"), Expected::Change),
        AccessEdit::ReplaceCredentials { user, .. } => {
            (format!("set the password of user {user:?}"), Expected::Change)
        }
        AccessEdit::RotateCredentials { user, until, .. } => {
            let until = timestamp::print(*until);
            let text = format!("set the password of user {user:?}, keep the former until {until}");
            (text, Expected::Change)
        }
        AccessEdit::EndFormerPassword { user } => {
            (format!("end the former password of user {user:?}"), Expected::Change)
        }
        AccessEdit::SetCredential { user, credential } => {
            (format!("set the password of user {user:?} for {}", credential.hash), Expected::Change)
        }
        AccessEdit::RemoveCredential { user, hash } => {
            (format!("remove the password of user {user:?} for {hash}"), Expected::Change)
        }
        AccessEdit::RemoveUser { user } => {
            (format!("remove user {user:?}"), Expected::Removal { is_of_user: true })
        }
        AccessEdit::AddAcl { acl } => {
            let exists = before.acls().matching(&AclFilter::exactly(acl)).any(|known| known == acl);
            (format!("add ACL: {acl}"), change_if(!exists))
        }
        AccessEdit::RemoveAcls { filter } => {
            let owner = filter
                .user
                .as_ref()
                .map_or_else(|| "any user".to_owned(), |user| format!("user {user:?}"));
            (format!("remove ACLs of {owner} by a filter"), Expected::Removal { is_of_user: false })
        }
        AccessEdit::SetQuota { quota: Quota { entity, key, value } } => {
            return of_quota(
                format!("set {key} of {entity} to {value}"),
                entity,
                *key,
                Some(*value),
            );
        }
        AccessEdit::RemoveQuota { entity, key } => {
            return of_quota(format!("remove {key} of {entity}"), entity, *key, None);
        }
    };
    Described { operation: Operation::Alter, text, expected }
}
