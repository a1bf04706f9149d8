//! The HTTP API and the console of broker processes, over real sockets.

mod cluster;
mod command;
mod exposure;
mod groups;
mod http;
mod logins;
mod records;
mod requests;
mod schemas;
mod tasks;
mod topics;
