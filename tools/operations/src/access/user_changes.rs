//! Adds and removes users, and changes their passwords and roles. Each change returns the ACLs
//! that it concerns.

use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::access::{
    ADMIN, ANONYMOUS, Acl, AclFilter, Permission, TOKEN_GROUP_PREFIX, check_user_name,
};
use thalweg_client::admin::AccessChange;
use thalweg_client::{Admin, ErrorCode, TimestampMs};

use super::alter::{additions, alter, removals, unconfirmed};
use super::names::token_group;
use super::no_effect::{is_super_user, unenforced_warning, unknown_user_warning};
use super::roles::{Roles, blocking, is_blocked, is_own_prefix};
use crate::remedy::NO_ROLE;
use crate::values::shell_word;
use crate::{Failure, FailureKind, Warned, Wording};

type Changed = Result<Warned<Vec<Acl>>, Failure>;

/// Refuses the built-in user and invalid names. Clients without a login can have ACLs, too.
pub fn check_changeable(user: &str) -> Result<(), Failure> {
    match user {
        ADMIN => Err(Failure::usage(
            "user admin is built in and has all rights; its password is in the brokers' `access.admin_password_file`",
        )),
        ANONYMOUS => Ok(()),
        _ if user.starts_with(TOKEN_GROUP_PREFIX) => {
            token_group(user).map(drop).map_err(Failure::usage)
        }
        _ => check_user_name(user).map_err(|error| Failure::usage(error.to_string())),
    }
}

pub fn add_user<'a>(
    admin: &'a Admin,
    user: &'a str,
    password: &'a str,
    roles: &'a Roles,
) -> BoxFuture<'a, Changed> {
    Box::pin(async move {
        check_changeable(user)?;
        let acls = roles.granted(user);
        check_overlap(admin, user, &acls).await?;
        let mut changes = additions(&acls);
        changes
            .insert(0, AccessChange::AddUser { user: user.to_owned(), password: password.into() });
        let inherited = lasting_denials(user, &admin.list_acls(AclFilter::of_user(user)).await?);
        let mut added = alter(admin, changes, acls).await?;
        added.warnings.extend(inherited);
        if user.starts_with(TOKEN_GROUP_PREFIX) {
            added.warnings.push(format!(
                "with `oidc.groups_claim`, {user} stands for a group of tokens and cannot log in; `thalweg user grant` gives a group roles without a password"
            ));
        }
        if added.result.is_empty() {
            added.warnings.push("no role was given; `thalweg user grant` adds roles".to_owned());
        }
        Ok(added)
    })
}

/// Refuses a name if one user's groups and transactional ids, `NAME.*`, would include those of
/// another user.
async fn check_overlap(admin: &Admin, name: &str, granted: &[Acl]) -> Result<(), Failure> {
    let listing = admin.list_access().await?;
    let users = listing.users.iter().map(|user| user.name.as_str());
    refuse_overlap(name, granted, users, &listing.acls)
}

/// The decision of `check_overlap`, among these `users` with a password and these `acls`.
pub fn refuse_overlap<'a>(
    name: &str,
    granted: &[Acl],
    users: impl Iterator<Item = &'a str>,
    acls: &'a [Acl],
) -> Result<(), Failure> {
    let mut others = users.chain(acls.iter().map(|acl| acl.user.as_str()));
    let covers = |acl: &Acl, user: &str| user.starts_with(&acl.pattern.name) && is_own_prefix(acl);
    let covered = acls.iter().find(|acl| covers(acl, name)).map(|acl| (acl.user.as_str(), name));
    let covering = others.find(|other| granted.iter().any(|acl| covers(acl, other)));
    let Some((owner, other)) = covered.or(covering.map(|other| (name, other))) else {
        return Ok(());
    };
    Err(Failure::new(
        FailureKind::Conflict,
        format!(
            "the groups and transactional ids {owner}.* of user {owner} would include \
             those of user {other}"
        ),
    )
    .with_hint(
        "choose another name, such as with - instead of the dot, or add single \
         rights with `thalweg acl add`",
    ))
}

/// The ACLs of at least one role.
fn named_acls(user: &str, roles: &Roles) -> Result<Vec<Acl>, Failure> {
    let acls = roles.granted(user);
    if acls.is_empty() {
        return Err(Failure::usage(NO_ROLE));
    }
    check_changeable(user)?;
    Ok(acls)
}

pub fn grant<'a>(admin: &'a Admin, user: &'a str, roles: &'a Roles) -> BoxFuture<'a, Changed> {
    Box::pin(async move {
        let acls = named_acls(user, roles)?;
        if acls.iter().any(is_own_prefix) {
            check_overlap(admin, user, &acls).await?;
        }
        let lacks_password =
            user != ANONYMOUS && !admin.list_users().await?.iter().any(|it| it.name == user);
        let mut granted = alter(admin, additions(&acls), acls).await?;
        if let Some(group) = user.strip_prefix(TOKEN_GROUP_PREFIX) {
            granted.warnings.push(format!(
                "the roles apply to tokens that list {group:?} in the claim that the brokers' `oidc.groups_claim` names"
            ));
        } else if lacks_password {
            granted.warnings.push(format!(
                "user {user} has no password, so the roles apply to certificates and tokens with this name"
            ));
        }
        Ok(granted)
    })
}

pub fn revoke<'a>(admin: &'a Admin, user: &'a str, roles: &'a Roles) -> BoxFuture<'a, Changed> {
    Box::pin(async move {
        let acls = revoked_acls(user, roles, &admin.list_acls(AclFilter::of_user(user)).await?)?;
        alter(admin, removals(&acls), acls).await
    })
}

