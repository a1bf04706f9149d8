//! The schema registry, as a pure state machine.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! A [`Registry`] is the result of the records of the topic `_schemas`. [`handle`] takes a
//! [`RouteCall`] of Confluent's REST API, and returns a response, or the records of a
//! [`RegistryChange`]. The state changes only when the driver replays committed records, so a
//! change that fails needs no undoing. Never reads a clock, sends or stores.
//!
//! A *scope* is a subject, a context or the whole registry. It inherits the settings and the mode
//! that it does not set itself.
//!
//! Invariants: a change is decided on all earlier records, and confirmed only after its own replay;
//! an id never names another schema, unless an import says so; a version is admitted only if the
//! check could decide that it is compatible.

mod call;
mod contract;
mod copy;
mod definitions;
mod faults;
mod guid;
mod handlers;
mod handling;
mod identities;
mod ids;
mod query;
mod record;
mod request;
mod response;
mod rights;
mod schema;
mod settings;
mod sources;
mod spellings;
mod state;
mod subject;
mod usage;
pub mod validation;

pub use call::{Cost, RouteCall};
pub use handling::{HandlerStep, RegistryChange, handle};
pub use record::RegistryRecord;
pub use request::Facts;
pub use response::{Code, Error, Response};
pub use rights::{Need, RegistryCaller};
pub use sources::compare_schemas;
pub use state::Registry;
