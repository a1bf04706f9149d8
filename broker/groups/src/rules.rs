//! The rules of groups, one type for each subject.
//!
//! [`Groups`] has the state. Each type here borrows that state and the [`GroupContext`] of the
//! current round, and its methods decide which records to write:
//!
//! ```text
//! groups.queues(context).export(name)
//! ```

use crate::options::GroupContext;
use crate::state::Groups;

/// Declares each type, and the method of [`Groups`] that returns it.
macro_rules! rules {
    ($($(#[$doc:meta])* $method:ident -> $name:ident;)*) => {
        $(
            $(#[$doc])*
            pub(crate) struct $name<'a> {
                pub(crate) groups: &'a mut Groups,
                pub(crate) context: &'a GroupContext<'a>,
            }
        )*

        impl Groups {
            $(
                pub(crate) fn $method<'a>(
                    &'a mut self,
                    context: &'a GroupContext<'a>,
                ) -> $name<'a> {
                    $name { groups: self, context }
                }
            )*
        }
    };
}

rules! {
    /// Consumers and workers that join, stay and leave (`membership.rs`).
    membership -> Membership;
    /// The topics that these members want (`subscription.rs`).
    subscriptions -> Subscriptions;
    /// The partitions that these members get (`rebalance.rs`).
    rebalances -> Rebalances;
    /// Groups that use Kafka's classic protocol (`classic/`).
    classic -> ClassicGroups;
    /// Classic members in a consumer group (`classic/guests.rs`, `classic/conversion.rs`).
    guests -> Guests;
    /// Committed offsets (`offsets.rs`).
    commits -> Commits;
    /// Commits within transactions (`pending_offsets/rules.rs`).
    transactional_commits -> TransactionalCommits;
    /// Commits that come from another cluster (`copied_offsets.rs`).
    copied_offsets -> CopiedOffsets;
    /// Topics that a group no longer reads (`former_topics.rs`).
    former_topics -> FormerTopics;
    /// Topics that were deleted and created again (`replaced_topics.rs`).
    replaced_topics -> ReplacedTopics;
    /// Deleted topics that are merged with newer topics (`merged_topics.rs`).
    merged_topics -> MergedTopics;
    /// Queues and their saves (`queue/rules.rs`, `queue/topic_names.rs`).
    queues -> Queues;
}

/// The limits on groups and members (`limits.rs`). Unlike the other rules, they change nothing.
pub(crate) struct Limits<'a> {
    pub(crate) groups: &'a Groups,
    pub(crate) context: &'a GroupContext<'a>,
}

impl Groups {
    pub(crate) fn limits<'a>(&'a self, context: &'a GroupContext<'a>) -> Limits<'a> {
        Limits { groups: self, context }
    }
}
