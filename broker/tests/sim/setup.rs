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

    /// In a search with tiered topics and no mirror, each third history has transactions, and each fifth has moves.
    pub fn mixed(self, seed: u64) -> Self {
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
        let has_transactions = self.has_transactions || self.has_mirror;
        self.theme.unwrap_or(if has_transactions { theme.for_transactions() } else { theme })
    }

    /// The command that repeats a random history.
    pub fn command(self, seed: u64) -> String {
        let theme = self.theme.map(|theme| format!(" THEME={theme:?}")).unwrap_or_default();
        let moves = if self.has_moves { " MOVES=1" } else { "" };
        let transactions = if self.has_transactions { " TRANSACTIONS=1" } else { "" };
        let queues = if self.has_queue { " QUEUES=1" } else { "" };
        let tiering = if self.has_tiering { " TIERING=1" } else { "" };
        let mirrors = if self.has_mirror { " MIRRORS=1" } else { "" };
        format!(
            "make sim-cluster SEED={seed}{theme}{moves}{transactions}{queues}{tiering}{mirrors}"
        )
    }
}
