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
        self.fill(&self.advising_template(""), &self.subject.to_string())
    }

    /// The message in a ruling. A refusal says how to accept it. Once the code is accepted, prefers
    /// its message for that case, and leaves out a remedy that advises the accepting option.
    pub(crate) fn message_about(&self, subjects: &str, given: &[&str]) -> String {
        let Code { name, sentence, advises_option, accepted, handling, .. } = *self.code;
        let label = self.code.label();
        let template = match self.code.is_accepted(given) {
            true if !accepted.is_empty() => format!("{accepted}{label}"),
            true if advises_option => format!("{sentence}{label}"),
            false if handling == Handling::RefuseUnlessAccepted => {
                self.advising_template(&format!(". To go on anyway, add --accept {name}"))
            }
            _ => self.advising_template(""),
        };
        self.fill(&template, subjects)
    }

    fn advising_template(&self, last_resort: &str) -> String {
        let Code { sentence, remedy, hint, .. } = *self.code;
        let line = format!("{sentence}{}{remedy}{last_resort}", self.code.label());
        if hint.is_empty() { line } else { format!("{line}\n  hint: {hint}") }
    }

    fn fill(&self, template: &str, subjects: &str) -> String {
        fill(template, |name| if name == "subjects" { Some(subjects) } else { self.detail(name) })
    }

    /// Findings with equal keys differ only in their subjects, and share one message.
    pub(crate) fn message_key(&self) -> (&str, &str, &[(&'static str, String)]) {
        (self.code.name, self.code.sentence, &self.details)
    }
}
