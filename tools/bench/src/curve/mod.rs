//! Latency against rate: series of runs at fixed rates, as a table and as an SVG plot.
//!
//! Measures nothing: a series comes from the reports of this process, or from a file of JSON
//! reports.

mod axis;
pub(crate) mod command;
mod plot;
mod series;

pub(super) use command::PlotArgs;
pub(super) use plot::{Plot, check_target};
pub(super) use series::{Curve, table};
