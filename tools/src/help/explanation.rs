//! Completes what clap has to say about a command line that runs no command.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Command, Error};

use super::examples::with_examples;
use super::overview::with_headings;
use super::{short, suggestions};

/// The help or the usage error to print instead of `error`, which parsing `words` has given.
/// `definition` is the top command, as yet unused.
pub(crate) fn explain(definition: Command, words: &[OsString], error: Error) -> Error {
    let path = addressed_path(&definition, words);
    let is_long = words.iter().any(|word| word == "--help" || word == "help");
    let mut with_help = match error.kind() {
        ErrorKind::DisplayHelp if is_long => with_headings(with_examples(definition)),
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            short::installed(definition, &path)
        }
        _ => return suggestions::corrected(error, &definition, &path),
    };
    with_help.try_get_matches_from_mut(words).err().unwrap_or(error)
}

/// The names that lead to the innermost command of the line.
fn addressed_path(top: &Command, words: &[OsString]) -> Vec<String> {
    let mut command = top;
    let mut path = Vec::new();
    let mut previous_is_option = false;
    for word in words.iter().skip(1).take_while(|word| *word != "-h") {
        let is_option = word.as_encoded_bytes().starts_with(b"-");
        match command.find_subcommand(word) {
            Some(subcommand) => {
                command = subcommand;
                path.push(command.get_name().to_owned());
            }
            // The word may be the value of an option.
            None if is_option || previous_is_option => {}
            None => break,
        }
        previous_is_option = is_option;
    }
    path
}
