//! Texts in the terms of the command line, of the HTTP API, and of the console.
//!
//! A text whose sentence differs between them is a [`Wording`] with several forms. Backticks are
//! the markup of all texts: between them stands a command or an option, which this module
//! translates.

use std::borrow::Cow;
use std::fmt;

use serde::{Serialize, Serializer};

/// A text for people. It is displayed and serialized in its form for the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wording {
    command_line: Cow<'static, str>,
    /// `None` if the HTTP API has the same text.
    http: Option<Cow<'static, str>>,
    /// `None` if the console has the text of the HTTP API.
    console: Option<Cow<'static, str>>,
}

impl Wording {
    pub const fn differing(command_line: &'static str, http: &'static str) -> Self {
        let http = Some(Cow::Borrowed(http));
        Self { command_line: Cow::Borrowed(command_line), http, console: None }
    }

    /// For a text that names a field of a request, to which a form gives another label.
    pub const fn of_each(
        command_line: &'static str,
        http: &'static str,
        console: &'static str,
    ) -> Self {
        Self {
            command_line: Cow::Borrowed(command_line),
            http: Some(Cow::Borrowed(http)),
            console: Some(Cow::Borrowed(console)),
        }
    }

    /// Changes all forms.
    #[must_use]
    pub fn map(self, change: impl Fn(String) -> String) -> Self {
        let change = |text: Cow<'static, str>| Cow::Owned(change(text.into_owned()));
        Self {
            command_line: change(self.command_line),
            http: self.http.map(change),
            console: self.console.map(change),
        }
    }

    /// Puts `beginning` in front of all forms.
    #[must_use]
    pub fn after(self, beginning: &str) -> Self {
        self.map(|text| format!("{beginning}{text}"))
    }

    /// Appends each form of `next` to the same form of this text.
    #[must_use]
    pub fn followed_by(self, next: &Self) -> Self {
        let http = [self.http_form(), next.http_form()].concat();
        let console = [self.console_form(), next.console_form()].concat();
        let command_line = format!("{self}{next}").into();
        Self { command_line, http: Some(http.into()), console: Some(console.into()) }
    }

    /// The text for the HTTP API.
    pub fn for_http(&self) -> String {
        with_parameters(self.http_form())
    }

    pub fn for_console(&self) -> String {
        with_parameters(self.console_form())
    }

    fn http_form(&self) -> &str {
        self.http.as_deref().unwrap_or(&self.command_line)
    }

    fn console_form(&self) -> &str {
        self.console.as_deref().unwrap_or_else(|| self.http_form())
    }
}

impl<T: Into<String>> From<T> for Wording {
    fn from(text: T) -> Self {
        Self { command_line: Cow::Owned(text.into()), http: None, console: None }
    }
}

impl fmt::Display for Wording {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.command_line)
    }
}

/// A parser of an option and of its parameter returns a wording as its error.
impl std::error::Error for Wording {}

impl Serialize for Wording {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.command_line)
    }
}

/// The options that are also parameters of a query.
const SHARED_OPTIONS: [&str; 12] = [
    "csv-columns",
    "csv-decimal-mark",
    "csv-separator",
    "csv-skip-lines",
    "format",
    "from",
    "keep-partitions",
    "key-field",
    "key-schema",
    "message",
    "partition",
    "value-schema",
];

/// The message with the parameters of a query instead of the options between backticks.
pub fn with_parameters(message: &str) -> String {
    translate_code(message, parameter)
}

/// The message with requests of the API instead of the commands between backticks. A command stays
/// if the API cannot do the same.
pub fn with_requests(message: &str) -> String {
    translate_code(message, request)
}

fn translate_code(message: &str, translate: fn(&str) -> Option<String>) -> String {
    let parts = message.split('`').map(|part| translate(part).unwrap_or_else(|| part.to_owned()));
    parts.collect::<Vec<_>>().join("`")
}

fn parameter(option: &str) -> Option<String> {
    let words: Vec<&str> = option.strip_prefix("--")?.split(' ').collect();
    let (name, values) = words.split_first().filter(|(name, _)| SHARED_OPTIONS.contains(name))?;
    let name = name.replace('-', "_");
    match values {
        [] => Some(name),
        [value] => Some(format!("{name}={value}")),
        _ => None,
    }
}

fn request(command: &str) -> Option<String> {
    let words: Vec<&str> = command.strip_prefix("thalweg ")?.split(' ').collect();
    Some(match words.as_slice() {
        [noun @ ("topic" | "group" | "queue" | "user" | "transaction"), "list"] => {
            format!("GET /v1/{noun}s")
        }
        ["transaction", "list", "--all"] => "GET /v1/transactions?all=true".to_owned(),
        [noun @ ("topic" | "group" | "queue"), "describe", name] => {
            format!("GET /v1/{noun}s/{name}")
        }
        ["queue", "create"] => "POST /v1/queues".to_owned(),
        ["queue", "alter", name] => format!("PATCH /v1/queues/{name}"),
        ["queue", list @ ("jobs" | "letters"), name] => format!("GET /v1/queues/{name}/{list}"),
        ["queue", verb @ ("redrive" | "resume"), name] => format!("POST /v1/queues/{name}/{verb}"),
        ["topic", "create", _] => "POST /v1/topics".to_owned(),
        ["topic", "alter", name, "--replication-factor", factor] => {
            format!("PATCH /v1/topics/{name} {{\"replication_factor\":{factor}}}")
        }
        ["topic", "alter", name, "--config", setting] => {
            let (key, value) = setting.split_once('=')?;
            format!("PATCH /v1/topics/{name} {{\"configs\":{{{key:?}:{value:?}}}}}")
        }
        ["trash", "list"] => "GET /v1/trash".to_owned(),
        ["schema", "list"] => "GET /registry/subjects".to_owned(),
        ["cluster", "status"] => "GET /v1/cluster".to_owned(),
        ["remote", "status"] => "GET /v1/remote".to_owned(),
        ["cluster", "moves"] => "GET /v1/cluster/moves".to_owned(),
        ["cluster", "disks"] => "GET /v1/cluster/disks".to_owned(),
        ["consume", "--encoding", "base64"] => {
            "GET /v1/topics/TOPIC/records?encoding=base64".to_owned()
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_shared_options_between_backticks_become_parameters() {
        let message = "`--key-field` needs `--format csv`, and no `--instance`; --from names it";
        assert_eq!(
            with_parameters(message),
            "`key_field` needs `format=csv`, and no `--instance`; --from names it"
        );
    }

    #[test]
    fn all_forms_survive_changes() {
        let text = Wording::of_each("add --force", "add force", "choose Force").after("locked; ");
        let text = text.followed_by(&Wording::from(", or wait"));
        assert_eq!(text.to_string(), "locked; add --force, or wait");
        assert_eq!(text.for_http(), "locked; add force, or wait");
        assert_eq!(text.for_console(), "locked; choose Force, or wait");
    }

    #[test]
    fn commands_become_requests_where_the_api_has_them() {
        for (command, expected) in [
            ("thalweg group list", "GET /v1/groups"),
            ("thalweg topic describe __consumer_offsets", "GET /v1/topics/__consumer_offsets"),
            ("thalweg topic alter a --config b=c", r#"PATCH /v1/topics/a {"configs":{"b":"c"}}"#),
            ("thalweg log verify PATH", "thalweg log verify PATH"),
        ] {
            assert_eq!(with_requests(&format!("see `{command}`.")), format!("see `{expected}`."));
        }
    }
}
