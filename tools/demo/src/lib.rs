//! `thalweg demo`: real events through a real broker that is killed and restarted, in a few
//! seconds.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns child processes (the broker and three group members) and a temporary folder, and removes
//! them all at the end. Every statement that it prints was checked; the first one that is not true
//! makes the demo fail.

mod check;
mod cluster;
mod events;
mod explore;
mod group;
#[cfg(feature = "json-schema")]
pub mod json_schema;
mod narrate;
mod publish;
mod read;
mod show;
mod story;
mod summary;

pub use story::DemoArgs;
