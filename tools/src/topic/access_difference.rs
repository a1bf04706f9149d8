//! Computes the changes that give a cluster the ACLs and quotas of a file. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use thalweg_client::access::{
    ADMIN, ANONYMOUS, Acl, AclFilter, Permission, Quota, TOKEN_GROUP_PREFIX, WILDCARD,
};
use thalweg_client::admin::{AccessChange, AccessListing};
use thalweg_operations::access::{
    ShownQuota, canonical, is_own_prefix, quota_in_words, refuse_overlap,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::{FailureKind, values};

use super::unlisted::{KeptEntry, KeptKind};
use super::wanted::TopicFile;
use super::wanted_access::WantedLogin;

/// The changes to ACLs.
#[derive(Default)]
pub(super) struct AclDifference {
    pub(super) new: Vec<Acl>,
    /// In their stored spelling.
    pub(super) revoked: Vec<Acl>,
    /// The further ACLs of the file's users and topics that stay. Another file may name them.
    pub(super) unlisted: Vec<Acl>,
    /// The users that get a permission, but have neither a password nor a permission so far. The
    /// cluster cannot tell a new user from a removed user.
    pub(super) unknown_users: Vec<String>,
}

/// The changes to ACLs and quotas.
pub(super) struct AccessDifference {
    pub(super) acls: AclDifference,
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

impl AclDifference {
    /// Compares the file with the cluster's users and ACLs.
    pub(super) fn of(wanted: &TopicFile, listing: &AccessListing) -> Result<Self, Failure> {
        let users = wanted.named_users();
        let stored = listing
            .acls
            .iter()
            .filter(|acl| users.contains(acl.user.as_str()) || wanted.has_topic_of(acl));
        let present: BTreeSet<Acl> = stored.clone().map(canonical).collect();
        let new: Vec<Acl> = wanted.acls.difference(&present).cloned().collect();
        let unlisted = stored.filter(|acl| !wanted.acls.contains(&canonical(acl)));
        let difference = Self {
            unknown_users: unknown_users(&new, listing),
            new,
            revoked: Vec::new(),
            unlisted: unlisted.cloned().collect(),
        };
        difference.check_users(wanted, listing)?;
        Ok(difference)
    }

    /// Revokes the unlisted permissions, and returns the ACLs that are never revoked.
    pub(super) fn revoke_unlisted(
        &mut self,
        wanted: &TopicFile,
        caller: &[String],
    ) -> Vec<KeptEntry> {
        let kind = |acl: &Acl| KeptKind::of_acl(acl, wanted, caller);
        self.revoked = self.unlisted.extract_if(.., |acl| kind(acl).is_none()).collect();
        let kept = |acl: &Acl| Some(KeptEntry { kind: kind(acl)?, entry: acl.to_string() });
        self.unlisted.iter().filter_map(kept).collect()
    }

    /// Refuses the new rights of a `[[user]]` that should have a password and has none, or whose
    /// groups would include those of another user.
    fn check_users(&self, wanted: &TopicFile, listing: &AccessListing) -> Result<(), Failure> {
        let with_password = || listing.users.iter().map(|user| user.name.as_str());
        let all_acls = [&listing.acls[..], &self.new[..]].concat();
        for (name, login) in &wanted.users {
            let is_granted = |acl: &&Acl| acl.user == *name && acl.permission == Permission::Allow;
            let granted: Vec<Acl> = self.new.iter().filter(is_granted).cloned().collect();
            let needs_password = *login == WantedLogin::Password && can_be_stored(name);
            if needs_password && !granted.is_empty() && !with_password().any(|user| user == name) {
                return Err(missing_user(name));
            }
            if granted.iter().any(is_own_prefix) {
                refuse_overlap(name, &granted, with_password(), &all_acls)?;
            }
        }
        Ok(())
    }
}

fn unknown_users(new: &[Acl], listing: &AccessListing) -> Vec<String> {
    fn permitted(acls: &[Acl]) -> BTreeSet<&str> {
        let permissions = acls.iter().filter(|acl| acl.permission == Permission::Allow);
        permissions.map(|acl| acl.user.as_str()).collect()
    }
    let mut known = permitted(&listing.acls);
    known.extend(listing.users.iter().map(|user| user.name.as_str()));
    let unknown = permitted(new).into_iter().filter(|user| !known.contains(user));
    unknown.filter(|user| ![WILDCARD, ADMIN].contains(user)).map(str::to_owned).collect()
}

/// Whether a user of this name can have a stored password.
fn can_be_stored(name: &str) -> bool {
    name != ANONYMOUS && !name.starts_with(TOKEN_GROUP_PREFIX)
}

fn missing_user(name: &str) -> Failure {
    let word = values::shell_word(name);
    let text =
        format!("user {name} has no password, so it is new or was removed; nothing was changed");
    let hint = format!(
        "add it with `thalweg user add {word}`, delete it from the file, or give \
         it login = \"certificate\" or \"token\" there"
    );
    Failure::new(FailureKind::NotFound, text).with_hint(hint)
}

impl AccessDifference {
    /// Whether there is anything to do.
    pub(super) const fn is_change(&self) -> bool {
        !self.acls.new.is_empty() || !self.acls.revoked.is_empty() || !self.quotas.is_empty()
    }

    /// The changes for one request, so that no permission applies without the file's denials, and
    /// no client lacks a right between a revocation and the permission that replaces it.
    pub(super) fn changes(&self) -> Vec<AccessChange> {
        let revoked =
            self.acls.revoked.iter().map(AclFilter::exactly).map(AccessChange::RemoveAcls);
        let acls = self.acls.new.iter().cloned().map(AccessChange::AddAcl);
        let quotas = self.quotas.iter().map(|quota| AccessChange::SetQuota(quota.after.clone()));
        revoked.chain(acls).chain(quotas).collect()
    }
}

impl QuotaChange {
    /// Compares the file's quotas with those of the cluster.
    pub(super) fn all(wanted: &[Quota], stored: &[Quota]) -> Vec<Self> {
        let stored: BTreeMap<_, _> =
            stored.iter().map(|quota| ((&quota.entity, quota.key), quota)).collect();
        let changes = wanted.iter().filter_map(|after| {
            let before = stored.get(&(&after.entity, after.key)).copied();
            (before != Some(after)).then(|| Self { before: before.cloned(), after: after.clone() })
        });
        changes.collect()
    }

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
