//! The table of the console's routes.

use super::{assets, groups, jump, login, overview, topics};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let tables = [
        overview::routes(),
        topics::routes(),
        groups::routes(),
        jump::routes(),
        login::routes(),
        assets::routes(),
    ];
    tables.into_iter().flatten().collect()
}
