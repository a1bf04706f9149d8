//! The reasons why the broker is not ready, reported by its parts.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use thalweg_foundation::MutexExt;

/// The state behind `/readyz`. Each part sets and removes its own reason. Cheap to clone; clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Readiness {
    /// For each part, whether the broker is ready despite the problem, and the reason.
    /// The map is consistent even after a panic, because every change is a single call.
    reasons: Arc<Mutex<BTreeMap<String, (bool, String)>>>,
}

impl Readiness {
    pub fn new() -> Self {
        Self::default()
    }

    /// Reports that `part` is not ready. Replaces its previous reason.
    pub fn not_ready(&self, part: impl Into<String>, reason: impl Into<String>) {
        self.reasons.locked().insert(part.into(), (false, reason.into()));
    }

    /// Reports that `part` is ready but has a problem. Replaces its previous reason.
    pub fn limited(&self, part: impl Into<String>, problem: impl Into<String>) {
        self.reasons.locked().insert(part.into(), (true, problem.into()));
    }

    /// Reports that `part` is ready.
    pub fn ready(&self, part: &str) {
        self.reasons.locked().remove(part);
    }

    /// Whether all parts are ready.
    pub fn is_ready(&self) -> bool {
        self.reasons.locked().values().all(|(is_ready, _)| *is_ready)
    }

    /// The parts that are not ready with their reasons, ordered by name.
    pub fn reasons(&self) -> Vec<(String, String)> {
        self.parts(false)
    }

    /// The parts that are ready but have a problem, ordered by name.
    pub fn problems(&self) -> Vec<(String, String)> {
        self.parts(true)
    }

    fn parts(&self, ready: bool) -> Vec<(String, String)> {
        let parts = self.reasons.locked();
        let chosen = parts.iter().filter(|(_, (is_ready, _))| *is_ready == ready);
        chosen.map(|(part, (_, reason))| (part.clone(), reason.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_without_problems() {
        let readiness = Readiness::new();
        readiness.clone().not_ready("start", "the broker is starting");
        readiness.not_ready("disk", "3 of 5 logs are open");
        readiness.not_ready("disk", "4 of 5 logs are open");
        readiness.ready("start");
        let expected = ("disk".to_owned(), "4 of 5 logs are open".to_owned());
        assert_eq!(readiness.reasons(), [expected]);
        assert!(!readiness.is_ready());
        readiness.limited("disk", "it is slow");
        assert!(readiness.is_ready() && readiness.reasons().is_empty());
        assert_eq!(readiness.problems(), [("disk".to_owned(), "it is slow".to_owned())]);
        readiness.ready("disk");
        assert!(readiness.is_ready() && readiness.problems().is_empty());
    }
}
