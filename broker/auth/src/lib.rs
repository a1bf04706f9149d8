//! Logins, rights, quotas and the audit log of a broker.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns the decisions about clients: whose connection it is, what it may do, and how fast. [`Auth`] holds all parts. Users,
//! ACLs and quotas are metadata, and come with the image. Never reads or writes a client's socket.

mod audit;
mod auth;
mod identity;
mod login;
mod oidc;
mod options;
mod quota;
mod reload;
mod rights;
mod status;
mod text;

pub use audit::{Audit, AuditCapture, AuditEvent, AuditOutcome, Counting};
pub use auth::{Auth, AuthError};
pub use identity::{Identity, Principal};
pub use login::{
    Applicant, Attempt, Authenticator, HttpCredentials, LoginError, Session, Step,
    TooManyConnections, UserConnection, log_in_over_http,
};
pub use oidc::{ConsoleClient, ProviderError, TokenError};
pub use options::AuthOptions;
pub use quota::{Charge, QuotaBuckets, Throttle};
pub use reload::Reloader;
pub use rights::{Authorizer, Denied, Resource, Rights};
pub use status::{ClientKey, ConnectedClient, DenialKey, Sightings, Status, StatusReport};
