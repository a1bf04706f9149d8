//! Where a member continues if its group has no usable commit in a partition.
//!
//! Most of Kafka's clients begin at the log end if they get no offset, or an offset below the log
//! start. So the coordinator gives a member the offset from which nothing is skipped, wherever it
//! can prove that this offset also returns no record from before the group has begun.
//!
//! A *start* is the offset of the first record that has arrived after the group began to read a
//! partition. It is 0 in a partition that is newer than the subscription, and otherwise the log end
//! when the group subscribed. The coordinator cannot know whether a client has asked for the older
//! records, so a start applies only once no such record is left:
//!
//! ```text
//!     deleted | older records | newer records         deleted | newer records
//!             ^ log start     ^ start                   ^     ^ log start: the member begins here
//!     the member gets no offset                         start
//! ```
//!
//! | file | decides |
//! |---|---|
//! | `subscriptions` | which partitions get a start, and when it ends |
//! | `members` | whether a request for offsets comes from a member |
//! | `resume` | the offset that a member gets |
//! | `listing` | the starts that tools see |
//!
//! Invariants: a client that is no member gets starts only in a list of all offsets; until its
//! group has committed, a start serves one assignment; a partition with a commit has no start.

mod connection;
mod listing;
mod log_range;
mod members;
mod resume;
mod stored;
mod subscriptions;

pub use connection::ClientConnection;
pub(crate) use connection::{Assignment, MemberConnection};
pub(crate) use listing::{list_with_starts, next_starts};
pub use log_range::{LogRange, LogRanges};
pub(crate) use members::{assignments_of_sender, note_assignment, note_connection};
pub(crate) use resume::resume;
pub use stored::{Start, TopicSubscription};
pub(crate) use subscriptions::{follow_all_subscriptions, follow_subscriptions, note_log_ranges};
