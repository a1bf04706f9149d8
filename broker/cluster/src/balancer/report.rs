//! The state of the balancer, for operators: what it does, and what it cannot do.

use std::time::Duration;

use thalweg_protocol::{BrokerId, TopicPartition};

use crate::metadata::field::fields;
use crate::metadata::moves::MoveReason;

fields! {
    /// The state of the balancer after a round.
    #[derive(Default)]
    pub struct BalanceReport {
        /// Up to [`Self::MOVES_MAX`] moves, ordered by partition.
        pub moves: Vec<MoveProgress>,
        /// The number of all moves with each reason.
        pub moving: Vec<(MoveReason, u32)>,
        /// The number of moves that make no progress.
        pub waiting: u32,
        /// The bytes that all moves have yet to copy.
        pub bytes_left: u64,
        /// The number of moves and elections that wait for their turn; an estimate.
        pub queued: u32,
        /// The reason why replicas and leaders are not evened out for now.
        pub pause: Option<String>,
        pub blocked_moves: Vec<BlockedMove>,
        /// The bytes of all logs, for each broker with a recent usage report.
        pub log_bytes: Vec<(BrokerId, u64)>,
        /// The most replicas minus the fewest, among the brokers that are neither draining nor
        /// lost, once all moves have ended.
        pub replica_skew: u32,
        /// The same for the present leaders. Leaves out a controller that no broker can replace,
        /// because it leads last.
        pub leader_skew: u32,
    }

    pub struct MoveProgress {
        pub partition: TopicPartition,
        pub reason: MoveReason,
        /// The leader's size times the number of new replicas; 0 while that is not known.
        pub bytes_total: u64,
        pub bytes_left: u64,
        /// The rate at which `bytes_left` falls; 0 while that is not known.
        pub bytes_per_second: u64,
        /// The reason why the move makes no progress; `None` while it copies.
        pub waits_for: Option<String>,
    }

    /// Something that the balancer should do, but cannot.
    pub struct BlockedMove {
        /// The rule that cannot act.
        pub reason: MoveReason,
        /// Whether replicas are missing or a disk is filling up. Other blockers only leave the
        /// cluster uneven.
        pub is_urgent: bool,
        /// The number of affected partitions; 0 if the blocker concerns brokers.
        pub partitions: u32,
        /// The task, the cause and the remedy. Names no topic, because the reader may not have the
        /// right to see it.
        pub message: String,
        /// One of the affected partitions.
        pub example: Option<TopicPartition>,
    }
}

impl BalanceReport {
    /// The number of moves that a report describes one by one.
    pub const MOVES_MAX: usize = 1_000;

    pub fn progress(&self, partition: TopicPartition) -> Option<&MoveProgress> {
        self.moves.get(self.moves.binary_search_by_key(&partition, |it| it.partition).ok()?)
    }

    /// Whether the balancer has done all that it can.
    pub const fn is_settled(&self) -> bool {
        self.moving.is_empty() && self.queued == 0 && self.pause.is_none()
    }

    /// One line that says what the balancer does, such as
    /// `moving 4 partitions (3 drain, 1 manual), 12 more queued`.
    pub fn activity(&self) -> String {
        let count: u64 = self.moving.iter().map(|(_, count)| u64::from(*count)).sum();
        let reasons = self.moving.iter().map(|(reason, count)| format!("{count} {reason}"));
        let reasons = reasons.collect::<Vec<_>>().join(", ");
        let noun = if count == 1 { "partition" } else { "partitions" };
        match (count, self.queued, &self.pause) {
            (0, 0, None) => "idle".to_owned(),
            (0, 0, Some(pause)) => format!("paused: {pause}"),
            (0, queued, _) => format!("{queued} queued"),
            (_, 0, _) => format!("moving {count} {noun} ({reasons})"),
            (_, queued, _) => format!("moving {count} {noun} ({reasons}), {queued} more queued"),
        }
    }
}

impl MoveProgress {
    /// The remaining time at the present rate; `None` without progress.
    pub fn time_left(&self) -> Option<Duration> {
        let millis = self.bytes_left.saturating_mul(1_000).checked_div(self.bytes_per_second)?;
        Some(Duration::from_millis(millis))
    }
}

pub(super) fn saturated(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
