//! Changes of users, ACLs and quotas. The broker that receives a request has authorized it, and has
//! derived the keys.

use thalweg_protocol::TimestampMs;
use thalweg_protocol::access::{
    Acl, AclFilter, Permission, Quota, QuotaEntity, QuotaKey, QuotaValue, ScramCredential,
    ScramHash, Secret, WILDCARD, check_user_name,
};

use super::plan::ControllerPlan;
use super::{Each, Refusal};
use crate::access::{Access, FormerPassword, User};
use crate::metadata::field::variants;
use crate::metadata::image::Image;
use crate::metadata::record::{
    AclsChanged, CredentialsChanged, FormerPasswordChanged, MetadataRecord, QuotaChanged,
    SaltKeyChosen,
};

pub const USERS_MAX: usize = 10_000;
pub const ACLS_MAX: usize = 100_000;
pub const QUOTAS_MAX: usize = 40_000;

/// The maximum number of edits in one request. Elections wait while it is planned.
pub const EDITS_MAX: usize = 10_000;

/// The maximum number of ACLs that one request removes. Its response lists them, and is stored in
/// the metadata.
pub const ACLS_REMOVED_MAX: usize = 10_000;

/// The maximum number of ACLs that one request reads for its filters, which takes about half a
/// second.
const ACLS_SEARCHED_MAX: usize = 10_000_000;

variants! {
    /// One change of users, ACLs or quotas.
    pub enum AccessEdit {
        /// Refused if the user exists.
        AddUser {
            user: String,
            credentials: Vec<ScramCredential>,
        } = 1,
        /// Replaces all credentials of an existing user.
        ReplaceCredentials {
            user: String,
            credentials: Vec<ScramCredential>,
        } = 2,
        /// Sets the credential of one hash, and creates the user if necessary.
        SetCredential {
            user: String,
            credential: ScramCredential,
        } = 3,
        /// Refused if there is no such credential. A user ends with its last credential.
        RemoveCredential {
            user: String,
            hash: ScramHash,
        } = 4,
        /// Removes the credentials, the quotas and the allowing ACLs of a user, so that a later
        /// user of that name inherits no right. Refused if there are none. Denials stay, because a
        /// certificate or a token can still have that name.
        RemoveUser {
            user: String,
        } = 5,
        /// The ACL may exist already.
        AddAcl {
            acl: Acl,
        } = 6,
        /// The filter need not match any ACL.
        RemoveAcls {
            filter: AclFilter,
        } = 7,
        SetQuota {
            quota: Quota,
        } = 8,
        /// The quota need not exist.
        RemoveQuota {
            entity: QuotaEntity,
            key: QuotaKey,
        } = 9,
        /// Replaces all credentials of an existing user, and keeps them as its former password.
        RotateCredentials {
            user: String,
            /// Salted like those that they replace.
            credentials: Vec<ScramCredential>,
            /// The sender's time, which decides whether an earlier former password still works.
            now: TimestampMs,
            until: TimestampMs,
        } = 10,
        /// The user need not have a former password.
        EndFormerPassword {
            user: String,
        } = 11,
    }
}

/// Plans lists of edits in order. Each list takes effect completely or not at all; its result is
/// the ACLs that it removes.
pub(crate) fn alter_access(
    image: &Image,
    lists: &[Vec<AccessEdit>],
    random: &mut dyn FnMut() -> u128,
) -> Result<(Vec<MetadataRecord>, Each<Vec<Acl>>), Refusal> {
    check_edit_count(lists)?;
    check_searches(image.access(), lists)?;
    let mut plan = ControllerPlan::on(image);
    let mut removable = ACLS_REMOVED_MAX;
    let results = plan.each(lists, |image, edits| {
        let AccessDraft { records, removed, .. } =
            AccessDraft::of(image, edits, removable, random)?;
        removable -= removed.len();
        Ok((records, removed))
    })?;
    Ok((plan.into_records(), results))
}

/// Refuses a request with more than [`EDITS_MAX`] edits. An empty list counts, too, because it gets
/// a result.
pub(crate) fn check_edit_count(lists: &[Vec<AccessEdit>]) -> Result<(), Refusal> {
    let count: usize = lists.iter().map(|edits| edits.len().max(1)).sum();
    if count > EDITS_MAX { Err(Refusal::TooManyEdits { count, max: EDITS_MAX }) } else { Ok(()) }
}

