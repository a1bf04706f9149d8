//! The routes below `/v1`. A handler only converts: its logic and its JSON types are in
//! `thalweg_operations`.

mod cluster;
mod groups;
mod offsets;
mod parameters;
mod queues;
mod records;
mod routes;
mod topics;
mod trash;

pub(crate) use routes::routes;
