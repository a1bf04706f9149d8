//! The mark and the name of a topic in the trash.
//!
//! A deletion renames a topic and marks it. Its id, settings and replicas stay, so it replicates on
//! until it is restored under a name, or purged with all its records.

use thalweg_protocol::{LeaderEpoch, TimestampMs, TopicId, TopicName};

use super::field::fields;

const PREFIX: &str = "__trash.";

/// The remedy if a topic in the trash has a problem, or stands in the way.
pub(crate) const PURGE_ADVICE: &str = "`thalweg trash purge NAME` removes a deleted topic for good";

fields! {
    /// The mark of a deleted topic that can still be restored.
    pub struct Trashed {
        /// The name that the topic had before its deletion.
        pub name: TopicName,
        pub deleted: TimestampMs,
        /// The time after which the topic is purged. With `None`, only a request purges it: the
        /// metadata may be older than a restore of the topic, or a merge has begun.
        pub expiry: Option<TimestampMs>,
        pub merge: Option<TopicMerge> = since 8 else None,
    }

    /// The state of a merge, which appends the records of a newer topic of the same name to a
    /// topic in the trash, and then restores that topic.
    #[derive(Copy)]
    pub struct TopicMerge {
        pub newer: TopicId,
        /// The batches from this leader epoch on are copies.
        pub first_epoch: LeaderEpoch,
        /// Set while the newer topic is stopped: the index of the entry that has begun the hold.
        pub hold: Option<u64>,
        /// Set while a command runs the merge: the index of the entry that has renewed this last.
        /// No consumer joins a group for the newer topic meanwhile.
        pub lease: Option<u64> = since 9 else None,
    }
}

/// The name of a topic while it is in the trash: `__trash.NAME.ID`. A long name is shortened.
pub(crate) fn name_in_trash(former: &TopicName, id: TopicId) -> TopicName {
    let suffix = format!(".{id}");
    let room = TopicName::CHARS_MAX - PREFIX.len() - suffix.len();
    let kept: String = former.as_str().chars().take(room).collect();
    TopicName::new(&format!("{PREFIX}{kept}{suffix}")).expect("all its parts are valid")
}

/// Whether the name has the form `__trash.NAME.ID`, which only topics in the trash may have.
pub fn is_name_in_trash(name: &str) -> bool {
    let parts = name.strip_prefix(PREFIX).and_then(|rest| rest.rsplit_once('.'));
    parts.is_some_and(|(_, id)| id.parse::<TopicId>().is_ok())
}
