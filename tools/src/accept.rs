//! `--accept CODE`: consent to a hazard that has a code in the table of verdicts.

use std::marker::PhantomData;

use clap::Args;
use clap::builder::PossibleValuesParser;
use thalweg_verdicts::Code;

/// The options of a command that has a verdict.
pub(crate) trait HasCodes {
    /// The codes that the command may find.
    const CODES: &'static [&'static Code];
    /// The codes of another command that it may find, too.
    const SHARED_CODES: &'static [&'static Code] = &[];
}

/// The option `--accept`. A command flattens `Accept<Self>` into its options.
#[derive(Clone, Debug, Args)]
pub(crate) struct Accept<C: HasCodes> {
    /// Go on although the command has refused with this code in brackets; repeat the option, or
    /// separate several with commas
    #[arg(
        long,
        value_name = "CODE",
        value_delimiter = ',',
        value_parser = PossibleValuesParser::new(acceptable::<C>()),
        hide_possible_values = true
    )]
    accept: Vec<String>,
    #[arg(skip)]
    command: PhantomData<C>,
}

impl<C: HasCodes> Accept<C> {
    /// The names of the accepted codes, for `Verdict::rule`.
    pub(crate) fn codes(&self) -> Vec<&'static str> {
        acceptable::<C>().filter(|name| self.accept.iter().any(|typed| typed == name)).collect()
    }

    /// The same names, and those of the `options` that are set, such as `--force`.
    pub(crate) fn with_options(&self, options: &[(&'static str, bool)]) -> Vec<&'static str> {
        let set = options.iter().filter(|(_, is_set)| *is_set).map(|(option, _)| *option);
        self.codes().into_iter().chain(set).collect()
    }
}

fn acceptable<C: HasCodes>() -> impl Iterator<Item = &'static str> {
    C::CODES.iter().chain(C::SHARED_CODES).filter(|code| code.is_acceptable()).map(|code| code.name)
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use thalweg_verdicts::table::rescue;

    use super::*;

    #[derive(Debug, Parser)]
    struct Step {
        #[command(flatten)]
        accept: Accept<Self>,
    }

    impl HasCodes for Step {
        const CODES: &'static [&'static Code] =
            &[rescue::HIDDEN, rescue::DIVERGED, rescue::REPEATED, rescue::SUPERSEDED];
    }

    #[test]
    fn codes_are_repeated_or_separated_by_commas() {
        let step = Step::parse_from(["step", "--accept", "repeated,hidden", "--accept=diverged"]);
        assert_eq!(step.accept.codes(), ["hidden", "diverged", "repeated"]);
        assert_eq!(Step::parse_from(["step"]).accept.codes(), [""; 0]);
    }

    #[test]
    fn unknown_code_is_a_usage_error_that_lists_the_codes() {
        let error = Step::try_parse_from(["step", "--accept", "superseded"]).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        assert!(error.to_string().contains("hidden, diverged, repeated]"), "{error}");
    }
}
