//! The options of a history, apart from its seed.

use crate::defects::{DriverDefect, Planted};
use crate::themes::Theme;

/// The seed chooses each option that is `None`.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "all these features combine")]
pub struct Setup {
    pub theme: Option<Theme>,
    /// Whether a quorum keeps the metadata, if the theme leaves the choice.
    pub has_quorum: Option<bool>,
    pub has_journal: Option<bool>,
    /// Whether the balancer runs and replicas are moved.
    pub has_moves: bool,
    /// Whether coordinators run and the clients use transactions.
    pub has_transactions: bool,
    /// Whether workers share the records of the topic in a queue.
    pub has_queue: bool,
    /// Whether the topic is tiered.
    pub has_tiering: bool,
    /// Whether the topic begins as a mirror of a simulated source.
    pub has_mirror: bool,
    /// Whether all these features and a schema registry run together, on the topics of `mixed`.
    pub is_mixed: bool,
    /// Whether an operator deletes, restores and purges topics, and corrects settings.
    pub has_trash: bool,
    /// Whether an operator erases records of a further topic.
    pub has_erasure: bool,
    /// Whether a further topic demands the schemas of a registry. Combines with no other feature.
    pub has_validation: bool,
    pub driver_defect: Option<DriverDefect>,
}

impl Setup {
    /// A cluster with the product's defaults: a quorum and the journal.
    pub fn of(theme: Theme) -> Self {
        Self {
            theme: Some(theme),
            has_quorum: Some(true),
            has_journal: Some(true),
            ..Self::default()
        }
    }

    pub fn mixed() -> Self {
        let setup = Self { is_mixed: true, ..Self::default() };
        setup.with_moves().with_transactions().with_queue().with_tiering().with_mirror()
    }

    pub fn validating() -> Self {
        Self { has_validation: true, ..Self::default() }
    }

    /// Each feature with the environment variable that switches it on.
    fn flags(&mut self) -> [(&'static str, &mut bool); 5] {
        [
            ("MOVES", &mut self.has_moves),
            ("TRANSACTIONS", &mut self.has_transactions),
            ("QUEUES", &mut self.has_queue),
            ("TIERING", &mut self.has_tiering),
            ("MIRRORS", &mut self.has_mirror),
        ]
    }

    /// The features that the environment asks for. The trash is used unless `NO_TRASH` is set, and
    /// records are erased unless `NO_ERASURE` is.
    pub fn from_environment() -> Self {
        let is_set = |variable| std::env::var_os(variable).is_some_and(|it| !it.is_empty());
        let has_trash = !is_set("NO_TRASH");
        let has_erasure = !is_set("NO_ERASURE");
        if is_set("VALIDATION") {
            return Self::validating();
        }
        if is_set("MIXED") {
            return Self { has_trash, has_erasure, ..Self::mixed() };
        }
        let mut setup = Self { has_trash, has_erasure, ..Self::default() };
        for (variable, flag) in setup.flags() {
            *flag = is_set(variable);
        }
        assert!(
            !setup.has_mirror || !setup.has_moves && !setup.has_transactions,
            "MIRRORS=1 combines only with QUEUES=1 and TIERING=1; use MIXED=1 for all features"
        );
        setup
    }

    pub fn with_moves(self) -> Self {
        Self { has_moves: true, ..self }
    }

    pub fn with_transactions(self) -> Self {
        Self { has_transactions: true, ..self }
    }

    pub fn with_queue(self) -> Self {
        Self { has_queue: true, ..self }
    }

    pub fn with_tiering(self) -> Self {
        Self { has_tiering: true, ..self }
    }

    pub fn with_mirror(self) -> Self {
        Self { has_mirror: true, ..self }
    }

    pub fn with_trash(self) -> Self {
        Self { has_trash: true, ..self }
    }

    pub fn with_erasure(self) -> Self {
        Self { has_erasure: true, ..self }
    }

    /// In a search with tiered topics and no mirror, each third history has transactions, and each
    /// fifth has moves.
    pub fn of_seed(self, seed: u64) -> Self {
        let mixes = self.has_tiering && !self.has_mirror;
        Self {
            has_transactions: self.has_transactions || mixes && seed % 3 == 1,
            has_moves: self.has_moves || mixes && seed % 5 == 2,
            ..self
        }
    }

    /// Passes a defect of the drivers on. The runner plants the defects of the product.
    pub fn with_defect(self, defect: Option<Planted>) -> Self {
        let Some(Planted::Driver(defect)) = defect else { return self };
        Self { driver_defect: Some(defect), ..self }
    }

    pub fn theme_of(self, seed: u64) -> Theme {
        let theme = Theme::of_seed(seed);
        let needs_records = self.has_transactions || self.has_mirror || self.has_validation;
        let is_limited = needs_records && !self.is_mixed;
        self.theme.unwrap_or(if is_limited { theme.for_transactions() } else { theme })
    }

    /// The command that repeats a random history.
    pub fn command(mut self, seed: u64) -> String {
        let mut words = vec![format!("make sim-cluster SEED={seed}")];
        words.extend(self.theme.map(|theme| format!("THEME={theme:?}")));
        if self.is_mixed {
            words.push("MIXED=1".to_owned());
        } else if self.has_validation {
            words.push("VALIDATION=1".to_owned());
        } else {
            let set = self.flags().into_iter().filter(|(_, flag)| **flag);
            words.extend(set.map(|(variable, _)| format!("{variable}=1")));
        }
        words.extend((!self.has_trash).then(|| "NO_TRASH=1".to_owned()));
        words.extend((!self.has_erasure).then(|| "NO_ERASURE=1".to_owned()));
        words.join(" ")
    }
}
