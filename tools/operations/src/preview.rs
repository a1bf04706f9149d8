//! The rule that a confirmation applies only to what was previewed.
//!
//! A command or a page makes its preview again when the user has confirmed it. If the fingerprints
//! differ, nothing is changed, and the user gets the new preview.

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The effect of a step, as it is shown to the user before the step.
pub trait Preview {
    /// Covers the identity of the step's subject, and each fact that the consent depends on. It
    /// leaves out figures that change all the time, or nobody could confirm a step on a busy topic.
    fn fingerprint(&self) -> Fingerprint;
}

/// A hash of the facts of a [`Preview`]. Equal facts have equal fingerprints within one build.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Fingerprint(u64);

impl Fingerprint {
    pub fn of(facts: &impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        facts.hash(&mut hasher);
        Self(hasher.finish())
    }
}

impl Preview for Fingerprint {
    fn fingerprint(&self) -> Self {
        *self
    }
}

impl<P: Preview> Preview for Vec<P> {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&self.iter().map(Preview::fingerprint).collect::<Vec<_>>())
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:016x}", self.0)
    }
}
