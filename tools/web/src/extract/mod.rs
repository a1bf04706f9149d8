//! The parts of a request as typed values. Each refusal names the parameter and the cause.

mod body;
mod parameters;
mod url;
mod values;

pub(crate) use body::{Budgeted, Form, JsonBody, RawBody};
pub(crate) use parameters::is_set;
pub(crate) use url::{Path, Query};
