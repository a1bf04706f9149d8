//! The HTTP API and the console of broker processes, over real sockets.

mod command;
mod exposure;
mod http;
mod logins;
mod requests;
