//! Builds the options of the commands that the console shows.

use std::path::{self, Path};

/// The option with its file, if there is a file. The path is absolute, so that the command works in
/// every folder.
pub fn file_option(option: &str, file: Option<&Path>) -> Vec<String> {
    let Some(file) = file else { return Vec::new() };
    let absolute = path::absolute(file).unwrap_or_else(|_| file.to_owned());
    vec![option.to_owned(), absolute.display().to_string()]
}
