//! The results that the diagnosis of a group can have.

use std::str::FromStr;

use schemars::JsonSchema;
use serde::Serialize;

/// The state of a group's reading, or the reason for its lag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "GroupStatus")]
pub enum Status {
    NoOffsets,
    RecordsDeleted,
    BeyondEnd,
    NoLeader,
    CaughtUp,
    NoMembers,
    Rebalancing,
    OpenTransaction,
    StuckPartition,
    KeepingUp,
    CatchingUp,
    HotPartition,
    Behind,
    SlowConsumers,
    FullDisk,
    UnwrittenLetters,
    HeldByKey,
    Delayed,
    AtSource,
    Unattended,
    HiddenTopics,
    Paused,
    AtLimit,
    Unreadable,
    IdleLocks,
    LocksExpire,
    Working,
    NoCommits,
    UnknownTopic,
    SilentMember,
    Restarting,
    BetweenRuns,
    Coordinating,
    Unknown,
}

/// The urgency of a status, from harmless to grave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Fine,
    /// The group has a lag, and loses nothing so far.
    Lagging,
    /// The group misses records, or its members cannot read on.
    Grave,
}

impl Status {
    pub const ALL: [Self; 34] = [
        Self::RecordsDeleted,
        Self::BeyondEnd,
        Self::NoLeader,
        Self::FullDisk,
        Self::Unreadable,
        Self::OpenTransaction,
        Self::StuckPartition,
        Self::Restarting,
        Self::Unknown,
        Self::Paused,
        Self::AtLimit,
        Self::NoMembers,
        Self::UnknownTopic,
        Self::SilentMember,
        Self::LocksExpire,
        Self::IdleLocks,
        Self::Unattended,
        Self::Rebalancing,
        Self::UnwrittenLetters,
        Self::HeldByKey,
        Self::Delayed,
        Self::HotPartition,
        Self::SlowConsumers,
        Self::Behind,
        Self::CatchingUp,
        Self::Working,
        Self::KeepingUp,
        Self::CaughtUp,
        Self::BetweenRuns,
        Self::AtSource,
        Self::Coordinating,
        Self::NoCommits,
        Self::NoOffsets,
        Self::HiddenTopics,
    ];

    /// The name in JSON, options and parameters.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoOffsets => "no-offsets",
            Self::RecordsDeleted => "records-deleted",
            Self::BeyondEnd => "beyond-end",
            Self::NoLeader => "no-leader",
            Self::CaughtUp => "caught-up",
            Self::NoMembers => "no-members",
            Self::Rebalancing => "rebalancing",
            Self::OpenTransaction => "open-transaction",
            Self::StuckPartition => "stuck-partition",
            Self::KeepingUp => "keeping-up",
            Self::CatchingUp => "catching-up",
            Self::HotPartition => "hot-partition",
            Self::Behind => "behind",
            Self::SlowConsumers => "slow-consumers",
            Self::FullDisk => "full-disk",
            Self::UnwrittenLetters => "unwritten-letters",
            Self::HeldByKey => "held-by-key",
            Self::Delayed => "delayed",
            Self::AtSource => "at-source",
            Self::Unattended => "unattended",
            Self::HiddenTopics => "hidden-topics",
            Self::Paused => "paused",
            Self::AtLimit => "at-limit",
            Self::Unreadable => "unreadable",
            Self::IdleLocks => "idle-locks",
            Self::LocksExpire => "locks-expire",
            Self::Working => "working",
            Self::NoCommits => "no-commits",
            Self::UnknownTopic => "unknown-topic",
            Self::SilentMember => "silent-member",
            Self::Restarting => "restarting",
            Self::BetweenRuns => "between-runs",
            Self::Coordinating => "coordinating",
            Self::Unknown => "unknown",
        }
    }

    pub const fn severity(self) -> Severity {
        match self {
            Self::NoOffsets
            | Self::HiddenTopics
            | Self::CaughtUp
            | Self::KeepingUp
            | Self::Working
            | Self::NoCommits
            | Self::BetweenRuns
            | Self::Coordinating
            | Self::AtSource => Severity::Fine,
            Self::NoMembers
            | Self::Unknown
            | Self::Paused
            | Self::AtLimit
            | Self::IdleLocks
            | Self::LocksExpire
            | Self::Unattended
            | Self::Rebalancing
            | Self::UnknownTopic
            | Self::SilentMember
            | Self::CatchingUp
            | Self::HotPartition
            | Self::Behind
            | Self::UnwrittenLetters
            | Self::HeldByKey
            | Self::Delayed
            | Self::SlowConsumers => Severity::Lagging,
            Self::RecordsDeleted
            | Self::BeyondEnd
            | Self::NoLeader
            | Self::FullDisk
            | Self::Unreadable
            | Self::OpenTransaction
            | Self::Restarting
            | Self::StuckPartition => Severity::Grave,
        }
    }
}

impl FromStr for Status {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|status| status.name() == name);
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_and_options_have_the_same_names() {
        for status in Status::ALL {
            assert_eq!(serde_json::to_value(status).unwrap(), status.name());
            assert_eq!(status.name().parse(), Ok(status));
        }
    }
}
