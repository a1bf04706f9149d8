//! Lists all users that have a password or an ACL.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::access::{ANONYMOUS, Acl, TOKEN_GROUP_PREFIX, WILDCARD};
use thalweg_client::admin::AccessListing;
use thalweg_client::{Admin, TimestampMs};
use thalweg_units::timestamp;

use super::acls::{ShownAcl, shown};
use super::roles::{is_blocked, summary};
use crate::failure::Failure;

/// A user with a password or an ACL.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ListedUser {
    pub user: String,
    /// Empty for a user without a password.
    pub mechanisms: Vec<&'static str>,
    /// When its former password ends, in milliseconds since 1970; null if it has none that works.
    pub former_password_until_ms: Option<i64>,
    pub blocked: bool,
    pub acls: Vec<ShownAcl>,
    /// The ACLs in terms of roles, such as `write orders`.
    #[serde(skip)]
    pub roles: Vec<String>,
}

impl ListedUser {
    /// The way in which the user logs in.
    pub fn login(&self) -> String {
        if let Some(until) = self.former_password_until_ms {
            return format!(
                "password; the former until {}",
                timestamp::print(TimestampMs::new(until))
            );
        }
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
        let AccessListing { users: stored, acls, former_passwords, .. } =
            admin.list_access().await?;
        let former_passwords: BTreeMap<_, _> = former_passwords.into_iter().collect();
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
            former_password_until_ms: former_passwords.get(&user).map(|until| until.get()),
            blocked: is_blocked(&user, &acls),
            roles: summary(&user, &acls),
            acls: shown(&acls),
            user,
        });
        Ok(listed.collect())
    })
}
