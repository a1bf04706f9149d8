//! The table of the API's routes.

use super::records;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    [records::routes()].into_iter().flatten().collect()
}
