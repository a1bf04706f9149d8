//! Detects settings in milliseconds whose values look like seconds. The broker must accept them, as Kafka does.

use thalweg_broker::config::LikelySeconds;

use crate::console::Console;

/// Prints a note for each such setting.
pub(crate) fn note_seconds<'a>(
    configs: impl IntoIterator<Item = (&'a String, &'a String)>,
    console: &Console,
) {
    for (key, value) in configs {
        if let Some(likely) = LikelySeconds::find(key, value) {
            console.note(&format!("warning: {likely}"));
        }
    }
}
