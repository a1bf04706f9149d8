//! Warns of settings in milliseconds whose values look like seconds.

use thalweg_operations::topics::seconds_warnings;

use crate::console::Console;

/// Prints a note for each such setting.
pub(crate) fn note_seconds<'a>(
    configs: impl IntoIterator<Item = (&'a String, &'a String)>,
    console: &Console,
) {
    for warning in seconds_warnings(configs) {
        console.note(&warning);
    }
}
