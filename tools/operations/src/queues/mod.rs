//! Creates, changes and pauses queues; lists, retries, skips and redrives their jobs; and receives
//! and acknowledges their records for callers that keep no state.
//!
//! A queue is a group, so [`groups`](crate::groups) describes, resets and deletes it.

mod change;
mod conversion;
mod difference;
mod group;
mod job_changes;
mod jobs;
mod keys;
mod letters;
mod listing;
mod options;
mod partitions;
mod pause;
mod position;
mod redrive;
mod topics;

pub use change::{QueueChange, QueueDone, QueueRequest, alter, create, losses};
pub use conversion::GroupConversion;
pub use difference::{ChangedQueueSetting, QueueDifference};
pub use group::{identity, list, require};
pub use job_changes::{ChangedJob, ChangedJobs, JobChoice, SkipRequest, retry, skip};
pub use jobs::{Acknowledged, FailedReceipt, JsonJob, QueueCache, acknowledge};
pub use keys::JobKey;
pub use letters::{
    LetterFilter, LetterListing, ListedLetter, NOT_COPIED, RESCUED_HEADER, find_letter_topic,
    letter_topic_warnings, letters_identity, list_letters,
};
pub use listing::{JobFilter, JobListing, JobStateName, ListedJob, list_jobs};
pub use options::QueueOptions;
pub use pause::{QueuePause, set_paused};
pub use position::JobPosition;
pub use redrive::{
    Redrive, RedriveProgress, RedriveReport, RedriveRequest, StrandedLetters, redrive,
};
