//! `thalweg migrate rescue`: a producer may still write to the source after a mirror was promoted
//! to a writable topic. This module appends those late records to the promoted topic.
//!
//! Each transaction of the rescue appends some records, and stores the source's offset after them.
//! So a rescue that is killed, repeated or run twice at once appends each record once.
//!
//! A *hazard* is a way in which the rescue may repeat work, replace data, or let records be misread
//! or deleted; it needs `--force`. A comparison that lacks records is a hazard, too.

mod driver;
mod key_encodings;
mod late_records;
mod new_keys;
mod readers;
mod returned;
mod schemas;
mod sending;
mod survey;
mod transactions;

pub use driver::{RescueOptions, Rescued, RescuedRange, rescue};
