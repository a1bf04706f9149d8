//! The generated pages of the manual: commands, settings, metrics, problems, verdicts and JSON
//! output.
//!
//! Each test fails if its page differs from the code; `make reference` rewrites the pages. The
//! texts come only from declarations, never from the machine, the release or the terminal.

mod commands;
mod json;
mod metrics;
mod outputs;
mod page;
mod problems;
mod sections;
mod settings;
mod verdicts;
