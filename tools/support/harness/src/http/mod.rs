//! HTTP without a library that hides the bytes: a client, and the server behind the stand-ins for
//! stores, registries and issuers of tokens.

mod client;
mod message;
mod server;

pub use client::{Http, HttpReply, ServerSentEvent, Streaming};
pub use message::{Request, Response};
pub use server::{Listener, Server};
pub use thalweg_launcher::http::get;
