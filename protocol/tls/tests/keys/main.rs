//! Proves that key files work as OpenSSL and `keytool` write them, that every refusal names its
//! cause, and that no damaged file causes a panic. `make-files.sh` has made the folder `files`.
//! Handshakes run in memory, at a fixed time.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]

mod forms;
mod handshakes;
mod issued;
mod mutations;
mod refusals;
mod support;
