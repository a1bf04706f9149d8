//! `thalweg user list`: all users that have a password or an ACL.

use thalweg_operations::access;
use thalweg_operations::failure::Failure;

use crate::connect::Connect;
use crate::console::Console;
use crate::table::Table;

pub(super) async fn run(connect: &Connect, console: &mut Console) -> Result<(), Failure> {
    let users = access::users(&connect.client()?.admin()).await?;
    if console.is_json() {
        return console.json(&users);
    }
    if users.is_empty() {
        console.note("there are no users besides admin yet; `thalweg user add NAME` adds one");
        return Ok(());
    }
    let mut table = Table::new(&["user", "login", "~roles"]);
    for user in &users {
        table.row([user.user.clone(), user.login(), user.roles.join("; ")]);
    }
    Ok(console.table(&table)?)
}
