//! Turns the definitions of commands into Markdown. The exporter's tests compile this file, too.

use clap::{Arg, ArgAction, Command};

use super::page::{codes, prose, sentence, table};

/// An option or argument, and its meaning.
pub(super) type Row = [String; 2];

pub(super) const COLUMNS: [&str; 2] = ["option", "meaning"];
const CONNECTION: &str = "[options for the connection](#options-for-the-connection)";

pub(super) fn built(mut command: Command) -> Command {
    command.build();
    command
}

pub(super) fn below(prefix: &str, parent: &Command) -> Vec<(String, Command)> {
    let mut found = Vec::new();
    for command in shown_subcommands(parent) {
        let name = format!("{prefix}{}", command.get_name());
        found.push((name.clone(), command.clone()));
        found.extend(below(&format!("{name} "), command));
    }
    found
}

fn shown_subcommands(parent: &Command) -> impl Iterator<Item = &Command> {
    parent
        .get_subcommands()
        .filter(|command| !command.is_hide_set() && command.get_name() != "help")
}

/// The subcommands, with links to their sections.
pub(super) fn overview(name: &str, parent: &Command) -> String {
    let rows = shown_subcommands(parent).map(|command| {
        let link = format!("[`{1}`](#{0}-{1})", name.replace(' ', "-"), command.get_name());
        [link, command.get_about().map_or_default(ToString::to_string)]
    });
    table(["command", "purpose"], rows)
}

pub(super) fn rows(command: &Command) -> Vec<Row> {
    let is_built_in = |arg: &Arg| matches!(arg.get_action(), ArgAction::Help | ArgAction::Version);
    let mut shown: Vec<_> =
        command.get_arguments().filter(|arg| !arg.is_hide_set() && !is_built_in(arg)).collect();
    shown.sort_by_key(|arg| !arg.is_positional());
    shown.into_iter().map(|arg| [spellings(arg), meaning(arg)]).collect()
}

fn spellings(arg: &Arg) -> String {
    let short = arg.get_long().and(arg.get_short()).map(|letter| format!("-{letter}"));
    let aliases = arg.get_visible_aliases().into_iter().flatten().map(|alias| format!("--{alias}"));
    codes(short.into_iter().chain([arg.to_string()]).chain(aliases))
}

fn meaning(arg: &Arg) -> String {
    let help = arg.get_long_help().or(arg.get_help()).map_or_default(ToString::to_string);
    let mut parts: Vec<_> = help.split("\n\n").map(sentence).collect();
    let mut values = arg.get_possible_values();
    values.retain(|value| !value.is_hide_set());
    if values.iter().any(|value| value.get_help().is_none()) {
        let names = values.iter().map(|value| value.get_name().to_owned());
        parts.push(format!("Values: {}.", codes(names)));
    }
    for value in &values {
        let name = value.get_name();
        parts.extend(value.get_help().map(|help| sentence(&format!("`{name}`: {help}"))));
    }
    let defaults = codes(arg.get_default_values().iter().map(|value| value.to_string_lossy()));
    if arg.get_action().takes_values() && !defaults.is_empty() {
        parts.push(format!("Default: {defaults}."));
    }
    parts.extend(arg.get_env().map(|name| format!("Variable: `{}`.", name.display())));
    parts.join(" ")
}

/// Turns a help text into paragraphs, and its indented lines into blocks.
fn paragraphs(help: &str) -> String {
    let lines: Vec<_> = help.lines().collect();
    let mut parts = Vec::new();
    for block in lines.chunk_by(|first, second| first.starts_with("  ") == second.starts_with("  "))
    {
        let indented: Vec<_> = block.iter().filter_map(|line| line.strip_prefix("  ")).collect();
        if indented.is_empty() {
            let texts = block.split(|line| line.is_empty()).filter(|lines| !lines.is_empty());
            parts.extend(texts.map(|lines| format!("\n{}\n", sentence(&prose(&lines.join(" "))))));
        } else {
            parts.push(format!("\n```text\n{}\n```\n", indented.join("\n")));
        }
    }
    parts.concat()
}

pub(super) fn section(
    name: &str,
    mut command: Command,
    global: &[Row],
    connection: &[Row],
) -> String {
    let level = if name.contains(' ') { "###" } else { "##" };
    let mut parts = vec![format!("\n{level} thalweg {name}\n")];
    let about = command.get_long_about().or(command.get_about());
    parts.extend(about.map(|text| paragraphs(&text.to_string())));
    parts.push(format!("\n```text\n{}\n```\n", command.render_usage()));
    let aliases = codes(command.get_visible_aliases());
    if !aliases.is_empty() {
        parts.push(format!("\nOther names: {aliases}.\n"));
    }
    parts.push(overview(&format!("thalweg {name}"), &command));

    let options = rows(&command).into_iter().filter(|row| !global.contains(row));
    let (shared, own): (Vec<_>, Vec<_>) = options.partition(|row| connection.contains(row));
    parts.push(table(COLUMNS, own));
    if shared.len() == connection.len() {
        parts.push(format!("\nIt takes the {CONNECTION}.\n"));
    } else if !shared.is_empty() {
        let names: Vec<_> = shared.into_iter().map(|[name, _]| name).collect();
        parts.push(format!("\nIt takes these {CONNECTION}: {}.\n", names.join(", ")));
    }
    let notes = command.get_after_long_help().or(command.get_after_help());
    parts.extend(notes.map(|text| paragraphs(&text.to_string())));
    parts.concat()
}
