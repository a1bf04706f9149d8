//! The progress of a command that does not know the number of its rows.

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use thalweg_command::console::Console;

/// Shows a hidden count of rows, if standard error is a terminal.
pub(crate) fn show_spinner(progress: &ProgressBar, console: &Console) {
    if console.errors_are_terminal() {
        let style = ProgressStyle::with_template("{spinner} {human_pos} rows, {elapsed}");
        progress.set_style(style.expect("the template is valid"));
        progress.set_draw_target(ProgressDrawTarget::stderr());
    }
}
