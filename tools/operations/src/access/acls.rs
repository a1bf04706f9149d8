//! Single ACLs: their form in JSON, their patterns as users type them, and their changes.

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_client::access::{Acl, AclFilter, Pattern, PatternKind, ResourceKind, WILDCARD};

use super::alter::{additions, alter, removals};
use super::no_effect::{acl_warnings, refuse_denials_of_admin};
use crate::{Failure, FailureKind, Warned};

/// A rule that allows or denies an operation.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownAcl {
    /// The user's name, or `*` for every user.
    pub user: String,
    /// `allow` or `deny`.
    pub permission: &'static str,
    /// Such as `read`, `describe-configs` or `all`.
    pub operation: &'static str,
    /// Such as `topic`, `group`, `transactional-id` or `cluster`.
    pub resource: &'static str,
    /// `literal` or `prefixed`.
    pub pattern: &'static str,
    /// The resource's name or prefix; a literal `*` matches all.
    pub name: String,
    /// An IP address, or `*`.
    pub host: String,
}

impl From<&Acl> for ShownAcl {
    fn from(acl: &Acl) -> Self {
        Self {
            user: acl.user.clone(),
            permission: acl.permission.name(),
            operation: acl.operation.name(),
            resource: acl.pattern.resource.name(),
            pattern: acl.pattern.kind.name(),
            name: acl.pattern.name.clone(),
            host: acl.host.clone(),
        }
    }
}

impl ShownAcl {
    /// The resource's name as users type it, such as `payments.*`; empty for the cluster.
    pub fn typed_name(&self) -> String {
        if self.resource == ResourceKind::Cluster.name() {
            return String::new();
        }
        let is_prefix = self.pattern == PatternKind::Prefixed.name();
        format!("{}{}", self.name, if is_prefix { WILDCARD } else { "" })
    }
}

pub fn shown(acls: &[Acl]) -> Vec<ShownAcl> {
    acls.iter().map(ShownAcl::from).collect()
}

/// The pattern that a name stands for. Only a final `*` is special.
pub fn pattern(resource: ResourceKind, name: &str) -> Pattern {
    match name.strip_suffix(WILDCARD) {
        Some(prefix) if !prefix.is_empty() => Pattern::prefixed(resource, prefix),
        _ => Pattern::literal(resource, name),
    }
}

/// The inverse of [`pattern`].
pub(super) fn typed(pattern: &Pattern) -> String {
    match pattern.kind {
        PatternKind::Literal => pattern.name.clone(),
        PatternKind::Prefixed => format!("{}{WILDCARD}", pattern.name),
    }
}

/// The ACL with the usual spelling of its address. Kafka's tools may have stored another spelling.
pub fn canonical(acl: &Acl) -> Acl {
    let host = acl.address().map_or_else(|| acl.host.clone(), |address| address.to_string());
    Acl { host, ..acl.clone() }
}

/// Adds ACLs of one user.
pub fn add_acls(admin: &Admin, acls: Vec<Acl>) -> BoxFuture<'_, Result<Warned<Vec<Acl>>, Failure>> {
    Box::pin(async move {
        refuse_denials_of_admin(&acls)?;
        // The change may take the right to ask.
        let warnings = acl_warnings(admin, &acls).await;
        let mut added = alter(admin, additions(&acls), acls).await?;
        added.warnings.extend(warnings);
        Ok(added)
    })
}

/// Returns the ACLs as they were stored.
pub async fn remove_acls(
    admin: &Admin,
    user: &str,
    named: &[Acl],
) -> Result<Warned<Vec<Acl>>, Failure> {
    let acls = stored_acls(named, &admin.list_acls(AclFilter::of_user(user)).await?)?;
    alter(admin, removals(&acls), acls).await
}

/// The `named` ACLs as the user `has` them. Fails if one is missing, because a wider ACL may give
/// the same right.
pub(super) fn stored_acls(named: &[Acl], has: &[Acl]) -> Result<Vec<Acl>, Failure> {
    let mut acls = Vec::new();
    for acl in named {
        let is_same = |other: &&Acl| canonical(other) == canonical(acl);
        let stored: Vec<Acl> = has.iter().filter(is_same).cloned().collect();
        if stored.is_empty() {
            return Err(Failure::new(
                FailureKind::NotFound,
                format!("there is no ACL to {acl}, so nothing was changed"),
            )
            .with_hint("`thalweg acl list` shows what there is"));
        }
        acls.extend(stored);
    }
    Ok(acls)
}

#[cfg(test)]
mod tests {
    use super::ResourceKind::Topic;
    use super::*;

    #[test]
    fn only_a_final_star_is_special() {
        for (name, expected) in [
            ("orders", Pattern::literal(Topic, "orders")),
            ("*", Pattern::literal(Topic, "*")),
            ("payments.*", Pattern::prefixed(Topic, "payments.")),
            ("a*b", Pattern::literal(Topic, "a*b")),
        ] {
            assert_eq!((pattern(Topic, name), typed(&expected).as_str()), (expected.clone(), name));
        }
    }
}
