//! The ACLs and quotas of a cluster, and the changes that turn one set into another.
//!
//! A *rule* is an ACL or a quota. Its *name* is a JSON array of its identifying parts. The
//! migration's state in the target has a *rule entry* under that name for each copied rule, which
//! tells it from the target's own rules.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::json;
use thalweg_client::access::{
    Acl, AclFilter, Operation, Permission, Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue,
    ResourceKind,
};
use thalweg_client::admin::AccessChange;
use thalweg_client::{Admin, AdminError, ErrorCode};
use thalweg_operations::migration::StateEntry;
use thalweg_operations::{Failure, values};
use thalweg_verdicts::table::verify;
use thalweg_verdicts::{Code, Finding, Subject};

use crate::inventory::{InventoryAction, of_source};
use crate::options::Scope;
use crate::source::{Described, Source, SourceError};

/// The most users that a warning names.
const NAMED_MAX: usize = 20;

/// The entry of an ACL or a quota that the target has from the source. Its name identifies the
/// rule.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CopiedRule(pub(crate) bool);

impl StateEntry for CopiedRule {
    const KIND: &'static str = "rule";
}

/// The numbers are those of Kafka's protocol.
pub(crate) fn acl_name(acl: &Acl) -> String {
    let Acl { user, host, pattern, operation, permission } = acl;
    let resource = (pattern.resource.number(), pattern.kind.number(), &pattern.name);
    json!(["acl", user, host, resource, operation.number(), permission.number()]).to_string()
}

/// The copier's action for each topic to which this ACL allows access. Empty for a right to write,
/// because a cut-over revokes those rights in the source on purpose.
pub(crate) fn opened<'a>(
    acl: &'a Acl,
    actions: &'a [(String, InventoryAction)],
) -> impl Iterator<Item = &'a InventoryAction> {
    let opens = acl.permission == Permission::Allow && acl.operation != Operation::Write;
    let covered = actions
        .iter()
        .filter(move |(name, _)| opens && acl.pattern.matches(ResourceKind::Topic, name));
    covered.map(|(_, action)| action)
}

fn quota_name((entity, key): &(QuotaEntity, QuotaKey)) -> String {
    let part = |name: &Option<QuotaName>| match name {
        None => json!(null),
        Some(QuotaName::Default) => json!(true),
        Some(QuotaName::Named(name)) => json!(name),
    };
    json!(["quota", part(&entity.user), part(&entity.client_id), key.name()]).to_string()
}

/// The ACLs and quotas of a cluster. A list is `None` if it is skipped or hidden.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rules {
    pub(crate) acls: Option<BTreeSet<Acl>>,
    pub(crate) quotas: Option<BTreeMap<(QuotaEntity, QuotaKey), QuotaValue>>,
}

impl Rules {
    /// Adds a warning for each thing that the source hides, or that we cannot store.
    pub(crate) async fn of_source(
        source: &Source,
        scope: &Scope,
        warnings: &mut Vec<Finding>,
    ) -> Result<Self, Failure> {
        let mut rules = Self::default();
        if !scope.skips_acls() {
            rules.acls = shown(source.acls().await, "ACLs", warnings)?.map(BTreeSet::from_iter);
        }
        if !scope.skips_quotas() {
            rules.quotas = shown(source.quotas().await, "quotas", warnings)?.map(by_entity);
        }
        Ok(rules)
    }

    /// The lists that `source` has, too. `None` if the target is open, which is then a warning.
    pub(crate) async fn of_target(
        admin: &Admin,
        source: &Self,
        warnings: &mut Vec<Finding>,
    ) -> Result<Option<Self>, Failure> {
        let listed = async {
            let mut rules = Self::default();
            if source.acls.is_some() {
                rules.acls =
                    Some(admin.list_acls(AclFilter::default()).await?.into_iter().collect());
            }
            if source.quotas.is_some() {
                rules.quotas = Some(by_entity(admin.list_quotas().await?));
            }
            Ok::<_, AdminError>(rules)
        };
        match listed.await {
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {
                warnings.extend(source.untaken_by_open_target());
                Ok(None)
            }
            rules => Ok(Some(rules.map_err(|error| with_hint(error.into()))?)),
        }
    }

    /// The warning that an open target takes none of these rules, if there are any.
    pub(crate) fn untaken_by_open_target(&self) -> Option<Finding> {
        (self.counts() != (0, 0))
            .then(|| about_rules(verify::TARGET_OPEN).with("rules", self.summary()))
    }

    /// The numbers of ACLs and of quotas.
    pub(crate) fn counts(&self) -> (usize, usize) {
        (self.acls.as_ref().map_or(0, BTreeSet::len), self.quotas.as_ref().map_or(0, BTreeMap::len))
    }

    /// The names of the entries for these rules.
    pub(crate) fn names(&self) -> BTreeSet<String> {
        let quotas = self.quotas.iter().flat_map(BTreeMap::keys).map(quota_name);
        self.acls.iter().flatten().map(acl_name).chain(quotas).collect()
    }

