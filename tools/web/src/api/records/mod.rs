//! The routes that publish, read, follow and find records.

mod download;
mod event_id;
mod find;
mod parameter;
mod publish;
mod read;
mod routes;
mod stream;

pub(super) use routes::routes;
