//! Tests all interleavings in which a log's writer, its flusher and a truncation exchange the log's
//! ends.
//!
//! The relevant source files are compiled here a second time with loom's atomics and locks instead
//! of the standard library's. Loom then runs each small scenario in every order that the memory
//! model allows, with a limit on the number of preemptions. Compiled a third time with every memory
//! ordering weakened to `Relaxed`, the same scenario must fail. This proves that the orderings are
//! needed, and that a missing one is detected.
#![allow(
    dead_code,
    clippy::duplicate_mod,
    reason = "the files are compiled twice on purpose, and not all of them is used"
)]

mod relaxed;
mod strong;

use thalweg_harness::{Plant, assert_caught};

/// The planted defect.
#[derive(Clone, Copy, Debug)]
struct RelaxedOrderings;

impl Plant for RelaxedOrderings {}

/// Runs a scenario in all interleavings with at most three preemptions.
fn in_every_order(scenario: impl Fn() + Send + Sync + 'static) {
    let mut model = loom::model::Builder::new();
    model.preemption_bound = Some(3);
    // Loom traces each step, on small stacks. Keep that out of the logs that other tests capture.
    tracing::dispatcher::with_default(&tracing::Dispatch::none(), || model.check(scenario));
}

#[test]
fn appends_count_only_after_a_sync_unless_defective() {
    assert_caught(&[(RelaxedOrderings, "an append was lost")], |defect| match defect {
        None => in_every_order(strong::scenarios::appends_while_syncing),
        Some(RelaxedOrderings) => in_every_order(relaxed::scenarios::appends_while_syncing),
    });
}

#[test]
fn truncation_during_a_sync() {
    in_every_order(strong::scenarios::cut_while_syncing);
}

#[test]
fn names_count_only_after_their_sync() {
    in_every_order(strong::scenarios::names_while_syncing);
}

#[test]
fn failed_name_sync_leaves_names_unsynced() {
    in_every_order(strong::scenarios::names_of_a_failed_sync);
}
