//! The command that does the same as a form.

use maud::{Markup, html};

use super::ui;
use super::viewer::Viewer;

/// A command of `thalweg` about one topic or group.
#[derive(Debug)]
pub(super) struct CommandLine<'a> {
    subcommand: &'static str,
    name: &'a str,
    /// Quoted for the shell.
    options: Vec<String>,
    /// The words after the name, which need no quotes.
    operands: Vec<String>,
    input: Vec<String>,
}

impl<'a> CommandLine<'a> {
    pub(super) const fn new(subcommand: &'static str, name: &'a str) -> Self {
        Self { subcommand, name, options: Vec::new(), operands: Vec::new(), input: Vec::new() }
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

    pub(super) fn operand(mut self, word: &str) -> Self {
        self.operands.push(word.to_owned());
        self
    }

    /// Adds a line to the command's standard input.
    pub(super) fn input(mut self, line: &str) -> Self {
        self.input.push(ui::quote(line));
        self
    }

    /// Always names the broker: the context in use may belong to another cluster.
    fn text(&self, broker: &str) -> String {
        let mut words = Vec::new();
        if !self.input.is_empty() {
            words.push(r"printf '%s\n'");
            words.extend(self.input.iter().map(String::as_str));
            words.push("|");
        }
        words.extend(["thalweg", self.subcommand]);
        let (name, broker) = (ui::quote(self.name), ui::quote(broker));
        let options = self.options.iter().map(String::as_str).chain(["--broker", broker.as_str()]);
        if self.name.starts_with('-') {
            words.extend(options.chain(["--", name.as_str()]));
        } else {
            words.push(&name);
            words.extend(options);
        }
        words.extend(self.operands.iter().map(String::as_str));
        words.join(" ")
    }

    /// The script replaces this element's content while the user types in a form with `data-command`.
    pub(super) fn markup(&self, viewer: &Viewer) -> Markup {
        html! { div.equivalent { (ui::command_line(&self.text(&viewer.broker_address))) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_and_empty_options_left_out() {
        let command = CommandLine::new("produce", "a").option("--key", "$(b) c");
        let text = command.option("--partition", "").input("d;e").text("f:1");
        assert_eq!(text, r"printf '%s\n' 'd;e' | thalweg produce a --key '$(b) c' --broker f:1");
    }

    #[test]
    fn leading_hyphen_makes_no_option() {
        let command = CommandLine::new("group reset", "--execute").option("--shift-by", "-5");
        assert_eq!(
            command.text("f:1"),
            "thalweg group reset --shift-by=-5 --broker f:1 -- --execute"
        );
    }
}
