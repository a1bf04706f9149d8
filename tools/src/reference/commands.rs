//! The reference of the commands, from the definitions that also give `--help`.

use clap::{Args, Command, CommandFactory};
use thalweg_command::connect::Connect;

use super::page::{ReferencePage, table};
use super::sections::{COLUMNS, below, built, overview, rows, section};
use crate::cli::Cli;
use crate::help::with_examples;

/// All commands that `--help` shows, with names such as `topic create`.
pub(super) fn all() -> Vec<(String, Command)> {
    below("", &built(with_examples(Cli::command())))
}

#[test]
fn page_of_commands_is_current() {
    let top = built(Cli::command());
    let global = rows(&top);
    let connection = rows(&built(Connect::augment_args(Command::new("connection"))));
    let mut text = format!(
        "{}\n## Options of all commands\n{}\n## Options for the connection\n{}",
        overview("thalweg", &top),
        table(COLUMNS, global.clone()),
        table(COLUMNS, connection.clone()),
    );
    for (name, command) in all() {
        text += &section(&name, command, &global, &connection);
    }
    ReferencePage::read("commands").compare(&text);
}
