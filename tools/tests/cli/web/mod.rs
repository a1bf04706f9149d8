//! The HTTP API and the console of broker processes, over real sockets.

mod cluster;
mod command;
mod connections;
mod exposure;
mod groups;
mod logins;
mod prefix;
mod provider;
mod records;
mod registry;
mod requests;
mod schemas;
pub mod tasks;
mod topics;
mod trash;
