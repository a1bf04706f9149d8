//! The help of the commands, and the advice after a usage error.
//!
//! Clap writes the long help (`--help`) from the definitions of the commands. This module adds the
//! `examples` and the headings of the `overview`, writes the `short` help (`-h`), and replaces
//! clap's `suggestions`.

mod examples;
mod explanation;
mod overview;
mod short;
mod suggestions;
#[cfg(test)]
mod tests;

pub(crate) use examples::with_examples;
pub(crate) use explanation::explain;
