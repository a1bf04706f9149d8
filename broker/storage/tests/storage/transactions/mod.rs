//! Proves that a log knows its transactions after everything that can happen to it.
//!
//! `rules.rs` has a case for each rule, which fails with the rule's planted defect. `damage.rs`
//! destroys indexes and markers. `model.rs` compares random histories with a full replay, and
//! `golden.rs` pins the files. `mirror.rs` has gaps, seals and origins.

pub(crate) mod bench;
mod damage;
mod golden;
mod history;
mod mirror;
mod model;
mod rules;
