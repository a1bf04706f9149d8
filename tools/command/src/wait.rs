//! Parses options that give a time to wait.

use std::time::Duration;

use thalweg_operations::values::duration;

use crate::stderr::note;

/// Like [`duration`], but notes that a small number does not mean seconds.
pub fn parse(text: &str) -> Result<Duration, String> {
    if text.trim().parse().is_ok_and(|number: u32| (1..100).contains(&number)) {
        note(&format!(
            "note: a time of {text} means {text} milliseconds; for seconds, write {text}s"
        ));
    }
    duration(text)
}
