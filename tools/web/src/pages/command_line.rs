//! The command that does the same as a form.

use std::iter::once;

use maud::{Html, html};

use super::ui;
use super::viewer::Viewer;
use crate::options::CommandOptions;

/// The subcommands that decode records.
const READERS: [&str; 2] = ["consume", "find"];

/// A command of `thalweg` about one topic, group or user.
#[derive(Debug)]
pub(super) struct CommandLine<'a> {
    subcommand: &'static str,
    name: Option<&'a str>,
    /// Quoted for the shell, as the options and the input are.
    arguments: Vec<String>,
    options: Vec<String>,
    input: Vec<String>,
}

impl<'a> CommandLine<'a> {
    pub(super) const fn new(subcommand: &'static str, name: &'a str) -> Self {
        let mut command = Self::without_name(subcommand);
        command.name = Some(name);
        command
    }

    pub(super) const fn without_name(subcommand: &'static str) -> Self {
        Self {
            subcommand,
            name: None,
            arguments: Vec::new(),
            options: Vec::new(),
            input: Vec::new(),
        }
    }

    pub(super) fn flag(mut self, flag: &str) -> Self {
        self.options.push(flag.to_owned());
        self
    }

    /// Adds nothing for an empty value, which stands for a field that is not filled in.
    pub(super) fn option(self, option: &str, value: &str) -> Self {
        if value.is_empty() {
            return self;
        }
        // As a word of its own, such a value would be taken for an option.
        let separator = if value.starts_with('-') { '=' } else { ' ' };
        self.flag(&format!("{option}{separator}{}", ui::quote(value)))
    }

    /// Adds an option once for each value.
    pub(super) fn options<'b>(self, option: &str, values: impl Iterator<Item = &'b str>) -> Self {
        values.fold(self, |command, value| command.option(option, value))
    }

    /// Adds an argument that follows the name.
    pub(super) fn argument(mut self, argument: &str) -> Self {
        self.arguments.push(ui::quote(argument));
        self
    }

    /// Adds a line to the command's standard input.
    pub(super) fn input(mut self, line: &str) -> Self {
        self.input.push(ui::quote(line));
        self
    }

    /// Always names the broker and the login: the context in use may belong to another cluster.
    fn text(&self, shared: &CommandOptions) -> String {
        let mut words = Vec::new();
        if !self.input.is_empty() {
            words.push(format!(r"printf '%s\n' {} |", self.input.join(" ")));
        }
        words.push(format!("thalweg {}", self.subcommand));
        let arguments = self.name.map(ui::quote).into_iter().chain(self.arguments.iter().cloned());
        let registry = shared.registry.iter().filter(|_| READERS.contains(&self.subcommand));
        let connection = once(&shared.broker).chain(&shared.security).chain(registry);
        let connection = once("--broker".to_owned()).chain(connection.map(|word| ui::quote(word)));
        let options = self.options.iter().cloned().chain(connection);
        if self.name.is_some_and(|name| name.starts_with('-')) {
            words.extend(options.chain(once("--".to_owned())).chain(arguments));
        } else {
            words.extend(arguments.chain(options));
        }
        words.join(" ")
    }

    /// The script replaces this element's content while the user types in a form with
    /// `data-command`.
    pub(super) fn markup(&self, viewer: &Viewer) -> Html {
        html! { div.equivalent { (ui::command_line(&self.text(&viewer.command_options()))) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open() -> CommandOptions {
        CommandOptions { broker: "f:1".to_owned(), ..CommandOptions::default() }
    }

    #[test]
    fn only_readers_get_the_registry() {
        let words = |words: [&str; 2]| words.map(str::to_owned).to_vec();
        let security = words(["--user", "a b"]);
        let registry = words(["--schema-registry", "r"]);
        let shared = CommandOptions { security, registry, ..open() };
        let text = |subcommand| CommandLine::new(subcommand, "t").text(&shared);
        assert_eq!(text("find"), "thalweg find t --broker f:1 --user 'a b' --schema-registry r");
        assert_eq!(text("topic delete"), "thalweg topic delete t --broker f:1 --user 'a b'");
    }

    #[test]
    fn words_are_quoted_and_empty_options_left_out() {
        let command = CommandLine::new("produce", "a").option("--key", "$(b) c");
        let text = command.option("--partition", "").input("d;e").text(&open());
        assert_eq!(text, r"printf '%s\n' 'd;e' | thalweg produce a --key '$(b) c' --broker f:1");
    }

    #[test]
    fn leading_hyphen_makes_no_option() {
        let command = CommandLine::new("group reset", "--execute").option("--shift-by", "-5");
        assert_eq!(
            command.text(&open()),
            "thalweg group reset --shift-by=-5 --broker f:1 -- --execute"
        );
    }
}
