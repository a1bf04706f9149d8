//! Checks that tests detect planted defects.

use std::panic::catch_unwind;

use thalweg_foundation::defects::{Defect, plant};

/// Runs each test with its defect planted, and checks that it fails.
pub(crate) fn assert_caught(tests: &[(Defect, fn())]) {
    for (defect, test) in tests {
        let _planted = plant(*defect);
        assert!(catch_unwind(test).is_err(), "no test fails with the defect {defect}");
    }
}
