//! `thalweg demo`: real events through a real broker that is killed and restarted, in a few
//! seconds.
//!
//! Owns child processes (the broker and three group members) and a temporary folder, and removes
//! them all at the end. Every statement that it prints was checked; the first one that is not true
//! makes the demo fail.

mod check;
pub(crate) mod cluster;
mod events;
pub(crate) mod explore;
mod group;
mod narrate;
mod publish;
mod read;
mod show;
mod story;
pub(crate) mod summary;

pub(crate) use story::DemoArgs;
