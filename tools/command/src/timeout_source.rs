//! Tells a `--timeout` that the user has given from its default.

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, Error, FromArgMatches};

/// Adds no option; it only looks at the option `--timeout` of the same command. It must precede the
/// field with that option, because parsing a field removes its matches.
#[derive(Clone, Copy, Debug)]
pub struct TimeoutSource {
    pub is_given: bool,
}

impl FromArgMatches for TimeoutSource {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        Ok(Self { is_given: matches.value_source("timeout") == Some(ValueSource::CommandLine) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for TimeoutSource {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
