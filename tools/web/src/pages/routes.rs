//! The table of the console's routes.

use axum::http::Method;

use super::{
    access, assets, broker, clients, disks, group, groups, jump, login, moves, overview, record,
    schema, topic, topics, transactions, trash,
};
use crate::forms;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let tables = [
        overview::routes(),
        broker::routes(),
        disks::routes(),
        clients::routes(),
        topics::routes(),
        topic::routes(),
        trash::routes(),
        record::routes(),
        schema::routes(),
        groups::routes(),
        group::routes(),
        moves::routes(),
        transactions::routes(),
        access::routes(),
        jump::routes(),
        assets::routes(),
    ];
    let routes = tables.into_iter().flatten();
    let routes = routes.map(|route| Route { is_form: route.method == Method::POST, ..route });
    // A login has no sender yet, and may be repeated.
    routes.chain(login::routes()).chain([forms::result_route()]).collect()
}
