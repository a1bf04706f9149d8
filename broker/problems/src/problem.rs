//! One entry of the list of problems.

use std::fmt;

use thalweg_protocol::BrokerId;

use super::kind::ProblemKind;

/// Something that an operator should solve or know of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The code of a [`ProblemKind`], or of a kind of a later release.
    pub code: String,
    /// A warning does not fail `thalweg cluster check`.
    pub is_warning: bool,
    /// The broker that has the problem, unless it concerns several.
    pub broker: Option<BrokerId>,
    pub message: String,
    pub remedy: String,
    /// The affected topics that the user may see, up to [`Self::TOPICS_MAX`].
    pub topics: Vec<String>,
}

impl Problem {
    pub const TOPICS_MAX: usize = 1000;

    pub fn new(kind: ProblemKind, message: impl Into<String>) -> Self {
        Self {
            code: kind.code().to_owned(),
            is_warning: kind.is_warning(),
            broker: None,
            message: message.into(),
            remedy: kind.remedy().to_owned(),
            topics: Vec::new(),
        }
    }

    /// Sets the broker, and puts its number into the commands of the remedy.
    #[must_use]
    pub fn of_broker(mut self, broker: BrokerId) -> Self {
        self.remedy = self.remedy.replace("BROKER", &broker.to_string());
        self.broker = Some(broker);
        self
    }

    /// Replaces the general remedy of the kind.
    #[must_use]
    pub fn with_remedy(mut self, remedy: impl Into<String>) -> Self {
        self.remedy = remedy.into();
        self
    }

    #[must_use]
    pub fn with_topics(mut self, topics: impl IntoIterator<Item = String>) -> Self {
        self.topics = topics.into_iter().take(Self::TOPICS_MAX).collect();
        self
    }

    pub fn is(&self, kind: ProblemKind) -> bool {
        self.code == kind.code()
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
