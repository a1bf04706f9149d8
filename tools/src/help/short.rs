//! The short help (`-h`): examples first, and then as many options as fit on a screen.
//!
//! An option gets its summary, up to the first semicolon. The options that do not fit are only
//! named, so a command declares its common options first.

use clap::{Arg, ArgAction, Args, Command};
use thalweg_command::connect::Connect;
use thalweg_command::wrap;

use super::examples;
use super::overview::heading_above;

pub(super) const LINES_MAX: usize = 50;
pub(super) const WIDTH_MAX: usize = 80;

/// A longer name gets a line of its own.
const NAME_WIDTH_MAX: usize = 26;

/// Gives the command with this path its short help.
pub(super) fn installed(top: Command, path: &[String]) -> Command {
    let mut built = top.clone();
    built.build();
    let command = path.iter().try_fold(&built, |parent, name| parent.find_subcommand(name));
    let help = command.map_or_default(|command| text(command, &path.join(" ")));
    overridden(top, path, help)
}

fn overridden(command: Command, path: &[String], help: String) -> Command {
    match path.split_first() {
        Some((name, rest)) => command.mut_subcommand(name, |inner| overridden(inner, rest, help)),
        None => command.override_help(help),
    }
}

/// `command` must be built.
fn text(command: &Command, path: &str) -> String {
    let connection = Connect::augment_args(Command::new("connection"));
    let is_of_connection = |option: &&Arg| {
        let name = option.get_long();
        // `context add` needs an address, and does not connect.
        !option.is_required_set() && connection.get_arguments().any(|it| it.get_long() == name)
    };
    let is_own = |argument: &&Arg| {
        let is_built_in = matches!(argument.get_action(), ArgAction::Help | ArgAction::Version);
        !(is_built_in || argument.is_hide_set() || argument.is_global_set())
    };
    let (operands, options): (Vec<_>, Vec<_>) =
        command.get_arguments().filter(is_own).partition(|argument| argument.is_positional());
    let connects = options.iter().any(|option| option.get_long() == Some("broker"));
    let (folded, options): (Vec<_>, Vec<_>) =
        options.into_iter().partition(|option| connects && is_of_connection(option));

    let mut page = ShortPage { command, lines: Vec::new() };
    page.introduce(path);
    page.list_subcommands(path.is_empty());
    page.list("Arguments", &operands.into_iter().map(row).collect::<Vec<_>>());
    let with_options = |count: usize| {
        let (explained, named) = options.split_at(count);
        let mut page = page.clone();
        page.list("Options", &explained.iter().copied().map(row).collect::<Vec<_>>());
        page.conclude(path, named, &folded);
        page.lines
    };
    let fitting = (0..=options.len()).rev().map(with_options).find(|it| it.len() <= LINES_MAX);
    fitting.unwrap_or_else(|| with_options(0)).join("\n")
}

/// The name and the summary of an argument or an option.
fn row(argument: &Arg) -> [String; 2] {
    let short = argument.get_long().and(argument.get_short());
    let short = short.map_or_default(|letter| format!("-{letter}, "));
    let help = argument.get_help().map_or_default(ToString::to_string);
    let mut parts = vec![first_clause(&help).to_owned()];
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values();
        let values = values.iter().filter(|value| !value.is_hide_set());
        let values: Vec<_> = values.map(clap::builder::PossibleValue::get_name).collect();
        parts.extend((!values.is_empty()).then(|| format!("[{}]", values.join(", "))));
        let default = argument.get_default_values().first();
        parts.extend(default.map(|value| format!("(default: {})", value.display())));
    }
    [format!("{short}{argument}"), parts.join(" ")]
}

/// The text before its first semicolon or full stop outside of parentheses.
fn first_clause(help: &str) -> &str {
    let ends = help.match_indices([';', '.']).filter_map(|(end, _)| help.split_at_checked(end));
    let mut clauses = ends.filter(|(_, rest)| rest.starts_with("; ") || rest.starts_with(". "));
    let is_balanced = |clause: &str| clause.matches('(').count() == clause.matches(')').count();
    // A sign after a space is a value, as in `such as ;`.
    let is_whole = |clause: &str| is_balanced(clause) && !clause.ends_with(' ');
    clauses.find(|(clause, _)| is_whole(clause)).map_or(help, |(clause, _)| clause)
}

