//! One entry of a verdict.

use std::fmt::Display;

use crate::words::fill;
use crate::{Code, Handling, Subject};

/// The statement that a [`Code`] applies to a [`Subject`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub code: &'static Code,
    pub subject: Subject,
    details: Vec<(&'static str, String)>,
}

impl Finding {
    pub fn new(code: &'static Code, subject: Subject) -> Self {
        Self { code, subject, details: Vec::new() }
    }

    /// Adds the value for `{name}` in the code's sentence or remedy.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: impl Display) -> Self {
        self.details.push((name, value.to_string()));
        self
    }

    /// The same subject and details under the code of another command.
    #[must_use]
    pub fn under(&self, code: &'static Code) -> Self {
        Self { code, ..self.clone() }
    }

    pub fn detail(&self, name: &str) -> Option<&str> {
        let found = self.details.iter().find(|(own_name, _)| *own_name == name);
        found.map(|(_, value)| value.as_str())
    }

    /// The sentence, the code and the remedy for this finding alone.
    pub fn message(&self) -> String {
        self.message_about(&self.subject.to_string(), &[])
    }

    /// If the user has given the accepting option, prefers the code's message for that case, and
    /// leaves out a remedy that advises the option.
    pub(crate) fn message_about(&self, subjects: &str, given_options: &[&str]) -> String {
        let Code { sentence, remedy, hint, advises_option, accepted, handling, .. } = *self.code;
        let is_accepted =
            matches!(handling, Handling::RefuseWithout(option) if given_options.contains(&option));
        let label = self.code.label();
        let template = if is_accepted && !accepted.is_empty() {
            format!("{accepted}{label}")
        } else if is_accepted && advises_option {
            format!("{sentence}{label}")
        } else if hint.is_empty() {
            format!("{sentence}{label}{remedy}")
        } else {
            format!("{sentence}{label}{remedy}\n  hint: {hint}")
        };
        fill(&template, |name| if name == "subjects" { Some(subjects) } else { self.detail(name) })
    }

    /// Findings with equal keys differ only in their subjects, and share one message.
    pub(crate) fn message_key(&self) -> (&str, &str, &[(&'static str, String)]) {
        (self.code.name, self.code.sentence, &self.details)
    }
}
