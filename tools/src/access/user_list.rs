//! `thalweg user list`: all users that have a password or an ACL.

use std::collections::BTreeMap;

use serde::Serialize;
use thalweg_client::access::{ANONYMOUS, Acl, AclFilter, WILDCARD};

use super::change::{ShownAcl, shown};
use super::roles::{is_blocked, summary};
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::table::Table;
use crate::values;

#[derive(Default)]
struct User {
    mechanisms: Vec<&'static str>,
    acls: Vec<Acl>,
}

/// A user in JSON.
#[derive(Serialize)]
struct ListedUser<'a> {
    user: &'a str,
    mechanisms: &'a [&'static str],
    blocked: bool,
    acls: Vec<ShownAcl<'a>>,
}

pub(super) async fn run(connect: &Connect, console: &mut Console) -> Result<(), Failure> {
    let admin = connect.client()?.admin();
    let (stored, acls) =
        tokio::try_join!(admin.list_users(), admin.list_acls(AclFilter::default()))?;
    let mut users: BTreeMap<String, User> = BTreeMap::new();
    for user in stored {
        users.entry(user.name).or_default().mechanisms =
            user.credentials.iter().map(|it| it.hash.name()).collect();
    }
    for acl in acls {
        users.entry(acl.user.clone()).or_default().acls.push(acl);
    }
    if console.is_json() {
        let listed = users.iter().map(|(user, it)| ListedUser {
            user,
            mechanisms: &it.mechanisms,
            blocked: is_blocked(user, &it.acls),
            acls: shown(&it.acls),
        });
        return console.json(&listed.collect::<Vec<_>>());
    }
    if users.is_empty() {
        console.note("there are no users besides admin yet; `thalweg user add NAME` adds one");
        return Ok(());
    }
    let mut table = Table::new(&["user", "login", "~roles"]);
    for (name, user) in &users {
        let login = match (name.as_str(), user.mechanisms.as_slice()) {
            (WILDCARD, _) => "any".to_owned(),
            (ANONYMOUS, _) => "none".to_owned(),
            (_, []) => "certificate or token".to_owned(),
            (_, [only]) => format!("password ({only})"),
            _ => "password".to_owned(),
        };
        let cells = [name.clone(), login, summary(name, &user.acls).join("; ")];
        table.row(cells.map(|cell| values::printable(&cell)));
    }
    Ok(console.table(&table)?)
}
