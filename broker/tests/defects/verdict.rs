//! Runs a scenario twice: it must pass without its defect and fail with it.

use std::panic::{self, AssertUnwindSafe};

use thalweg_foundation::defects::{Defect, plant};
use thalweg_harness::{assert_fails_with, has_defect};

/// The error describes the problem.
pub type Verdict = Result<(), String>;

/// Returns an error unless the condition holds.
pub fn demand(holds: bool, wrong: impl Into<String>) -> Verdict {
    if holds { Ok(()) } else { Err(wrong.into()) }
}

/// Runs a scenario. A failed assertion in the tested code also counts as detection.
fn verdict_of(scenario: fn() -> Verdict) -> Verdict {
    panic::catch_unwind(AssertUnwindSafe(scenario)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map_or("an assertion", String::as_str);
        Err(text.to_owned())
    })
}

/// Checks a defect on the thread of the caller.
pub fn assert_caught(defect: Defect, scenario: fn() -> Verdict) {
    scenario().unwrap_or_else(|wrong| panic!("without a defect: {wrong}"));
    let _planted = plant(defect);
    let wrong = verdict_of(scenario).expect_err(defect.name());
    eprintln!("{defect}: caught: {wrong}");
}

/// Checks a defect in the threads of a broker. `test` is the full name of the calling test.
pub fn assert_caught_in_process(defect: Defect, test: &str, scenario: fn() -> Verdict) {
    scenario().unwrap_or_else(|wrong| panic!("{wrong}"));
    if !has_defect() {
        assert_fails_with(defect, test);
    }
}
