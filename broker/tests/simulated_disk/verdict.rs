//! The result of a scenario.

/// The error describes the problem.
pub type Verdict = Result<(), String>;

/// Returns an error unless the condition holds.
pub fn demand(holds: bool, wrong: impl Into<String>) -> Verdict {
    if holds { Ok(()) } else { Err(wrong.into()) }
}
