//! The HTTP API and the web console, as one router.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Each request is served by a client that has its caller's credentials, so rights, quotas and
//! audit apply as for any other client. This package opens no socket and knows no broker's
//! internals: a broker or `thalweg console` serves the router.
//!
//! One thread serves all requests, so that they cannot delay the broker's other work. Besides the
//! limits in `docs/develop/http-api.md`, a broker has these:
//!
//! - 256 requests may wait for their login. Beyond them, the oldest request of the address that has
//!   the most gets 503. A body before a login may have 64 KiB, and take 10 s.
//! - The head of a request may take 30 s. A connection on which no byte moves is closed after 30 s,
//!   unless the broker is preparing a response.
//! - All bodies share 64 MiB. So do the unsent records of `receive` and of reads with `last`. The
//!   records of one body may have 128 MiB with their keys and headers.
//! - A connection belongs to a worker from its first `receive` with `wait` or its first
//!   acknowledgement. Such requests count as ordinary requests only above 4 KiB of receipts.
//! - Waiting workers share 192 clients, each for one password or token and 32 queues. 48
//!   acknowledgements run at a time, and the others wait for up to 10 s.
//! - Waits use the descriptors that neither log files nor `limits.connections_max` need, and then
//!   at most half of those for connections. The broker's port keeps up to 512 connections without
//!   a request, or as few as 64 if descriptors are scarce. A further connection closes the oldest.
//!
//! # Where things are
//!
//! - `route.rs`, `router.rs`, `openapi.rs`: the one table of routes, from which the router and the
//!   OpenAPI document are made
//! - `origin.rs`, `changes.rs`: refusing foreign hosts and pages; refusing and logging changes
//! - `prefix.rs`: the path below which a proxy serves everything
//! - `caller/`: credentials, sessions, and a cached client for each login
//! - `rights.rs`: the rights by which pages choose their forms
//! - `provider/`: a login at an OIDC provider, and the renewal of its token
//! - `extract/`: paths, queries and bodies, with their limits and error messages
//! - `forms/`: making each form of the console act once, and keeping its result
//! - `api/`: the routes below `/v1`
//! - `registry.rs`: passing on the calls below `/registry`, and the form of their errors
//! - `pages/`: HTML and SVG that the server renders; shared parts (`ui/`), style sheets and scripts
//!   (`assets/`), and the samples for lists and charts (`sampler.rs`)

mod api;
mod caller;
mod changes;
mod clock;
mod credentials;
mod error;
mod extract;
mod forms;
mod link;
mod openapi;
mod options;
mod origin;
mod pages;
mod prefix;
mod provider;
mod registry;
mod rights;
mod route;
mod router;
mod turns;
mod web;

pub use credentials::{RequestCredentials, random_token};
pub use error::HttpError;
pub use options::{
    Access, CheckedLogin, CommandOptions, HttpConnection, LocalMetadata, Logins, Options, Provider,
    Waits,
};
pub use prefix::PathPrefix;
pub use rights::{AclResource, CallerRights};
pub use router::{registry_router, router};
