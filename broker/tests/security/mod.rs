//! Secured brokers in this process, with real sockets, certificates and files. Proves that a client
//! gets exactly what its login and its rights allow.
//!
//! Each test has its own brokers and its own CA, on free ports, in a temporary folder.

mod access;
mod brokers;
mod login;
mod quotas;
mod renewals;
mod rights;
mod sockets;
mod start;
mod tls;
