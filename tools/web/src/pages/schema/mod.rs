//! The pages of the cluster's schema registry: its subjects, their versions, and the forms that
//! change them.

mod delete;
mod list;
mod register;
mod rights;
mod settings;
mod subject;

pub(super) use list::routes;
