//! The pages of the console, which the server renders.
//!
//! A handler takes a [`viewer::Viewer`], builds markup from the parts in [`ui`], and wraps it with
//! `Viewer::page`. Lists and charts come from the [`sampler`], so they wait for no broker. The
//! script fetches an open page again every two seconds and updates the elements that have
//! `data-live`; it never builds markup from data.

mod access;
mod assets;
mod broker;
mod clients;
mod command_line;
mod consoles;
mod disks;
mod error;
mod form;
mod group;
mod groups;
mod jump;
mod login;
mod moves;
mod overview;
mod question;
mod record;
mod routes;
mod sampler;
mod schema;
mod snapshot;
mod topic;
mod topics;
mod transactions;
mod trash;
mod ui;
mod viewer;

pub(crate) use error::error_page;
pub(crate) use routes::routes;
pub(crate) use sampler::start_sampling;
