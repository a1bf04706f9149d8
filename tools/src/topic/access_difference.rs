//! Computes the changes that give a cluster the ACLs and quotas of a file. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use thalweg_client::AccessChange;
use thalweg_client::access::{Acl, Quota};
use thalweg_operations::access::{ShownQuota, canonical, quota_in_words};

use super::wanted::Wanted;

/// The changes to ACLs and quotas.
pub(super) struct AccessDifference {
    pub(super) new_acls: Vec<Acl>,
    /// The further ACLs of the file's users. They stay, because another file may name them.
    pub(super) unlisted_acls: Vec<Acl>,
    pub(super) quotas: Vec<QuotaChange>,
}

/// A quota that is new, or gets another value.
pub(super) struct QuotaChange {
    before: Option<Quota>,
    after: Quota,
}

/// A changed quota as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct ShownQuotaChange<'a> {
    #[serde(flatten)]
    after: ShownQuota<'a>,
    /// The former value.
    before: Option<f64>,
}

impl AccessDifference {
    /// Compares the file with the cluster's ACLs and quotas.
    pub(super) fn of(wanted: &Wanted, acls: &[Acl], quotas: &[Quota]) -> Self {
        let users: BTreeSet<&String> = wanted.acls.iter().map(|acl| &acl.user).collect();
        let stored = acls.iter().filter(|acl| users.contains(&acl.user));
        let stored: BTreeSet<Acl> = stored.map(canonical).collect();
        let quotas: BTreeMap<_, _> =
            quotas.iter().map(|quota| ((&quota.entity, quota.key), quota)).collect();
        let changes = wanted.quotas.iter().filter_map(|after| {
            let before = quotas.get(&(&after.entity, after.key)).copied();
            (before != Some(after))
                .then(|| QuotaChange { before: before.cloned(), after: after.clone() })
        });
        Self {
            new_acls: wanted.acls.difference(&stored).cloned().collect(),
            unlisted_acls: stored.difference(&wanted.acls).cloned().collect(),
            quotas: changes.collect(),
        }
    }

    /// Whether there is anything to do.
    pub(super) const fn is_change(&self) -> bool {
        !self.new_acls.is_empty() || !self.quotas.is_empty()
    }

    /// The changes for one request, so that no permission applies without the file's denials.
    pub(super) fn changes(&self) -> Vec<AccessChange> {
        let acls = self.new_acls.iter().cloned().map(AccessChange::AddAcl);
        let quotas = self.quotas.iter().map(|quota| AccessChange::SetQuota(quota.after.clone()));
        acls.chain(quotas).collect()
    }
}

impl QuotaChange {
    pub(super) fn shown(&self) -> ShownQuotaChange<'_> {
        let before = self.before.as_ref().map(|quota| quota.value.get());
        ShownQuotaChange { after: ShownQuota::from(&self.after), before }
    }

    /// The clients, the former limit and the new limit.
    pub(super) fn row(&self) -> [String; 3] {
        let before = self.before.as_ref().map_or_else(|| "-".to_owned(), quota_in_words);
        [self.after.entity.to_string(), before, quota_in_words(&self.after)]
    }
}
