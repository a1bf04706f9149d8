//! The table of the API's routes.

use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