    /// Whether the list for a rule of this name was read.
    pub(crate) fn covers(&self, name: &str) -> bool {
        if name.starts_with(r#"["acl""#) { self.acls.is_some() } else { self.quotas.is_some() }
    }

    /// Keeps the rules with these names.
    pub(crate) fn keep(&mut self, has: impl Fn(&str) -> bool) {
        self.acls.iter_mut().for_each(|acls| acls.retain(|acl| has(&acl_name(acl))));
        self.quotas.iter_mut().for_each(|all| all.retain(|quota, _| has(&quota_name(quota))));
    }

    pub(crate) fn summary(&self) -> String {
        let (acls, quotas) = self.counts();
        format!("{} and {}", values::count(acls, "ACL"), values::count(quotas, "quota"))
    }

    /// The changes that add these rules to `other`. Denials come first, so that no moment allows
    /// more.
    pub(crate) fn additions(&self, other: &Self, replaces_quotas: bool) -> Vec<AccessChange> {
        let lacks = |acl: &&Acl| other.acls.as_ref().is_none_or(|acls| !acls.contains(acl));
        let mut acls: Vec<_> = self.acls.iter().flatten().filter(lacks).cloned().collect();
        acls.sort_by_key(|acl| acl.permission);
        let mut changes: Vec<_> = acls.into_iter().map(AccessChange::AddAcl).collect();
        for (subject, value) in self.quotas.iter().flatten() {
            let present = other.quotas.as_ref().and_then(|quotas| quotas.get(subject));
            if present.is_none_or(|present| replaces_quotas && present != value) {
                let (entity, key) = subject.clone();
                changes.push(AccessChange::SetQuota(Quota { entity, key, value: *value }));
            }
        }
        changes
    }

    /// The changes that remove the rules that `earlier` has and these lack. Denials go last.
    pub(crate) fn removals(&self, earlier: &Self) -> Vec<AccessChange> {
        let mut changes = Vec::new();
        if let Some((now, earlier)) = self.acls.as_ref().zip(earlier.acls.as_ref()) {
            let mut removed: Vec<_> = earlier.difference(now).collect();
            removed.sort_by_key(|acl| std::cmp::Reverse(acl.permission));
            changes.extend(
                removed.into_iter().map(|acl| AccessChange::RemoveAcls(AclFilter::exactly(acl))),
            );
        }
        if let Some((now, earlier)) = self.quotas.as_ref().zip(earlier.quotas.as_ref()) {
            let removed = earlier.keys().filter(|it| !now.contains_key(it)).cloned();
            changes.extend(removed.map(|(entity, key)| AccessChange::RemoveQuota { entity, key }));
        }
        changes
    }

    /// A warning that names the users of these ACLs that have no password in the target.
    pub(crate) async fn missing_logins(&self, admin: &Admin) -> Result<Option<String>, Failure> {
        let mut users: BTreeSet<_> =
            self.acls.iter().flatten().map(|acl| acl.user.as_str()).collect();
        if users.is_empty() {
            return Ok(None);
        }
        let known = admin.list_users().await?;
        users.retain(|user| {
            !["*", "ANONYMOUS"].contains(user) && !known.iter().any(|it| it.name == *user)
        });
        let more = users.len().saturating_sub(NAMED_MAX);
        let mut named: Vec<_> = users.into_iter().take(NAMED_MAX).map(str::to_owned).collect();
        named.extend((more > 0).then(|| format!("and {more} more")));
        Ok((!named.is_empty()).then(|| {
            format!(
                "passwords are not copied, and these users have none here: {}; `thalweg user add` \
                 adds those that log in without a certificate or a token",
                named.join(", ")
            )
        }))
    }
}

fn by_entity(quotas: Vec<Quota>) -> BTreeMap<(QuotaEntity, QuotaKey), QuotaValue> {
    quotas.into_iter().map(|quota| ((quota.entity, quota.key), quota.value)).collect()
}

/// The listed items; `None`, with a warning, if the source refuses the list for good.
pub(crate) fn shown<T>(
    listed: Result<Described<T>, SourceError>,
    things: &str,
    warnings: &mut Vec<Finding>,
) -> Result<Option<Vec<T>>, Failure> {
    let finding = |code| about_rules(code).with("things", things);
    match listed {
        Ok(Described { items, left_out }) => {
            for omission in left_out {
                warnings.push(finding(verify::ACL_UNSUPPORTED).with("omission", omission));
            }
            Ok(Some(items))
        }
        Err(error) if error.is_retriable() => Err(of_source(&error)),
        Err(error) => {
            warnings.push(finding(verify::ACLS_UNCOMPARED).with("cause", error));
            Ok(None)
        }
    }
}

/// A finding that concerns no single user.
fn about_rules(code: &'static Code) -> Finding {
    Finding::new(code, Subject::Other(String::new()))
}

pub(crate) fn with_hint(failure: Failure) -> Failure {
    failure.with_hint("--skip acls,quotas leaves them out")
}
