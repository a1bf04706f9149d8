//! The routes that publish, read, follow and find records.

mod find;
mod parameter;
mod publish;
mod read;
mod routes;
mod stream;

pub(super) use routes::routes;
