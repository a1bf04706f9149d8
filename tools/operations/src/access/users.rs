//! Lists all users that have a password or an ACL.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_client::access::{ANONYMOUS, Acl, AclFilter, TOKEN_GROUP_PREFIX, WILDCARD};

use super::acls::{ShownAcl, shown};
use super::roles::{is_blocked, summary};
use crate::failure::Failure;

/// A user with a password or an ACL.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ListedUser {
    pub user: String,
    /// Empty for a user without a password.
    pub mechanisms: Vec<&'static str>,
    pub blocked: bool,
    pub acls: Vec<ShownAcl>,
    /// The ACLs in terms of roles, such as `write orders`.
    #[serde(skip)]
    pub roles: Vec<String>,
}

impl ListedUser {
    /// The way in which the user logs in.
    pub fn login(&self) -> String {
        match (self.user.as_str(), self.mechanisms.as_slice()) {
            (WILDCARD, _) => "any".to_owned(),
            (ANONYMOUS, _) => "none".to_owned(),
            (name, []) if name.starts_with(TOKEN_GROUP_PREFIX) => {
                "token with this group".to_owned()
            }
            (_, []) => "certificate or token".to_owned(),
            (_, [only]) => format!("password ({only})"),
            _ => "password".to_owned(),
        }
    }
}

/// The users by name, without the built-in user.
pub fn users(admin: &Admin) -> BoxFuture<'_, Result<Vec<ListedUser>, Failure>> {
    Box::pin(async move {
        let (stored, acls) =
            tokio::try_join!(admin.list_users(), admin.list_acls(AclFilter::default()))?;
        let mut users: BTreeMap<String, (Vec<&'static str>, Vec<Acl>)> = BTreeMap::new();
        for user in stored {
            let mechanisms = user.credentials.iter().map(|it| it.hash.name()).collect();
            users.insert(user.name, (mechanisms, Vec::new()));
        }
        for acl in acls {
            let (_, own) = users.entry(acl.user.clone()).or_default();
            own.push(acl);
        }
        let listed = users.into_iter().map(|(user, (mechanisms, acls))| ListedUser {
            mechanisms,
            blocked: is_blocked(&user, &acls),
            roles: summary(&user, &acls),
            acls: shown(&acls),
            user,
        });
        Ok(listed.collect())
    })
}
