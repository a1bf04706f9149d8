//! `thalweg work`: runs a command for each record of a queue.
//!
//! Standard output belongs to the commands. `run` takes jobs and reports on them; `process` runs
//! the command of one job.

mod decode;
mod headers;
mod idle_warnings;
mod join;
mod process;
mod run;

pub(crate) use run::WorkArgs;
