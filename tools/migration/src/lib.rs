//! Copies a live cluster with Kafka's protocol into mirrors of Thalweg, at the same offsets.
//!
//! `docs/reference/glossary.md` defines mirror, source, target and promotion. Names in the code
//! also call the source "theirs" or "there", and the target "ours" or "here".
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! [`plan`] has the decisions, and [`source`] the client for the source. A [`Copier`] drives them:
//! `records` for the planners, and `rounds` for all that is polled. It is a client of both
//! clusters. The facts that must outlast a copier are stored in the target. Never writes to the
//! source, keeps a file, or prints.
//!
//! A [`Merge`] copies within one cluster, from a newer topic into a deleted topic of the same name.
//!
//! The entry points of commands return boxed futures. The body of an `async fn` would be compiled
//! again in each package that awaits it.

mod audit;
mod compare;
mod context;
mod copier;
mod exposure;
mod findings;
mod inventory;
mod merge;
mod metrics;
mod mirrors;
mod notes;
mod options;
pub mod plan;
mod preview;
mod promote;
mod promotions;
mod records;
mod rescue;
mod retry;
mod rounds;
mod rules;
mod settings;
pub mod source;
#[cfg(test)]
mod tests;
mod verify;
mod way_back;

pub use copier::Copier;
pub use merge::{Merge, MergeStage};
pub use metrics::METRICS;
pub use notes::Notes;
pub use options::{Choice, CopyOptions, NamePattern, Scope};
pub use preview::{Preview, TopicPreview, preview};
pub use promote::{
    PromoteOptions, Promoted, WantedTopics, choose_mirrors, fail_over, promote, promotion_risks,
};
pub use promotions::forget_promotions;
pub use rescue::{RescueOptions, Rescued, RescuedRange, rescue};
pub use verify::{Verified, VerifyProgress, verify};
pub use way_back::{Position, Returned, Returning, WayBack};
