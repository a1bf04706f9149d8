//! The table of the console's routes.

use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
