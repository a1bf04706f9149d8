//! The table of the console's routes.

use super::{
    assets, group, groups, jump, login, moves, overview, record, topic, topics, transactions, users,
};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let tables = [
        overview::routes(),
        topics::routes(),
        topic::routes(),
        record::routes(),
        groups::routes(),
        group::routes(),
        moves::routes(),
        transactions::routes(),
        users::routes(),
        jump::routes(),
        login::routes(),
        assets::routes(),
    ];
    tables.into_iter().flatten().collect()
}
