//! The list of all commands under headings, in the help of `thalweg` itself.
//!
//! Clap has headings only for options, so the list of commands is written into its template.

use std::fmt::Write;

use clap::Command;

use super::examples;

/// Each heading with the first command below it. The commands follow in the order of their
/// declaration, so a new command appears under the heading of its neighbours.
const HEADINGS: [(&str, &str); 6] = [
    ("Brokers and clusters", "serve"),
    ("Topics and records", "topic"),
    ("Groups and queues", "group"),
    ("Backups, tiered storage and migration", "backup"),
    ("Security", "security"),
    ("Trying, measuring and your shell", "demo"),
];

/// The heading above this command of the top command, if it is the first below its heading.
pub(super) fn heading_above(name: &str) -> Option<&'static str> {
    HEADINGS.into_iter().find(|(_, first)| *first == name).map(|(heading, _)| heading)
}

/// Changes the long help of the top command, and nothing else.
pub(super) fn with_headings(top: Command) -> Command {
    let header = top.get_styles().get_header();
    let literal = top.get_styles().get_literal();
    let shown = || top.get_subcommands().filter(|command| !command.is_hide_set());
    let width = shown().map(|command| command.get_name().len()).max().unwrap_or_default();

    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for command in shown() {
        let name = command.get_name();
        if let Some(heading) = heading_above(name) {
            _ = writeln!(template, "\n{header}{heading}:{header:#}");
        }
        let summary = command.get_about().map_or_default(ToString::to_string);
        _ = writeln!(template, "  {literal}{name:width$}{literal:#}  {summary}");
    }
    _ = write!(template, "\n{header}Options:{header:#}\n{{options}}\n\n");
    _ = writeln!(template, "{header}Where to begin:{header:#}");
    for example in examples::of(&top, "") {
        _ = writeln!(template, "  {example}");
    }
    template.push_str("\n`thalweg help COMMAND` explains a command and its options.");
    top.help_template(template)
}
