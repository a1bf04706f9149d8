//! `thalweg schema`: the subjects of the cluster's schema registry.
//!
//! Owns the options and the output of these commands, and the reading of schema files.

mod add;
mod change;
mod command;
mod files;
mod import;
mod show;

pub(crate) use command::SchemaCommand;
