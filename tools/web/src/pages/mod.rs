//! The pages of the console, which the server renders.

mod error;
mod routes;

pub(crate) use error::error_page;
pub(crate) use routes::routes;