/// The ACLs that go with the `roles`, of those that the user `has`.
pub(super) fn revoked_acls(user: &str, roles: &Roles, has: &[Acl]) -> Result<Vec<Acl>, Failure> {
    named_acls(user, roles)?;
    roles.revoked(user, has).map_err(|missing| {
        Failure::new(
            FailureKind::NotFound,
            format!("there is no ACL to {missing}, so nothing was changed"),
        )
        .with_hint(Wording::differing(
            "`thalweg user list` shows the roles; `thalweg acl add --deny` makes an exception from a wider one",
            "name a role as the user has it; an ACL that denies makes an exception from a wider role",
        ))
    })
}

/// The result of [`set_password`].
#[derive(Debug)]
pub struct NewPassword {
    /// All ACLs of the user.
    pub acls: Vec<Acl>,
    /// The end of the former password, if it still works.
    pub former_until: Option<TimestampMs>,
}

/// Closes the user's connections, unless the former password is kept for a time.
pub fn set_password<'a>(
    admin: &'a Admin,
    user: &'a str,
    password: &'a str,
    keep_former: Option<Duration>,
) -> BoxFuture<'a, Result<Warned<NewPassword>, Failure>> {
    Box::pin(async move {
        check_changeable(user)?;
        let acls = admin.list_acls(AclFilter::of_user(user)).await?;
        let Some(keep_former) = keep_former else {
            let change =
                AccessChange::SetPassword { user: user.to_owned(), password: password.into() };
            return alter(admin, vec![change], NewPassword { acls, former_until: None }).await;
        };
        let rotated = admin.rotate_password(user, password, keep_former).await?;
        Ok(unconfirmed(NewPassword { acls, former_until: rotated.former_until }, &rotated.lagging))
    })
}

/// Closes the connections that use the user's former password. Returns whether that still worked.
pub fn end_former_password<'a>(
    admin: &'a Admin,
    user: &'a str,
) -> BoxFuture<'a, Result<Warned<bool>, Failure>> {
    Box::pin(async move {
        check_changeable(user)?;
        let former_passwords = admin.list_access().await?.former_passwords;
        let worked = former_passwords.iter().any(|(name, _)| name == user);
        Ok(unconfirmed(worked, &admin.end_former_password(user).await?))
    })
}

/// Denies the user everything, whatever its roles are.
pub fn block<'a>(admin: &'a Admin, user: &'a str) -> BoxFuture<'a, Changed> {
    Box::pin(async move {
        check_blockable(admin, user).await?;
        // The change may take the right to ask.
        let warnings = [unknown_user_warning(admin, user).await, unenforced_warning(admin).await];
        let acls = blocking(user);
        let mut blocked = alter(admin, additions(&acls), acls).await?;
        blocked.warnings.extend(warnings.into_iter().flatten());
        Ok(blocked)
    })
}

pub(super) async fn check_blockable(admin: &Admin, user: &str) -> Result<(), Failure> {
    check_changeable(user)?;
    if is_super_user(admin, user).await? {
        return Err(Failure::new(
            FailureKind::Conflict,
            format!(
                "no ACL can block user {user}: remove it from the brokers' `access.super_users` first"
            ),
        ));
    }
    Ok(())
}

pub fn unblock<'a>(admin: &'a Admin, user: &'a str) -> BoxFuture<'a, Changed> {
    Box::pin(async move {
        check_changeable(user)?;
        let has = admin.list_acls(AclFilter::of_user(user)).await?;
        let mut acls = blocking(user);
        acls.retain(|acl| has.contains(acl));
        if acls.is_empty() {
            return Err(Failure::new(FailureKind::Conflict, format!("user {user} is not blocked")));
        }
        alter(admin, removals(&acls), acls).await
    })
}

/// Removes the user's password, rights and quotas. Its denials stay, because a certificate or a
/// token can still have its name.
pub fn remove_user<'a>(admin: &'a Admin, user: &'a str) -> BoxFuture<'a, Changed> {
    Box::pin(async move {
        check_changeable(user)?;
        let mut acls = admin.list_acls(AclFilter::of_user(user)).await?;
        let lasting = lasting_denials(user, &acls);
        acls.retain(|acl| acl.permission != Permission::Deny);
        let changes = vec![AccessChange::RemoveUser { user: user.to_owned() }];
        match (alter(admin, changes, acls).await, lasting) {
            (Ok(mut removed), lasting) => {
                removed.warnings.extend(lasting);
                Ok(removed)
            }
            (Err(failure), Some(lasting))
                if failure.kind() == FailureKind::Refused(ErrorCode::UnknownUser) =>
            {
                let cause = format!("user {user} has no password, right or quota to remove");
                Err(Failure::new(failure.kind(), cause).with_hint(lasting))
            }
            (Err(failure), _) => Err(failure),
        }
    })
}

/// The warning about the denials among the ACLs of a user, if there are any.
fn lasting_denials(user: &str, has: &[Acl]) -> Option<String> {
    let word = shell_word(user);
    if is_blocked(user, has) {
        return Some(format!("user {word} stays blocked until `thalweg user unblock {word}`"));
    }
    let has_denials = has.iter().any(|acl| acl.permission == Permission::Deny);
    has_denials.then(|| {
        format!("the denials of user {word} stay in force; `thalweg acl list {word}` shows them")
    })
}