/// Refuses a request whose filters would read more than [`ACLS_SEARCHED_MAX`] ACLs, and names the
/// number of filters that fit.
fn check_searches(access: &Access, lists: &[Vec<AccessEdit>]) -> Result<(), Refusal> {
    let filters = lists.iter().flatten().filter_map(|edit| match edit {
        AccessEdit::RemoveAcls { filter } => Some(filter),
        _ => None,
    });
    let mut searched = 0;
    let first_excess = filters.clone().position(|filter| {
        searched += access.acls().search_cost(filter);
        searched > ACLS_SEARCHED_MAX
    });
    first_excess.map_or(Ok(()), |max| Err(Refusal::TooManySearches { count: filters.count(), max }))
}

impl Image {
    /// The image after these edits, with a fixed salt key. For tests of
    /// other packages.
    pub fn with_access(&self, edits: &[AccessEdit]) -> Result<Self, Refusal> {
        Ok(AccessDraft::of(self, edits, ACLS_REMOVED_MAX, &mut || 1)?.image)
    }
}

/// The effect of one list of edits.
struct AccessDraft {
    image: Image,
    records: Vec<MetadataRecord>,
    removed: Vec<Acl>,
}

impl AccessDraft {
    /// Plans edits that may remove up to `removable` ACLs.
    fn of(
        image: &Image,
        edits: &[AccessEdit],
        removable: usize,
        random: &mut dyn FnMut() -> u128,
    ) -> Result<Self, Refusal> {
        let mut draft = Self { image: image.clone(), records: Vec::new(), removed: Vec::new() };
        for edit in edits {
            let left = removable - draft.removed.len();
            for record in records_of(draft.image.access(), edit, left)? {
                draft.add(record)?;
            }
        }
        check_limits(image.access(), draft.image.access())?;
        let access = draft.image.access();
        if access.user_count() > 0 && access.salt_key().is_none() {
            let key = Secret::from([random().to_be_bytes(), random().to_be_bytes()].concat());
            draft.add(SaltKeyChosen { key }.into())?;
        }
        Ok(draft)
    }

    fn add(&mut self, record: MetadataRecord) -> Result<(), Refusal> {
        self.image.replay(&record)?;
        if let MetadataRecord::AclsChanged(changed) = &record {
            self.removed.extend_from_slice(&changed.removed);
        }
        self.records.push(record);
        Ok(())
    }
}

/// The records for an edit; none if the edit changes nothing.
fn records_of(
    access: &Access,
    edit: &AccessEdit,
    removable: usize,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let known = |user: &str| {
        access.user(user).ok_or_else(|| Refusal::UnknownUser { user: user.to_owned() })
    };
    let other_hashes = |user: &str, hash: ScramHash| -> Vec<ScramCredential> {
        let all = access.user(user).map_or_default(User::credentials);
        all.iter().filter(|credential| credential.hash != hash).cloned().collect()
    };
    let record = match edit {
        AccessEdit::AddUser { user, .. } if access.user(user).is_some() => {
            return Err(Refusal::UserExists { user: user.clone() });
        }
        AccessEdit::AddUser { user, credentials } => Some(store_user(user, credentials.clone())?),
        AccessEdit::ReplaceCredentials { user, credentials } => {
            known(user)?;
            Some(store_user(user, credentials.clone())?)
        }
        AccessEdit::SetCredential { user, credential } => {
            let mut credentials = other_hashes(user, credential.hash);
            credentials.push(credential.clone());
            Some(store_user(user, credentials)?)
        }
        AccessEdit::RemoveCredential { user, hash } => {
            if known(user)?.credential(*hash).is_none() {
                return Err(Refusal::UnknownCredential { user: user.clone(), hash: *hash });
            }
            let credentials = other_hashes(user, *hash);
            Some(CredentialsChanged { user: user.clone(), credentials }.into())
        }
        AccessEdit::RotateCredentials { user, credentials, now, until } => {
            return rotate(user, known(user)?, credentials, *now, *until);
        }
        AccessEdit::EndFormerPassword { user } => end_former_password(user, known(user)?),
        AccessEdit::RemoveUser { user } => return remove_user(access, user, removable),
        AccessEdit::AddAcl { acl } => {
            acl.check()?;
            let added = AclsChanged { removed: Vec::new(), added: vec![acl.clone()] };
            let added = (!access.acls().contains(acl)).then(|| MetadataRecord::from(added));
            return Ok(added.into_iter().chain(end_by_block(access, acl)).collect());
        }
        AccessEdit::RemoveAcls { filter } => remove_acls(access, filter, removable)?,
        AccessEdit::SetQuota { quota } => {
            quota.check()?;
            store_quota(access, &quota.entity, quota.key, Some(quota.value))
        }
        AccessEdit::RemoveQuota { entity, key } => {
            entity.check()?;
            store_quota(access, entity, *key, None)
        }
    };
    Ok(Vec::from_iter(record))
}

