//! The names of subjects, with their contexts.

use std::fmt;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::response::{Code, Error, quoted};

pub(crate) const DEFAULT_CONTEXT: &str = ".";

/// The context whose settings apply to all contexts. It takes no new subjects.
const GLOBAL_CONTEXT: &str = ".__GLOBAL";

const NAME_BYTES_MAX: usize = 1_024;
const CONTEXT_BYTES_MAX: usize = 128;

/// `NAME` in the default context, and `:.CONTEXT:NAME` in any other.
///
/// For levels and modes, an empty name stands for its context, and in the default context for the
/// whole registry.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Subject(Arc<str>);

impl Subject {
    /// Accepts any text, because other registries have other limits.
    pub(crate) fn new(text: &str) -> Self {
        Self::within(DEFAULT_CONTEXT, text)
    }

    /// The subject that `text` names in `context`, unless the text has a context of its own.
    pub(crate) fn within(context: &str, text: &str) -> Self {
        let (mut context, mut name) = split(text).unwrap_or((context, text));
        // Without its prefix, the name must not look as if it had another context.
        while context == DEFAULT_CONTEXT
            && let Some(inner) = split(name)
        {
            (context, name) = inner;
        }
        Self(if context == DEFAULT_CONTEXT {
            name.into()
        } else {
            format!(":{context}:{name}").into()
        })
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// With its leading dot.
    pub(crate) fn context(&self) -> &str {
        split(&self.0).map_or(DEFAULT_CONTEXT, |(context, _)| context)
    }

    pub(crate) fn name(&self) -> &str {
        split(&self.0).map_or(&self.0, |(_, name)| name)
    }

    pub(crate) fn is_whole_registry(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether its level and mode apply to all contexts.
    pub(crate) fn is_global(&self) -> bool {
        self.is_whole_registry() || (self.context() == GLOBAL_CONTEXT && self.name().is_empty())
    }

    /// Whether Confluent's API gives its name or context another meaning.
    pub(crate) fn is_reserved(&self) -> bool {
        self.context() == GLOBAL_CONTEXT || matches!(self.name(), "__GLOBAL" | "__EMPTY")
    }

    /// The scopes whose settings apply, the nearest first.
    pub(crate) fn scopes(&self) -> [Self; 3] {
        [self.clone(), Self::within(self.context(), ""), Self::within(GLOBAL_CONTEXT, "")]
    }

    /// The same for levels and modes, which all contexts also inherit from the registry.
    pub(crate) fn scopes_and_registry(&self) -> impl Iterator<Item = Self> {
        self.scopes().into_iter().chain([Self::default()])
    }

    /// The topic whose keys or values the subject describes: `TOPIC-key`, `TOPIC-value`, or
    /// `TOPIC-RECORD` with the name of a record type, which has no hyphen. Protobuf's imports are
    /// named after their files, and have no topic.
    pub(crate) fn topic(&self) -> Option<&str> {
        let (topic, record) = self.name().rsplit_once('-')?;
        let is_file = self.name().contains('/') || record.rsplit('.').next() == Some("proto");
        (!topic.is_empty() && (self.is_key_or_value() || !is_file)).then_some(topic)
    }

    /// Whether the name ends as those of a topic's own subjects do.
    pub(crate) fn is_key_or_value(&self) -> bool {
        matches!(self.name().rsplit_once('-'), Some((_, "key" | "value")))
    }

    /// Checks a name that is to be stored.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let context = self.context();
        let name = self.name();
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        let rule = if name.len() > NAME_BYTES_MAX || name.chars().any(char::is_control) {
            format!("a subject has at most {NAME_BYTES_MAX} bytes, and no control character")
        } else if context.len() > CONTEXT_BYTES_MAX || !context.bytes().all(is_plain) {
            format!("a context has at most {CONTEXT_BYTES_MAX} letters, digits, '.', '_' or '-'")
        } else {
            return Ok(());
        };
        Err(Code::InvalidSubject.because(format!("{self} is invalid: {rule}")))
    }
}

/// The context and the name, if the text names a context.
fn split(text: &str) -> Option<(&str, &str)> {
    let qualified = text.strip_prefix(':').filter(|rest| rest.starts_with('.'))?;
    Some(qualified.split_once(':').unwrap_or((qualified, "")))
}

impl Serialize for Subject {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_whole_registry() {
            f.write_str("the registry")
        } else if self.name().is_empty() {
            write!(f, "context {}", quoted(self.context()))
        } else {
            write!(f, "subject {}", quoted(&self.0))
        }
    }
}

/// One version of a subject. The default is the lowest key.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct VersionKey {
    pub(crate) subject: Subject,
    /// Stored versions begin at 1.
    pub(crate) number: i32,
}

impl VersionKey {
    pub(crate) fn new(subject: &Subject, number: i32) -> Self {
        Self { subject: subject.clone(), number }
    }
}

impl fmt::Display for VersionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "version {} of {}", self.number, self.subject)
    }
}
