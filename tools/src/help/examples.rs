//! The examples of all commands, which are the lines of `examples.txt`.
//!
//! A pipeline belongs to its last command. A command with subcommands shows the first example of
//! each of its first subcommands.

use clap::Command;

const EXAMPLES: &str = include_str!("examples.txt");

/// The most examples that a command takes from its subcommands.
const INHERITED_MAX: usize = 4;

/// The first steps, as the examples of the top command.
const FIRST_STEPS: [&str; 3] = [
    "thalweg demo --console     # explore a running cluster in your browser",
    "thalweg serve              # run a Kafka-compatible broker on 127.0.0.1:9092",
    "thalweg serve --temporary  # run a broker for a test",
];

pub(super) fn all() -> impl Iterator<Item = &'static str> {
    EXAMPLES.lines().filter(|line| !line.is_empty())
}

/// The arguments of the last command in the line.
pub(super) fn arguments(example: &str) -> &str {
    let last_command = example.rsplit(" | ").next().unwrap_or(example);
    last_command.strip_prefix("thalweg ").unwrap_or_default()
}

/// The examples of the command with this path, such as `topic create`.
pub(super) fn of(command: &Command, path: &str) -> Vec<&'static str> {
    if path.is_empty() {
        return FIRST_STEPS.into();
    }
    let is_own = |example: &&str| {
        let Some(rest) = arguments(example).strip_prefix(path) else { return false };
        let next_word = rest.split_whitespace().next().unwrap_or_default();
        (rest.is_empty() || rest.starts_with(' ')) && command.find_subcommand(next_word).is_none()
    };
    let first_of = |subcommand: &Command| {
        of(subcommand, &format!("{path} {}", subcommand.get_name())).first().copied()
    };
    let inherited = command.get_subcommands().filter_map(first_of).take(INHERITED_MAX);
    all().filter(is_own).chain(inherited).collect()
}

/// Ends the long help of each command below `top` with its examples.
pub(crate) fn with_examples(top: Command) -> Command {
    top.mut_subcommands(|command| appended(command, ""))
}

fn appended(command: Command, parent: &str) -> Command {
    let path = format!("{parent}{}", command.get_name());
    let examples = of(&command, &path);
    let command = command.mut_subcommands(|subcommand| appended(subcommand, &format!("{path} ")));
    if examples.is_empty() {
        return command;
    }
    let notes = command.get_after_help().map_or_default(|notes| format!("{notes}\n\n"));
    command.after_help(format!("{notes}Examples:\n  {}", examples.join("\n  ")))
}
