//! One row of the table of habits, and the words that it matches.

/// An option of another tool, and its meaning here.
#[derive(Debug)]
pub(super) struct Habit {
    /// The spellings, separated by `|`. An option with a value continues with a space and a
    /// pattern: `*`, `exact`, `prefix*` or `*part*`.
    pub(super) typed: &'static str,
    /// The commands, separated by `|`. A name includes its subcommands, and an empty text stands
    /// for all commands.
    pub(super) commands: &'static str,
    pub(super) meaning: Meaning,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Meaning {
    /// This option, on commands that have it. `*` stands for the text that `*` has matched.
    Means(&'static str),
    /// Like `Means`, unless the line sets the same option otherwise.
    Implies(&'static str),
    /// The value is the first argument of the command.
    Operand,
    /// This subcommand, directly below the named command.
    Verb(&'static str),
    /// The command does this anyway.
    Needless,
    /// The habit has no clear meaning. This advice ends the command.
    Hint(&'static str),
    /// Like `Hint`, for a spelling that the command has with another meaning. The pattern must
    /// match only values that make the line invalid.
    Clash(&'static str),
}

impl Habit {
    pub(super) fn spellings(&self) -> impl Iterator<Item = &'static str> {
        self.typed.split(' ').next().unwrap_or_default().split('|')
    }

    pub(super) fn has_spelling(&self, option: &str) -> bool {
        self.spellings().any(|spelling| spelling == option)
    }

    /// `None` for an option without a value.
    pub(super) fn pattern(&self) -> Option<&'static str> {
        self.typed.split_once(' ').map(|(_, pattern)| pattern)
    }

    /// Whether the habit belongs to the command with this path, such as `topic create`.
    pub(super) fn covers(&self, path: &str) -> bool {
        self.commands.split('|').any(|name| {
            let below = path.strip_prefix(name);
            name.is_empty() || below.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
        })
    }

    /// The text that `*` stands for, if the value fits the pattern.
    pub(super) fn capture<'a>(&self, value: &'a str) -> Option<&'a str> {
        let pattern = self.pattern()?;
        let Some(prefix) = pattern.strip_suffix('*') else {
            return (value == pattern).then_some(value);
        };
        match prefix.strip_prefix('*') {
            Some(part) => value.contains(part).then_some(value),
            None => value.strip_prefix(prefix),
        }
    }
}

/// The name of an option that is written as `--name` or `--name=value`.
pub(super) fn name_of(option: &str) -> &str {
    option.split('=').next().unwrap_or_default()
}
