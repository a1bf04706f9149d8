//! The routes below `/v1`. A handler only converts: its logic and its JSON types are in `thalweg_operations`.

mod records;
mod routes;

pub(crate) use routes::routes;
