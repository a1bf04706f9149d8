//! The generated page of the exporter's commands, and the examples that use them.

#[path = "../../src/reference/page.rs"]
mod page;
#[path = "../../src/reference/sections.rs"]
mod sections;

use clap::{Args, Command};
use thalweg_command::connect::Connect;

use self::page::{ReferencePage, table};
use self::sections::{COLUMNS, below, built, overview, rows, section};

#[test]
fn page_of_commands_is_current() {
    let top = built(crate::definition());
    let connection = rows(&built(Connect::augment_args(Command::new("connection"))));
    let mut global = rows(&top);
    global.retain(|row| !connection.contains(row));
    let mut text = format!(
        "{}\n## Options of all commands\n{}\n## Options for the connection\n\n\
         These are [those of `thalweg`](commands.md#options-for-the-connection).\n\n\
         ## The commands\n",
        overview("thalweg export", &top),
        table(COLUMNS, global.clone()),
    );
    for (name, command) in below("export ", &top) {
        text += &section(&name, command, &global, &connection);
    }
    ReferencePage::read("export-commands").compare(&text);
}

#[test]
fn examples_in_the_manual_and_the_help_are_valid() {
    let page = include_str!("../../../docs/develop/tables.md").replace("\\\n", "");
    let lines = page.lines().chain(include_str!("../../src/help/examples.txt").lines());
    let commands = lines.filter_map(|line| line.trim_start_matches("$ ").strip_prefix("thalweg "));
    let examples: Vec<_> = commands.filter(|command| command.starts_with("export ")).collect();
    assert!(examples.len() >= 8, "{examples:?}");
    for example in examples {
        let parsed = crate::definition().try_get_matches_from(example.split_whitespace());
        parsed.unwrap_or_else(|error| panic!("{example}: {error}"));
    }
}
