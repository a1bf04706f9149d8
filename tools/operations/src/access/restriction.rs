//! The steps that take a right or a login away, and the preview that people confirm before them.

use futures_util::future::BoxFuture;
use thalweg_client::Admin;
use thalweg_client::access::{Acl, Permission, TOKEN_GROUP_PREFIX, WILDCARD};
use thalweg_client::admin::AccessListing;

use super::acls::stored_acls;
use super::no_effect::{is_super_user, refuse_denials_of_admin};
use super::roles::{Roles, summary};
use super::user_changes::{check_blockable, check_changeable, revoked_acls};
use crate::{Failure, Fingerprint, Preview};

/// A step that may take something away from one user.
#[derive(Clone, Copy, Debug)]
pub enum Restriction<'a> {
    Block,
    /// A new password, with which the former password ends at once.
    ReplacePassword,
    EndFormerPassword,
    RemoveUser,
    Revoke(&'a Roles),
    RemoveAcls(&'a [Acl]),
    /// Only the denials among them take something away.
    AddAcls(&'a [Acl]),
}

#[derive(Debug, Default)]
pub struct RestrictionPreview {
    /// Lines for people. Empty if the step takes nothing away, so that it needs no confirmation.
    pub effects: Vec<String>,
    /// A sentence if the step also restricts the login that takes it.
    pub own_login: Option<&'static str>,
    /// A user has no id, so its ACLs stand for its identity.
    acls: Vec<Acl>,
}

impl Preview for RestrictionPreview {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&(&self.effects, self.own_login, &self.acls))
    }
}

impl<'a> Restriction<'a> {
    /// Fails if the step itself would be refused for its names.
    pub fn preview(
        self,
        admin: &'a Admin,
        user: &'a str,
    ) -> BoxFuture<'a, Result<RestrictionPreview, Failure>> {
        Box::pin(async move {
            match self {
                Self::AddAcls(acls) if !acls.iter().any(is_denial) => {
                    return Ok(RestrictionPreview::default());
                }
                Self::AddAcls(acls) => refuse_denials_of_admin(acls)?,
                Self::RemoveAcls(_) => {}
                Self::Block => check_blockable(admin, user).await?,
                _ => check_changeable(user)?,
            }
            let listing = admin.list_access().await?;
            let acls: Vec<Acl> =
                listing.acls.iter().filter(|it| it.user == user).cloned().collect();
            let effects = self.effects(user, &acls, &listing)?;
            let own_login = self.own_login(admin, user, &listing.caller).await?;
            Ok(RestrictionPreview { effects, own_login, acls })
        })
    }

    fn effects(
        self,
        user: &str,
        has: &[Acl],
        listing: &AccessListing,
    ) -> Result<Vec<String>, Failure> {
        let has_password = listing.users.iter().any(|it| it.name == user);
        let has_former = listing.former_passwords.iter().any(|(name, _)| name == user);
        let with_roles = |effect: String| {
            let roles = summary(user, has);
            let roles = if roles.is_empty() { "none".to_owned() } else { roles.join("; ") };
            vec![effect, format!("Roles of this user: {roles}.")]
        };
        Ok(match self {
            Self::Block => with_roles(format!(
                "This denies user {user} everything until it is unblocked. Its applications stop working at once."
            )),
            Self::ReplacePassword if has_password => with_roles(format!(
                "This replaces the password of user {user}, and closes its connections. Its applications stop working until they have the new password."
            )),
            Self::EndFormerPassword if has_former => with_roles(format!(
                "This ends the former password of user {user}, and closes the connections that use it."
            )),
            Self::ReplacePassword | Self::EndFormerPassword => Vec::new(),
            Self::RemoveUser => with_roles(format!(
                "This deletes user {user} with its password, rights and quotas, for good. A block and other denials stay."
            )),
            Self::Revoke(roles) => listed("This removes", &revoked_acls(user, roles, has)?),
            Self::RemoveAcls(named) => listed("This removes", &stored_acls(named, has)?),
            Self::AddAcls(acls) => {
                let new = acls.iter().filter(|acl| is_denial(acl) && !has.contains(acl));
                listed(
                    "A denial wins over every right. This adds",
                    &new.cloned().collect::<Vec<_>>(),
                )
            }
        })
    }

    /// `caller` has the name of the caller's user, and then those of its token's groups.
    async fn own_login(
        self,
        admin: &Admin,
        user: &str,
        caller: &[String],
    ) -> Result<Option<&'static str>, Failure> {
        let Some(own_name) = caller.first() else { return Ok(None) };
        if user != WILDCARD && !caller.iter().any(|name| name == user) {
            return Ok(None);
        }
        let concerns_password = !user.starts_with(TOKEN_GROUP_PREFIX);
        Ok(match self {
            Self::ReplacePassword => Some("This is your own user: you have to log in again."),
            Self::EndFormerPassword => {
                Some("This is your own user: your login ends if it has the former password.")
            }
            Self::RemoveUser if concerns_password => {
                Some("This is your own user: you can no longer log in with its password.")
            }
            _ if is_super_user(admin, own_name).await? => None,
            Self::Block => Some(
                "You are blocking yourself. You can then neither see nor change anything, and only another admin can unblock you.",
            ),
            _ => Some("This changes your own rights, and you may be unable to undo it."),
        })
    }
}

fn is_denial(acl: &Acl) -> bool {
    acl.permission == Permission::Deny
}

/// A heading that begins with `action`, and a line for each ACL.
fn listed(action: &str, acls: &[Acl]) -> Vec<String> {
    let heading = match acls.len() {
        0 => return Vec::new(),
        1 => format!("{action} the ACL:"),
        number => format!("{action} the {number} ACLs:"),
    };
    std::iter::once(heading).chain(acls.iter().map(|acl| format!("- {acl}"))).collect()
}
