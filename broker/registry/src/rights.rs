//! The rights on subjects, which are rights on topics.
//!
//! | subject | is read with `describe` on | is changed with a right on |
//! |---|---|---|
//! | `T-key`, `T-value` | `T` | `T` |
//! | `T-RECORD` | `T`, or what reads a subject that refers to it | `T` |
//! | any other | a topic of its own name, or what reads a subject that refers to it | `_schemas` |

use std::collections::BTreeSet;

use thalweg_protocol::access::Operation;

use crate::state::Registry;
use crate::subject::Subject;

/// A right that a call needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Need<'a> {
    pub operation: Operation,
    /// The topic of the subject. The same right on `_schemas` also suffices, and is the only way
    /// without a topic.
    pub topic: Option<&'a str>,
}

impl<'a> Need<'a> {
    /// The right for an operation on a subject. `None` if no right is needed: every caller may
    /// describe the registry and its contexts.
    pub(crate) fn on(subject: &'a Subject, operation: Operation) -> Option<Self> {
        let topic = match (subject.topic(), operation) {
            (None, Operation::Describe) if subject.name().is_empty() => return None,
            (None, Operation::Describe) => Some(subject.name()),
            (topic, _) => topic,
        };
        Some(Self { operation, topic })
    }

    pub(crate) const fn on_registry(operation: Operation) -> Self {
        Self { operation, topic: None }
    }
}

/// Whether a subject that passes `has_right` refers to this subject, also through others. The
/// records of that subject cannot be decoded without it. No reference opens `T-key` or `T-value`.
pub(crate) fn is_imported(
    registry: &Registry,
    subject: &Subject,
    has_right: impl Fn(&Subject) -> bool,
) -> bool {
    let mut seen = BTreeSet::new();
    let mut pending = vec![subject.clone()];
    while let Some(target) = pending.pop() {
        if target.is_key_or_value() {
            continue;
        }
        // Clients may ask for a subject of another context without naming that context.
        let targets = registry.namesakes(&target).chain([target.clone()]);
        let versions = targets.flat_map(|target| registry.versions_of(&target));
        for referrer in versions.flat_map(|version| registry.referring_to(&version.key)) {
            let referrer = &referrer.key.subject;
            if seen.insert(referrer) {
                if has_right(referrer) {
                    return true;
                }
                pending.push(referrer.clone());
            }
        }
    }
    false
}

/// The sender of a call. Handlers ask it for the rights that depend on the registry's state: those
/// for ids, lists, references, aliases and imports.
pub trait RegistryCaller {
    /// The user against whose share new entries count.
    fn name(&self) -> &str;

    /// Audits nothing, so it suits the entries of lists.
    fn allows(&self, need: Need<'_>) -> bool;

    /// The error has `description` in place of a topic that the caller may not describe.
    fn require(&self, need: Need<'_>, description: &str) -> Result<(), String>;

    /// The reason why a protected topic forbids the permanent deletion of the subject with this
    /// name, which has no context.
    fn protection_of(&self, _subject: &str) -> Option<String> {
        None
    }

    /// Reports a risk of an accepted call. Confluent's responses have no place for a warning.
    fn warn(&self, _warning: &str) {}
}
