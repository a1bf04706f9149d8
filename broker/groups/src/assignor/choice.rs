//! The list of all assignors, and the choice of one by its name.

use super::interface::Assignor;
use super::range::Range;
use super::sticky::Sticky;

/// All assignors.
pub const ASSIGNORS: &[&dyn Assignor] = &[&Sticky, &Range];

pub fn assignor(name: &str) -> Option<&'static dyn Assignor> {
    ASSIGNORS.iter().copied().find(|assignor| assignor.name() == name)
}

/// The assignor that is used if no member requests one.
pub fn default_assignor() -> &'static dyn Assignor {
    &Sticky
}
