//! Turns lines into records, and publishes the records of a body that is in memory as a whole.
//!
//! [`Shape`] parses a line, for every frontend. [`Publisher`] checks all records of a [`Body`] before it sends the first, and
//! reports the outcome of each.

mod body;
mod check;
mod delivery;
mod draft;
mod fields;
mod json;
mod publisher;
mod report;
mod republish;
mod shape;

pub use body::{Body, Content};
pub use draft::{Draft, Header};
pub use fields::FieldPath;
pub use publisher::Publisher;
pub use report::{FailedLines, Publication, Published, StoredRecords};
pub use republish::{Republished, republish};
pub use shape::{Format, KeySource, Shape, separator};
