//! The table of the API's routes.

use super::{cluster, groups, offsets, queues, records, topics, trash};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let routes = [
        cluster::routes(),
        topics::routes(),
        trash::routes(),
        records::routes(),
        groups::routes(),
        offsets::routes(),
        queues::routes(),
    ];
    routes.into_iter().flatten().collect()
}