/// A repetition only sets another end, so that a client may retry after a lost response.
fn rotate(
    name: &str,
    user: &User,
    new: &[ScramCredential],
    now: TimestampMs,
    until: TimestampMs,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let shares_salt = |old: &ScramCredential| new.iter().any(|new| new.is_salted_like(old));
    if !user.credentials().iter().all(shares_salt) {
        return Err(Refusal::PasswordChangedMeanwhile { user: name.to_owned() });
    }
    let is_new_password = |old: &[ScramCredential]| old.iter().all(|old| new.contains(old));
    let keep = |credentials: &[ScramCredential]| {
        let former = Some(FormerPassword { credentials: credentials.to_vec(), until });
        MetadataRecord::from(FormerPasswordChanged { user: name.to_owned(), former })
    };
    let former = user.former_password(now);
    if is_new_password(user.credentials()) {
        return Ok(Vec::from_iter(former.map(|former| keep(&former.credentials))));
    }
    // A third password would lock out the clients that still have the first.
    if former.is_some_and(|former| !is_new_password(&former.credentials)) {
        return Err(Refusal::FormerPasswordInUse { user: name.to_owned() });
    }
    Ok(vec![store_user(name, new.to_vec())?, keep(user.credentials())])
}

fn end_former_password(name: &str, user: &User) -> Option<MetadataRecord> {
    let ended = || FormerPasswordChanged { user: name.to_owned(), former: None }.into();
    user.former.is_some().then(ended)
}

/// Ends the former password of a user whom the `added` ACL blocks. A block often follows a leak,
/// and lifting it must not revive that password.
fn end_by_block(access: &Access, added: &Acl) -> Option<MetadataRecord> {
    let ended = end_former_password(&added.user, access.user(&added.user)?)?;
    let block = Acl::blocking(&added.user);
    let is_complete = block.iter().all(|acl| acl == added || access.acls().contains(acl));
    (is_complete && block.contains(added)).then_some(ended)
}

fn remove_user(
    access: &Access,
    user: &str,
    removable: usize,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let mut records = Vec::new();
    if access.user(user).is_some() {
        records.push(CredentialsChanged { user: user.to_owned(), credentials: Vec::new() }.into());
    }
    // `*` is no user, and its ACLs are those for everybody.
    if user != WILDCARD {
        let allowing =
            AclFilter { permission: Some(Permission::Allow), ..AclFilter::of_user(user) };
        records.extend(remove_acls(access, &allowing, removable)?);
    }
    let quotas = access.quotas().of_user(user);
    records.extend(quotas.filter_map(|(entity, key)| store_quota(access, entity, *key, None)));
    if records.is_empty() {
        return Err(Refusal::UnknownUser { user: user.to_owned() });
    }
    Ok(records)
}

fn remove_acls(
    access: &Access,
    filter: &AclFilter,
    removable: usize,
) -> Result<Option<MetadataRecord>, Refusal> {
    let matching: Vec<&Acl> = access.acls().matching(filter).take(removable + 1).collect();
    if matching.len() > removable {
        return Err(Refusal::TooManyAclsRemoved { max: ACLS_REMOVED_MAX });
    }
    let mut removed: Vec<Acl> = matching.into_iter().cloned().collect();
    removed.sort_unstable();
    Ok((!removed.is_empty()).then(|| AclsChanged { removed, added: Vec::new() }.into()))
}

fn store_user(
    user: &str,
    mut credentials: Vec<ScramCredential>,
) -> Result<MetadataRecord, Refusal> {
    check_user_name(user)?;
    credentials.iter().try_for_each(ScramCredential::check)?;
    credentials.sort_by_key(|credential| credential.hash);
    let user = user.to_owned();
    if credentials.is_empty() || !credentials.is_sorted_by(|one, next| one.hash < next.hash) {
        return Err(Refusal::Credentials { user });
    }
    Ok(CredentialsChanged { user, credentials }.into())
}

fn store_quota(
    access: &Access,
    entity: &QuotaEntity,
    key: QuotaKey,
    value: Option<QuotaValue>,
) -> Option<MetadataRecord> {
    let is_new = access.quotas().stored(entity, key) != value;
    is_new.then(|| QuotaChanged { entity: entity.clone(), key, value }.into())
}

/// Refuses only growth, so that a cluster beyond a limit can still shrink.
fn check_limits(before: &Access, after: &Access) -> Result<(), Refusal> {
    for (what, before, after, max) in [
        ("users", before.user_count(), after.user_count(), USERS_MAX),
        ("ACLs", before.acls().len(), after.acls().len(), ACLS_MAX),
        ("quotas", before.quotas().len(), after.quotas().len(), QUOTAS_MAX),
    ] {
        if after > max.max(before) {
            return Err(Refusal::AccessLimit { what, has: before, max });
        }
    }
    Ok(())
}
