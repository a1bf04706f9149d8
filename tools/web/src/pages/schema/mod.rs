//! The pages of the cluster's schema registry: its subjects, their versions, and the form for a new version.

mod list;
mod register;
mod subject;

pub(super) use list::routes;