#[derive(Clone)]
struct ShortPage<'a> {
    command: &'a Command,
    lines: Vec<String>,
}

impl ShortPage<'_> {
    fn introduce(&mut self, path: &str) {
        self.heading("Examples");
        // A wrapped example could not be copied.
        let examples = examples::of(self.command, path).into_iter();
        self.lines.extend(examples.map(|example| format!("  {example}")));
        self.lines.push(String::new());
        self.paragraph(&self.command.get_about().map_or_default(ToString::to_string));
        self.paragraph(&self.command.clone().render_usage().to_string());
    }

    fn list_subcommands(&mut self, is_top: bool) {
        let is_shown = |command: &&Command| !command.is_hide_set() && command.get_name() != "help";
        let row = |command: &Command| {
            let summary = command.get_about().map_or_default(ToString::to_string);
            [command.get_name().to_owned(), first_clause(&summary).to_owned()]
        };
        let shown: Vec<_> = self.command.get_subcommands().filter(is_shown).collect();
        if !is_top {
            return self.list("Commands", &shown.into_iter().map(row).collect::<Vec<_>>());
        }
        let width = shown.iter().map(|command| command.get_name().len()).max().unwrap_or(0);
        // An empty line before each heading would not fit on the screen.
        self.lines.push(String::new());
        for command in shown {
            if let Some(heading) = heading_above(command.get_name()) {
                self.title(heading);
            }
            let summary = command.get_about().map_or_default(ToString::to_string);
            self.row(command.get_name(), width, &summary);
        }
    }

    /// `named` are the options without a row, and `folded` those of the connection.
    fn conclude(&mut self, command: &str, named: &[&Arg], folded: &[&Arg]) {
        self.lines.push(String::new());
        if !named.is_empty() {
            let names = named.iter().filter_map(|option| option.get_long());
            let names: Vec<_> = names.map(|name| format!("--{name}")).collect();
            self.paragraph(&format!("More options: {}", names.join(", ")));
        }
        if !folded.is_empty() {
            let has = |name: &&str| folded.iter().any(|option| option.get_long() == Some(*name));
            let common = ["broker", "context", "timeout", "tls", "user"].into_iter().filter(has);
            let names: Vec<_> = common.map(|name| format!("--{name}")).collect();
            self.paragraph(&format!("Connection: {}, and more", names.join(", ")));
        }
        self.paragraph(&if command.is_empty() {
            "`thalweg COMMAND -h` shows a command's examples, and `--help` all its options."
                .to_owned()
        } else {
            format!("`thalweg {command} --help` explains all options, such as --output json.")
        });
    }

    fn list(&mut self, title: &str, rows: &[[String; 2]]) {
        if rows.is_empty() {
            return;
        }
        self.heading(title);
        let widths = rows.iter().map(|[name, _]| wrap::width(name));
        let width = widths.filter(|width| *width <= NAME_WIDTH_MAX).max().unwrap_or(NAME_WIDTH_MAX);
        for [name, summary] in rows {
            self.row(name, width, summary);
        }
    }

    fn row(&mut self, name: &str, width: usize, summary: &str) {
        let literal = self.command.get_styles().get_literal();
        let mut name = name;
        if wrap::width(name) > width {
            self.lines.push(format!("  {literal}{name}{literal:#}"));
            name = "";
        }
        for line in wrap::prose(summary, WIDTH_MAX - width - 4).lines() {
            self.lines.push(format!("  {literal}{name:width$}{literal:#}  {line}"));
            name = "";
        }
    }

    fn heading(&mut self, title: &str) {
        if !self.lines.is_empty() {
            self.lines.push(String::new());
        }
        self.title(title);
    }

    fn title(&mut self, title: &str) {
        let header = self.command.get_styles().get_header();
        self.lines.push(format!("{header}{title}:{header:#}"));
    }

    fn paragraph(&mut self, text: &str) {
        self.lines.extend(wrap::prose(text, WIDTH_MAX).lines().map(str::to_owned));
    }
}
